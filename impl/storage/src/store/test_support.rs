//! Stores that are damaged or slow, for tests here and in the crates above.

use super::layout::{VALUE, row_key};
use super::{PartitionStore, Stores};
use crate::disk::tree::Tree;
use crate::wal::Identity;
use katakv_core::Partition;
use std::iter;
use std::path::Path;
use std::sync::Arc;

pub(super) const IDENTITY: Identity = Identity(*b"cluster-a/node-1");

/// Opens the store of a data directory.
pub fn open(data_dir: &Path) -> (Stores, Vec<PartitionStore>) {
    Stores::open(&data_dir.join("store"), IDENTITY).expect("the store opens")
}

/// Makes the value of a key unreadable.
pub fn damage(stores: &Stores, partition: Partition, key: &str) {
    let row = row_key(partition, 0, VALUE, key.as_bytes());
    write_row(&*stores.shared.engine.tree, &row, b"?");
}

pub(super) fn write_row(tree: &dyn Tree, key: &[u8], row: &[u8]) {
    let written = tree.write(&mut iter::once(Ok((key.into(), Some(row.into())))));
    written.expect("the tree takes a row");
}

/// Stalls the engine for as long as the result exists.
pub fn stall(stores: &Stores) -> impl Sized + use<> {
    let shared = Arc::clone(&stores.shared);
    let (resume, resumed) = std::sync::mpsc::sync_channel(0);
    std::thread::spawn(move || {
        let _flushing = shared.flushing.lock();
        resumed.iter().for_each(drop);
    });
    // Returns once that thread has the lock.
    resume.send(()).expect("the thread runs");
    resume
}
