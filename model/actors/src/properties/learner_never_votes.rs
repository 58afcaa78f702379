use super::queries::is_learner;
use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::step::Step;
use katakv_core::{Message, MessageClass};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a learner never votes",
    description: "A replica that has lost its disk grants no vote and no pre-vote until its promotion entry \
        is committed in its log. It cannot know how it has voted before.",
    source: "Ongaro's thesis, §4.2.1; Michael et al. 2017, Recovering Shared Objects Without Stable Storage",
    why,
    holds: |_, step| !step.sends(is_vote) || !is_learner(&step.transition.state, step.action.node()),
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let (to, message) = step.sent(is_vote)?;
    Some(format!(
        "{} sends “{message}” to {to}, although it must stay a learner until it has committed its \
         promotion entry",
        step.action.node()
    ))
}

fn is_vote(message: &Message) -> bool {
    message.class() == MessageClass::Vote
}
