use super::steps::StepProperty;
use crate::world::state::State;
use katakv_core::{Log, Message, NodeId};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "forgotten promises never count",
    description: "A replica whose disk lacks a vote or an acknowledgement that a peer remembers does not vote, \
        campaign, acknowledge entries or confirm a leader.",
    source: "Raft §5, figure 2: votes and logs are persistent. A disk that goes back breaks this assumption",
    violation: "a replica has made a promise, although its disk lacks an earlier one",
    holds: |_, step| {
        let promises = |message: &Message| {
            matches!(
                message,
                Message::Vote { .. }
                    | Message::PreVoted { .. }
                    | Message::RequestVote { .. }
                    | Message::Appended { .. }
                    | Message::Confirmed { .. }
            )
        };
        let node = step.action.node();
        // The step itself may enter a later epoch, for which the peers remember nothing yet.
        let had_forgotten = || {
            let was_voter = step.before.replica(node).node().membership().is_voter();
            was_voter && has_forgotten(step.before, node)
        };
        !step.sends(promises) || !(has_forgotten(&step.transition.state, node) || had_forgotten())
    },
};

/// Whether a replica lacks something that a peer remembers. It may lack what it had acknowledged in an earlier
/// epoch: a later leader may have truncated that.
pub(super) fn has_forgotten(state: &State, node: NodeId) -> bool {
    let replica = state.replica(node).node();
    let (hard, log) = (replica.hard(), replica.log());
    // A dismissed replica gives up what it had acknowledged.
    let mut peers = state
        .all()
        .filter(|_| !replica.is_vacant() || state.newcomer.is_none());
    peers.any(|peer| {
        let promise = peer.node().promise_of(node);
        let lacks_vote = promise.voted && hard.vote.is_none();
        let lacks_entry = log.epoch_at(promise.durable.index) != Some(promise.durable.epoch);
        promise.epoch > hard.epoch || (promise.epoch == hard.epoch && (lacks_vote || lacks_entry))
    })
}
