use super::queries::is_learner;
use super::steps::StepProperty;
use katakv_core::Message;

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a learner is never counted",
    description: "A replica that has lost its disk neither acknowledges entries nor confirms a leader as a \
        voter would, until its promotion entry is committed in its log. It cannot know what it has \
        acknowledged before.",
    source: "Ongaro's thesis, §4.2.1; Michael et al. 2017, Recovering Shared Objects Without Stable Storage",
    violation: "a replica that has lost its disk has acknowledged entries or confirmed a leader before it \
        was a voter again",
    holds: |_, step| {
        !step.sends(|message| matches!(message, Message::Appended { .. } | Message::Confirmed { .. }))
            || !is_learner(&step.transition.state, step.action.node())
    },
};
