//! The LSM tree of the store, in memory. It keeps the promise of the real one: a write is
//! atomic and durable.

use crate::machine;
use katakv_storage::disk::disk;
use katakv_storage::disk::sample::Sample;
use katakv_storage::disk::tree::{Rows, Slice, Tree, Version, Write};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;
use std::{io, iter};

/// The rows of one directory, as the process that has opened them sees them.
pub(crate) type Shared = Arc<Mutex<MemoryVersion>>;

pub(crate) struct MemoryTree(pub(crate) Shared);

impl MemoryTree {
    /// Fails if the storage engine's files in `dir` are missing. In the simulation, the single file `tables`
    /// stands for all of them.
    pub(crate) fn check(dir: &Path) -> io::Result<()> {
        let exists = disk().exists(&dir.join("tables"))?;
        exists.then_some(()).ok_or(io::ErrorKind::InvalidData.into())
    }
}

impl Tree for MemoryTree {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(self.0.lock().clone())
    }

    fn write(&self, rows: &mut dyn Iterator<Item = Write>) -> io::Result<()> {
        let rows: Vec<_> = rows.collect::<io::Result<_>>()?;
        assert!(rows.is_sorted_by(|one, next| one.0 < next.0), "rows are in order");
        machine::check_power()?;
        machine::check_disk()?;
        let MemoryVersion(all) = &mut *self.0.lock();
        let all = Arc::make_mut(all);
        for (key, row) in rows {
            match row {
                Some(row) => all.insert(key, row),
                None => all.remove(&key),
            };
        }
        Ok(())
    }

    fn compact(&self) -> io::Result<bool> {
        Ok(false)
    }

    fn remove_unused_files(&self) -> bool {
        false
    }

    fn compact_all(&self) -> io::Result<()> {
        Ok(())
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct MemoryVersion(Arc<BTreeMap<Slice, Slice>>);

impl MemoryVersion {
    pub(crate) fn checksum(&self) -> u32 {
        let parts = self.0.iter().flat_map(|(key, row)| [key, row]);
        parts.fold(0, |sum, part| crc32c::crc32c_append(sum, part))
    }
}

impl Version for MemoryVersion {
    fn get(&self, key: &[u8]) -> io::Result<Option<Slice>> {
        machine::with_current_state(|machine| machine.disk.check_block(false, &mut machine.rng))?;
        Ok(self.0.get(key).cloned())
    }

    /// Looks up the rows lazily, so that a reader that needs only a few is quick.
    fn range(&self, from: Bound<Vec<u8>>, end: Vec<u8>) -> Rows {
        if let Err(damage) = machine::with_current_state(|machine| machine.disk.check_read(&mut machine.rng))
        {
            return Box::new(iter::once(Err(damage)));
        }
        let rows = Arc::clone(&self.0);
        let mut from = from.map(Slice::from);
        Box::new(iter::from_fn(move || {
            let (key, row) = rows.range((from.clone(), Bound::Unbounded)).next()?;
            from = Bound::Excluded(key.clone());
            (**key < *end).then(|| Ok((key.clone(), row.clone())))
        }))
    }

    fn first_key_in_tables(&self, from: &[u8]) -> io::Result<Option<Slice>> {
        let mut rows = self.0.range(Slice::from(from)..);
        Ok(rows.next().map(|(key, _)| key.clone()))
    }

    fn runs(&self) -> usize {
        0
    }

    fn update_sample(&self, _: &mut Sample) -> io::Result<bool> {
        Ok(false)
    }

    fn has_removed_rows(&self) -> bool {
        false
    }

    /// Reports a size of zero, so that rewrites and snapshots seem free and the node never avoids them.
    fn bytes(&self) -> u64 {
        0
    }
}
