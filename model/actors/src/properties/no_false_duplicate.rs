use super::exactly_once::write_id;
use super::queries::{entry_at, entry_text};
use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::step::Step;
use crate::world::scope::Start;
use katakv_core::{AckLevel, Effect, EntryId, Reply, RequestId};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "no false duplicate",
    description: "When a leader answers an idempotent write with an entry, applied or in conflict, its log \
        holds that very write there. The entry is committed, unless the write was acknowledged at level \
        leader.",
    source: "RIFL, Lee et al. 2015: a completion record is durable, or lost, together with the operation it \
        is about",
    why,
    holds: |cluster, step| {
        cluster.scope.start != Start::Registered
            || answers(step).all(|(request, at, done)| is_correct_answer(step, request, at, done))
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let (request, at, _) =
        answers(step).find(|(request, at, done)| !is_correct_answer(step, *request, *at, *done))?;
    let state = &step.transition.state;
    let node = state.replica(step.action.node()).node();
    Some(format!(
        "{} answers write {} of the client with {at}, although it has {} at that index, and has committed \
         up to index {}",
        node.id(),
        request.0 + 1,
        entry_text(state, node.log(), at.index),
        node.commit()
    ))
}

/// The step's answers to idempotent writes: the request, its entry, and whether that is said to be applied.
fn answers(step: &Step<'_>) -> impl Iterator<Item = (RequestId, EntryId, bool)> {
    let writes = step.transition.state.history.levels.len() as u64;
    step.effects().filter_map(move |effect| match effect {
        Effect::Reply {
            request,
            reply: Reply::Written { at, outcome, .. },
        } if request.0 < writes => Some((*request, *at, outcome.is_done())),
        _ => None,
    })
}

fn is_correct_answer(step: &Step<'_>, request: RequestId, at: EntryId, done: bool) -> bool {
    let state = &step.transition.state;
    let node = state.replica(step.action.node()).node();
    let is_at_leader = done && state.history.levels[request.0 as usize] == AckLevel::Leader;
    let is_that_write = entry_at(state, node.log(), at.index).is_some_and(|entry| {
        let seq = write_id(entry).map(|(_, seq)| seq);
        entry.id == at && seq == Some(request.0 + 1)
    });
    is_that_write && (is_at_leader || at.index <= node.commit())
}
