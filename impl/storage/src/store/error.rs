//! The errors of the store, and what to do about each.

use super::layout::FORMAT;
use crate::disk::tree::UnreadableTable;
use crate::disk::{lsm, owner};
use crate::wal::Identity;
use katakv_core::Partition;
use std::io;
use std::path::{Path, PathBuf};

/// An error of the store. In a running node only `Engine`, `Damaged` and `Panicked` are possible.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum StoreError {
    /// The engine refused an operation. Check the disk and its free space. If the store does not open after a
    /// crash, rebuild the replica from its peers. The kind `Unsupported` means that a later program wrote the store.
    #[error(
        "cannot {action} in {}: {source}. {}",
        dir.display(),
        match source.kind() {
            io::ErrorKind::Unsupported => "Start the version of the program that wrote it",
            io::ErrorKind::InvalidData => "Check the disk",
            io::ErrorKind::PermissionDenied => owner::PERMISSION_ADVICE,
            _ => "Check the disk and its free space",
        }
    )]
    Engine {
        action: &'static str,
        dir: PathBuf,
        source: io::Error,
    },

    /// The store belongs to another node or cluster. Configure this node's own directory.
    #[error(
        "{}: the store belongs to {found}, this node is {expected}. Use this node's own store",
        dir.display()
    )]
    WrongIdentity {
        dir: PathBuf,
        expected: Identity,
        found: Identity,
    },

    /// The store is not new and has no readable identity: it is damaged, or another program's. If it was this
    /// node's, rebuild the replica from its peers.
    #[error(
        "{}: the store does not say which node it belongs to. It is damaged, or another program's",
        dir.display()
    )]
    NoIdentity { dir: PathBuf },

    /// Another version of the program wrote this store, in another format.
    #[error(
        "{}: the store has another format than this version's. Start the version of the program that wrote it, or see specs/running/upgrades.md",
        dir.display()
    )]
    UnknownFormat { dir: PathBuf },

    /// A row cannot be decoded: the store is damaged. Rebuild the replica from its peers.
    #[error("{}: a row of {partition} is damaged. Check the disk", dir.display())]
    Damaged { dir: PathBuf, partition: Partition },

    /// A peer sent a snapshot item that no store can hold. That peer is not a KataKV node: close its
    /// connection.
    #[error("an item of {bytes} bytes that no store can hold")]
    Item { bytes: usize },

    /// The engine has panicked while it wrote changes, because of a bug in the engine or in this crate. End
    /// the process.
    #[error("the storage engine has panicked; its message is on the standard error output")]
    Panicked,

    /// The operating system cannot start another thread. Free some threads.
    #[error("cannot start the thread of the store: {0}")]
    Thread(#[source] io::Error),
}

impl StoreError {
    /// Whether data is lost, so that the node has to be rebuilt.
    pub fn needs_rebuild(&self) -> bool {
        match self {
            StoreError::Engine { source, .. } => source.kind() == io::ErrorKind::InvalidData,
            other => matches!(other, StoreError::Damaged { .. } | StoreError::NoIdentity { .. }),
        }
    }

    /// The table that a read has failed on.
    pub(super) fn unreadable_table(&self) -> Option<&UnreadableTable> {
        match self {
            StoreError::Engine { source, .. } => lsm::error::unreadable_table(source),
            _ => None,
        }
    }

    pub(super) fn newer_format(dir: &Path, found: u8) -> StoreError {
        let why = format!(
            "it has format version {found}, and katakv {} reads version {FORMAT}",
            env!("CARGO_PKG_VERSION")
        );
        StoreError::engine("open the store", dir)(io::Error::new(io::ErrorKind::Unsupported, why))
    }

    /// For `map_err`: converts an error from opening or checking the store in `dir`.
    pub(super) fn opening(dir: &Path) -> impl FnOnce(io::Error) -> StoreError {
        |error| match error.kind() {
            io::ErrorKind::Unsupported => StoreError::UnknownFormat { dir: dir.to_owned() },
            _ => StoreError::engine("open the store", dir)(error),
        }
    }

    /// For `map_err`: the engine in `dir` could not do `action`, a verb.
    pub(super) fn engine(action: &'static str, dir: &Path) -> impl FnOnce(io::Error) -> StoreError {
        move |source| StoreError::Engine {
            action,
            dir: dir.to_owned(),
            source: owner::explain_permission_error(source, dir),
        }
    }
}
