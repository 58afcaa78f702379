//! Inputs that must change nothing: requests that a replica cannot accept or need not act on, and late
//! timers. Each leads back to the same state, so `Scope::no_ops` adds no states to a search.

use crate::cluster::Cluster;
use crate::cluster::state::State;
use crate::world::history::History;
use crate::world::mutation::NO_REQUESTER;
use crate::world::replica::Replica;
use crate::world::scope::Start;
use katakv_core::{
    AckLevel, EntryId, IdempotentWrite, Index, Input, Log, Op, Request, RequestBody, Role, Scan, Timer,
    Transaction, WriteId,
};
use std::collections::BTreeSet;

/// No write of a scope has this sequence number.
const UNUSED_SEQ: u64 = 100;

/// A request whose reply goes to nobody.
pub fn request(body: RequestBody) -> Input {
    let id = NO_REQUESTER;
    Input::Requests(vec![Request { id, body }])
}

/// The positions that a session token can hold after a read: the id of any entry in any log, or zero for a
/// new session. Leaves out the acknowledged writes, which the caller handles separately.
fn read_positions(state: &State) -> BTreeSet<EntryId> {
    let mut positions = BTreeSet::from([EntryId::ZERO]);
    for log in state.all().map(|replica| replica.node().log()) {
        let indexes = (1..=log.last().index.0).map(Index);
        positions.extend(indexes.filter_map(|index| Some(EntryId::new(log.epoch_at(index)?, index))));
    }
    for ack in &state.history.acks {
        positions.remove(&ack.at);
    }
    positions
}

impl Cluster {
    /// The inputs that must change nothing at `replica`. They follow from the specification, not from what
    /// the replica says.
    pub(crate) fn no_ops_at(&self, replica: &Replica, state: &State) -> Vec<Input> {
        let node = replica.node();
        let limits = &self.scope.limits;
        let key = || self.key().clone();
        let mut no_ops = vec![Input::Timeout(match replica.timer() {
            Timer::Election => Timer::Heartbeat,
            Timer::Heartbeat => Timer::Election,
        })];
        let unapplied = node.log().last().index.0 - node.applied().index.0;
        if !node.serving() || unapplied >= u64::from(limits.uncommitted_max) {
            let delete = |level| {
                let op = Op::Delete { key: key() };
                request(RequestBody::Write { op, level })
            };
            no_ops.extend(self.scope.levels.iter().copied().map(delete));
            if self.scope.start == Start::Registered {
                no_ops.push(self.refused_write(&state.history, UNUSED_SEQ));
                no_ops.push(request(RequestBody::Register));
            }
        }
        let mut takes_reads = false;
        if let (Role::Leader(leadership), true) = (node.role(), node.serving()) {
            takes_reads = leadership.reads.waiting.len() < limits.reads_waiting_max as usize;
            let takes_retries = leadership.pending.len() < limits.uncommitted_max as usize;
            // A retry waits for the entry that is already in the log.
            let retried = leadership.unapplied.writes.keys().filter(|_| !takes_retries);
            no_ops.extend(retried.map(|(_, seq)| self.refused_write(&state.history, *seq)));
        }
        if !takes_reads {
            no_ops.push(request(RequestBody::LinearizableRead { key: key() }));
        }
        if !node.serving() || self.scope.ttl.is_none() {
            let now_ms = replica.clock_ms();
            no_ops.push(Input::Clock { now_ms });
        }
        no_ops.push(request(RequestBody::StaleRead { key: key() }));
        if self.scope.sandbox {
            let read = |seen| request(RequestBody::Read { key: key(), seen });
            no_ops.extend(read_positions(state).into_iter().map(read));
        }
        for at in state.history.acks.iter().map(|ack| ack.at) {
            let scan = Scan {
                prefix: key(),
                after: None,
                keys_max: 1,
                bytes_max: 1,
            };
            let level = |level| RequestBody::AwaitLevel { at, level };
            let questions = [
                RequestBody::Read { key: key(), seen: at },
                RequestBody::Fate { at },
                RequestBody::Scan { scan, seen: at },
                level(AckLevel::Quorum),
                level(AckLevel::All),
            ];
            no_ops.extend(questions.map(request));
        }
        // A compaction syncs the store first, so it changes nothing only if the store is already synced.
        if node.applied().index <= node.log().compacted().index && node.store() == replica.flushed() {
            let to = node.applied().index;
            no_ops.push(Input::Compact { to });
        }
        no_ops
    }

    /// An idempotent write with the sequence number `seq`, which the replica is expected to refuse.
    fn refused_write(&self, history: &History, seq: u64) -> Input {
        let write_id = WriteId {
            client: history.idempotent_writes.client.unwrap_or(EntryId::ZERO),
            seq,
            done: seq - 1,
        };
        let transaction = Transaction {
            conditions: Vec::new(),
            ops: vec![Op::Delete {
                key: self.key().clone(),
            }],
        };
        request(RequestBody::Idempotent {
            write: IdempotentWrite {
                write_id,
                transaction,
            },
            level: AckLevel::Quorum,
        })
    }
}
