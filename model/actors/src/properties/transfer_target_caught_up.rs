use super::queries::is_recovering;
use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::step::Step;
use katakv_core::{Effect, Log, Message, PendingWrite, Role};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a transfer target is caught up",
    description: "When a leader sends TimeoutNow, its whole log is on the target's synced disk, unless that \
        disk has entered a later epoch or has lost records, and every write that waits at the leader is applied.",
    source: "Ongaro's thesis, §3.10, step 2",
    why,
    holds: |_, step| {
        let state = &step.transition.state;
        step.effects().all(|effect| {
            let Effect::Send {
                to,
                message: Message::TimeoutNow { .. },
            } = effect
            else {
                return true;
            };
            let leader = state.replica(step.action.node()).node();
            let disk = state.replica(*to).disk();
            // The leader may not know yet that the target has lost records. Such a replica does not campaign.
            let is_caught_up = is_recovering(state, *to)
                || disk.hard().epoch > leader.epoch()
                || disk.log().last() == leader.log().last();
            let is_applied = |write: &PendingWrite| write.index <= leader.applied().index;
            matches!(leader.role(), Role::Leader(leadership)
                if is_caught_up && leadership.pending.iter().all(is_applied))
        })
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let (to, _) = step.sent(|message| matches!(message, Message::TimeoutNow { .. }))?;
    let leader = step.replica()?.1.node();
    Some(format!(
        "{} has told {to} to campaign. Its own log ends with {} and is applied up to index {}, and the \
         synced log of {to} ends with {}",
        leader.id(),
        leader.log().last(),
        leader.applied().index,
        step.transition.state.replica(to).disk().log().last()
    ))
}
