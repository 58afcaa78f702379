use super::steps::StepProperty;
use crate::system::action::Action;
use crate::world::state::State;

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "publication is monotonic",
    description: "A router never replaces the result of an election by that of an earlier one, unless it was \
        reset in between. No epoch is published with two leaders.",
    source: "fencing by a number that grows with each leader: Burrows 2006, The Chubby lock service, §2.4",
    violation: "a router has replaced the result of an election by an earlier one, or one epoch was \
        published with two leaders",
    holds: |_, step| {
        let epoch = |state: &State| Some(state.router.as_ref()?.directory.elected()?.epoch);
        // They are sorted, so two results of one epoch are neighbours.
        let published = &step.transition.state.ledger.published;
        let is_unique = published.windows(2).all(|pair| pair[0].epoch != pair[1].epoch);
        let is_reset = matches!(step.action, Action::ResetRouter);
        is_unique && (is_reset || epoch(step.before) <= epoch(&step.transition.state))
    },
};
