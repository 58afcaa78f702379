//! Replicas that are replaced by others.

use super::{Step, Witness};
use crate::cluster::action::{Action, ControlInput};
use crate::properties::dismissed_stays_out::knows_removal;
use crate::properties::queries::{holds_write, last_committed_members, leaders, quorum_acks};
use crate::world::nodes::JOINING;
use katakv_core::{Base, Log, Members, MembershipChange, Message, Role};

const APART: &str = "two groups never decide apart";
const LOSES: &str = "moving loses nothing";
const STAYS_OUT: &str = "a dismissed replica neither wins nor disturbs";

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state("a move is finished", APART, |_, state| {
        last_committed_members(state).replicas.contains(&JOINING)
    }),
    Witness::in_step("two groups elect a leader together", APART, |step| {
        let is_elected = matches!(
            step.role_before_and_after(),
            Some((Role::Candidate { .. }, Role::Leader(_)))
        );
        is_elected && members(step).is_some_and(|(before, _)| before.is_joint())
    }),
    Witness::in_state("a later leader finishes a move", APART, |_, state| {
        leaders(state).any(|(node, leadership)| {
            let group = node
                .committed_group()
                .filter(|group| group.at > leadership.barrier);
            node.epoch().0 > 1 && group.is_some_and(|group| group.members.replicas.contains(&JOINING))
        })
    }),
    Witness::in_step("a move is undone while two groups decide", APART, |step| {
        matches!(
            step.action,
            Action::Ask {
                input: ControlInput::ChangeMembers(MembershipChange::Undo),
                ..
            }
        ) && members(step).is_some_and(|(before, after)| before.is_joint() && after.moving.is_none())
    }),
    Witness::in_step("a group that is in force is truncated", APART, |step| {
        step.replica().is_some_and(|(before, after)| {
            let [before, after] = [before, after].map(|replica| replica.node());
            let is_gone = |at| after.log().epoch_at(at) > before.log().epoch_at(at);
            before.group().is_some_and(|group| is_gone(group.at))
        })
    }),
    Witness::in_step("a snapshot brings other members", APART, |step| {
        let installs = |base: &Base| matches!(base, Base::Installed(snapshot) if snapshot.last().index.0 > 0);
        step.persisted_bases().any(installs) && members(step).is_some_and(|(before, after)| before != after)
    }),
    Witness::in_state("the newcomer leads", APART, |_, state| {
        leaders(state).any(|(node, _)| node.id() == JOINING && node.serving())
    }),
    Witness::in_state(
        "a write outlives a replica that had it",
        LOSES,
        |cluster, state| {
            let is_new = |ack| holds_write(cluster, state, state.replica(JOINING).disk().log(), ack);
            let has_left = state
                .replicas()
                .iter()
                .any(|replica| replica.node().is_empty_learner());
            state.has_joining_nodes() && has_left && quorum_acks(state).any(is_new)
        },
    ),
    Witness::in_step("a dismissed replica removes its data", STAYS_OUT, |step| {
        let applied = step
            .replica()
            .map(|(before, after)| [before, after].map(|at| at.node().applied().index.0));
        matches!(applied, Some([before, 0]) if before > 0)
            && matches!(step.action, Action::Deliver { .. } | Action::Sync { .. })
    }),
    Witness::in_step("a dismissed replica asks in a later epoch", STAYS_OUT, |step| {
        step.delivered().is_some_and(|(from, to, message)| {
            let [voter, other] = [to, from].map(|node| step.before.replica(node).node());
            message.epoch() > voter.epoch() && knows_removal(voter, other)
        })
    }),
    Witness::in_step(
        "a dismissal arrives at a replica that is a member again",
        STAYS_OUT,
        |step| {
            matches!(step.delivered(), Some((_, to, Message::Dismissed { at, .. }))
            if step.before.replica(to).node().log().last() > *at)
        },
    ),
    Witness::in_state("a replica that has left comes back", STAYS_OUT, |_, state| {
        let members = last_committed_members(state);
        state.history.moves > 1 && members.moving.is_none() && !members.contains(JOINING)
    }),
];

/// The members according to the replica's log, before and after the step.
fn members(step: &Step<'_>) -> Option<(Members, Members)> {
    let (before, after) = step.replica()?;
    Some((before.node().members(), after.node().members()))
}
