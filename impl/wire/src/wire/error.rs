//! Why an operation failed: one type for the client's caller, and for a router that passes it on.

use super::greeting::VersionMismatch;
use super::{Role, WrongCluster};
use katakv_core::{EntryId, InvalidRequest, LostRange, NodeId, Partition};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Deref;

/// Why an operation failed, and what to do. The session is as it was, except after an error that names an
/// entry without effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum Error {
    /// A failover truncated what the session has seen, or the entry whose level was awaited. Nothing was
    /// changed. Decide what that means to the application. To continue, call
    /// [`Session::forget`](crate::session::Session::forget) with the range, and try again.
    #[error("LOST: a failover truncated the entries {range} of {partition}")]
    Lost {
        /// The partition.
        partition: Partition,
        /// The lost entries.
        range: LostRange,
    },
    /// A condition of the transaction did not hold. Nothing was changed. The session has advanced to `at`:
    /// read again, and decide again.
    #[error(
        "conflict at {at}: the key of condition {condition} is {}",
        version.map_or("absent".to_owned(), |version| version.to_string())
    )]
    Conflict {
        /// The entry that was applied without effect.
        at: EntryId,
        /// The index of the first condition that did not hold.
        condition: u32,
        /// The version that the condition's key has instead; `None` if the key does not exist.
        version: Option<EntryId>,
    },
    /// The entry had not reached the awaited level in time. It still may: wait again.
    #[error("not yet: {at} is known to be durable on {copies} of 3, says {node}")]
    NotYet {
        /// The entry.
        at: EntryId,
        /// On how many replicas the entry is known to be durable.
        copies: u8,
        /// The leader that said so.
        node: NodeId,
    },
    /// Nobody answered in time. Nothing was changed. Try again, later or with a longer deadline.
    #[error("unavailable, nothing was changed: {attempts}")]
    Unavailable {
        /// What was tried, by node.
        attempts: Attempted,
    },
    /// Nobody can say whether the write was executed, or will be. Read the key before you write it again:
    /// a second copy could overwrite what another client wrote in between.
    #[error("outcome unknown, the write may have been executed: {attempts}")]
    OutcomeUnknown {
        /// What was tried, by node.
        attempts: String,
        /// The write's entry, if a leader accepted it and then stepped down.
        at: Option<EntryId>,
    },
    /// The request can never be executed. Nothing was changed. Do not send it again as it is.
    #[error("refused: {0}")]
    Invalid(String),
    /// The session belongs to another cluster. Nothing was changed. Use that cluster's addresses, or a new
    /// session.
    #[error(transparent)]
    WrongCluster(#[from] WrongCluster),
    /// A key to increment holds no decimal number in the range of `i64`. Nothing was changed.
    #[error("not a number: the key of change {op} cannot be incremented, says {at}")]
    NotANumber {
        /// The entry that was applied without effect.
        at: EntryId,
        /// The index of the increment among the write's changes.
        op: u32,
    },
    /// The sum of an increment is out of the range of `i64`. Nothing was changed.
    #[error("overflow: the number of change {op} would be out of range, says {at}")]
    Overflow {
        /// The entry that was applied without effect.
        at: EntryId,
        /// The index of the increment among the write's changes.
        op: u32,
    },
    /// The values that a write extends would have more than 64 KiB. Nothing was changed. Read the value, and write the
    /// longer one.
    #[error("too long: the value of change {op} can be extended to 64 KiB at most, says {at}")]
    TooLong {
        /// The entry that was applied without effect.
        at: EntryId,
        /// The index of the extension among the write's changes.
        op: u32,
    },
    /// The client may not do this. Nothing was changed. Use credentials with the role `needed`.
    #[error(
        "permission denied: this needs the role `{needed}`. The access token gives it, which is the file `token` \
         among the credentials"
    )]
    PermissionDenied {
        /// The role.
        needed: Role,
    },
}

/// A description, for people, of the attempts that an unanswered operation has made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Attempted {
    text: String,
    /// The cause of the failure. Only the process that made the attempts knows it, because a router sends
    /// just the text.
    #[serde(skip)]
    pub cause: Option<Cause>,
}

/// A reason for an unanswered operation that calls for more than trying again. If several apply, the first
/// variant is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Cause {
    /// The partition has as many keys with a TTL as its leader allows.
    TooManyTtlKeys,
    /// The session names an entry that this cluster has never written, so no replica will ever have it.
    NeverWritten,
    /// A host name was not resolved.
    UnresolvedName,
}

impl From<String> for Attempted {
    fn from(text: String) -> Attempted {
        Attempted { text, cause: None }
    }
}

impl From<Attempted> for String {
    fn from(attempts: Attempted) -> String {
        attempts.text
    }
}

impl Deref for Attempted {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Attempted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

impl Error {
    /// Notes the `cause` of an [`Error::Unavailable`].
    #[must_use]
    pub fn caused_by(mut self, cause: Option<Cause>) -> Error {
        if let Error::Unavailable { attempts } = &mut self {
            attempts.cause = cause;
        }
        self
    }

    /// The cause of an [`Error::Unavailable`], if one is known.
    pub fn known_cause(&self) -> Option<Cause> {
        match self {
            Error::Unavailable { attempts } => attempts.cause,
            _ => None,
        }
    }

    /// Returns [`Error::OutcomeUnknown`] if the request may have been executed, and otherwise
    /// [`Error::Unavailable`].
    pub fn unanswered(attempts: impl ToString, maybe_applied: bool) -> Error {
        let attempts = attempts.to_string();
        match maybe_applied {
            true => Error::OutcomeUnknown { attempts, at: None },
            false => Error::Unavailable {
                attempts: attempts.into(),
            },
        }
    }
}

impl From<VersionMismatch> for Error {
    fn from(error: VersionMismatch) -> Error {
        Error::Invalid(error.to_string())
    }
}

impl From<InvalidRequest> for Error {
    fn from(error: InvalidRequest) -> Error {
        Error::Invalid(error.to_string())
    }
}
