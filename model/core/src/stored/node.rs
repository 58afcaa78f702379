//! The layout of a replica that has just started, in event logs. Use this module with `#[serde(with)]`.
//!
//! The layout lacks what the replica's first inputs tell it: see [`Startup`](crate::Startup).

use crate::rebuild::rollback_check::RollbackCheck;
use crate::sync_queue::SyncQueue;
use crate::{
    Config, EpochHistory, HardState, Index, MemLog, MemStore, Node, NodeId, PeerClaim, Role, Snapshot,
};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;

#[derive(Serialize, Deserialize)]
struct Stored<L, S> {
    config: Config,
    hard: HardState,
    log: L,
    store: S,
    commit: Index,
    sync_queue: SyncQueue,
    role: StoredRole,
    staged: Option<Snapshot>,
    recall: Option<StoredRecall>,
    promises: [PeerClaim; 2],
}

/// Every replica starts as a follower.
#[derive(Serialize, Deserialize)]
enum StoredRole {
    Follower { leader: Option<NodeId> },
}

#[derive(Serialize, Deserialize)]
struct StoredRecall {
    hard: HardState,
    log: EpochHistory,
    unanswered: [bool; 2],
    attempts: u32,
}

impl<'a, L, S> Stored<&'a L, &'a S> {
    fn of(node: &'a Node<L, S>) -> Self {
        let peers = node.config.peers;
        let recall = node.rollback_check.as_ref().map(|recall| StoredRecall {
            hard: recall.hard,
            log: recall.log.clone(),
            // Once the log has a group, the replica asks that group's members, so no initial peer is stored
            // as unanswered.
            unanswered: peers.map(|peer| node.group().is_none() && node.asks(peer)),
            attempts: recall.attempts,
        });
        Stored {
            config: node.config,
            hard: node.hard,
            log: &node.log,
            store: &node.store,
            commit: node.commit,
            sync_queue: node.sync_queue.clone(),
            role: StoredRole::Follower {
                leader: node.leader(),
            },
            staged: node.staged.clone(),
            recall,
            promises: peers.map(|peer| node.claim_of(peer)),
        }
    }
}

impl<L, S> Stored<L, S> {
    fn into_node(self) -> Node<L, S> {
        let StoredRole::Follower { leader } = self.role;
        let rollback_check = self.recall.map(|recall| RollbackCheck {
            hard: recall.hard,
            log: recall.log,
            is_missing: rows_by_peer(self.config.peers, recall.unanswered),
            attempts: recall.attempts,
            ..RollbackCheck::default()
        });
        Node {
            config: self.config,
            hard: self.hard,
            log: self.log,
            store: self.store,
            commit: self.commit,
            sync_queue: self.sync_queue,
            role: Role::Follower { leader },
            staged: self.staged,
            rollback_check,
            claims: rows_by_peer(self.config.peers, self.promises),
            moves: Default::default(),
            rebuild: Default::default(),
        }
    }
}

/// Builds a map from the two initial `peers` to their `rows`. A row with the default value is left out.
fn rows_by_peer<T: Default + PartialEq>(peers: [NodeId; 2], rows: [T; 2]) -> BTreeMap<NodeId, T> {
    let rows = peers.into_iter().zip(rows);
    rows.filter(|(_, row)| *row != T::default()).collect()
}

/// The part of a replica that an event log keeps. The log and the store are borrowed.
pub fn kept<L, S>(node: &Node<L, S>) -> Node<&L, &S> {
    Stored::of(node).into_node()
}

/// Writes a replica that has had no input yet.
pub fn serialize<S: Serializer>(node: &Node<MemLog, MemStore>, to: S) -> Result<S::Ok, S::Error> {
    Stored::of(node).serialize(to)
}

/// Reads a replica that [`serialize`] has written.
pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Box<Node<MemLog, MemStore>>, D::Error> {
    Ok(Box::new(Stored::deserialize(from)?.into_node()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Correct, Entry, EntryId, Epoch, Input, Limits, Payload, Record, StartFact, Tail, recover, step,
    };

    /// A replica with one entry, whose rollback check has timed out once.
    fn restarted() -> Node<MemLog, MemStore> {
        let entry = Entry {
            id: EntryId::new(Epoch(2), Index(1)),
            payload: Payload::Barrier,
        };
        let record = Record {
            hard: Some(HardState {
                epoch: Epoch(2),
                ..HardState::default()
            }),
            tail: Some(Tail {
                after: Index::ZERO,
                entries: vec![entry].into(),
            }),
            base: None,
        };
        let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId), Limits::of_server());
        let (log, store) = (MemLog::default(), MemStore::default());
        let mut node = recover(config, [record], log, store, &mut Vec::new()).unwrap();
        node.rollback_check.as_mut().unwrap().attempts = 1;
        node
    }

    #[test]
    fn a_replica_is_read_as_it_was_before_its_first_inputs() {
        let mut told = restarted();
        for fact in [StartFact::Allow { start_id: 7 }, StartFact::NameVotes] {
            step(&Correct, &mut told, Input::Start(fact), &mut Vec::new());
        }
        assert_ne!(told, restarted());
        let written = serialize(&told, serde_json::value::Serializer).unwrap();
        assert_eq!(*deserialize(written).unwrap(), restarted());
    }
}
