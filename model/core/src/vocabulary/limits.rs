//! The size limits of requests. Client, router and node all enforce them with [`RequestBody::check`].

use crate::{Bytes, Op, PARTITIONS, Partition, RequestBody, Transaction};
use std::collections::BTreeSet;
use std::fmt;

/// The maximum length of a key.
pub const KEY_BYTES_MAX: usize = 1 << 10;

/// The maximum length of a value. Larger values would delay the heartbeats on the same connection.
pub const VALUE_BYTES_MAX: usize = 1 << 20;

/// The maximum total length of the values that one entry extends. A short entry can produce a long value, so
/// without this bound the entries of one message could fill a replica's memory.
pub const EXTENDED_BYTES_MAX: usize = 64 << 10;

/// How many changes a transaction may have, and how many conditions.
pub const TRANSACTION_PARTS_MAX: usize = 1000;

/// The maximum size of a transaction, as measured by [`Transaction::bytes`](crate::Transaction::bytes). One
/// condition on each changed key does not count. So any single change fits, even with a condition.
pub const TRANSACTION_BYTES_MAX: usize = KEY_BYTES_MAX + VALUE_BYTES_MAX + PART_OVERHEAD_BYTES;

/// The maximum encoded size of a condition or change, without its key and value.
pub(crate) const PART_OVERHEAD_BYTES: usize = 32;

/// The size that `parts` conditions or changes count towards [`TRANSACTION_BYTES_MAX`]. `words` are their
/// keys and values.
pub fn transaction_bytes<'a>(parts: usize, words: impl IntoIterator<Item = &'a Bytes>) -> usize {
    let words = words.into_iter().map(|word| word.len());
    parts * PART_OVERHEAD_BYTES + words.sum::<usize>()
}

/// No valid request is larger, by [`RequestBody::bytes`].
pub const REQUEST_BYTES_MAX: usize = 2 * TRANSACTION_BYTES_MAX + REQUEST_OVERHEAD_BYTES;

/// Room for the ids, levels, tags and lengths of a request, and of the entry that it becomes.
pub(crate) const REQUEST_OVERHEAD_BYTES: usize = 128;

/// How long a time to live may be: about ten years.
pub const TTL_MS_MAX: u64 = 10 * 366 * 24 * 60 * 60 * 1000;

/// How many keys a page of a scan may have.
pub const SCAN_KEYS_MAX: u32 = 1024;

/// The maximum size of the keys and values in a page of a scan. A larger key with its value gets a page of
/// its own.
pub const SCAN_BYTES_MAX: u32 = 256 << 10;

/// How many keys one read may name.
pub const READ_KEYS_MAX: usize = 8 << 10;

/// The maximum total length of the keys of one read. The same limit applies to their values.
pub const READ_BYTES_MAX: usize = 1 << 20;

const _: () = assert!(
    READ_KEYS_MAX * PART_OVERHEAD_BYTES + READ_BYTES_MAX + REQUEST_OVERHEAD_BYTES <= REQUEST_BYTES_MAX
);

/// Why a request is permanently refused. Nothing was executed. Do not send the same request again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvalidRequest {
    /// There is no such partition.
    NoSuchPartition(Partition),
    /// A key belongs to another partition than the request. All keys of a transaction must be in one
    /// partition.
    OtherPartition {
        /// The partition of the key.
        key: Partition,
        /// The partition of the request.
        request: Partition,
    },
    /// A key is too long: this many bytes.
    Key(usize),
    /// A value is too long: this many bytes.
    Value(usize),
    /// A time to live is zero or too long: this many milliseconds.
    Ttl(u64),
    /// A transaction has neither a change nor a condition, or too many of them.
    Parts {
        /// The number of changes.
        ops: usize,
        /// The number of conditions.
        conditions: usize,
    },
    /// A transaction is too large: this many bytes. Split it.
    Transaction(usize),
    /// A page of a scan has no key, or too many keys or bytes.
    Page {
        /// The number of keys.
        keys: u32,
        /// The number of bytes.
        bytes: u32,
    },
    /// A scan continues after a key that does not have its prefix: the cursor belongs to another scan.
    OutsidePrefix,
    /// A read names too many keys, or they are too long together.
    Keys {
        /// The number of keys.
        keys: usize,
        /// The total length of the keys.
        bytes: usize,
    },
}

impl RequestBody {
    /// Checks that the request is within the limits, and that all its keys belong to `partition`.
    pub fn check(&self, partition: Partition) -> Result<(), InvalidRequest> {
        if partition.0 >= PARTITIONS {
            return Err(InvalidRequest::NoSuchPartition(partition));
        }
        self.check_limits()?;
        let mut partitions = self.keys().map(|key| Partition::of_key(key));
        match partitions.find(|of_key| *of_key != partition) {
            Some(key) => Err(InvalidRequest::OtherPartition {
                key,
                request: partition,
            }),
            None => Ok(()),
        }
    }

    /// As [`RequestBody::check`], but the request's keys may be in any partitions.
    pub fn check_limits(&self) -> Result<(), InvalidRequest> {
        if let Some(transaction) = self.transaction() {
            let ops = transaction.ops.len();
            let conditions = transaction.conditions.len();
            if ops + conditions == 0 || ops.max(conditions) > TRANSACTION_PARTS_MAX {
                return Err(InvalidRequest::Parts { ops, conditions });
            }
            check_bytes(transaction)?;
        }
        if let RequestBody::ReadKeys { keys, .. } = self {
            let bytes = keys.iter().map(|key| key.len()).sum();
            if keys.len() > READ_KEYS_MAX || bytes > READ_BYTES_MAX {
                let keys = keys.len();
                return Err(InvalidRequest::Keys { keys, bytes });
            }
        }
        self.keys().try_for_each(check_key)?;
        if let RequestBody::Scan { scan, .. } = self {
            let keys = scan.keys_max;
            let bytes = scan.bytes_max;
            if !(1..=SCAN_KEYS_MAX).contains(&keys) || bytes > SCAN_BYTES_MAX {
                return Err(InvalidRequest::Page { keys, bytes });
            }
            check_key(&scan.prefix)?;
            if let Some(after) = &scan.after {
                check_key(after)?;
                if !after.starts_with(&scan.prefix) {
                    return Err(InvalidRequest::OutsidePrefix);
                }
            }
        }
        self.ops().iter().try_for_each(check_op)
    }
}

fn check_bytes(transaction: &Transaction) -> Result<(), InvalidRequest> {
    let mut bytes = transaction.bytes();
    if bytes <= TRANSACTION_BYTES_MAX {
        return Ok(());
    }
    let mut changed = BTreeSet::from_iter(transaction.ops.iter().map(Op::key));
    for condition in &transaction.conditions {
        if changed.remove(&condition.key) {
            bytes -= transaction_bytes(1, [&condition.key]);
        }
    }
    if bytes > TRANSACTION_BYTES_MAX {
        return Err(InvalidRequest::Transaction(bytes));
    }
    Ok(())
}

fn check_key(key: &Bytes) -> Result<(), InvalidRequest> {
    match key.len() {
        0..=KEY_BYTES_MAX => Ok(()),
        bytes => Err(InvalidRequest::Key(bytes)),
    }
}

fn check_op(op: &Op) -> Result<(), InvalidRequest> {
    let bytes = op.value_bytes();
    if bytes > VALUE_BYTES_MAX {
        return Err(InvalidRequest::Value(bytes));
    }
    match op {
        Op::PutWithTtl { ttl_ms, .. } if !(1..=TTL_MS_MAX).contains(ttl_ms) => {
            Err(InvalidRequest::Ttl(*ttl_ms))
        }
        Op::PutWithTtl { .. }
        | Op::Put { .. }
        | Op::Delete { .. }
        | Op::Increment { .. }
        | Op::Extend { .. }
        | Op::Replace { .. } => Ok(()),
    }
}

impl std::error::Error for InvalidRequest {}

impl fmt::Display for InvalidRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            InvalidRequest::NoSuchPartition(partition) => {
                write!(
                    f,
                    "there is no partition {partition}: the last one is {}",
                    Partition(PARTITIONS - 1)
                )
            }
            InvalidRequest::OtherPartition { key, request } => write!(
                f,
                "a key is in {key}, and the request is for {request}: all keys must be in one partition"
            ),
            InvalidRequest::Key(bytes) => {
                write!(f, "a key of {bytes} bytes: at most {KEY_BYTES_MAX} are allowed")
            }
            InvalidRequest::Value(bytes) => {
                write!(
                    f,
                    "a value of {bytes} bytes: at most {VALUE_BYTES_MAX} are allowed"
                )
            }
            InvalidRequest::Ttl(ttl_ms) => {
                write!(f, "a time to live of {ttl_ms} ms: 1 to {TTL_MS_MAX} are allowed")
            }
            InvalidRequest::Parts { ops, conditions } => write!(
                f,
                "a transaction of {ops} changes and {conditions} conditions: at least one of them and at most \
                 {TRANSACTION_PARTS_MAX} of each are allowed"
            ),
            InvalidRequest::Transaction(bytes) => {
                write!(
                    f,
                    "a transaction of {bytes} bytes: at most {TRANSACTION_BYTES_MAX} are allowed"
                )
            }
            InvalidRequest::Page { keys, bytes } => write!(
                f,
                "a page of {keys} keys and {bytes} bytes: 1 to {SCAN_KEYS_MAX} keys and at most {SCAN_BYTES_MAX} bytes are \
                 allowed"
            ),
            InvalidRequest::Keys { keys, bytes } => write!(
                f,
                "a read of {keys} keys with {bytes} bytes: at most {READ_KEYS_MAX} keys and {READ_BYTES_MAX} bytes are allowed"
            ),
            InvalidRequest::OutsidePrefix => f.write_str(
                "the scan continues after a key that does not have its prefix: the cursor is of another scan",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AckLevel, Condition, EntryId, IdempotentWrite, Scan, WriteId};
    use std::assert_matches;

    /// The partition of "a"; that of "b" is another one.
    fn partition() -> Partition {
        assert_ne!(Partition::of_key(b"a"), Partition::of_key(b"b"));
        Partition::of_key(b"a")
    }

    fn put(value: usize) -> Op {
        Op::Put {
            key: "a".into(),
            value: vec![0; value].into(),
        }
    }

    /// Who gathers changes for one transaction counts them like this, and stops in time.
    #[test]
    fn a_transaction_takes_some_bytes_for_each_part_and_its_words() {
        let words = ["key", "value"].map(Bytes::from);
        assert_eq!(transaction_bytes(3, &words), 3 * 32 + 8);
    }

    fn check(conditions: Vec<Condition>, ops: Vec<Op>) -> Result<(), InvalidRequest> {
        let transaction = Transaction { conditions, ops };
        let level = AckLevel::Quorum;
        let write = IdempotentWrite {
            write_id: WriteId {
                client: EntryId::ZERO,
                seq: 1,
                done: 0,
            },
            transaction: transaction.clone(),
        };
        let idempotent = RequestBody::Idempotent { write, level };
        let checked = RequestBody::Transact { transaction, level }.check(partition());
        assert_eq!(
            idempotent.check(partition()),
            checked,
            "a write id changes nothing"
        );
        checked
    }

    #[test]
    fn keys_values_and_ttls_are_bounded() {
        let key = Bytes::from(vec![0; KEY_BYTES_MAX]);
        let read = |key: &Bytes| RequestBody::StaleRead { key: key.clone() }.check(Partition::of_key(key));
        assert_eq!(read(&key), Ok(()));
        let key = Bytes::from(vec![0; KEY_BYTES_MAX + 1]);
        assert_eq!(read(&key), Err(InvalidRequest::Key(KEY_BYTES_MAX + 1)));
        let write = |op| {
            RequestBody::Write {
                op,
                level: AckLevel::All,
            }
            .check(partition())
        };
        assert_eq!(write(put(VALUE_BYTES_MAX)), Ok(()));
        let bytes = VALUE_BYTES_MAX + 1;
        assert_eq!(write(put(bytes)), Err(InvalidRequest::Value(bytes)));
        let (key, value) = (Bytes::from("a"), Bytes::from(vec![0; bytes]));
        for op in [
            Op::Extend {
                key: key.clone(),
                value: value.clone(),
            },
            Op::Replace { key, value },
        ] {
            assert_eq!(write(op), Err(InvalidRequest::Value(bytes)));
        }
        for (ttl_ms, expected) in [
            (0, Err(InvalidRequest::Ttl(0))),
            (1, Ok(())),
            (TTL_MS_MAX, Ok(())),
            (u64::MAX, Err(InvalidRequest::Ttl(u64::MAX))),
        ] {
            let (key, value) = ("a".into(), "1".into());
            let op = Op::PutWithTtl {
                key,
                value,
                ttl_ms,
                since_ms: 0,
            };
            assert_eq!(write(op.clone()), expected);
            assert_eq!(check(vec![], vec![op]), expected, "as one of several changes");
        }
    }

    #[test]
    fn a_transaction_is_bounded_and_stays_in_one_partition() {
        let parts = |ops| Err(InvalidRequest::Parts { ops, conditions: 0 });
        assert_eq!(check(vec![], vec![]), parts(0));
        assert_eq!(check(vec![], vec![put(0); TRANSACTION_PARTS_MAX]), Ok(()));
        assert_eq!(
            check(vec![], vec![put(0); TRANSACTION_PARTS_MAX + 1]),
            parts(1001)
        );
        let half = VALUE_BYTES_MAX / 2;
        assert_eq!(check(vec![], vec![put(half - 64); 2]), Ok(()));
        let largest = TRANSACTION_BYTES_MAX - PART_OVERHEAD_BYTES - "a".len();
        let two_puts = |bytes| {
            check(
                vec![],
                vec![put(bytes - half - PART_OVERHEAD_BYTES - "a".len()), put(half)],
            )
        };
        assert_eq!(two_puts(largest), Ok(()));
        assert!(two_puts(largest + 1).is_err());
        let too_large = check(vec![], vec![put(half); 3]);
        assert_matches!(too_large, Err(InvalidRequest::Transaction(_)));
        let other = Err(InvalidRequest::OtherPartition {
            key: Partition::of_key(b"b"),
            request: partition(),
        });
        assert_eq!(check(vec![], vec![put(0), Op::Delete { key: "b".into() }]), other);
        let condition = |key: &str| Condition {
            key: key.into(),
            version: None,
        };
        assert_eq!(check(vec![condition("b")], vec![put(0)]), other);
        let most = TRANSACTION_PARTS_MAX;
        assert_eq!(check(vec![condition("a"); most], vec![put(0); most]), Ok(()));
    }

    #[test]
    fn one_condition_on_a_changed_key_does_not_count() {
        let key = Bytes::from(format!("{{a}}{}", "k".repeat(KEY_BYTES_MAX - 3)));
        let largest = Op::Put {
            key: key.clone(),
            value: vec![0; VALUE_BYTES_MAX].into(),
        };
        let other = Bytes::from("a");
        for (keys, fits) in [
            (vec![&key], true),
            (vec![&key, &key], false),
            (vec![&other], false),
        ] {
            let conditions = keys.iter().map(|key| Condition {
                key: (*key).clone(),
                version: None,
            });
            assert_eq!(check(conditions.collect(), vec![largest.clone()]).is_ok(), fits);
        }
    }

    #[test]
    fn a_read_is_bounded_in_its_keys_and_their_bytes() {
        let is_valid = |count, bytes| {
            let key = Bytes::from(vec![0; bytes]);
            let partition = Partition::of_key(&key);
            let read = RequestBody::ReadKeys {
                keys: vec![key; count],
                seen: EntryId::ZERO,
            };
            read.check(partition).is_ok()
        };
        let longest = READ_BYTES_MAX / KEY_BYTES_MAX;
        assert!(is_valid(READ_KEYS_MAX, 1) && !is_valid(READ_KEYS_MAX + 1, 1));
        assert!(is_valid(longest, KEY_BYTES_MAX) && !is_valid(longest + 1, KEY_BYTES_MAX));
    }

    #[test]
    fn a_scan_is_bounded_and_keeps_to_its_prefix() {
        let check = |partition, keys_max, after: &str| {
            let scan = Scan {
                prefix: "a".into(),
                after: Some(after.into()),
                keys_max,
                bytes_max: SCAN_BYTES_MAX,
            };
            let seen = EntryId::ZERO;
            RequestBody::Scan { scan, seen }.check(Partition(partition))
        };
        assert_eq!(check(9, SCAN_KEYS_MAX, "ab"), Ok(()));
        assert_eq!(check(9, 1, "b"), Err(InvalidRequest::OutsidePrefix));
        assert_matches!(check(9, 0, "ab"), Err(InvalidRequest::Page { keys: 0, .. }));
        assert_matches!(check(9, 1025, "ab"), Err(InvalidRequest::Page { .. }));
        let (prefix, after) = ("a".into(), None);
        let scan = Scan {
            prefix,
            after,
            keys_max: 1,
            bytes_max: SCAN_BYTES_MAX + 1,
        };
        let seen = EntryId::ZERO;
        assert!(RequestBody::Scan { scan, seen }.check(partition()).is_err());
        assert_matches!(check(10, 1, "ab"), Err(InvalidRequest::NoSuchPartition(_)));
    }
}
