//! A partition whose replicas are made by a script. So they can say and do what no correct replica does, and
//! a check must notice it.

mod moves;
mod recordings;
mod replies;
mod restarts;
mod steps;

use super::*;
use crate::replica::ModelNode;
use katakv_core::{
    Condition, Config, Correct, Entry, Epoch, HardState, IdempotentWrite, Index, Limits, MemLog, MemStore,
    Membership, Message, Op, Payload, REPLICAS, Record, Recovery, Timer, Transaction, WriteId, step,
};

const MEMBERS: [NodeId; REPLICAS] = [NodeId(0), NodeId(1), NodeId(2)];

/// What a replica has on its disk when it starts.
#[derive(Clone)]
struct Disk {
    hard: HardState,
    /// The epochs of its entries. What an entry does follows from its index.
    log: Vec<u64>,
    /// How many of them the store has applied.
    applied: u64,
    /// How many of them the log has dropped.
    compacted: u64,
    quarantine: Vec<EntryId>,
    limits: Limits,
}

impl Disk {
    fn new(epoch: u64, log: &[u64], applied: u64) -> Disk {
        Disk {
            hard: HardState {
                epoch: Epoch(epoch),
                ..HardState::default()
            },
            log: log.to_vec(),
            applied,
            compacted: 0,
            quarantine: Vec::new(),
            limits: Limits::default(),
        }
    }

    fn with(mut self, membership: Membership) -> Disk {
        self.hard.membership = membership;
        self
    }

    /// The replica as its event log has it.
    fn recorded(&self, node: u8) -> RecordedNode {
        let mut log = MemLog::default();
        for (index, epoch) in (1..).zip(&self.log) {
            log.append(entry(EntryId::new(Epoch(*epoch), Index(index))));
        }
        let applied = log.epoch_history(Index(self.applied)).last();
        log.rebase(log.epoch_history(Index(self.compacted)));
        let quarantine = self.quarantine.iter().copied().map(entry).collect();
        let store = MemStore::new(applied, StoreData::default(), quarantine);
        let mut recovery = Recovery::new(log, self.limits.quarantine);
        let hard = Some(self.hard);
        recovery
            .push(Record {
                hard,
                ..Record::default()
            })
            .unwrap();
        let config = Config::new(NodeId(node), MEMBERS, self.limits);
        recovery.finish(config, store, &mut Vec::new()).unwrap()
    }

    fn replayed(&self, node: u8) -> ModelNode {
        ReplayedReplica::start_replay(&self.recorded(node))
            .unwrap()
            .0
            .node
    }
}

fn id(text: &str) -> EntryId {
    text.parse().unwrap()
}

/// The entry with this id, at every replica that has it.
fn entry(id: EntryId) -> Entry {
    let put = |value: &str| Op::Put {
        key: "k".into(),
        value: value.into(),
    };
    let payload = match id.index.0 {
        1 => Payload::Register { forgets: None },
        2 => Payload::Idempotent(write(1).into()),
        // The key exists, so this changes nothing.
        4 => {
            let absent = Condition {
                key: "k".into(),
                version: None,
            };
            let transaction = Transaction {
                conditions: vec![absent],
                ops: vec![put("never")],
            };
            Payload::Transaction(transaction.into())
        }
        7 => Payload::Idempotent(write(2).into()),
        8 => Payload::Op(Op::Increment {
            key: "n".into(),
            by: 1,
        }),
        9 => Payload::Promote { rebuild_id: 7 },
        10 | 11 => Payload::Expire {
            time_ms: 5,
            keys_max: 1,
        },
        _ => Payload::Op(put("value")),
    };
    Entry { id, payload }
}

/// A write of the client that the first entry registers.
fn write(seq: u64) -> IdempotentWrite {
    let client = id("e1:1");
    let op = Op::Put {
        key: "k".into(),
        value: "once".into(),
    };
    IdempotentWrite {
        write_id: WriteId { client, seq, done: 0 },
        transaction: op.into(),
    }
}

/// The three replicas have started with these disks. What n0 has applied is known to be committed.
fn started(disks: [&Disk; REPLICAS]) -> Group {
    let mut group = Group::default();
    for (node, disk) in (0..).zip(disks) {
        group.restart(&disk.recorded(node), false).unwrap();
    }
    report_commit(&mut group, 0);
    group
}

/// The replica takes a step that changes nothing, after which its commit index is known.
fn report_commit(group: &mut Group, node: u8) {
    let nothing = Input::Compact { to: Index::ZERO };
    group.replay_input(NodeId(node), None, nothing).unwrap();
}

/// The node campaigns, and n1 votes for it. It leads, and its barrier is on its own disk.
fn lead(node: &mut ModelNode) {
    let (from, epoch) = (NodeId(1), node.epoch());
    for input in [
        Input::Timeout(Timer::Election),
        Input::Receive {
            from,
            message: Message::PreVoted { epoch },
        },
        Input::Synced(1),
        Input::Receive {
            from,
            message: Message::Vote { epoch: epoch.next() },
        },
        Input::Synced(1),
    ] {
        step(&Correct, node, input, &mut Vec::new());
    }
}
