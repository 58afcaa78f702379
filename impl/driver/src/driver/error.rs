//! The errors of the driver, and what to do about each.

use katakv_codec::DecodeError;
use katakv_core::{NodeId, Partition, RecoverError, Violation};
use katakv_storage::store::StoreError;
use katakv_storage::wal::{Lsn, WalError};
use katakv_wire::wire::limits::LimitError;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Why a node does not open. Its durable data is unchanged, except that a torn tail may have been cut.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum OpenError {
    /// The placement has no partition on this node. Correct the configuration.
    #[error("{0} is not one of the nodes that the configuration names. Correct it")]
    NoSuchNode(NodeId),
    /// The node was initialized under another placement. Correct the configuration: the node's votes and
    /// acknowledgements are for the partitions that it held then.
    #[error(
        "the node in {} was initialized under another placement. The configuration says where a cluster \
         has begun: correct it. To change the placement, use `katakv node` and `katakv move`",
        dir.display()
    )]
    PlacementChanged { dir: PathBuf },
    /// The directory belongs to another node or cluster. Configure this node's own directory.
    #[error(
        "{}: the log belongs to {found}, this node is {expected}. Configure this node's own directory",
        dir.display()
    )]
    OtherNode {
        dir: PathBuf,
        expected: String,
        found: String,
    },
    /// A limit of the configuration is out of range. Correct it.
    #[error(transparent)]
    Limit(#[from] LimitError),
    /// The data directory cannot be created. Check its parent.
    #[error(
        "cannot create {}: {source}{}",
        dir.display(),
        if source.kind() == io::ErrorKind::Unsupported { "" } else { ". Check its parent directory" }
    )]
    Directory { dir: PathBuf, source: io::Error },
    /// The directory to check does not exist. Name the data directory of a node.
    #[error(
        "{} does not exist, or this user may not read it. Is this the data directory of a node that has run?",
        dir.display()
    )]
    NoSuchDirectory { dir: PathBuf },
    /// The directory holds no data of a node. If the node has never run, use `katakv init`. If it has lost
    /// its data, use `katakv rebuild`.
    #[error(
        "{} holds no node's data. Check that this is the right directory, and that its volume is mounted. \
         If this node has never run, begin with `katakv init`. If it has lost its \
         disk, check with `katakv status` that all other nodes are up, and use `katakv rebuild`: a node that forgot its votes must not start as a new one",
        dir.display()
    )]
    NotInitialized { dir: PathBuf },
    /// A part of the directory is missing or damaged: synced data is lost. Rebuild the node.
    #[error(
        "{} is missing or damaged: this node has lost data, unless that is on a volume which is not mounted",
        part.display()
    )]
    MissingPart { part: PathBuf },
    /// The log is valid, but shorter than it was. Rebuild the node.
    #[error(
        "{} ends at record {last}, but was synced up to record {synced}: this node has lost data. The end of the log is \
         damaged, or an earlier copy was put back",
        log.display()
    )]
    ShortLog { log: PathBuf, last: Lsn, synced: Lsn },
    /// The file `synced` cannot be read. It holds no data.
    #[error(
        "cannot read {}: {source}. If that lasts, delete this file: it only serves to notice that the log has lost its end",
        file.display()
    )]
    UnreadableSynced { file: PathBuf, source: io::Error },
    /// The directory is a copy, or a rebuild has set it aside. It lacks the votes and acknowledgements that
    /// the node has given since.
    #[error(
        "{} is a copy of the directory where this node has run, or a rebuild has set it aside. It lacks every vote \
         and acknowledgement that the node has given since. If you have moved the directory, and the node has not \
         run anywhere since, start it once with --moved",
        dir.display()
    )]
    Copy { dir: PathBuf },
    /// The directory for a new node is not empty. Serve from it, or choose another one.
    #[error("{} is not empty. Serve from it, or choose another directory", dir.display())]
    AlreadyInitialized { dir: PathBuf },
    /// The log does not open: see the error. [`WalError::Refused`] holds a [`RecordError`].
    #[error(transparent)]
    Wal(#[from] WalError),
    /// The store does not open: see the error.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The store fails: see the error.
    #[error(transparent)]
    StoreFailed(#[from] Arc<StoreError>),
    /// Log and store contradict each other: one of them is not this node's, or has lost synced data. Keep the
    /// directory, and rebuild the replica from its peers.
    #[error(
        "{} has lost data: {partition}: {source}",
        dir.join(if let RecoverError::StoreBehind { .. } = source { "store" } else { "wal" }).display()
    )]
    Recover {
        dir: PathBuf,
        partition: Partition,
        source: RecoverError,
    },
}

impl OpenError {
    /// For `map_err`: an operation on the directory `dir` failed.
    pub(super) fn directory(dir: &Path) -> impl Fn(io::Error) -> OpenError {
        |source| OpenError::Directory {
            dir: dir.to_owned(),
            source,
        }
    }

    /// For `map_err`: the log and the store in `dir` contradict each other.
    pub(super) fn recover(dir: &Path, partition: Partition) -> impl Fn(RecoverError) -> OpenError {
        move |source| OpenError::Recover {
            dir: dir.to_owned(),
            partition,
            source,
        }
    }

    /// Whether the node has lost durable data, so that it has to be rebuilt.
    pub fn needs_rebuild(&self) -> bool {
        match self {
            OpenError::Wal(WalError::Io { source, .. }) => source.kind() == io::ErrorKind::InvalidData,
            OpenError::Wal(error) => matches!(
                error,
                WalError::Damaged { .. }
                    | WalError::MissingSegment { .. }
                    | WalError::Misplaced { .. }
                    | WalError::Refused { .. }
            ),
            // The log's identity was checked first and matched. So the directory belongs to this node, but
            // its store was replaced by another node's.
            OpenError::Store(StoreError::WrongIdentity { .. }) => true,
            OpenError::Store(error) => error.needs_rebuild(),
            OpenError::StoreFailed(error) => error.needs_rebuild(),
            OpenError::MissingPart { .. }
            | OpenError::ShortLog { .. }
            | OpenError::Copy { .. }
            | OpenError::Recover { .. } => true,
            _ => false,
        }
    }
}

/// Why an intact record of the log is not accepted.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// The record belongs to a partition that does not exist.
    #[error("there is no such partition")]
    NoSuchPartition,
    /// The record cannot be decoded.
    #[error("it is not a record of this version: {0}")]
    Decode(#[from] DecodeError),
    /// The record contradicts the records before it.
    #[error("it contradicts the records before it: {0}")]
    Recover(#[from] RecoverError),
}

/// Why an input was not handled.
#[derive(Debug, thiserror::Error)]
pub enum HandleError {
    /// No well-behaved peer sends this message. Nothing has changed: close the peer's connection.
    #[error(transparent)]
    Violation(#[from] Violation),
    /// The message is larger than any valid one. Nothing has changed: close the peer's connection.
    #[error(transparent)]
    Limit(#[from] LimitError),
    /// The store has failed. End the node: nothing that it says from now on can be trusted.
    #[error(transparent)]
    Store(Arc<StoreError>),
}
