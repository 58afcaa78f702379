//! A client that sends idempotent writes, and retries them.
//!
//! This client receives no replies. Any reply may be lost, so the client may retry any write at any time, at
//! any leader. The first attempt, a retry and a late copy of the first attempt are all the same action. What
//! the client knows shows only in the field `done`, which may be any number up to which it can know all
//! results.

use crate::cluster::action::Action;
use crate::cluster::{Cluster, OTHER_KEY};
use crate::world::history::{Expects, History};
use crate::world::replica::Replica;
use katakv_core::{Condition, EntryId, IdempotentWrite, Op, RequestBody, Transaction, WriteId};

/// Registrations are numbered from here, writes from zero, and reads in between.
pub(crate) const FIRST_REGISTRATION: u64 = 2_000;

impl Cluster {
    /// Adds the idempotent writes and registrations that a leader accepts. Other replicas would refuse them,
    /// which changes nothing.
    pub(crate) fn enabled_idempotent(&self, replica: &Replica, history: &History, actions: &mut Vec<Action>) {
        let node = replica.node().id();
        let known = &history.idempotent_writes;
        if known.client.is_some() && self.serves(replica) {
            let mut send = |write: u8, level, expects| {
                let done = 0..=write.min(known.done_max());
                actions.extend(done.map(|done| Action::Idempotent {
                    node,
                    write,
                    level,
                    expects,
                    done,
                }));
            };
            let next = history.levels.len() as u8;
            if history.writes() < usize::from(self.scope.writes) {
                for level in self.scope.levels {
                    send(next, *level, Expects::Anything);
                }
            }
            if history.transactions.len() < usize::from(self.scope.transactions) {
                let seen = history.acks.iter().map(|ack| Expects::Version(ack.at));
                for expects in seen.chain([Expects::Absent]) {
                    for level in self.scope.levels {
                        send(next, *level, expects);
                    }
                }
            }
            if known.retries < self.scope.retries {
                for (write, (level, expects)) in (0..).zip(history.levels.iter().zip(&known.expects)) {
                    send(write, *level, *expects);
                }
            }
        }
        // The history also counts the registration in the prelude.
        let budget = self.scope.registrations.saturating_add(1);
        if replica.node().serving() && known.registrations < budget {
            actions.push(Action::Register { node });
        }
    }

    /// The write of an [`Action::Idempotent`] at a leader whose clock shows `since_ms`: a change of the key,
    /// perhaps with a condition, and perhaps an increment of a counter.
    pub(crate) fn idempotent_write(&self, history: &History, action: &Action, since_ms: u64) -> RequestBody {
        let Action::Idempotent {
            write,
            level,
            expects,
            done,
            ..
        } = action
        else {
            unreachable!("{action} is no idempotent write")
        };
        let condition = |version| {
            let key = self.key().clone();
            vec![Condition { key, version }]
        };
        // Each write adds a different power of two, so each set of writes has a different sum.
        let count = self.scope.counts.then(|| Op::Increment {
            key: OTHER_KEY.into(),
            by: 1 << write,
        });
        let transaction = Transaction {
            conditions: match expects {
                Expects::Anything => Vec::new(),
                Expects::Absent => condition(None),
                Expects::Version(version) => condition(Some(*version)),
            },
            ops: [self.op(*write, since_ms)].into_iter().chain(count).collect(),
        };
        let write_id = WriteId {
            client: history.idempotent_writes.client.unwrap_or(EntryId::ZERO),
            seq: u64::from(*write) + 1,
            done: u64::from(*done),
        };
        RequestBody::Idempotent {
            write: IdempotentWrite {
                write_id,
                transaction,
            },
            level: *level,
        }
    }
}
