//! Evaluated for every acknowledged write and every level at every leader. Whether the leader's own knowledge
//! is right is covered by the properties of acknowledgements and fates.

use super::queries::{MemNode, leaders};
use super::{Cluster, Property, State};
use katakv_core::{AckLevel, EntryId, Log, Reply};

pub(super) const PROPERTY: Property = Property {
    name: "level status is correct",
    description: "A leader reports that an entry has reached a level only if it holds that entry and knows \
        the level to be reached: committed for quorum, and on both followers for all. It reports an entry as \
        lost only if another epoch owns its index in the committed log. It reports no committed entry as not \
        yet on a quorum.",
    source: "the meaning of the levels; Raft §5.4.2, figure 8, for what decides an index",
    why,
};

const LEVELS: [AckLevel; 3] = [AckLevel::Leader, AckLevel::Quorum, AckLevel::All];

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    leaders(state).find_map(|(node, _)| {
        let acks = state.history.acks.iter();
        let mut statuses = acks.flat_map(|ack| LEVELS.map(|level| (ack.at, level)));
        statuses.find_map(|(at, level)| wrong_status(cluster, node, at, level))
    })
}

/// What is wrong with the leader's report about `level` of the entry `at`.
fn wrong_status(cluster: &Cluster, node: &MemNode, at: EntryId, level: AckLevel) -> Option<String> {
    let id = node.id();
    let commit = node.commit();
    let owner = |index| node.log().epoch_at(index);
    let has_it = owner(at.index) == Some(at.epoch);
    let followers = node.followers().filter(|(peer, _)| node.members().counts(*peer));
    let reached = match level {
        AckLevel::Leader => node.log().last().index,
        AckLevel::Quorum => commit,
        AckLevel::All => followers.fold(commit, |all, (_, progress)| all.min(progress.matched)),
    };
    // Epochs never decrease along a log. So a later epoch at the commit index owns every index after it, too.
    let is_lost = match commit >= at.index {
        true => !has_it,
        false => owner(commit) > Some(at.epoch),
    };
    match cluster.rules.level_status(node, at, level) {
        Reply::Written { .. } if !has_it => Some(format!(
            "{id} would report that {at} has reached level {level}, and does not hold it"
        )),
        Reply::Written { .. } => (at.index > reached).then(|| {
            format!(
                "{id} would report that {at} has reached level {level}, but by what it knows, only the \
                 entries up to index {reached} have"
            )
        }),
        Reply::Lost(_) => (!is_lost)
            .then(|| format!("{id} would report that {at} is lost, having committed up to index {commit}")),
        _ => (level == AckLevel::Quorum && has_it && at.index <= commit)
            .then(|| format!("{id} would report that {at} is not on a quorum yet, and has committed it")),
    }
}
