use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::cluster::step::Step;
use crate::world::network::Msg;
use katakv_core::{Membership, Message, NodeId, Progress};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a learner is promoted",
    description: "A learner needs a committed promotion entry in its log to become a voter. If a snapshot \
        has taken it past that entry, its leader appends another one as soon as the learner reports how far \
        it is.",
    source: "an entry promotes a learner, and a snapshot holds no entries: the learner may have got past it \
        by a snapshot",
    why,
    holds: |_, step| {
        let Some(learner) = learner_past_promotion(step.before, step.action) else {
            return true;
        };
        let leader = step.action.node();
        let promoted_at = |state| progress(state, leader, learner).map(|progress| progress.promoted_at);
        promoted_at(&step.transition.state) > promoted_at(step.before)
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let leader = step.action.node();
    let learner = learner_past_promotion(step.before, step.action)?;
    let at = progress(step.before, leader, learner)?.promoted_at;
    Some(format!(
        "{learner} has committed up to its promotion entry (index {at}), and is still a learner: only a new \
         promotion entry can make it a voter. {leader} is told how far {learner} is, and appends none"
    ))
}

/// The learner whose report `action` delivers, if no entry of its leader can promote it any more: its
/// committed log goes past the promotion entry, and it is still a learner.
pub(super) fn learner_past_promotion(before: &State, action: &Action) -> Option<NodeId> {
    let Action::Deliver { from, to, msg } = action else {
        return None;
    };
    let Msg::Peer(Message::LearnerAppended {
        epoch,
        rebuild_id,
        reached,
    }) = msg
    else {
        return None;
    };
    let learner = before.replica(*from).node();
    let leader = before.replica(*to).node();
    let progress = progress(before, *to, *from)?;
    let rebuild_id = *rebuild_id;
    let is_current = learner.epoch() == *epoch
        && leader.epoch() == *epoch
        && learner.membership() == Membership::Learner { rebuild_id }
        && progress.rebuild_id == rebuild_id;
    // A learner that has restarted takes a new rebuild id at the first answer to its rollback check, and then
    // gets a new promotion entry. Until then it reports nothing, so this report is from its earlier start.
    let keeps_its_id = !learner.checks_rollback();
    (is_current && keeps_its_id && progress.promoted_at <= learner.commit().min(*reached)).then_some(*from)
}

fn progress(state: &State, leader: NodeId, follower: NodeId) -> Option<&Progress> {
    state.replica(leader).node().progress_of(follower)
}
