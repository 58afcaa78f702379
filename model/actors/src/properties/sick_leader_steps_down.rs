use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::step::Step;
use katakv_core::{Effect, EntryId, Index, Reply, Role};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a sick leader steps down",
    description: "A leader that is told to step down leads no more after that very step, whatever its disk does. \
        It keeps its epoch and its vote, and tells each write that waits that its outcome is unknown.",
    source: "Huang et al. 2017, Gray Failure; Ongaro's thesis, §6.2",
    why,
    holds: |_, step| {
        let (Action::StepDown { .. }, Some((before, after))) = (step.action, step.replica()) else {
            return true;
        };
        !matches!(before.node().role(), Role::Leader(_))
            || (after.node().leader().is_none()
                && after.node().hard() == before.node().hard()
                && unanswered_write(step).is_none())
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let (before, after) = step.replica()?;
    let id = before.node().id();
    let epoch = before.node().epoch();
    let harm = if after.node().leader().is_some() {
        format!("still leads epoch {}", epoch.0)
    } else if after.node().hard() != before.node().hard() {
        "has changed its epoch or its vote".to_owned()
    } else {
        let at = EntryId::new(epoch, unanswered_write(step)?);
        format!("has not told the client of {at} that the fate of that write is unknown")
    };
    Some(format!("{id} had to step down, and {harm}"))
}

/// The index of a pending write whose client the step does not tell that the write's fate is unknown.
fn unanswered_write(step: &Step<'_>) -> Option<Index> {
    let (Role::Leader(leadership), _) = step.role_before_and_after()? else {
        return None;
    };
    let is_told = |waiting| {
        let mut effects = step.effects();
        effects.any(|effect| {
            matches!(effect, Effect::Reply { request, reply: Reply::Unknown { .. } } if *request == waiting)
        })
    };
    Some(
        leadership
            .pending
            .iter()
            .find(|write| !is_told(write.request))?
            .index,
    )
}
