use super::steps::StepProperty;
use crate::system::action::Action;
use katakv_core::{Effect, Reply, Role};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a sick leader steps down",
    description: "A leader that is told to step down leads no more after that very step, whatever its disk does. \
        It keeps its epoch and its vote, and tells each write that waits that its outcome is unknown.",
    source: "Huang et al. 2017, Gray Failure; Ongaro's thesis, §6.2",
    violation: "a leader that had to step down still leads, has forgotten its vote, or has not told a client the truth",
    holds: |_, step| {
        let (Action::StepDown { .. }, Some((before, after))) = (step.action, step.replica()) else {
            return true;
        };
        let Role::Leader(leadership) = before.node().role() else {
            return true;
        };
        let is_told = |waiting| {
            let mut effects = step.effects();
            effects.any(|effect| {
                matches!(effect, Effect::Reply { request, reply: Reply::Unknown { .. } } if *request == waiting)
            })
        };
        after.node().leader().is_none()
            && after.node().hard() == before.node().hard()
            && leadership.pending.iter().all(|write| is_told(write.request))
    },
};
