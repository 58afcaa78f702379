use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::step::Step;
use katakv_core::Message;

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a whole disk needs no rebuild",
    description: "A voter becomes a learner only if its disk has lost synced records, or is empty in a directory that is \
        not known as a bootstrap member, or if it is removed. A crash is no reason, unless it loses a \
        promotion.",
    source: "each learner brings the group nearer to the loss of its quorum",
    why,
    holds: |_, step| {
        let node = step.action.node();
        !step.becomes_learner()
            || matches!(step.delivered(), Some((_, _, Message::Dismissed { .. })))
            || step.transition.state.history.has_lost_disk(node)
            || step.before.replica(node).node().is_new()
            || (matches!(step.action, Action::Crash { .. })
                && !step.before.replica(node).disk().hard().membership.is_voter())
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let (before, _) = step.replica()?;
    Some(format!(
        "{} has become a learner, although its disk has lost nothing that it had synced",
        before.node().id()
    ))
}
