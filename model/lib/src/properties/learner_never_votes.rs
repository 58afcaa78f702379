use super::queries::is_learner;
use super::steps::StepProperty;
use katakv_core::Message;

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a learner never votes",
    description: "A replica that has lost its disk grants no vote and no pre-vote until its promotion entry \
        is committed in its log. It cannot know how it has voted before.",
    source: "Ongaro's thesis, §4.2.1; Michael et al. 2017, Recovering Shared Objects Without Stable Storage",
    violation: "a replica that has lost its disk has granted a vote or a pre-vote before it was a voter \
        again",
    holds: |_, step| {
        !step.sends(|message| {
            matches!(
                message,
                Message::Vote { .. } | Message::VoteFor { .. } | Message::PreVoted { .. }
            )
        }) || !is_learner(&step.transition.state, step.action.node())
    },
};
