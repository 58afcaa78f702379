use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::step::Step;
use katakv_core::{Log, Payload};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "no write during a transfer",
    description: "A leader appends no write and no expiry while it transfers its leadership: the target must \
        be able to catch up. It may append the promotion of a learner, once for each rebuild.",
    source: "Ongaro's thesis, §3.10, step 1",
    why,
    holds: |_, step| {
        step.replica().is_none_or(|(before, after)| {
            let before = before.node();
            let after = after.node();
            let is_transferring = before.transfer_target().and(after.transfer_target()).is_some();
            let last = before.log().last().index;
            let mut appended = after.log().all().iter().filter(|entry| entry.id.index > last);
            !is_transferring || appended.all(|entry| matches!(entry.payload, Payload::Promote { .. }))
        })
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let leader = step.replica()?.1.node();
    Some(format!(
        "{} has appended {} while it transfers its leadership to {}",
        leader.id(),
        leader.log().all().last()?,
        leader.transfer_target()?
    ))
}
