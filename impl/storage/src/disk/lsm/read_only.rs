//! Reads the tree of a stopped node without changing any file, for `check-data` and `recover`. `lsm-tree` itself
//! deletes files when it opens a tree, and opens none that has an unreadable table.

use super::error::{add_file_name, damage_error, ensure_intact, is_damage, is_unreadable};
use super::files;
use super::manifest::Manifest;
use super::table_file::TableFile;
use super::version::LsmVersion;
use super::{CACHE_BYTES, OPEN_FILES_MAX};
use crate::disk::tree::{Rows, Slice, Tree, Version, Write};
use lsm_tree::{Cache, DescriptorTable, Table};
use std::io::{self, ErrorKind};
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Returns a function that opens tables with one block cache, and a bounded number of open files.
fn table_opener() -> impl Fn(&TableFile) -> io::Result<Table> {
    let cache = Arc::new(Cache::with_capacity_bytes(CACHE_BYTES));
    let files = Arc::new(DescriptorTable::new(OPEN_FILES_MAX));
    move |table| {
        table
            .open(&cache, Some(&files))
            .map_err(add_file_name(&table.path()))
    }
}

/// A tree that refuses writes.
pub(crate) struct ReadOnlyTree(LsmVersion);

impl ReadOnlyTree {
    pub(crate) fn open(dir: &Path) -> io::Result<ReadOnlyTree> {
        let open = table_opener();
        let runs = Manifest::read(dir)?.runs.into_iter();
        let runs = runs.map(|run| run.iter().map(&open).collect());
        Ok(ReadOnlyTree(LsmVersion::from_runs(
            runs.collect::<io::Result<_>>()?,
        )))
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
    gaps: Vec<LostKeyRange>,
}

/// How certain it is that the rows that are read are the rows that were written. The variants go from best to
/// worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trust {
    /// The tables with these rows are intact.
    Verified,
    /// The rows' own blocks are valid, but another block of one of their tables is damaged. So that table's
    /// checksum cannot reveal stale blocks.
    BesideDamage,
    /// A table has valid blocks under a wrong checksum. It has had many short writes, or some blocks are stale.
    Unproven,
}

/// The keys that a lost or damaged table may have held: all keys between its readable neighbours in the run.
struct LostKeyRange {
    table: PathBuf,
    /// `None` if the table is lost.
    trust: Option<Trust>,
    after: Option<Slice>,
    before: Option<Slice>,
}

impl DamagedTree {
    pub(crate) fn open(dir: &Path) -> io::Result<DamagedTree> {
        let open = table_opener();
        let mut runs = Vec::new();
        let mut gaps = Vec::new();
        for listed in Manifest::read(dir)?.runs {
            let mut run = Vec::new();
            let mut harmed = Vec::new();
            for table in listed {
                let place = run.len();
                let trust = match open(&table).and_then(|opened| Ok((opened, table_trust(&table)?))) {
                    Ok((opened, trust)) => {
                        run.push(opened);
                        Some(trust)
                    }
                    Err(error) if is_unreadable(&error) => None,
                    Err(error) => return Err(error),
                };
                if trust != Some(Trust::Verified) {
                    tracing::warn!("{}", damage_error(table.path().display()));
                    harmed.push((place..run.len(), table.path(), trust));
                }
            }
            gaps.extend(harmed.into_iter().map(|(places, table, trust)| {
                LostKeyRange {
                    table,
                    trust,
                    after: run[..places.start]
                        .last()
                        .map(|table| table.metadata.key_range.max().clone()),
                    before: run
                        .get(places.end)
                        .map(|table| table.metadata.key_range.min().clone()),
                }
            }));
            runs.push(run);
        }
        let readable = LsmVersion::from_runs(runs);
        Ok(DamagedTree { readable, gaps })
    }

    /// Returns the rows with keys in `from..end`, and how far they can be trusted. Fails if a lost table may
    /// have held such a key.
    pub(crate) fn range(&self, from: &[u8], end: &[u8]) -> io::Result<(Rows, Trust)> {
        let overlaps = |gap: &&LostKeyRange| {
            gap.after.as_deref().is_none_or(|after| after < end)
                && gap.before.as_deref().is_none_or(|before| from < before)
        };
        let mut trust = Trust::Verified;
        for gap in self.gaps.iter().filter(overlaps) {
            trust = trust.max(gap.trust.ok_or_else(|| damage_error(gap.table.display()))?);
        }
        Ok((
            self.readable.range(Bound::Included(from.into()), end.into()),
            trust,
        ))
    }
}

/// Returns how far the rows of `table` can be trusted. Fails if the table may belong to another store. A
/// table with a damaged block passes, because each read verifies the blocks that it uses.
fn table_trust(table: &TableFile) -> io::Result<Trust> {
    match files::verify(table) {
        Ok(Some(mismatch)) if mismatch.prove().is_none() => {
            ensure_intact(mismatch.is_tolerated()?).map(|()| Trust::Unproven)
        }
        Ok(_) => Ok(Trust::Verified),
        Err(error) if is_damage(&error) => Ok(Trust::BesideDamage),
        Err(error) => Err(error),
    }
}
