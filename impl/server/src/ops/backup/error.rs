//! The errors of backups, and what to do about each.

use katakv_client::client::Error;
use katakv_core::Partition;
use katakv_node::driver::OpenError;
use katakv_storage::blocks::BlockError;
use katakv_storage::store::StoreError;
use katakv_storage::wal::WalError;
use std::io;
use std::path::{Path, PathBuf};

/// Why a backup was not made or not restored.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum BackupError {
    /// The operating system refused an operation. Remove the cause and start again.
    #[error("cannot {action} {}: {source}", file.display())]
    Io {
        action: &'static str,
        file: PathBuf,
        source: io::Error,
    },
    /// The directory is not empty. Choose another one.
    #[error("{} is not empty. Choose another directory", dir.display())]
    NotEmpty { dir: PathBuf },
    /// No node sent the snapshot of a partition. Try again later.
    #[error("{partition}: {source}")]
    Unavailable { partition: Partition, source: Error },
    /// No replica of a partition serves, because none can vouch for its values.
    #[error(
        "{partition}: all replicas may hold outdated values, so no backup was made. Restore an earlier backup. Or accept these \
         values: restart one of the nodes with `katakv serve --accept-outdated`, and run this again"
    )]
    Suspect { partition: Partition },
    /// The backup does not match its checksums, or is not a backup. Use another one.
    #[error("{}: {what}. This backup cannot be used", file.display())]
    Damaged { file: PathBuf, what: String },
    /// The store of the restored node does not open, or fails.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The log of the restored node does not open, or fails.
    #[error(transparent)]
    Wal(#[from] WalError),
    /// The restored node does not open.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The restored data differs from the backup. Check the disk and restore again.
    #[error("{partition}: the restored data differs from the backup. Check the disk, and restore again")]
    Mismatch { partition: Partition },
}

impl BackupError {
    /// For `map_err`: `action`, a verb, failed on `file`.
    pub(super) fn io(action: &'static str, file: &Path) -> impl Fn(io::Error) -> BackupError {
        move |source| BackupError::Io {
            action,
            file: file.to_owned(),
            source,
        }
    }

    /// For `map_err`: `file` cannot be read.
    pub(super) fn block(file: &Path) -> impl Fn(BlockError) -> BackupError {
        |error| match error {
            BlockError::Io(source) => BackupError::io("read", file)(source),
            error => BackupError::damaged(file, error),
        }
    }

    pub(super) fn damaged(file: &Path, what: impl ToString) -> BackupError {
        BackupError::Damaged {
            file: file.to_owned(),
            what: what.to_string(),
        }
    }
}
