use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::cluster::step::Step;

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "publication is monotonic",
    description: "A router never replaces the result of an election by that of an earlier one, unless it was \
        reset in between. No epoch is published with two leaders.",
    source: "fencing by a number that grows with each leader: Burrows 2006, The Chubby lock service, §2.4",
    why,
    holds: |_, step| {
        let epoch = |state: &State| Some(state.router()?.directory.elected()?.epoch);
        // The results are sorted, so two results of one epoch are neighbours.
        let published = &step.transition.state.history.published;
        let is_unique = published
            .array_windows()
            .all(|[one, next]| one.epoch != next.epoch);
        let is_reset = matches!(step.action, Action::ResetRouter);
        is_unique && (is_reset || epoch(step.before) <= epoch(&step.transition.state))
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let mut pairs = step.transition.state.history.published.array_windows();
    if let Some([one, other]) = pairs.find(|[one, next]| one.epoch == next.epoch) {
        let epoch = one.epoch.0;
        let one = one.leader;
        let other = other.leader;
        return Some(format!(
            "both {one} and {other} are published as the leader of epoch {epoch}"
        ));
    }
    let known = |state: &State| {
        let result = state.router().and_then(|router| router.directory.elected());
        result.map_or("none".to_owned(), |it| {
            format!("{} in epoch {}", it.leader, it.epoch.0)
        })
    };
    let old = known(step.before);
    let new = known(&step.transition.state);
    Some(format!(
        "the last election that the router knows has gone back from {old} to {new}"
    ))
}
