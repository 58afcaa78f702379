//! The requests of a client to a partition. The same type goes from the client through the router to the
//! replica, which answers with a [`Reply`](crate::Reply).

use crate::reads::keys::one_per_key;
use crate::vocabulary::limits;
use crate::{Absence, Bytes, EntryId, IdempotentWrite, Op, RequestId, Scan, Transaction};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::slice;

/// When a write is acknowledged. The client chooses the level for each write, and no node lowers it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AckLevel {
    /// Durable on the leader. The write survives a restart of the leader, but a failover may truncate it:
    /// sessions that saw it then get LOST. At most
    /// [`Limits::leader_acks_max`](crate::Limits::leader_acks_max) entries may be in this state. Further ones
    /// wait until they are committed.
    Leader,
    /// Durable on two of three replicas: every later leader has it.
    #[default]
    Quorum,
    /// Durable on all three replicas.
    All,
}

impl AckLevel {
    /// How many disks have a write that has reached this level.
    pub fn copies(self) -> u8 {
        match self {
            AckLevel::Leader => 1,
            AckLevel::Quorum => 2,
            AckLevel::All => 3,
        }
    }
}

/// One request, as a replica gets it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Request {
    /// The request's id. The reply carries the same id.
    pub id: RequestId,
    /// What the client asks for.
    pub body: RequestBody,
}

/// What a client can ask.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum RequestBody {
    /// Change a key. Leader only.
    Write {
        /// The change.
        op: Op,
        /// When to acknowledge the write.
        level: AckLevel,
    },
    /// Read a key in a session. Any replica may answer, if it has applied what the session has seen.
    Read {
        /// The key.
        key: Bytes,
        /// The newest entry of this partition that the session has seen.
        seen: EntryId,
    },
    /// Change keys of one partition together, perhaps under conditions. Leader only. If its outcome is
    /// decided when it is applied, the reply waits for that, whatever the level.
    Transact {
        /// The conditions and changes.
        transaction: Transaction,
        /// When to acknowledge the transaction.
        level: AckLevel,
    },
    /// Ask for the fate of an entry. Any replica answers, as far as it knows.
    Fate {
        /// The entry.
        at: EntryId,
    },
    /// Read a key linearizably. Leader only. The reply includes every write that was acknowledged at level
    /// `quorum` or `all` before the request was sent; one at level `leader` only once it is committed.
    LinearizableRead {
        /// The key.
        key: Bytes,
    },
    /// Register a client. Leader only. The reply is `Written` once the entry is committed and applied. The
    /// entry's id is the client's id from then on.
    Register,
    /// As `Transact`, but applied once, however often it is sent. A client that gets no reply sends the same
    /// again, and gets the outcome of the first attempt.
    Idempotent {
        /// The changes, with the client's id and the sequence number.
        write: IdempotentWrite,
        /// When to acknowledge the write.
        level: AckLevel,
    },
    /// Read a key in whatever state the replica has, however old. Any voter answers, and says how old the
    /// state is as far as it knows.
    StaleRead {
        /// The key.
        key: Bytes,
    },
    /// Ask whether an entry has reached a level by now. Leader only. The reply is `Written`, `NotYet` or
    /// `Lost`.
    AwaitLevel {
        /// The entry.
        at: EntryId,
        /// The level.
        level: AckLevel,
    },
    /// Read one page of the keys with a common prefix. Any replica may answer, if it has applied what the
    /// session has seen.
    Scan {
        /// The prefix, start and size of the page.
        scan: Scan,
        /// The newest entry of this partition that the session has seen.
        seen: EntryId,
    },
    /// As `Read`, for several keys, which are all read from the same state. A node of 0.9.0 cannot decode
    /// this request.
    ReadKeys {
        /// The keys.
        #[serde(deserialize_with = "one_per_key")]
        keys: Vec<Bytes>,
        /// The newest entry of this partition that the session has seen.
        seen: EntryId,
    },
}

impl RequestBody {
    /// The changes that the request asks for.
    pub fn ops(&self) -> &[Op] {
        match self {
            RequestBody::Write { op, .. } => slice::from_ref(op),
            _ => self.transaction().map_or(&[][..], |transaction| &transaction.ops),
        }
    }

    /// The changes that the request asks for, mutably.
    pub fn ops_mut(&mut self) -> &mut [Op] {
        match self {
            RequestBody::Write { op, .. } => slice::from_mut(op),
            RequestBody::Transact { transaction, .. } => &mut transaction.ops,
            RequestBody::Idempotent { write, .. } => &mut write.transaction.ops,
            RequestBody::Register
            | RequestBody::Read { .. }
            | RequestBody::ReadKeys { .. }
            | RequestBody::Scan { .. }
            | RequestBody::LinearizableRead { .. }
            | RequestBody::StaleRead { .. }
            | RequestBody::Fate { .. }
            | RequestBody::AwaitLevel { .. } => &mut [],
        }
    }

    /// The request's transaction, if it has one.
    pub fn transaction(&self) -> Option<&Transaction> {
        match self {
            RequestBody::Transact { transaction, .. } => Some(transaction),
            RequestBody::Idempotent { write, .. } => Some(&write.transaction),
            _ => None,
        }
    }

    pub(crate) fn transaction_mut(&mut self) -> Option<&mut Transaction> {
        match self {
            RequestBody::Transact { transaction, .. } => Some(transaction),
            RequestBody::Idempotent { write, .. } => Some(&mut write.transaction),
            _ => None,
        }
    }

    /// Every key that the request names.
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        let keys = match self {
            RequestBody::Write { op, .. } => slice::from_ref(op.key()),
            RequestBody::Read { key, .. }
            | RequestBody::LinearizableRead { key }
            | RequestBody::StaleRead { key } => slice::from_ref(key),
            RequestBody::ReadKeys { keys, .. } => keys,
            RequestBody::Transact { .. }
            | RequestBody::Idempotent { .. }
            | RequestBody::Register
            | RequestBody::Scan { .. }
            | RequestBody::Fate { .. }
            | RequestBody::AwaitLevel { .. } => &[],
        };
        keys.iter()
            .chain(self.transaction().into_iter().flat_map(Transaction::keys))
    }

    /// An upper bound on the encoded size of the request, and of the entry that it becomes. No valid request
    /// has more than [`REQUEST_BYTES_MAX`](crate::limits::REQUEST_BYTES_MAX).
    pub fn bytes(&self) -> usize {
        let content = match (self, self.transaction()) {
            (RequestBody::ReadKeys { keys, .. }, _) => limits::transaction_bytes(keys.len(), keys),
            (_, Some(transaction)) => transaction.bytes(),
            (_, None) => {
                self.keys().map(|key| key.len()).sum::<usize>()
                    + self.ops().iter().map(Op::value_bytes).sum::<usize>()
            }
        };
        limits::REQUEST_OVERHEAD_BYTES + content
    }

    /// The level at which the request is acknowledged, if it is a write.
    pub fn write_level(&self) -> Option<AckLevel> {
        match self {
            RequestBody::Write { level, .. }
            | RequestBody::Transact { level, .. }
            | RequestBody::Idempotent { level, .. } => Some(*level),
            RequestBody::Register => Some(AckLevel::Quorum),
            RequestBody::Read { .. }
            | RequestBody::ReadKeys { .. }
            | RequestBody::Scan { .. }
            | RequestBody::LinearizableRead { .. }
            | RequestBody::StaleRead { .. }
            | RequestBody::Fate { .. }
            | RequestBody::AwaitLevel { .. } => None,
        }
    }

    /// The newest entry that the session has seen, if the request is a session read.
    pub fn seen(&self) -> Option<EntryId> {
        match self {
            RequestBody::Read { seen, .. }
            | RequestBody::ReadKeys { seen, .. }
            | RequestBody::Scan { seen, .. } => Some(*seen),
            RequestBody::Write { .. }
            | RequestBody::Transact { .. }
            | RequestBody::Idempotent { .. }
            | RequestBody::Register
            | RequestBody::LinearizableRead { .. }
            | RequestBody::StaleRead { .. }
            | RequestBody::Fate { .. }
            | RequestBody::AwaitLevel { .. } => None,
        }
    }

    /// Whether only the leader can answer the request.
    pub fn needs_leader(&self) -> bool {
        match self {
            RequestBody::Write { .. }
            | RequestBody::Transact { .. }
            | RequestBody::Idempotent { .. }
            | RequestBody::Register
            | RequestBody::LinearizableRead { .. }
            | RequestBody::AwaitLevel { .. } => true,
            RequestBody::Read { .. }
            | RequestBody::ReadKeys { .. }
            | RequestBody::Scan { .. }
            | RequestBody::StaleRead { .. }
            | RequestBody::Fate { .. } => false,
        }
    }

    /// Whether a client may send the request again without knowing whether it was executed. A write may be
    /// repeated only if it is idempotent, because a second copy could overwrite what another client wrote in
    /// between.
    pub fn is_repeatable(&self) -> bool {
        match self {
            RequestBody::Write { .. } | RequestBody::Transact { .. } => false,
            RequestBody::Idempotent { .. }
            | RequestBody::Register
            | RequestBody::Read { .. }
            | RequestBody::ReadKeys { .. }
            | RequestBody::Scan { .. }
            | RequestBody::LinearizableRead { .. }
            | RequestBody::StaleRead { .. }
            | RequestBody::Fate { .. }
            | RequestBody::AwaitLevel { .. } => true,
        }
    }
}

impl fmt::Display for AckLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AckLevel::Leader => "leader",
            AckLevel::Quorum => "quorum",
            AckLevel::All => "all",
        })
    }
}

/// `put a=1, level quorum`, `get a, seen e1:2`.
impl fmt::Display for RequestBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RequestBody::Write { op, level } => write!(f, "{op}, level {level}"),
            RequestBody::Read { key, seen } => write!(f, "get {key}{}", SeenText(*seen)),
            RequestBody::Transact { transaction, level } => write!(f, "[{transaction}], level {level}"),
            RequestBody::Fate { at } => write!(f, "fate of {at}"),
            RequestBody::LinearizableRead { key } => write!(f, "get {key}, linearizable"),
            RequestBody::Register => f.write_str("register"),
            RequestBody::Idempotent { write, level } => {
                write!(f, "{write}, done to {}, level {level}", write.write_id.done)
            }
            RequestBody::StaleRead { key } => write!(f, "get {key}, stale"),
            RequestBody::AwaitLevel { at, level } => write!(f, "await level {level} of {at}"),
            RequestBody::Scan { scan, seen } => write!(f, "{scan}{}", SeenText(*seen)),
            RequestBody::ReadKeys { keys, seen } => {
                f.write_str("mget")?;
                keys.iter().try_for_each(|key| write!(f, " {key}"))?;
                SeenText(*seen).fmt(f)
            }
        }
    }
}

/// Displays what a session has seen, if anything.
struct SeenText(EntryId);

impl fmt::Display for SeenText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            EntryId::ZERO => Ok(()),
            id if let Some(absence) = Absence::of(id) => write!(f, ", {absence}"),
            seen => write!(f, ", seen {seen}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Condition, Entry, Epoch, Fate, Index, Payload, Reply, WriteId};

    #[test]
    fn each_level_has_one_more_copy() {
        let levels = [AckLevel::Leader, AckLevel::Quorum, AckLevel::All];
        assert_eq!(levels.map(AckLevel::copies), [1, 2, 3]);
    }

    /// What a client and a router must know of each kind of request to send it to the right node, and again if there
    /// is no reply.
    #[test]
    fn each_kind_of_request_says_who_answers_and_whether_it_may_be_repeated() {
        let at = EntryId::new(Epoch(1), Index(7));
        let key = || Bytes::from("key");
        let op = Op::Put {
            key: key(),
            value: "value".into(),
        };
        let transaction = Transaction {
            conditions: vec![Condition {
                key: key(),
                version: None,
            }],
            ops: vec![op.clone(), op.clone()],
        };
        let write = IdempotentWrite {
            write_id: WriteId {
                client: at,
                seq: 1,
                done: 0,
            },
            transaction: transaction.clone(),
        };
        let scan = Scan {
            prefix: key(),
            after: None,
            keys_max: 1,
            bytes_max: 1,
        };
        let (leader, quorum, all) = (AckLevel::Leader, AckLevel::Quorum, AckLevel::All);
        // Its level, whether it may be repeated, and how many changes it asks for.
        let writes = [
            (RequestBody::Write { op, level: all }, all, false, 1),
            (
                RequestBody::Transact {
                    transaction,
                    level: leader,
                },
                leader,
                false,
                2,
            ),
            (RequestBody::Idempotent { write, level: all }, all, true, 2),
            (RequestBody::Register, quorum, true, 0),
        ];
        for (mut request, level, is_repeatable, ops) in writes {
            assert_eq!(request.write_level(), Some(level), "{request:?}");
            assert_eq!(request.is_repeatable(), is_repeatable, "{request:?}");
            assert_eq!(request.ops().len(), ops, "{request:?}");
            assert_eq!(request.ops_mut().len(), ops, "{request:?}");
            assert!(request.needs_leader() && request.seen().is_none(), "{request:?}");
        }
        // What its session has seen, and whether only the leader answers.
        let questions = [
            (RequestBody::AwaitLevel { at, level: all }, None, true),
            (RequestBody::LinearizableRead { key: key() }, None, true),
            (RequestBody::Read { key: key(), seen: at }, Some(at), false),
            (RequestBody::Scan { scan, seen: at }, Some(at), false),
            (RequestBody::StaleRead { key: key() }, None, false),
            (RequestBody::Fate { at }, None, false),
        ];
        for (mut request, seen, needs_leader) in questions {
            assert_eq!(request.seen(), seen, "{request:?}");
            assert_eq!(request.needs_leader(), needs_leader, "{request:?}");
            assert!(
                request.ops().is_empty() && request.ops_mut().is_empty(),
                "{request:?}"
            );
            assert!(
                request.is_repeatable() && request.write_level().is_none(),
                "{request:?}"
            );
        }
    }

    /// Memory is bounded by these sizes, so none may be too small.
    #[test]
    fn a_request_an_entry_and_a_reply_count_all_their_keys_and_values() {
        let value = |bytes: usize| Bytes::from(vec![0; bytes]);
        let op = Op::Put {
            key: "key".into(),
            value: value(1000),
        };
        let single = Payload::Op(op.clone());
        assert_eq!(single.bytes(), 1003);
        let request = RequestBody::Write {
            op: op.clone(),
            level: AckLevel::All,
        };
        assert_eq!(request.bytes(), limits::REQUEST_OVERHEAD_BYTES + 1003);
        let transaction = Transaction::from(op);
        let together = Payload::Transaction(transaction.clone().into());
        assert!(together.bytes() > transaction.bytes() && transaction.bytes() > 1003);
        let level = AckLevel::All;
        let request = RequestBody::Transact { transaction, level };
        assert!(request.bytes() > 1003 + limits::REQUEST_OVERHEAD_BYTES);
        let condition = Condition {
            key: value(1000),
            version: None,
        };
        let (conditions, ops) = (vec![condition], Vec::new());
        assert!(Transaction { conditions, ops }.bytes() > 1000);

        let at = EntryId::new(Epoch(1), Index(7));
        let found = Reply::Value {
            value: Some(value(1000)),
            version: Some(at),
            expires_ms: None,
            at,
        };
        assert_eq!(found.bytes(), 1000);
        let fate = Reply::Fate {
            at,
            fate: Fate::Truncated,
            lost: Some(single.clone()),
        };
        assert_eq!(fate.bytes(), 1003);
        let entry = Entry {
            id: at,
            payload: single,
        };
        assert!(entry.bytes() > 1003);
    }
}
