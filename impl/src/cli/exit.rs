//! How a command ends: an exit code for scripts, and a message for people.

use katakv_client::client::Error;
use katakv_core::{LostRange, Partition};
use katakv_wire::session::SessionFileError;
use std::fmt::Display;

/// The exit codes. `katakv --help` lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Code {
    /// Success.
    Ok = 0,
    /// A failure without a code of its own.
    Failed = 1,
    /// The command line or the configuration file is wrong. Clap uses the same code.
    Usage = 2,
    /// The key has no value.
    NotFound = 3,
    /// A failover truncated a write that the session has seen, or that the command asked about.
    Lost = 4,
    /// No node answered in time. A write was not applied.
    Unavailable = 5,
    /// A write may have been applied or not, or it has not reached the awaited level yet.
    OutcomeUnknown = 6,
    /// A disk or a backup is damaged, or a node's data directory is a copy.
    Damaged = 7,
    /// A condition did not hold, and nothing was changed.
    Conflict = 8,
    /// The credentials do not allow it. Nothing was changed.
    Denied = 9,
    /// The command has done its work, but could not print the result or store the session.
    NotReported = 10,
}

/// Why a command failed.
#[derive(Clone, Debug)]
pub(crate) struct CliError {
    pub(crate) code: Code,
    /// The message for stderr. If it is empty, nothing is printed.
    pub(crate) message: String,
    /// For [`Code::Lost`]: the entries that `--forget-lost` removes from the session.
    pub(crate) lost: Option<(Partition, LostRange)>,
}

impl CliError {
    pub(crate) fn new(code: Code, message: impl Display) -> CliError {
        let message = message.to_string();
        let lost = None;
        CliError { code, message, lost }
    }

    pub(crate) fn failed(message: impl Display) -> CliError {
        CliError::new(Code::Failed, message)
    }

    pub(crate) fn usage(message: impl Display) -> CliError {
        CliError::new(Code::Usage, format!("{message}\nFor more, try `katakv --help`."))
    }

    fn lost(error: impl Display, partition: Partition, range: LostRange) -> CliError {
        CliError {
            lost: Some((partition, range)),
            ..CliError::new(Code::Lost, format!("{error}\n{LOST_ADVICE}"))
        }
    }
}

/// A warning that accompanies every advice to rebuild a node. Two rebuilds at once leave their partitions
/// without a majority for good.
pub(crate) const REBUILD_WARNING: &str = "Before a rebuild, check with `katakv status` that all other nodes are up, and that \
none is rebuilding. If a second node cannot start, rebuild neither: use `katakv recover`";

const LOST_ADVICE: &str = "Only their leader had acknowledged these entries, and a failover truncated them. \
The session still names them. To go on without them, run the command again with --forget-lost.";

impl From<Error> for CliError {
    fn from(error: Error) -> CliError {
        let (code, next) = match error {
            Error::Lost { partition, range } => return CliError::lost(error, partition, range),
            Error::Conflict { .. } => (
                Code::Conflict,
                "Nothing was changed. Read the key again, then decide.",
            ),
            Error::NotYet { .. } => (
                Code::OutcomeUnknown,
                "It may still reach the level: run the command again.",
            ),
            Error::Unavailable { .. } => (
                Code::Unavailable,
                "Try again later. `katakv status` shows which nodes answer.",
            ),
            Error::OutcomeUnknown { .. } => (Code::OutcomeUnknown, "Read the key before you write it again."),
            Error::PermissionDenied { .. } => (Code::Denied, "Name other credentials with --credentials."),
            Error::WrongCluster(_) => (
                Code::Failed,
                "Check the addresses. If the cluster was restored or made anew, start a new session.",
            ),
            Error::NotANumber { .. } | Error::Overflow { .. } | Error::TooLong { .. } | Error::Invalid(_) => {
                return CliError::failed(error);
            }
        };
        CliError::new(code, format!("{error}\n{next}"))
    }
}

impl From<SessionFileError> for CliError {
    fn from(error: SessionFileError) -> CliError {
        CliError::failed(error)
    }
}
