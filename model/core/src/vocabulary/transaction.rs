//! Transactions: several changes in one entry, which are applied atomically and only if the conditions hold.
//!
//! ```text
//!   client             leader              log            each replica, when it applies e1:9
//!     | if k is e1:4     |  appends it      |                 k is e1:4 ?  both changes
//!     | put k, put j --> | --------------> e1:9  -- commit --> else         none: Conflict
//! ```
//! Conditions are evaluated when the entry is *applied*, by every replica for itself: only then is every
//! entry before it known and final. All replicas apply the same entries in the same order, so they all decide
//! alike. (Raft §8: the log orders, the state machine decides. The form is that of the minitransactions of
//! Sinfonia, Aguilera et al. 2007.)

use crate::vocabulary::limits;
use crate::{Absence, Bytes, EntryId, Op, bounded_list};
use serde::{Deserialize, Deserializer, Serialize};
use std::fmt;

/// A value with its *version*: the id of the entry that wrote it. An entry id identifies one entry for ever,
/// even across truncations, which an index does not. A key that does not exist has no version, and a delete
/// leaves none behind.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Versioned {
    /// The value.
    pub value: Bytes,
    /// The entry that last changed the key.
    pub version: EntryId,
}

/// A condition on one key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Condition {
    /// The key.
    pub key: Bytes,
    /// The version that the key must have; `None` if the key must not exist. With the id of an
    /// [`Absence`](crate::Absence), the key must not have existed since it was read.
    pub version: Option<EntryId>,
}

/// Changes that are applied together, if all conditions hold just before. All keys are of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Transaction {
    /// The conditions, which must all hold.
    #[serde(deserialize_with = "parts")]
    pub conditions: Vec<Condition>,
    /// The changes, in order. They are one entry, so all keys get the same version.
    #[serde(deserialize_with = "parts")]
    pub ops: Vec<Op>,
}

/// How many conditions or changes are decoded at most. This is more than a request may have, so that a client
/// that sends a few too many gets an error that names the limit. Release 0.1.0 decodes as many, so it can
/// follow a leader that allows larger transactions than it does.
const DECODED_PARTS_MAX: usize = 1024;
const _: () = assert!(limits::TRANSACTION_PARTS_MAX < DECODED_PARTS_MAX);

fn parts<'de, T: Deserialize<'de>, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<T>, D::Error> {
    bounded_list(deserializer, DECODED_PARTS_MAX)
}

impl Transaction {
    /// Every key that the transaction names.
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        let of_conditions = self.conditions.iter().map(|condition| &condition.key);
        of_conditions.chain(self.ops.iter().map(Op::key))
    }

    /// An upper bound on the transaction's encoded size: keys and values, and room for versions, tags and
    /// lengths.
    pub fn bytes(&self) -> usize {
        let conditions = self.conditions.iter().map(|condition| condition.key.len());
        let parts = conditions.chain(self.ops.iter().map(Op::bytes));
        parts.map(|bytes| limits::PART_OVERHEAD_BYTES + bytes).sum()
    }

    /// Whether the transaction's outcome is known only once it is applied.
    pub fn is_decided_when_applied(&self) -> bool {
        !self.conditions.is_empty() || self.ops.iter().any(Op::is_decided_when_applied)
    }
}

impl From<Op> for Transaction {
    fn from(op: Op) -> Transaction {
        Transaction {
            conditions: Vec::new(),
            ops: vec![op],
        }
    }
}

/// `a is e1:2`, `a is absent`.
impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.version {
            Some(id) if let Some(absence) = Absence::of(id) => write!(f, "{} is {absence}", self.key),
            Some(version) => write!(f, "{} is {version}", self.key),
            None => write!(f, "{} is absent", self.key),
        }
    }
}

/// `if a is e1:2 and b is absent: put a=1 and delete b`.
impl fmt::Display for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, condition) in self.conditions.iter().enumerate() {
            write!(f, "{}{condition}", if place == 0 { "if " } else { " and " })?;
        }
        if !self.conditions.is_empty() {
            f.write_str(": ")?;
        }
        for (place, op) in self.ops.iter().enumerate() {
            write!(f, "{}{op}", if place == 0 { "" } else { " and " })?;
        }
        Ok(())
    }
}

/// The result of applying a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Outcome {
    /// The write made all its changes.
    Done,
    /// The write changed nothing, because a condition did not hold.
    Conflict {
        /// The position of the first failed condition in the transaction.
        condition: u32,
        /// The actual version of that condition's key; `None` if the key does not exist.
        version: Option<EntryId>,
    },
    /// The write made all its changes. The last of them that has a result is an increment.
    Incremented {
        /// The value after that increment.
        value: i64,
    },
    /// The write made all its changes. The last of them that has a result is an extension.
    Extended {
        /// The length of the value after that extension, in bytes.
        length: u64,
    },
    /// The write changed nothing, because a key to increment holds no decimal number in the range of `i64`.
    NotANumber {
        /// The position of the increment among the write's changes.
        op: u32,
    },
    /// The write changed nothing, because the sum of an increment is out of the range of `i64`.
    Overflow {
        /// The position of the increment among the write's changes.
        op: u32,
    },
    /// The write changed nothing, because the extended values would be longer than
    /// [`EXTENDED_BYTES_MAX`](crate::limits::EXTENDED_BYTES_MAX).
    TooLong {
        /// The position of the extension among the write's changes.
        op: u32,
    },
}

impl Outcome {
    /// Whether the changes were made.
    pub fn is_done(self) -> bool {
        match self {
            Outcome::Done | Outcome::Incremented { .. } | Outcome::Extended { .. } => true,
            Outcome::Conflict { .. }
            | Outcome::NotANumber { .. }
            | Outcome::Overflow { .. }
            | Outcome::TooLong { .. } => false,
        }
    }
}

/// `written`, `conflict: the key of condition 0 is e1:2`.
impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Done => f.write_str("written"),
            Outcome::Conflict {
                condition,
                version: Some(version),
            } => write!(f, "conflict: the key of condition {condition} is {version}"),
            Outcome::Conflict { condition, .. } => {
                write!(f, "conflict: the key of condition {condition} is absent")
            }
            Outcome::Incremented { value } => write!(f, "incremented to {value}"),
            Outcome::Extended { length } => write!(f, "extended to {length} bytes"),
            Outcome::NotANumber { op } => write!(f, "the key of change {op} holds no number"),
            Outcome::Overflow { op } => write!(f, "the number of change {op} is out of range"),
            Outcome::TooLong { op } => write!(f, "the value of change {op} is too long"),
        }
    }
}
