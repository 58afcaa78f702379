use super::queries::{MemNode, last_committed_group, last_committed_members, nodes};
use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::step::Step;
use katakv_core::{EntryId, Log, Message, Role};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a dismissed replica neither wins nor disturbs",
    description: "Once a group without a replica is committed, that replica wins no election in that \
        entry's epoch or a later one, and its requests bring no voter that knows of that group into another \
        epoch. A voter does not remove its data while the last committed group counts it and is in its log, \
        even if an earlier group had left it out.",
    source: "Ongaro's thesis, §4.2.3: disruptive servers",
    why,
    holds: |cluster, step| {
        cluster.scope.moves == 0 || !(wins(step) || disturbs(step) || accepts_wrong_removal(step))
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let (before, after) = step.replica()?;
    let id = after.node().id();
    let epoch = after.node().epoch().0;
    let members = last_committed_members(step.before);
    if wins(step) {
        return Some(format!(
            "{id} has won epoch {epoch}, although the members {members} are committed without it"
        ));
    }
    let (from, ..) = step.delivered()?;
    if disturbs(step) {
        let old = before.node().epoch().0;
        let known = before.node().committed_members();
        return Some(format!(
            "{from} has brought {id} from epoch {old} into epoch {epoch}, although {id} has committed the \
             members {known}, without {from}"
        ));
    }
    Some(format!(
        "{id} has removed its data, although it is one of the last committed members, {members}"
    ))
}

/// Whether `voter` knows that `other` was removed: `voter` has committed a group without `other`, and `other`
/// has not heard of that group.
pub(super) fn knows_removal(voter: &MemNode, other: &MemNode) -> bool {
    let is_news = |group: &katakv_core::Group| {
        let own = other.group().filter(|own| own.members.contains(other.id()));
        !group.members.contains(other.id()) && own.is_none_or(|own| own.at < group.at)
    };
    voter.membership().is_voter() && voter.committed_group().is_some_and(is_news)
}

fn wins(step: &Step<'_>) -> bool {
    let Some((before, after)) = step
        .replica()
        .map(|(before, after)| (before.node(), after.node()))
    else {
        return false;
    };
    let is_too_late = |voter: &MemNode| {
        let epoch = voter
            .committed_group()
            .and_then(|group| voter.log().epoch_at(group.at));
        knows_removal(voter, after) && epoch <= Some(after.epoch())
    };
    let leads = |node: &MemNode| matches!(node.role(), Role::Leader(_));
    leads(after) && !leads(before) && nodes(step.before).any(is_too_late)
}

fn disturbs(step: &Step<'_>) -> bool {
    let (from, to, last) = match step.delivered() {
        Some((from, to, Message::PreVote { last, .. } | Message::RequestVote { last, .. })) => {
            (from, to, *last)
        }
        Some((from, to, Message::Restarted { .. })) => (from, to, EntryId::ZERO),
        _ => return false,
    };
    let [voter, other] = [to, from].map(|node| step.before.replica(node).node());
    // While the voter has a later group that is not committed, it does not know who is a member.
    let knows = knows_removal(voter, other) && voter.group() == voter.committed_group();
    // If the sender's log goes beyond what the voter has committed, a leader must have made the sender a
    // member again.
    let is_back = (Some(last.epoch), last.index) > (voter.log().epoch_at(voter.commit()), voter.commit());
    knows && !is_back && step.transition.state.replica(to).node().epoch() > voter.epoch()
}

/// Whether a voter accepts its removal, although the last committed group includes it and is in its own log.
fn accepts_wrong_removal(step: &Step<'_>) -> bool {
    let Some((_, to, Message::Dismissed { .. })) = step.delivered() else {
        return false;
    };
    let own = step.before.replica(to).node();
    let last = last_committed_group(step.before);
    let is_member = last.is_none_or(|(at, members)| members.counts(to) && own.log().last().index >= at);
    step.becomes_learner() && is_member
}
