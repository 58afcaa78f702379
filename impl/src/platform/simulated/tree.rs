//! The LSM tree of the store, in memory. It has the interface of `platform/tree` and keeps its promise: a write is
//! atomic and durable.

use super::leaves::fs;
use super::machine;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;
use std::{io, iter};

pub(crate) type Slice = Arc<[u8]>;

/// The rows of one directory, as the process that has opened them sees them.
pub(super) type Shared = Arc<Mutex<Version>>;

pub(crate) struct Tree(Shared);

impl Tree {
    pub(crate) fn open(dir: &Path) -> io::Result<Tree> {
        // The real tree has files, and a directory without any is not one of its own.
        let file = dir.join("tables");
        if !fs::exists(&file)? {
            crate::directory::create(dir)?;
            fs::File::create(&file)?.sync_all()?;
            fs::sync_dir(dir)?;
        }
        Ok(Tree(machine::tables(dir)))
    }

    pub(crate) fn version(&self) -> Version {
        self.0.lock().clone()
    }

    pub(crate) fn write(
        &self,
        rows: impl Iterator<Item = io::Result<(Slice, Option<Slice>)>>,
    ) -> io::Result<()> {
        let rows: Vec<_> = rows.collect::<io::Result<_>>()?;
        assert!(rows.is_sorted_by(|one, next| one.0 < next.0), "rows are in order");
        machine::check_disk()?;
        let Version(all) = &mut *self.0.lock();
        let all = Arc::make_mut(all);
        for (key, row) in rows {
            match row {
                Some(row) => all.insert(key, row),
                None => all.remove(&key),
            };
        }
        Ok(())
    }

    pub(crate) fn compact(&self) -> io::Result<bool> {
        Ok(false)
    }

    pub(crate) fn remove_unused_files(&self) -> bool {
        false
    }

    pub(crate) fn compact_all(&self) -> io::Result<()> {
        Ok(())
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Version(Arc<BTreeMap<Slice, Slice>>);

impl Version {
    pub(crate) fn get(&self, key: &[u8]) -> io::Result<Option<Slice>> {
        Ok(self.0.get(key).cloned())
    }

    /// It finds one row after the other, so a reader that needs few of them is quick.
    pub(crate) fn range(
        &self,
        from: Bound<Vec<u8>>,
        end: Vec<u8>,
    ) -> impl Iterator<Item = io::Result<(Slice, Slice)>> + use<> {
        let (rows, mut from) = (Arc::clone(&self.0), from.map(Slice::from));
        iter::from_fn(move || {
            let (key, row) = rows.range((from.clone(), Bound::Unbounded)).next()?;
            from = Bound::Excluded(Arc::clone(key));
            (**key < *end).then(|| Ok((Arc::clone(key), Arc::clone(row))))
        })
    }

    pub(crate) fn first_key_in_tables(&self, from: &[u8]) -> io::Result<Option<Slice>> {
        let mut rows = self.0.range(Slice::from(from)..);
        Ok(rows.next().map(|(key, _)| Arc::clone(key)))
    }

    pub(crate) fn runs(&self) -> usize {
        0
    }

    pub(crate) fn bytes(&self) -> u64 {
        0
    }
}
