use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::step::Step;
use katakv_core::{Effect, Input, Reply};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "refusals change nothing",
    description: "A request that a replica refuses gets exactly one reply and changes nothing. A stale \
        timer, and a compaction with nothing to drop, get no reply and change nothing.",
    source: "bounded queues: a refused request must be neither kept nor executed",
    why,
    holds: |_, step| {
        let effects = &step.transition.effects;
        let is_refusal = |effect: &Effect| {
            matches!(
                effect,
                Effect::Reply {
                    reply: Reply::Refused(_),
                    ..
                }
            )
        };
        let requests = match step.action {
            Action::NoOp { input, .. } => match input {
                Input::Requests(requests) => requests.len(),
                _ => 0,
            },
            Action::Write { .. }
            | Action::Transact { .. }
            | Action::Idempotent { .. }
            | Action::Register { .. }
            | Action::Read { .. }
                if !effects.is_empty() && effects.iter().all(is_refusal) =>
            {
                effects.len()
            }
            _ => return true,
        };
        step.replica()
            .is_some_and(|(before, after)| before.digests() == after.digests())
            && effects
                .iter()
                .all(|effect| matches!(effect, Effect::Reply { .. }))
            && effects.len() == requests
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let (before, after) = step.replica()?;
    let replies = step
        .effects()
        .filter(|effect| matches!(effect, Effect::Reply { .. }))
        .count();
    let harm = if before.digests() != after.digests() {
        "has changed its state".to_owned()
    } else if replies < step.effects().count() {
        "has sent a message, written a record or restarted a timer".to_owned()
    } else {
        format!("has given {replies} replies")
    };
    Some(format!(
        "{} {harm} for an input that it must refuse or ignore",
        after.node().id()
    ))
}
