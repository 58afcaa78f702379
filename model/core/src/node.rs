//! A replica's state.
//!
//! Four watermarks move along the log, each at its own pace:
//!
//! ```text
//!   index   1   2   3   4   5   6   7   8
//!                   |       |   |       |
//!                applied    |   |      last      appended, in memory
//!                        commit |                synced on a quorum, as far as this replica knows
//!                            durable             synced on this replica
//! ```
//!
//! `applied <= commit <= last` and `applied <= durable <= last`. `commit` may be beyond `durable`: a follower
//! can learn that a quorum has an entry before its own disk has it. An entry is applied once both have
//! reached it. By the same rule, a snapshot is installed once its record is synced.

use crate::moves::members::Moves;
use crate::rebuild::RebuildState;
use crate::rebuild::rollback_check::RollbackCheck;
use crate::sync_queue::SyncQueue;
use crate::vocabulary::ids::rename_keys;
use crate::{
    Config, EntryId, Epoch, HardState, Index, Leadership, Log, MemLog, MemStore, Membership, Message, NodeId,
    PeerClaim, Progress, Role, Snapshot, SnapshotData, Store,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One replica of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Node<L, S> {
    pub(crate) config: Config,
    pub(crate) hard: HardState,
    pub(crate) log: L,
    pub(crate) store: S,
    pub(crate) commit: Index,
    pub(crate) sync_queue: SyncQueue,
    pub(crate) role: Role,
    /// A leader's snapshot that is not durable yet. The log already begins after the snapshot's last entry.
    pub(crate) staged: Option<Snapshot>,
    /// Present from a restart until the replica knows what it had promised its peers.
    pub(crate) rollback_check: Option<RollbackCheck>,
    /// What each peer has claimed to this replica, for that peer's next rollback check.
    pub(crate) claims: BTreeMap<NodeId, PeerClaim>,
    /// The state of membership changes.
    pub(crate) moves: Moves,
    /// The next rebuild id, and whether votes name their log. The caller sets both after each start.
    pub(crate) rebuild: RebuildState,
}

impl<L, S> Node<L, S> {
    /// The replica's id.
    pub fn id(&self) -> NodeId {
        self.config.id
    }

    /// The replica's id, initial peers and limits.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// The replica's epoch and vote after the last step. They may not be synced yet.
    pub fn hard(&self) -> HardState {
        self.hard
    }

    /// The replica's current epoch.
    pub fn epoch(&self) -> Epoch {
        self.hard.epoch
    }

    /// Whether the replica is a voter or a learner.
    pub fn membership(&self) -> Membership {
        self.hard.membership
    }

    /// The replica's role in its epoch.
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// The replica's log.
    pub fn log(&self) -> &L {
        &self.log
    }

    /// The replica's store.
    pub fn store(&self) -> &S {
        &self.store
    }

    /// The replica's store, mutably. The owner of a [halted](crate::Store::has_halted) store uses this to end
    /// the halt.
    pub fn store_mut(&mut self) -> &mut S {
        &mut self.store
    }

    /// The commit index: how far the replica knows the log to be committed.
    pub fn commit(&self) -> Index {
        self.commit
    }

    /// The index up to which this replica has synced its log.
    pub fn durable(&self) -> Index {
        self.sync_queue.durable()
    }

    /// How many records wait to be synced.
    pub fn records_in_flight(&self) -> u32 {
        self.sync_queue.records_in_flight()
    }

    /// How many effects are held until their records are synced.
    pub fn held_effects(&self) -> usize {
        self.sync_queue.held()
    }

    /// The messages that are held until their records are synced, each with its receiver.
    pub fn held_messages(&self) -> impl Iterator<Item = (NodeId, &Message)> {
        self.sync_queue.held_messages()
    }

    /// The leader's snapshot that is not durable yet.
    pub fn staged(&self) -> Option<&Snapshot> {
        self.staged.as_ref()
    }

    /// The leader of the current epoch, if the replica knows it.
    pub fn leader(&self) -> Option<NodeId> {
        match &self.role {
            Role::Follower { leader } => *leader,
            Role::Candidate { .. } | Role::PreCandidate { .. } => None,
            Role::Leader(_) => Some(self.config.id),
        }
    }

    /// The leader's state, if this replica leads.
    pub(crate) fn leadership(&self) -> Option<&Leadership> {
        match &self.role {
            Role::Leader(leadership) => Some(leadership),
            Role::Follower { .. } | Role::Candidate { .. } | Role::PreCandidate { .. } => None,
        }
    }

    /// If this replica leads: the progress of each follower.
    pub fn followers(&self) -> impl Iterator<Item = (NodeId, &Progress)> {
        self.peers()
            .filter_map(|peer| Some((peer, self.progress_of(peer)?)))
    }

    /// If this replica leads, and `peer` is another member: the progress of that follower.
    pub fn progress_of(&self, peer: NodeId) -> Option<&Progress> {
        self.leadership()?.progress.get(&peer)
    }

    /// Whether this replica leads the current epoch.
    pub(crate) fn leads(&self) -> bool {
        self.leadership().is_some()
    }

    /// Whether this replica serves clients: it leads, and its barrier is committed.
    pub fn serving(&self) -> bool {
        self.leadership()
            .is_some_and(|leadership| leadership.barrier <= self.commit)
    }

    /// Renames the members, for the checker's symmetry reduction: the protocol treats all members alike, so a
    /// state and its renamings are equivalent. No move must have begun, because this does not
    /// rename the members that entries name.
    pub fn rename_nodes(&mut self, name: impl Fn(NodeId) -> NodeId) {
        self.config.id = name(self.config.id);
        self.config.peers = self.config.peers.map(&name);
        self.hard.vote = self.hard.vote.map(&name);
        self.sync_queue.rename_nodes(&name);
        rename_keys(&mut self.claims, &name);
        if let Some(check) = &mut self.rollback_check {
            check.rename_nodes(&name);
        }
        match &mut self.role {
            Role::Follower { leader } => *leader = leader.map(&name),
            Role::Candidate { votes: named } | Role::PreCandidate { granted: named } => {
                named.iter_mut().for_each(|member| *member = name(*member));
                named.sort();
            }
            Role::Leader(leadership) => {
                rename_keys(&mut leadership.progress, &name);
                if let Some(transfer) = &mut leadership.transfer {
                    transfer.to = name(transfer.to);
                }
            }
        }
        self.config.peers.sort();
    }

    /// The same replica with another log and store.
    fn with_data<M, T>(&self, log: M, store: T, staged: Option<Snapshot>) -> Node<M, T> {
        Node {
            config: self.config,
            hard: self.hard,
            log,
            store,
            commit: self.commit,
            sync_queue: self.sync_queue.clone(),
            role: self.role.clone(),
            staged,
            rollback_check: self.rollback_check.clone(),
            claims: self.claims.clone(),
            moves: self.moves.clone(),
            rebuild: self.rebuild,
        }
    }

    /// The replica without log and store: the small part that names its members. The checker renames it.
    pub fn without_data(&self) -> Node<(), ()> {
        self.with_data((), (), self.staged.clone())
    }
}

impl<L: Log, S: Store> Node<L, S> {
    /// The last entry applied.
    pub fn applied(&self) -> EntryId {
        self.store.applied()
    }

    /// Whether the log holds this very entry.
    pub(crate) fn holds(&self, id: EntryId) -> bool {
        self.log.epoch_at(id.index) == Some(id.epoch)
    }

    /// A copy of the replica with its log in memory, and with `store`. `inline` converts the data of a staged
    /// snapshot. This is used to compare a production node with the model's.
    pub fn to_mem(
        &self,
        store: MemStore,
        inline: impl Fn(&SnapshotData) -> SnapshotData,
    ) -> Node<MemLog, MemStore> {
        let mut log = MemLog::default();
        let compacted = self.log.compacted().index;
        log.rebase(self.log.epoch_history(compacted));
        for entry in self.log.entries_after(compacted, usize::MAX, usize::MAX) {
            log.append(entry);
        }
        let staged = self.staged.as_ref().map(|staged| Snapshot {
            epoch_history: staged.epoch_history.clone(),
            state: inline(&staged.state),
        });
        self.with_data(log, store, staged)
    }

    /// Asserts the invariants that hold between any two steps.
    pub(crate) fn assert_watermarks(&self) {
        let applied = self.applied().index;
        let durable = self.durable();
        let last = self.log.last();
        assert!(
            applied <= self.commit && self.commit <= last.index,
            "applied <= commit <= last"
        );
        assert!(
            applied <= durable && durable <= last.index,
            "applied <= durable <= last"
        );
        assert!(
            self.log.compacted().index <= applied || self.staged.is_some(),
            "only applied entries are compacted"
        );
        assert!(
            last.epoch <= self.hard.epoch,
            "no entry is of a later epoch than the replica"
        );
    }
}
