//! Reads the tree of a stopped node without changing any file, for `check-data` and `recover`. `lsm-tree` itself
//! deletes files when it opens a tree, and opens none that has an unreadable table.

use super::error::{damaged, ensure, in_file, is_unreadable};
use super::files;
use super::manifest::Manifest;
use super::table_file::TableFile;
use super::version::LsmVersion;
use super::{CACHE_BYTES, OPEN_FILES_MAX};
use crate::disk::tree::{Rows, Slice, Tree, Version, Write};
use lsm_tree::{Cache, DescriptorTable, Table};
use std::fs;
use std::io::{self, ErrorKind};
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Returns a function that opens tables with one block cache, and a bounded number of open files.
fn opener() -> impl Fn(&TableFile) -> io::Result<Table> {
    let cache = Arc::new(Cache::with_capacity_bytes(CACHE_BYTES));
    let files = Arc::new(DescriptorTable::new(OPEN_FILES_MAX));
    move |table| table.open(&cache, Some(&files)).map_err(in_file(&table.path()))
}

/// A tree that refuses writes.
pub(crate) struct ReadOnlyTree(LsmVersion);

impl ReadOnlyTree {
    pub(crate) fn open(dir: &Path) -> io::Result<ReadOnlyTree> {
        let open = opener();
        let runs = Manifest::read(dir)?.runs.into_iter();
        let runs = runs.map(|run| run.iter().map(&open).collect());
        Ok(ReadOnlyTree(LsmVersion(runs.collect::<io::Result<_>>()?)))
    }
}

impl Tree for ReadOnlyTree {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(self.0.clone())
    }

    fn write(&self, _: &mut dyn Iterator<Item = Write>) -> io::Result<()> {
        Err(ErrorKind::ReadOnlyFilesystem.into())
    }

    fn compact(&self) -> io::Result<bool> {
        Ok(false)
    }

    fn compact_all(&self) -> io::Result<()> {
        Err(ErrorKind::ReadOnlyFilesystem.into())
    }

    fn remove_unused_files(&self) -> bool {
        false
    }
}

/// A tree that may be damaged. Reading a range of keys either gives all of its rows, or fails.
pub(crate) struct DamagedTree {
    readable: LsmVersion,
    gaps: Vec<Gap>,
}

/// The keys that a lost table may have held: all between its readable neighbours in the run.
struct Gap {
    table: PathBuf,
    after: Option<Slice>,
    before: Option<Slice>,
}

impl DamagedTree {
    pub(crate) fn open(dir: &Path) -> io::Result<DamagedTree> {
        let open = opener();
        let (mut runs, mut gaps) = (Vec::new(), Vec::new());
        for listed in Manifest::read(dir)?.runs {
            let (mut run, mut lost) = (Vec::new(), Vec::new());
            for table in listed {
                match check_origin(&table).and_then(|()| open(&table)) {
                    Err(error) if is_unreadable(&error) => lost.push((run.len(), table.path())),
                    opened => run.push(opened?),
                }
            }
            gaps.extend(lost.into_iter().map(|(place, table)| {
                Gap {
                    table,
                    after: run[..place]
                        .last()
                        .map(|table| table.metadata.key_range.max().clone()),
                    before: run.get(place).map(|table| table.metadata.key_range.min().clone()),
                }
            }));
            runs.push(run);
        }
        let readable = LsmVersion(runs.into());
        Ok(DamagedTree { readable, gaps })
    }

    /// The rows from the key `from` on, and before `end`.
    pub(crate) fn range(&self, from: &[u8], end: &[u8]) -> io::Result<Rows> {
        let overlaps = |gap: &&Gap| {
            gap.after.as_deref().is_none_or(|after| after < end)
                && gap.before.as_deref().is_none_or(|before| from < before)
        };
        match self.gaps.iter().find(overlaps) {
            Some(gap) => Err(damaged(gap.table.display())),
            None => Ok(self.readable.range(Bound::Included(from.into()), end.into())),
        }
    }
}

/// Fails for a table of another store: it has a wrong checksum, but no damaged block. A table with a damaged block
/// passes, because each read verifies the blocks that it uses.
fn check_origin(table: &TableFile) -> io::Result<()> {
    if files::verify(table).is_ok() {
        return Ok(());
    }
    ensure(table.check_blocks(&fs::read(table.path())?).is_err())
}
