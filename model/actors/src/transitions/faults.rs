//! Which faults may come next. [`survives`] says which faults may overlap, and this module says how long each
//! fault lasts in the model.

use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::properties::{is_member, is_recovering, lacks_claim};
use crate::world::losses::Loss;
use crate::world::mutation::MemNode;
use crate::world::network::Msg;
use crate::world::nodes::JOINING;
use crate::world::replica::Replica;
use katakv_core::{EntryId, Epoch, HardState, Index, Log, MemStore, NodeId, Timer};
use katakv_policy::faults::{FaultClass, survives};

const ONE_DISK_ASSUMPTION: &str =
    "no disk is lost or goes back until the replica that lost the last one is a voter again";
const PEERS_RUN_ASSUMPTION: &str = "while a disk has gone back unnoticed, no other replica restarts";
const PEERS_ANSWER_ASSUMPTION: &str = "while a disk has gone back unnoticed, every other replica answers";
const ONE_BOOTSTRAP_ASSUMPTION: &str = "a node that has lost its disk does not bootstrap its cluster again";

impl Cluster {
    /// Whether `action` stays within the assumptions about faults in `state`. If it is a fault, the scope
    /// must also allow faults at that replica.
    pub fn assumes(&self, state: &State, action: &Action) -> bool {
        let node = action.node();
        let unsteady = self.scope.unsteady;
        let is_fault = match action {
            Action::Timeout { timer, .. } => {
                *timer == Timer::Election && state.replica(node).node().epoch() > Epoch::ZERO
            }
            action => matches!(action, Action::Crash { .. } | Action::Lose { .. }),
        };
        if is_fault && !unsteady.is_empty() && !unsteady.contains(&node.0) {
            return false;
        }
        if let Action::Lose {
            loss: Loss::Latest(records),
            ..
        } = *action
            && !may_roll_back_disk(state, node, records)
        {
            return false;
        }
        self.scope.losses.0 == 0 || self.scope.losses_at_once || self.beyond(state, action).is_none()
    }

    /// The assumption about faults that `action` would violate in `state`, if there is one.
    pub fn beyond(&self, state: &State, action: &Action) -> Option<&'static str> {
        let overlaps = |node: NodeId, next: FaultClass| {
            state.all().any(|replica| {
                // The traces of earlier releases are from a model in which a rollback ended sooner.
                let is_open = || !self.release.has_former_nodes && may_detect_rollback(state, replica, node);
                let lasting =
                    fault_class(state, replica).or_else(|| is_open().then_some(FaultClass::LostDisk));
                lasting.is_some_and(|lasting| !survives((replica.node().id(), lasting), (node, next)))
            })
        };
        match *action {
            Action::Crash { node, keep: 0, .. }
                if !self.release.has_former_crashes
                    && is_replaced_and_empty(state, node)
                    && overlaps(node, FaultClass::LostDisk) =>
            {
                Some(ONE_DISK_ASSUMPTION)
            }
            Action::Crash { node, .. } => overlaps(node, FaultClass::Restart).then_some(PEERS_RUN_ASSUMPTION),
            Action::Lose { node, loss } => match loss {
                Loss::Disk | Loss::Record | Loss::ALL_RECORDS => {
                    overlaps(node, FaultClass::LostDisk).then_some(ONE_DISK_ASSUMPTION)
                }
                Loss::Latest(_) if overlaps(node, FaultClass::OldDisk) => Some(ONE_DISK_ASSUMPTION),
                Loss::Latest(records) => {
                    (!peers_kept_running(state, node, records)).then_some(PEERS_RUN_ASSUMPTION)
                }
            },
            Action::Timeout {
                node,
                timer: Timer::Election,
            } => {
                let replica = state.replica(node).node();
                // In the server, too, such a replica gets no timeouts: `Bootstrap::lets_new_replicas_go_on`.
                if replica.is_new() && state.history.has_lost_disk(node) {
                    return Some(ONE_BOOTSTRAP_ASSUMPTION);
                }
                let mut silent = replica.unanswered().filter(|_| replica.checks_rollback());
                silent
                    .any(|peer| {
                        overlaps(peer, FaultClass::Silence) || may_get_forgotten_claim(state, node, peer)
                    })
                    .then_some(PEERS_ANSWER_ASSUMPTION)
            }
            _ => None,
        }
    }
}

/// Whether `node` has a new directory in place of a lost one, and has synced nothing there. Before the first
/// election of a cluster that an older release has bootstrapped, such a replica goes on as a voter, but only
/// in its memory. A restart makes it a lost disk again.
fn is_replaced_and_empty(state: &State, node: NodeId) -> bool {
    let replica = state.replica(node);
    state.history.has_gone_back(node)
        && !replica.past().is_bootstrap_member
        && replica.disk().hard() == HardState::default()
}

/// Whether the disk of `replica` has gone back, and a peer's answer can still reveal that after `failing` has
/// lost its memory. The replica compares the answer with its disk as it was at the start. So the rollback
/// lasts, whatever the disk has received since.
fn may_detect_rollback(state: &State, replica: &Replica, failing: NodeId) -> bool {
    let asker = replica.node().id();
    let is_answered = || {
        state
            .network()
            .has(|it| (it.from, it.to) == (failing, asker) && it.is_answer())
    };
    let mut asked = replica.node().unanswered();
    state.history.has_gone_back(asker) && asked.any(|peer| peer != failing || is_answered())
}

/// Whether the disk of `node` has gone back, and a message from before the rollback is still on its way to
/// `peer`. The peer does not know that claim yet, so [`fault_class`] does not see the rollback.
fn may_get_forgotten_claim(state: &State, node: NodeId, peer: NodeId) -> bool {
    state.history.has_gone_back(node)
        && state.replica(node).node().membership().is_voter()
        && state.network().has(|envelope| {
            (envelope.from, envelope.to) == (node, peer)
                && envelope.late.restarts > 0
                && matches!(&envelope.msg, Msg::Peer(message) if !message.is_question())
        })
}

/// Whether the disk of `node` may go back by `records` records. The model excludes these rollbacks:
/// - The disk loses an entry of an epoch in which the replica has campaigned, and no other voter knows that
///   the entry was on that disk (`specs/durability.md`, "Undetectable damage"). Such a loss looks exactly
///   like a crash before the sync.
/// - The disk loses the first record of a rebuild. Without that record it is just an empty disk.
/// - The node is a joining one, and nothing is committed yet. Nodes are added only to a running cluster.
/// - The store no longer fits the log. Such a node refuses to start, which counts as a damaged record.
fn may_roll_back_disk(state: &State, node: NodeId, records: u8) -> bool {
    if node >= JOINING && state.all().all(|replica| replica.node().commit() == Index::ZERO) {
        return false;
    }
    Loss::Latest(records) == Loss::ALL_RECORDS
        || node_after_rollback(state.replica(node), records).is_some_and(|restarted| {
            (restarted.hard().vote != Some(node) || peer_knows_lost_entries(state, &restarted))
                && !(state.history.is_rebuilding(node) && restarted.membership().is_voter())
        })
}

/// The node that `replica` would restart as without its last synced `records`. The store goes back as far as
/// the log allows.
fn node_after_rollback(replica: &Replica, records: u8) -> Option<MemNode> {
    let earlier = replica.disk().before(records)?;
    let config = *replica.node().config();
    let start = |store| earlier.clone().finish(config, store, &mut Vec::new()).ok();
    start(MemStore::default()).or_else(|| start(replica.flushed().clone()))
}

/// Whether a peer knows of all entries that `restarted` has lost from its current epoch, and will report
/// them. The replica asks the members in the log that it has kept, and only voters answer.
fn peer_knows_lost_entries(state: &State, restarted: &MemNode) -> bool {
    let node = restarted.id();
    let epoch = restarted.epoch();
    let log = state.replica(node).disk().log();
    let mut lost = (restarted.log().last().index.next().0..=log.last().index.0).map(Index);
    let last = lost.rfind(|index| log.epoch_at(*index) == Some(epoch));
    last.is_none_or(|last| {
        let members = restarted.members();
        let peers = state.all().map(|peer| peer.node());
        let mut answering = peers.filter(|peer| members.contains(peer.id()) && peer.membership().is_voter());
        answering.any(|peer| peer.answer_to(node).durable >= EntryId::new(epoch, last))
    })
}

/// The fault from which a replica has not recovered yet, if any.
fn fault_class(state: &State, replica: &Replica) -> Option<FaultClass> {
    let node = replica.node();
    let id = replica.node().id();
    // Go by the disk, because a crash would again lose what is only in memory.
    let hard = replica.disk().hard();
    let log = replica.disk().log();
    if state.history.has_gone_back(id) && hard.membership.is_voter() {
        // Any peer's log exposes an empty disk, unless the bootstrap record lists its directory.
        let looks_whole = hard != HardState::default() || replica.past().is_bootstrap_member;
        if looks_whole && lacks_claim(state, id, hard, log) {
            return Some(FaultClass::OldDisk);
        } else if node.checks_rollback() {
            return Some(FaultClass::LostDisk);
        }
    }
    (is_recovering(state, id) && is_member(state, id)).then_some(FaultClass::LostDisk)
}

/// Whether the peers of `node` have kept running since it wrote its last `records`, as far as that matters
/// for the rollback check. That holds if no peer has ever crashed, or if a peer remembers a lost entry. If no
/// entry is lost, a remembered vote of the node's last epoch is enough. A vote cannot stand in for a
/// forgotten acknowledgement, because a later epoch excuses a vote.
fn peers_kept_running(state: &State, node: NodeId, records: u8) -> bool {
    let mut crashed = state.all().filter(|peer| peer.past().has_crashed);
    let rollback = (node, FaultClass::OldDisk);
    crashed.all(|peer| survives(rollback, (peer.node().id(), FaultClass::Restart)))
        || state.replica(node).disk().before(records).is_some_and(|earlier| {
            let (hard, log) = earlier.state();
            let disk = state.replica(node).disk();
            let vote = match log.last() == disk.log().last() {
                true => hard.vote.filter(|_| hard.epoch == disk.hard().epoch),
                false => disk.hard().vote,
            };
            lacks_claim(state, node, HardState { vote, ..disk.hard() }, log)
        })
}
