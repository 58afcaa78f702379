//! The replies of a replica to its clients.

use crate::limits::transaction_bytes;
use crate::reads::keys::one_per_key;
use crate::{Bytes, EntryId, Epoch, Fate, Found, Index, NodeId, Outcome, Payload, REPLICAS, ScanPage, Store};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The answer to a request. Each request gets exactly one, unless the node crashes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Reply {
    /// The write has reached its level, or was applied without effect: see `outcome`.
    Written {
        /// The write's entry. The session advances to it.
        at: EntryId,
        /// On how many replicas the entry is known to be durable.
        copies: u8,
        /// What the write did.
        outcome: Outcome,
    },
    /// The answer to a read.
    Value {
        /// The key's value; `None` if the key does not exist.
        value: Option<Bytes>,
        /// The entry that last changed the key, for use in a condition. `None` if the key does not exist.
        version: Option<EntryId>,
        /// When the key expires, in milliseconds since the Unix epoch; `None` if it does not.
        expires_ms: Option<u64>,
        /// The last entry of the state that was read. The session advances to it, which makes its reads
        /// monotonic.
        at: EntryId,
    },
    /// A failover truncated what the session has seen, or the entry that was asked about. The client decides
    /// what to do.
    Lost(LostRange),
    /// The leader stepped down before the write reached its level. The write may survive or not.
    Unknown {
        /// The write's entry.
        at: EntryId,
    },
    /// The fate of an entry: committed, truncated or unknown.
    Fate {
        /// The entry.
        at: EntryId,
        /// The entry's fate, as far as this replica knows.
        fate: Fate,
        /// The entry's payload, if the entry is truncated and this replica has it in quarantine.
        lost: Option<Payload>,
    },
    /// The partition has forgotten the client, or the client has said that it is done with this write. The
    /// write was not executed now. Whether it was executed before is unknown. Register again, and
    /// read before writing the same again.
    ClientExpired,
    /// The answer to a stale read.
    StaleValue {
        /// The key's value; `None` if the key does not exist.
        value: Option<Bytes>,
        /// The entry that last changed the key; `None` if the key does not exist.
        version: Option<EntryId>,
        /// The last entry of the state that was read.
        at: EntryId,
        /// How many entries this replica's log holds beyond that state, committed or not. There may be more
        /// that the replica has not received.
        lag: u64,
        /// The leader that the replica follows, or the replica itself if it leads. `None` if it knows no
        /// leader, and so may be cut off.
        leader: Option<NodeId>,
    },
    /// The entry has not reached the level, as far as this leader knows. Ask again after a pause.
    NotYet {
        /// The entry.
        at: EntryId,
        /// The number of replicas on which the entry is known to be durable.
        copies: u8,
    },
    /// One page of a scan.
    Page {
        /// The keys and values of the page.
        page: ScanPage,
        /// The last entry of the state that was read. The session advances to it.
        at: EntryId,
    },
    /// Nothing was done. The request may be sent again, here or elsewhere.
    Refused(Refusal),
    /// The answer to a read of several keys.
    Values {
        /// The value and version of each key, in the request's order. Empty if the values take more than
        /// [`READ_BYTES_MAX`](crate::limits::READ_BYTES_MAX): the client then reads the keys one by one.
        #[serde(deserialize_with = "one_per_key")]
        found: Vec<Option<Found>>,
        /// The last entry of the state that was read. The session advances to it.
        at: EntryId,
    },
}

/// Why a request was not executed. The last three reasons come from the server around the protocol. `Damaged`
/// may come from either, and the others come from the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Refusal {
    /// Only the leader can answer. Ask it.
    NotLeader {
        /// The leader, as far as this replica knows.
        leader: Option<NodeId>,
    },
    /// The leader is new, and its barrier is not committed yet. Ask it again shortly.
    NotServing,
    /// This replica has not applied what the session has seen, or is being rebuilt. Wait, or ask another one.
    NotCaughtUp {
        /// The last entry that the replica has applied.
        applied: EntryId,
    },
    /// Too many requests wait. Try again after a pause.
    Busy,
    /// The leader is transferring its leadership and accepts no writes. Ask the next leader.
    TransferringLeadership {
        /// The next leader.
        to: NodeId,
    },
    /// The client has [`WRITES_IN_FLIGHT_MAX`](crate::WRITES_IN_FLIGHT_MAX) unfinished writes. Wait for their
    /// replies.
    TooManyInFlight,
    /// The replica cannot read its data, or cannot trust it. Ask another one. A client gets this as `Busy`, because wire
    /// version 15 has no such refusal.
    Damaged,
    /// The node's disk is nearly full. It accepts no writes until there is room.
    DiskFull,
    /// The partition has as many keys with a TTL as the node allows. There is room again when some have
    /// expired.
    TooManyTtlKeys,
    /// The node does not hold the partition. Ask those that do, and check the configuration.
    WrongNode {
        /// The nodes that hold the partition.
        replicas: [NodeId; REPLICAS],
    },
}

/// Every entry of `epoch` with an index in `first..=last` is not in the committed log and never will be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LostRange {
    /// The epoch of the lost entries.
    pub epoch: Epoch,
    /// The first index.
    pub first: Index,
    /// The last index, which is that of the entry that the client asked about.
    pub last: Index,
}

impl LostRange {
    /// Whether the entry `at` of the same partition is lost.
    pub fn contains(&self, at: EntryId) -> bool {
        at.epoch == self.epoch && self.first <= at.index && at.index <= self.last
    }
}

impl Reply {
    /// The answer to a read of `key` from `store`, which has applied the log up to `at`.
    pub fn value(store: &impl Store, key: &Bytes, at: EntryId) -> Reply {
        let found = match store.try_get(key) {
            Ok(found) => found,
            Err(refusal) => return refusal.into(),
        };
        let (value, version) = found.map(|found| (found.value, found.version)).unzip();
        Reply::Value {
            value,
            version,
            expires_ms: store.deadlines().get(key),
            at,
        }
    }

    /// How many bytes of keys and values the reply carries. The rest of a reply is small.
    pub fn bytes(&self) -> usize {
        match self {
            Reply::Value { value, .. } | Reply::StaleValue { value, .. } => {
                value.as_ref().map_or(0, |value| value.len())
            }
            Reply::Fate { lost, .. } => lost.as_ref().map_or(0, Payload::bytes),
            Reply::Page { page, .. } => page.bytes(),
            Reply::Values { found, .. } => {
                transaction_bytes(found.len(), found.iter().flatten().map(|it| &it.value))
            }
            _ => 0,
        }
    }
}

impl From<Refusal> for Reply {
    fn from(refusal: Refusal) -> Reply {
        Reply::Refused(refusal)
    }
}

impl fmt::Display for LostRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}..={}", self.epoch, self.first, self.last)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::NotLeader { leader: Some(leader) } => write!(f, "not the leader, {leader} is"),
            Refusal::NotLeader { leader: None } => f.write_str("not the leader, and knows none"),
            Refusal::NotServing => f.write_str("leads, but does not serve yet"),
            Refusal::NotCaughtUp { applied } => write!(f, "not caught up, has applied {applied}"),
            Refusal::Busy => f.write_str("busy"),
            Refusal::TransferringLeadership { to } => write!(f, "transferring its leadership to {to}"),
            Refusal::TooManyInFlight => f.write_str("too many writes of this client are in flight"),
            Refusal::Damaged => f.write_str("damaged"),
            Refusal::DiskFull => {
                f.write_str("its disk is nearly full, it accepts no writes until there is room")
            }
            Refusal::TooManyTtlKeys => {
                f.write_str("the partition has as many keys with a TTL as its `ttl_keys_max` allows")
            }
            Refusal::WrongNode { replicas: [a, b, c] } => write!(
                f,
                "does not hold the partition, {a}, {b} and {c} do: is the configuration the same?"
            ),
        }
    }
}

/// `written at e1:2, durable on 2`, `v, as of e1:2`.
impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |value: &Option<Bytes>| value.as_ref().map_or("no value".to_owned(), Bytes::to_string);
        match self {
            Reply::Written { at, copies, outcome } if outcome.is_done() => {
                write!(f, "{outcome} at {at}, durable on {copies}")
            }
            Reply::Written { at, outcome, .. } => write!(f, "{at} changed nothing, {outcome}"),
            Reply::Value { value, at, .. } => write!(f, "{}, as of {at}", text(value)),
            Reply::Lost(range) => write!(f, "LOST {range}"),
            Reply::Unknown { at } => write!(f, "fate of {at} unknown"),
            Reply::Fate { at, fate, lost: None } => write!(f, "{at} is {fate}"),
            Reply::Fate {
                at,
                fate,
                lost: Some(lost),
            } => write!(f, "{at} is {fate}; it was {lost}"),
            Reply::ClientExpired => f.write_str("the client has expired"),
            Reply::StaleValue {
                value,
                at,
                lag,
                leader,
                ..
            } => {
                let leader = leader.map_or("no leader".to_owned(), |leader| leader.to_string());
                write!(
                    f,
                    "{}, as of {at}, {lag} behind its log, follows {leader}",
                    text(value)
                )
            }
            Reply::NotYet { at, copies } => write!(f, "{at} not yet, durable on {copies}"),
            Reply::Page { page, at } => write!(f, "{page}, as of {at}"),
            Reply::Refused(refusal) => write!(f, "refused: {refusal}"),
            Reply::Values { found, at } => {
                for found in found {
                    write!(f, "{}, ", text(&found.as_ref().map(|it| it.value.clone())))?;
                }
                write!(f, "as of {at}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_range_has_its_ends_and_nothing_of_another_epoch() {
        let lost = LostRange {
            epoch: Epoch(2),
            first: Index(4),
            last: Index(6),
        };
        let contains = |epoch, index| lost.contains(EntryId::new(Epoch(epoch), Index(index)));
        assert_eq!(
            [3, 4, 5, 6, 7].map(|index| contains(2, index)),
            [false, true, true, true, false]
        );
        assert!(!contains(1, 5) && !contains(3, 5));
    }

    /// A node bounds the memory of its replies with this.
    #[test]
    fn a_page_counts_its_keys_and_values() {
        let (value, version) = ("value".into(), EntryId::ZERO);
        let page = ScanPage {
            items: vec![("key".into(), crate::Versioned { value, version }); 2],
            ..ScanPage::default()
        };
        assert_eq!(Reply::Page { page, at: version }.bytes(), 16);
    }
}
