//! The keys, and which requests there are.
//!
//! There are ten keys in two partitions, so clients often change the same ones. Every value that is written
//! is unique. One key of each partition is a counter, which is only incremented, so its value shows which
//! increments were executed. Another is a list, which is only extended, so it has all values in their order.

use super::caller::{Caller, Mix};
use crate::history::{Read, Request};
use katakv_client::client::{AckLevel, Bytes, Client, Condition, Op, Partition, Transaction, put_with_ttl};
use rand::RngExt;
use rand::seq::IndexedRandom;
use std::ops::Range;
use std::sync::LazyLock;
use std::time::Duration;

/// The prefix of all keys.
const PREFIX: &str = "k";
/// How many partitions have keys. They are the first ones, so that a scan finds the keys on its first pages.
const PARTITIONS: u8 = 2;
const COUNTER: &str = "kn";
const LIST: &str = "kl";
/// The TTLs are short enough to expire during a run, and long enough for a key to be read before that.
const TTL_MS: [u64; 3] = [20, 300, 2_000];
/// The sizes of large values. Some are larger than a simulated append.
const LARGE_BYTES: Range<usize> = 500..5_000;

/// The keys of each partition, the counter and the list last.
static KEYS: LazyLock<Vec<[Bytes; 5]>> = LazyLock::new(|| partitions().map(find_keys).collect());

/// The keys of one of the [`partitions`].
pub fn keys(partition: Partition) -> &'static [Bytes] {
    &KEYS[usize::from(partition.0)]
}

fn find_keys(partition: Partition) -> [Bytes; 5] {
    let in_partition = |name| {
        let mut keys = (0..).map(|suffix: u32| Bytes::from(format!("{name}{suffix}")));
        keys.find(|key| Partition::of_key(key) == partition)
            .expect("each partition has keys")
    };
    ["ka", "kb", "kc", COUNTER, LIST].map(in_partition)
}

pub fn partitions() -> impl Iterator<Item = Partition> {
    (0..PARTITIONS).map(Partition)
}

/// The terminator of each value in a list.
pub const LIST_END: &[u8] = b";";

impl<C: Fn() -> Client> Caller<'_, C> {
    /// Draws the next request. In an even mix, half of the requests write.
    pub(super) fn choose(&mut self) -> Request {
        let partition = Partition(self.rng.random_range(0..PARTITIONS));
        match (self.rng.random_range(0..20_i32), self.last_write) {
            (drawn, _) if self.habits.mix == Mix::OnlyWrites => {
                // A leader that is cut off acknowledges such a write, which is then lost.
                let key = keys(partition)[drawn as usize % 3].clone();
                Request::Write {
                    transaction: self.op(key).into(),
                    level: if drawn < 16 {
                        AckLevel::Leader
                    } else {
                        self.level()
                    },
                }
            }
            (8..13, _) if self.habits.mix == Mix::Scans => self.scan(),
            (0, Some((partition, at))) => Request::Fate { partition, at },
            (1, Some((partition, at))) => Request::AwaitLevel {
                partition,
                at,
                level: self.level(),
            },
            (2, _) => Request::Confirm,
            (3..6, _) => self.scan(),
            (6, _) => self.get(partition, Read::Stale),
            (7, _) => self.get(partition, Read::Linearizable),
            (8..11, _) => self.get(partition, Read::Session),
            _ => Request::Write {
                transaction: self.transaction(partition),
                level: self.level(),
            },
        }
    }

    fn get(&mut self, partition: Partition, read: Read) -> Request {
        let key = self.key(partition);
        Request::Get { key, read }
    }

    /// The next page of this caller's scan, or the first one of a new scan.
    fn scan(&mut self) -> Request {
        let cursor = self
            .cursor
            .take()
            .filter(|cursor| cursor.partition.0 < PARTITIONS);
        Request::Scan {
            prefix: PREFIX.into(),
            cursor,
            keys_max: self.rng.random_range(1..4),
        }
    }

    /// Draws a transaction of one to three changes. Sometimes it has the condition that a key is as this
    /// caller has seen it last.
    fn transaction(&mut self, partition: Partition) -> Transaction {
        let changes = *[1, 1, 1, 2, 3].choose(&mut self.rng).unwrap_or(&1);
        let mut ops: Vec<Op> = Vec::new();
        while ops.len() < changes {
            let key = self.key(partition);
            if !ops.iter().any(|op| *op.key() == key) {
                ops.push(self.op(key));
            }
        }
        let condition = self.rng.random_bool(0.3).then(|| self.key(partition));
        let conditions = condition.map(|key| Condition {
            version: self.versions.get(&key).copied().flatten(),
            key,
        });
        Transaction {
            conditions: conditions.into_iter().collect(),
            ops,
        }
    }

    fn op(&mut self, key: Bytes) -> Op {
        if key.starts_with(COUNTER.as_bytes()) {
            return Op::Increment {
                key,
                by: self.rng.random_range(1..10),
            };
        }
        if key.starts_with(LIST.as_bytes()) {
            let value = [&self.value()[..], LIST_END].concat().into();
            return Op::Extend { key, value };
        }
        match self.rng.random_range(0..6) {
            0 => Op::Delete { key },
            2 | 4 if self.habits.mix == Mix::Deletes => Op::Delete { key },
            4 | 5 if self.habits.mix == Mix::LargeValues => {
                let mut value = self.value().to_vec();
                value.resize(self.rng.random_range(LARGE_BYTES), b'_');
                Op::Put {
                    key,
                    value: value.into(),
                }
            }
            1 | 2 => {
                let ttl_ms = TTL_MS.choose(&mut self.rng).copied().unwrap_or(1);
                put_with_ttl(key, self.value(), Duration::from_millis(ttl_ms))
            }
            3 => Op::Replace {
                key,
                value: self.value(),
            },
            _ => Op::Put {
                key,
                value: self.value(),
            },
        }
    }

    /// Returns a new value that no other write has.
    fn value(&mut self) -> Bytes {
        self.values += 1;
        format!("{}.{}", self.name, self.values).into()
    }

    fn key(&mut self, partition: Partition) -> Bytes {
        keys(partition).choose(&mut self.rng).cloned().unwrap_or_default()
    }

    fn level(&mut self) -> AckLevel {
        *self
            .habits
            .levels
            .choose(&mut self.rng)
            .unwrap_or(&AckLevel::Quorum)
    }
}
