//! What commands see of the keys, and what they change.
//!
//! A command is a function of this view. If it needs a key that has not been read, it stops, and runs again
//! once the key is there. What it has seen becomes a condition of its changes. So it never waits, and reading
//! and writing are one step for everybody else.

use crate::answer::Answer;
use crate::failure::Failure;
use katakv_client::client::{GetResponse, put_with_ttl};
use katakv_core::limits::{TRANSACTION_BYTES_MAX, TRANSACTION_PARTS_MAX, transaction_bytes};
use katakv_core::{Bytes, Condition, EntryId, Op, Transaction, decimal};
use std::collections::BTreeMap;
use std::time::Duration;

/// Why a command did not come to its end.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// These keys have to be read first.
    Missing(Vec<Bytes>),
    Failed(Failure),
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Stop {
        Stop::Failed(failure)
    }
}

/// A value, and when it expires, in milliseconds since the Unix epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Value {
    pub(crate) bytes: Bytes,
    pub(crate) expires_ms: Option<u64>,
}

/// What is known of a key.
#[derive(Clone, Debug)]
pub(crate) enum Known {
    /// It was read: its value and version, unless it does not exist.
    Read(Option<(Value, EntryId)>),
    /// It exists, as a condition has shown that did not hold.
    Exists(EntryId),
}

impl From<GetResponse> for Known {
    fn from(found: GetResponse) -> Known {
        let GetResponse {
            value,
            version,
            expires_ms,
            ..
        } = found;
        let value = value.map(|bytes| Value { bytes, expires_ms });
        Known::Read(value.zip(version))
    }
}

#[derive(Debug)]
pub(crate) struct View<'a> {
    known: &'a BTreeMap<Bytes, Known>,
    /// The present time, in milliseconds since the Unix epoch.
    pub(crate) now_ms: u64,
    /// There is only one command. So the replicas can tell it what they made of a value.
    is_alone: bool,
    /// What the commands have seen.
    seen: BTreeMap<Bytes, Option<EntryId>>,
    changed: BTreeMap<Bytes, Option<Value>>,
    ops: Vec<Op>,
    /// What they count in a transaction.
    bytes: usize,
}

/// What the commands have changed until some moment.
pub(crate) struct Changes(BTreeMap<Bytes, Option<Value>>, usize, usize);

impl<'a> View<'a> {
    pub(crate) fn new(known: &'a BTreeMap<Bytes, Known>, is_alone: bool, now_ms: u64) -> View<'a> {
        View {
            known,
            now_ms,
            is_alone,
            seen: BTreeMap::new(),
            changed: BTreeMap::new(),
            ops: Vec::new(),
            bytes: 0,
        }
    }

    /// Makes sure that all of these keys have been read. They are read together, and not one by one.
    pub(crate) fn need(&self, keys: &[Bytes]) -> Result<(), Stop> {
        let is_missing = |key: &&Bytes| {
            !self.changed.contains_key(*key) && !matches!(self.known.get(*key), Some(Known::Read(_)))
        };
        let missing: Vec<Bytes> = keys.iter().filter(is_missing).cloned().collect();
        match missing.is_empty() {
            true => Ok(()),
            false => Err(Stop::Missing(missing)),
        }
    }

    /// The value of `key`; `None` if it does not exist.
    pub(crate) fn get(&mut self, key: &Bytes) -> Result<Option<Value>, Stop> {
        if let Some(changed) = self.changed.get(key) {
            return Ok(changed.clone());
        }
        let Some(Known::Read(found)) = self.known.get(key) else {
            return Err(Stop::Missing(vec![key.clone()]));
        };
        let version = found.as_ref().map(|(_, version)| *version);
        self.seen.insert(key.clone(), version);
        Ok(found.as_ref().map(|(value, _)| value.clone()))
    }

    /// Whether `key` does not exist. It is not read for that: it is taken to be absent until a condition shows
    /// that it exists.
    pub(crate) fn is_absent(&mut self, key: &Bytes) -> bool {
        if let Some(changed) = self.changed.get(key) {
            return changed.is_none();
        }
        let version = match self.known.get(key) {
            Some(Known::Read(Some((_, version))) | Known::Exists(version)) => Some(*version),
            Some(Known::Read(None)) | None => None,
        };
        self.seen.insert(key.clone(), version);
        version.is_none()
    }

    /// Gives `key` a value.
    pub(crate) fn put(&mut self, key: &Bytes, value: Value) {
        let bytes = value.bytes.clone();
        self.ops.push(match value.expires_ms {
            None => Op::Put {
                key: key.clone(),
                value: bytes,
            },
            Some(at) if at <= self.now_ms => return self.delete(key),
            Some(at) => put_with_ttl(key.clone(), bytes, Duration::from_millis(at - self.now_ms)),
        });
        self.bytes += transaction_bytes(1, [key, &value.bytes]);
        self.changed.insert(key.clone(), Some(value));
    }

    /// Gives `key` another value. It still expires when it would have.
    pub(crate) fn replace(&mut self, key: &Bytes, bytes: Bytes) -> Result<(), Stop> {
        let expires_ms = self.get(key)?.and_then(|value| value.expires_ms);
        self.bytes += transaction_bytes(1, [key, &bytes]);
        self.ops.push(Op::Replace {
            key: key.clone(),
            value: bytes.clone(),
        });
        self.changed
            .insert(key.clone(), Some(Value { bytes, expires_ms }));
        Ok(())
    }

    pub(crate) fn delete(&mut self, key: &Bytes) {
        self.ops.push(Op::Delete { key: key.clone() });
        self.changed.insert(key.clone(), None);
    }

    /// Adds `by` to the number in `key`. A single command leaves that to the replicas: it needs no condition,
    /// so any number of clients can count at the same time.
    pub(crate) fn increment(&mut self, key: &Bytes, by: i64) -> Result<Answer, Stop> {
        if self.is_alone {
            self.ops.push(Op::Increment { key: key.clone(), by });
            // The sum takes its place.
            return Ok(Answer::Null);
        }
        let number = match self.get(key)? {
            Some(value) => decimal(&value.bytes).ok_or_else(Failure::not_an_integer)?,
            None => 0,
        };
        let sum = number.checked_add(by);
        let sum = sum.ok_or_else(|| Failure::error("increment or decrement would overflow"))?;
        self.replace(key, sum.to_string().into())?;
        Ok(Answer::Integer(sum))
    }

    /// Adds `end` to the value of `key`, and leaves that to the replicas as [`increment`](View::increment) does.
    pub(crate) fn extend(&mut self, key: &Bytes, end: &Bytes) -> Result<Answer, Stop> {
        if self.is_alone {
            self.ops.push(Op::Extend {
                key: key.clone(),
                value: end.clone(),
            });
            // The length takes its place.
            return Ok(Answer::Null);
        }
        let before = self.get(key)?.map(|value| value.bytes).unwrap_or_default();
        let bytes = Bytes::from([&before[..], end].concat());
        let length = bytes.len() as i64;
        self.replace(key, bytes)?;
        Ok(Answer::Integer(length))
    }

    pub(crate) fn changes(&self) -> Changes {
        Changes(self.changed.clone(), self.ops.len(), self.bytes)
    }

    /// Forgets the later changes. What was seen stays a condition.
    pub(crate) fn go_back(&mut self, Changes(changed, ops, bytes): Changes) {
        (self.changed, self.bytes) = (changed, bytes);
        self.ops.truncate(ops);
    }

    /// Whether a transaction may have as much as was seen and changed.
    pub(crate) fn fits(&self) -> bool {
        self.ops.len().max(self.seen.len()) <= TRANSACTION_PARTS_MAX && self.bytes <= TRANSACTION_BYTES_MAX
    }

    /// Whether the commands would do the same, whatever the keys were before.
    pub(super) fn is_independent(&self) -> bool {
        self.seen.is_empty()
    }

    /// The changes, if all keys are still as the commands have seen them.
    pub(crate) fn into_transaction(self) -> Transaction {
        let conditions = self
            .seen
            .into_iter()
            .map(|(key, version)| Condition { key, version });
        Transaction {
            conditions: conditions.collect(),
            ops: self.ops,
        }
    }
}
