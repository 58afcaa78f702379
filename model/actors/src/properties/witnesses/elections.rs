//! Elections, pre-votes, and leaders that step down.

use super::Witness;
use crate::cluster::action::Action;
use crate::properties::queries::{leaders, nodes};
use katakv_core::{Epoch, Message, Role};
use katakv_model_proof::refinement;

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state("a leader serves", "election safety", |_, state| {
        nodes(state).any(|node| node.serving())
    }),
    Witness::in_state(
        "two leaders of different epochs",
        "election safety",
        |_, state| leaders(state).count() == 2,
    ),
    Witness::in_state(
        "a pre-vote starts while the others have a leader",
        "a connected leader stays",
        |_, state| {
            let asking = nodes(state).find(|node| matches!(node.role(), Role::PreCandidate { .. }));
            asking.is_some_and(|asking| {
                let mut others = nodes(state).filter(|node| node.id() != asking.id());
                leaders(state).any(|(leader, _)| {
                    others.all(|node| node.epoch() == leader.epoch() && node.leader() == Some(leader.id()))
                })
            })
        },
    ),
    Witness::in_state(
        "an idle leader with connected followers keeps leading",
        "a connected leader stays",
        |cluster, state| {
            let allowed = cluster.scope.limits.quorum_heartbeats;
            let is_idle = state.history.levels.is_empty();
            let has_outlived = allowed > 0 && u32::from(state.history.heartbeats) > allowed;
            // The leader of the first epoch has sent all of the heartbeats.
            is_idle && has_outlived && leaders(state).any(|(node, _)| node.epoch() == Epoch(1))
        },
    ),
    Witness::in_step(
        "a leader hears a follower whose disk is busy",
        "a connected leader stays",
        |step| {
            let Some((Role::Leader(before), Role::Leader(after))) = step.role_before_and_after() else {
                return false;
            };
            let mut progress = before.progress.values().zip(after.progress.values());
            matches!(step.delivered(), Some((_, _, Message::Confirmed { .. })))
                && progress.any(|(before, after)| {
                    // An append to this follower is still unacknowledged.
                    !before.in_flight.is_empty() && after.missed_heartbeats < before.missed_heartbeats
                })
        },
    ),
    Witness::in_step("a replica that has voted crashes", "election safety", |step| {
        matches!(step.action, Action::Crash { node, .. }
            if step.before.replica(*node).node().hard().vote.is_some_and(|vote| vote != *node))
    }),
    Witness::in_step(
        "a pre-vote leads to a campaign",
        "a pre-vote predicts the vote",
        |step| {
            matches!(step.delivered(), Some((_, _, Message::PreVoted { .. })))
                && matches!(step.role_before_and_after(), Some((_, Role::Candidate { .. })))
        },
    ),
    Witness::in_step(
        "a pre-candidate hears its leader",
        "a connected leader stays",
        |step| {
            step.delivered().is_some()
                && matches!(
                    step.role_before_and_after(),
                    Some((Role::PreCandidate { .. }, Role::Follower { leader: Some(_) }))
                )
        },
    ),
    Witness::in_step(
        "a leader that hears nobody steps down",
        "a connected leader stays",
        |step| {
            matches!(step.action, Action::Timeout { .. })
                && matches!(step.role_before_and_after(),
                    Some((Role::Leader(_), after)) if !matches!(after, Role::Leader(_)))
        },
    ),
    Witness::in_step(
        "a deposed leader learns of the new epoch",
        "election safety",
        |step| {
            step.replica().is_some_and(|(before, after)| {
                matches!(before.node().role(), Role::Leader(_))
                    && after.node().epoch() > before.node().epoch()
            })
        },
    ),
    Witness::in_step(
        "one step is two actions: it elects, and proposes",
        refinement::NAME,
        |step| {
            matches!(
                step.role_before_and_after(),
                Some((Role::Candidate { .. }, Role::Leader(_)))
            )
        },
    ),
];
