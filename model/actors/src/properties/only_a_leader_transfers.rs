use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::state::State;
use crate::cluster::step::Step;
use katakv_core::Message;

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "only the leader transfers leadership",
    description: "A replica that gets TimeoutNow from the leader of an earlier epoch than its own stays in \
        its epoch.",
    source: "Raft §5.1: a replica ignores messages of earlier terms",
    why,
    holds: |_, step| match step.delivered() {
        Some((_, to, Message::TimeoutNow { epoch })) => {
            let epoch_in = |state: &State| state.replica(to).node().epoch();
            epoch_in(step.before) <= *epoch || epoch_in(&step.transition.state) == epoch_in(step.before)
        }
        _ => true,
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let (from, to, message) = step.delivered()?;
    let (before, after) = step.replica()?;
    Some(format!(
        "{to} has gone from epoch {} to epoch {} because of a TimeoutNow that {from} sent in epoch {}",
        before.node().epoch().0,
        after.node().epoch().0,
        message.epoch().0
    ))
}
