use super::queries::is_member;
use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::state::State;
use crate::cluster::step::Step;
use crate::world::replica::Replica;
use katakv_core::{EntryId, Epoch, HardState, Log, MemLog, Message, MessageClass, NodeId, PeerClaim, Role};
use std::sync::Arc;

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "forgotten promises never count",
    description: "A replica whose disk lacks a vote or an acknowledgement that a peer remembers does not vote, \
        campaign, acknowledge entries or confirm a leader. A candidate counts no vote that it has asked for \
        before its last rebuild.",
    source: "Raft §5, figure 2: votes and logs are persistent. A disk that goes back breaks this assumption",
    why,
    holds: |_, step| {
        let node = step.action.node();
        // Also check the state before the step, which may enter a later epoch for which the peers remember
        // nothing yet.
        let had_forgotten = || {
            let was_voter = step.before.replica(node).node().membership().is_voter();
            was_voter && has_forgotten(step.before, node)
        };
        let counts_old_vote = is_vote_for_another_log(step)
            && step
                .role_before_and_after()
                .is_some_and(|(before, after)| before != after);
        let votes_again = grants_vote(step) && had_forgotten();
        let claims_again =
            step.sends(is_claim) && (has_forgotten(&step.transition.state, node) || had_forgotten());
        !(counts_old_vote || votes_again || claims_again)
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let (before, after) = step.replica()?;
    let id = before.node().id();
    if let Some((from, _, Message::VoteFor { last, .. })) =
        step.delivered().filter(|_| is_vote_for_another_log(step))
    {
        return Some(format!(
            "{id} counts the vote of {from}, which is for a log that ends with {last}, although its log \
             ends with {}",
            before.node().log().last()
        ));
    }
    let act = match step.sent(is_claim) {
        Some((to, message)) => format!("sends “{message}” to {to}"),
        None => format!("votes for {}", after.node().hard().vote?),
    };
    let states = [step.before, &step.transition.state];
    let (peer, lacked) = states.into_iter().find_map(|state| {
        let node = state.replica(id).node();
        missing_claim(state, id, node.hard(), node.log())
    })?;
    let lacked = match lacked {
        MissingClaim::Entry(at) => format!("that it had {at} on its disk"),
        MissingClaim::Vote(epoch) => format!("that it had voted in epoch {}", epoch.0),
        MissingClaim::Epoch(epoch) => format!("that it had been in epoch {}", epoch.0),
    };
    Some(format!(
        "{id} {act}, although it has forgotten {lacked}, which {peer} remembers"
    ))
}

fn is_claim(message: &Message) -> bool {
    matches!(
        message.class(),
        MessageClass::VoteRequest | MessageClass::Vote | MessageClass::Acknowledgement
    )
}

/// Whether a replica decides to vote for a peer. The property checks the decision, because the vote is sent
/// only once it is synced, and by then it hides the forgotten vote.
fn grants_vote(step: &Step<'_>) -> bool {
    let Some((from, to, Message::RequestVote { .. })) = step.delivered() else {
        return false;
    };
    let [before, after] = [step.before, &step.transition.state].map(|state| state.replica(to).node().hard());
    after.vote == Some(from) && before != after
}

/// Whether a candidate gets a vote of its current epoch that was granted for a different log.
fn is_vote_for_another_log(step: &Step<'_>) -> bool {
    let Some((_, to, Message::VoteFor { epoch, last })) = step.delivered() else {
        return false;
    };
    let node = step.before.replica(to).node();
    matches!(node.role(), Role::Candidate { .. }) && node.epoch() == *epoch && node.log().last() != *last
}

/// Whether a replica lacks a vote, an epoch or an entry that a peer remembers it to have claimed.
pub(super) fn has_forgotten(state: &State, node: NodeId) -> bool {
    let replica = state.replica(node).node();
    // A removed replica gives up what it had acknowledged.
    (!replica.is_empty_learner() || !state.has_joining_nodes())
        && lacks_claim(state, node, replica.hard(), replica.log())
}

/// As `has_forgotten`, for a disk with this hard state and log. The disk may lack an entry that a later
/// leader has replaced.
pub(crate) fn lacks_claim(state: &State, node: NodeId, hard: HardState, log: &MemLog) -> bool {
    missing_claim(state, node, hard, log).is_some()
}

/// Something that a replica has claimed, but that its disk lacks.
enum MissingClaim {
    Entry(EntryId),
    Vote(Epoch),
    Epoch(Epoch),
}

/// A claim of `node` that `hard` and `log` lack, and the peer that remembers it.
fn missing_claim(
    state: &State,
    node: NodeId,
    hard: HardState,
    log: &MemLog,
) -> Option<(NodeId, MissingClaim)> {
    // Without the rollback check, peers remember no claims.
    let is_asked = |peer: &&Arc<Replica>| peer.node().config().limits.recall_attempts > 0;
    state.all().filter(is_asked).find_map(|peer| {
        let PeerClaim {
            epoch,
            voted,
            durable,
        } = peer.node().answer_to(node);
        let lacks_vote = epoch == hard.epoch && voted && hard.vote.is_none();
        let lacks_entry = log.epoch_at(durable.index) != Some(durable.epoch)
            && log.last().epoch <= durable.epoch
            && !state.replica(node).past().replaced.contains(&durable);
        // In a scope with moves, a replica can be promoted without the peers that know of a later campaign
        // from before its rebuild. That campaign elects nobody (`specs/membership.md`, "Why this is safe"),
        // and neither does the campaign of a removed node.
        let is_void = || {
            state.has_joining_nodes()
                && (state.replica(node).is_promoted_anew() || !is_member(state, peer.node().id()))
        };
        let lacked = if lacks_entry {
            MissingClaim::Entry(durable)
        } else if (epoch <= hard.epoch && !lacks_vote) || is_void() {
            return None;
        } else if voted {
            MissingClaim::Vote(epoch)
        } else {
            MissingClaim::Epoch(epoch)
        };
        Some((peer.node().id(), lacked))
    })
}
