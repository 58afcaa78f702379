use super::queries::is_learner;
use super::{Property, State, System};
use crate::transitions::system::MEMBERS;
use katakv_core::Role;

pub(super) const PROPERTY: Property = Property {
    name: "a learner never campaigns",
    description: "A replica whose disk was lost or damaged neither leads nor campaigns until its promotion \
        entry is committed in its log. It cannot know how up to date it was.",
    source: "Alagappan et al. 2018, Protocol-Aware Recovery for Consensus-Based Storage, §3.3",
    why,
};

fn why(_: &System, state: &State) -> Option<String> {
    let follows = |member| matches!(state.replica(member).node().role(), Role::Follower { .. });
    let mut learners = MEMBERS.into_iter().filter(|member| is_learner(state, *member));
    let id = learners.find(|member| !follows(*member))?;
    Some(format!(
        "{id} campaigns or leads, and has lost entries with its disk: it is not a voter again"
    ))
}
