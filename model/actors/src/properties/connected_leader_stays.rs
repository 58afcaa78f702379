//! A replica that was cut off or has crashed must not depose the leader when it comes back.

use super::queries::nodes;
use super::{Cluster, Property, State};
use crate::world::nodes::MEMBERS;
use crate::world::scope::Start;
use katakv_core::{Epoch, Index, Log, NodeId};

pub(super) const PROPERTY: Property = Property {
    name: "a connected leader stays",
    description: "With pre-vote: no replica enters a later epoch while the leader and one follower are \
        connected. They count as connected until one of them crashes, its election timer fires, or the \
        leader misses too many heartbeat responses.",
    source: "Ongaro's thesis, §9.6: preventing disruptions when a server rejoins the cluster",
    why,
};

/// The leader at the start of the scope, and its epoch.
const LEADER: NodeId = MEMBERS[0];
const FIRST_EPOCH: Epoch = Epoch(1);

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    if !cluster.scope.limits.pre_vote || cluster.scope.start != Start::Leading || cluster.scope.moves > 0 {
        return None;
    }
    let suspects = |member: &NodeId| state.history.has_suspected_leader(*member);
    if suspects(&LEADER) || MEMBERS.iter().filter(|member| suspects(member)).count() > 1 {
        return None;
    }
    // A broken protocol may never elect the scope's first leader. A missing witness reports that.
    state.replica(LEADER).node().log().epoch_at(Index(1))?;
    let ahead = nodes(state).find(|node| node.epoch() > FIRST_EPOCH)?;
    let id = ahead.id();
    let epoch = ahead.epoch().0;
    Some(format!(
        "{id} has entered epoch {epoch}, although the leader {LEADER} and one follower are connected"
    ))
}
