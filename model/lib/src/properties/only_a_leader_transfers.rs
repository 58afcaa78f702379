use super::steps::StepProperty;
use crate::world::state::State;
use katakv_core::Message;

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "only the leader transfers leadership",
    description: "A replica that gets TimeoutNow from the leader of an earlier epoch than its own stays in \
        its epoch.",
    source: "Raft §5.1: a replica ignores messages of earlier terms",
    violation: "a replica has entered a later epoch because of a TimeoutNow from an earlier one",
    holds: |_, step| match step.delivered() {
        Some((_, to, Message::TimeoutNow { epoch })) => {
            let epoch_in = |state: &State| state.replica(to).node().epoch();
            epoch_in(step.before) <= *epoch || epoch_in(&step.transition.state) == epoch_in(step.before)
        }
        _ => true,
    },
};
