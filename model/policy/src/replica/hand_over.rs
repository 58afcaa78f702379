//! Decides when a leader transfers its leadership, and to which follower.
//!
//! A leader accepts no writes during a transfer. So the more a leader can still serve, the more it demands of a successor.

use super::{Condition, Files, Leader, Peer, Sickness};
use crate::takeover::TransferBlocker;
use core::cmp::Reverse;
use core::time::Duration;
use katakv_core::{Index, NodeId};

/// While transfers to a peer keep failing, writes pause for at most `1 / PAUSE_SHARE_DIVISOR` of the time.
const PAUSE_SHARE_DIVISOR: u32 = 4;
/// How long a halted leader waits between two transfers. Two halted replicas may keep passing the leadership
/// to each other.
const HAND_BACK_PAUSE: Duration = Duration::from_millis(500);

/// Why the leadership should move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The node is about to stop.
    Stop,
    /// The node's disk is slow, hangs or is full.
    Sickness,
    /// The leader has halted, and serves nobody.
    Halt,
    /// The node has a faulty file, and a leader must be able to read every key.
    Damage,
    /// Another node leads too few partitions.
    Balance,
    /// An operator has asked for it.
    Operator,
}

/// What a leader does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The leader goes on, and so does any transfer.
    Stay,
    /// The leader begins a transfer. Without a target, the core chooses the follower with most of the log.
    Transfer(Option<NodeId>, Reason),
    /// The leader sends nothing, so that its followers' election timers expire. It also keeps a transfer
    /// open, and so accepts no writes. If its disk recovers first, the next transfer then has no new entries
    /// to wait for.
    FallSilent,
    /// The leader resigns. Unlike a transfer, that does not wait for the disk, but it leaves the outcome of writes unknown.
    StepDown,
}

pub(super) fn decide(leader: &Leader) -> Decision {
    let condition = leader.replica.condition;
    if leader.is_stopping && leader.is_free && !is_transfer_stuck(leader) {
        return Decision::Transfer(readiest_target(leader, Reason::Stop), Reason::Stop);
    }
    // A new leader waits until every follower has acknowledged an entry. A learner's first answer makes the
    // leader append a promotion. If that happened after `TimeoutNow`, the target's log would be too short to
    // win, and this replica would be elected again.
    if leader.is_new
        && leader
            .replica
            .peers
            .iter()
            .any(|peer| peer.matched == Index::ZERO)
    {
        return Decision::Stay;
    }
    if let Some(decision) = condition.sickness.and_then(|it| decide_if_sick(leader, it)) {
        return decision;
    }
    let (reason, is_due) = if condition.halt.is_some() {
        let has_paused = leader.attempt.is_none_or(|it| it.age >= HAND_BACK_PAUSE);
        (Reason::Halt, has_paused)
    } else {
        let has_fault = condition.files != Files::Intact || condition.has_failed_read;
        (Reason::Damage, has_fault && leader.is_review)
    };
    match next_target_in_turn(leader, reason) {
        Some(to) if is_due && leader.is_free => Decision::Transfer(Some(to), reason),
        _ => Decision::Stay,
    }
}

/// Whether a transfer has failed during the present hang of the log.
fn is_transfer_stuck(leader: &Leader) -> bool {
    let Some(Sickness::LogHangs(time)) = leader.replica.condition.sickness else {
        return false;
    };
    let attempt = leader.attempt.filter(|it| it.is_of_this_epoch && it.age < time);
    attempt.is_some_and(|it| leader.is_free || it.age >= leader.pause_max)
}

/// Decides what a sick leader does. Returns `None` if no follower is fit to take over. A transfer waits for
/// the sick disk, perhaps for ever, so after a failed transfer only an election may help.
fn decide_if_sick(leader: &Leader, sickness: Sickness) -> Option<Decision> {
    let target = leader.attempt.filter(|it| it.is_of_this_epoch).map(|it| it.to);
    let has_failed = leader.is_free && target.is_some();
    // If the target has died, do not wait for the transfer to time out. That timeout grows with the sync
    // times of the fastest quorum, and without the target that quorum includes this sick node.
    let has_died = |peer: &Peer| Some(peer.id) == target && peer.blockers.contains(&TransferBlocker::Silent);
    let may_begin = leader.is_free || leader.replica.peers.iter().any(has_died);
    let steps_down = match sickness {
        Sickness::Slow => false,
        // After a failed transfer the followers have heard of the sickness, so they will not wait a whole election timeout.
        Sickness::ReadsCrawl => has_failed,
        Sickness::LogHangs(time) => time >= leader.election_min,
    };
    match readiest_target(leader, Reason::Sickness) {
        Some(_) if steps_down => Some(Decision::StepDown),
        // The followers of a silent leader do not answer, so none of them looks fit.
        _ if is_transfer_stuck(leader) => Some(Decision::FallSilent),
        // Keep a transfer open, so that no writes are accepted before the followers answer again. Without a
        // target, the core chooses one.
        to if leader.is_silent => Some(Decision::Transfer(to, Reason::Sickness)),
        // The next transfer begins at once, because further writes would only lengthen the queue of the disk.
        Some(to) if may_begin => Some(Decision::Transfer(Some(to), Reason::Sickness)),
        Some(_) => Some(Decision::Stay),
        None => None,
    }
}

pub(super) fn transfer_blocker(own: Condition, reason: Reason, peer: &Peer) -> Option<TransferBlocker> {
    let is_stuck = matches!(own.sickness, Some(Sickness::ReadsCrawl | Sickness::LogHangs(_)));
    let is_tolerable = |blocker: TransferBlocker| match (reason, blocker) {
        // This leader serves nobody, so a slow successor is better than none.
        (Reason::Stop | Reason::Halt, _) => !blocker.rules_out(),
        (Reason::Sickness | Reason::Operator, TransferBlocker::Lossy) => true,
        (Reason::Sickness, TransferBlocker::Behind { .. } | TransferBlocker::Congested) => is_stuck,
        (Reason::Operator, TransferBlocker::Sick(_)) => own.sickness.is_some(),
        _ => false,
    };
    let are_files_tolerable = match reason {
        _ if peer.files == Files::Intact => true,
        Reason::Stop | Reason::Sickness | Reason::Halt | Reason::Operator => true,
        // After a failed read, even a peer with faulty files is acceptable, because its fault is probably in
        // another block.
        Reason::Damage => own.has_failed_read || own.files == Files::Suspect && peer.files != Files::Suspect,
        Reason::Balance => false,
    };
    let blocker = peer.blockers.iter().copied().find(|it| !is_tolerable(*it));
    blocker.or((!are_files_tolerable).then_some(TransferBlocker::Damaged))
}

fn acceptable_targets(leader: &Leader, reason: Reason) -> impl Iterator<Item = &Peer> {
    let peers = leader.replica.peers.iter();
    peers.filter(move |peer| transfer_blocker(leader.replica.condition, reason, peer).is_none())
}

/// The follower with the fewest transfer blockers, and then with most of the log.
fn readiest_target(leader: &Leader, reason: Reason) -> Option<NodeId> {
    let rank = |peer: &&Peer| (Reverse(peer.blockers.len()), peer.matched);
    acceptable_targets(leader, reason)
        .max_by_key(rank)
        .map(|peer| peer.id)
}

/// Chooses a target. Prefers a follower with intact files, and then one without a transfer blocker. Among
/// equals, the next id after the leader's own comes first. So faulty nodes take turns, until the partition
/// reaches the one that can read the key.
fn next_target_in_turn(leader: &Leader, reason: Reason) -> Option<NodeId> {
    let rank = |peer: &&Peer| {
        let faults = (peer.files != Files::Intact, !peer.blockers.is_empty());
        (faults, peer.id < leader.replica.id, peer.id)
    };
    let peers = acceptable_targets(leader, reason).filter(|peer| !leader.has_just_failed(peer.id));
    peers.min_by_key(rank).map(|peer| peer.id)
}

impl Leader {
    /// Whether the latest transfer to `peer` is so recent that the leader should accept writes for a while
    /// before it tries again.
    pub fn has_just_failed(&self, peer: NodeId) -> bool {
        let attempt = self.attempt.filter(|it| it.is_of_this_epoch && it.to == peer);
        attempt.is_some_and(|it| it.age / PAUSE_SHARE_DIVISOR < self.pause_max)
    }
}
