//! Copies the intact partitions of a store that may be damaged.
//!
//! Partitions share tables, but the rows of each are one range of keys. So a damaged block costs only the partitions
//! whose range reaches it.

use super::layout::{IDENTITY, identity_row, partition_end};
use super::{StoreError, Stores};
use crate::disk::disk;
use crate::disk::lsm::error::is_unreadable;
use crate::disk::lsm::read_only::{DamagedTree, Trust};
use crate::disk::tree::Tree;
use crate::wal::Identity;
use katakv_core::Partition;
use std::collections::BTreeMap;
use std::path::Path;
use std::{io, iter};

impl Stores {
    /// Creates a store in `to` with each partition that can be read completely in `from`, which stays unchanged.
    /// Returns how far each partition can be trusted, or its damage. A damaged partition is empty in the copy.
    ///
    /// The copy has the identity of the original. It gets `identity` only if the original's is unreadable.
    pub fn copy_intact(
        from: &Path,
        to: &Path,
        identity: Identity,
    ) -> Result<BTreeMap<Partition, Result<Trust, StoreError>>, StoreError> {
        let source = DamagedTree::open(from).map_err(StoreError::opening(from))?;
        let target = disk().open_tree(to).map_err(StoreError::opening(to))?;
        let failed = |error| StoreError::engine("write a copy of the store", to)(error);
        let mut partitions = BTreeMap::new();
        for partition in Partition::all() {
            let copied =
                copy_range(&source, &*target, &[partition.0], &partition_end(partition)).map_err(failed)?;
            partitions.insert(partition, copied.map_err(StoreError::engine("read", from)));
        }
        if copy_range(&source, &*target, &IDENTITY, &[u8::MAX; 2])
            .map_err(failed)?
            .is_err()
        {
            let row = (IDENTITY.into(), Some(identity_row(identity).into()));
            target.write(&mut iter::once(Ok(row))).map_err(failed)?;
        }
        Ok(partitions)
    }
}

/// Copies all rows with keys in `from..end`. If a row is unreadable, copies none and returns the reason as
/// the inner error.
fn copy_range(
    source: &DamagedTree,
    target: &dyn Tree,
    from: &[u8],
    end: &[u8],
) -> io::Result<io::Result<Trust>> {
    let (rows, trust) = match source.range(from, end) {
        Ok(found) => found,
        Err(error) => return Ok(Err(error)),
    };
    let mut is_damaged = false;
    let rows = rows.inspect(|row| is_damaged |= row.as_ref().is_err_and(is_unreadable));
    // The key is copied, because the new table's index would otherwise keep each block in memory.
    let written = target.write(&mut rows.map(|row| row.map(|(key, row)| (key[..].into(), Some(row)))));
    match written {
        Err(error) if is_damaged => Ok(Err(error)),
        written => written.map(|()| Ok(trust)),
    }
}
