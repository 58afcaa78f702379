use super::queries::{MemNode, nodes};
use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::state::State;
use crate::cluster::step::Step;
use katakv_core::{AckLevel, Effect, EntryId, Log, Reply};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a deposed leader acknowledges no lost write",
    description: "When a write is acknowledged at level quorum or all, no replica of a later epoch has \
        committed another entry at its index, and no serving leader of a later epoch lacks it.",
    source: "Raft §5.1 and §5.4.3: every majority that elects shares a replica with every majority that \
        acknowledges",
    why,
    holds: |_, step| {
        acknowledged(step).all(|at| {
            let mut later = successors(&step.transition.state, at);
            later.all(|node| node.log().epoch_at(at.index) == Some(at.epoch))
        })
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    acknowledged(step).find_map(|at| {
        let mut later = successors(&step.transition.state, at);
        let other = later.find(|node| node.log().epoch_at(at.index) != Some(at.epoch))?;
        Some(format!(
            "{} has acknowledged {at} at level quorum or all, although {} has gone on in epoch {} without it",
            step.action.node(),
            other.id(),
            other.epoch().0
        ))
    })
}

/// The writes that the step acknowledges at level quorum or all. Registrations and no-ops have no level in
/// the history.
pub(super) fn acknowledged<'a>(step: &'a Step<'_>) -> impl Iterator<Item = EntryId> + 'a {
    let levels = &step.transition.state.history.levels;
    step.effects().filter_map(move |effect| match effect {
        Effect::Reply {
            request,
            reply: Reply::Written { at, outcome, .. },
        } if outcome.is_done() => {
            let level = levels.get(usize::try_from(request.0).ok()?)?;
            (*level != AckLevel::Leader).then_some(*at)
        }
        _ => None,
    })
}

/// The replicas of later epochs that have committed an entry at this index, or lead and serve.
pub(super) fn successors(state: &State, at: EntryId) -> impl Iterator<Item = &MemNode> {
    nodes(state).filter(move |node| node.epoch() > at.epoch && (node.commit() >= at.index || node.serving()))
}
