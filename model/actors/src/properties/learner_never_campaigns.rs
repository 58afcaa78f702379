use super::queries::{is_learner, nodes};
use super::{Cluster, Property, State};
use katakv_core::Role;

pub(super) const PROPERTY: Property = Property {
    name: "a learner never campaigns",
    description: "A replica whose disk was lost or damaged neither leads nor campaigns until its promotion \
        entry is committed in its log. It cannot know how up to date it was.",
    source: "Alagappan et al. 2018, Protocol-Aware Recovery for Consensus-Based Storage, §3.3",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    let follows = |member| matches!(state.replica(member).node().role(), Role::Follower { .. });
    let mut learners = nodes(state)
        .map(|node| node.id())
        .filter(|member| is_learner(state, *member));
    let id = learners.find(|member| !follows(*member))?;
    let node = state.replica(id).node();
    let act = match node.role() {
        Role::Leader(_) => "leads",
        Role::PreCandidate { .. } => "asks for pre-votes",
        _ => "campaigns",
    };
    Some(format!(
        "{id} {act} in epoch {}, although it must stay a learner until it has committed its \
         promotion entry",
        node.epoch().0
    ))
}
