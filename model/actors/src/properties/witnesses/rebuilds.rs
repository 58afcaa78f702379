//! Replicas that have lost their disk.

use super::{Step, Witness};
use crate::cluster::action::Action;
use crate::properties::learner_is_promoted::learner_past_promotion;
use crate::properties::queries::{leaders, nodes};
use crate::world::losses::Loss;
use katakv_core::{Index, Log, Membership, Message};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state(
        "an entry commits on a rebuilt replica's copy",
        "a learner is never counted",
        |_, state| {
            leaders(state).any(|(node, _)| {
                let mut copies = node.followers().filter(|(_, it)| it.matched >= node.commit());
                copies.next().is_some_and(|(peer, copy)| {
                    let is_rebuilt = state.replica(peer).node().membership() != Membership::Original;
                    is_rebuilt && copy.promoted_at < node.commit() && copies.next().is_none()
                })
            })
        },
    ),
    Witness::in_step(
        "a synced record is found damaged",
        "a learner never campaigns",
        |step| matches!(step.action, Action::Lose { loss, .. } if *loss == Loss::Record),
    ),
    Witness::in_step(
        "a replica finds out that its disk has gone back",
        "forgotten promises never count",
        |step| {
            step.becomes_learner()
                && matches!(
                    step.delivered(),
                    Some((_, _, Message::Promised { .. } | Message::PromisedAmong { .. }))
                )
        },
    ),
    Witness::in_state(
        "a replica begins a second life",
        "no id of a life is used twice",
        |_, state| state.all().any(|replica| replica.past().rebuild_ids.len() > 1),
    ),
    Witness::in_step(
        "a new replica finds that its cluster has begun",
        "a whole disk needs no rebuild",
        |step| step.becomes_learner() && step.replica().is_some_and(|(before, _)| before.node().is_new()),
    ),
    Witness::in_step(
        "a new founder finds that its partition has moved",
        "a partition is founded once",
        |step| {
            let has_moved = nodes(step.before).any(|node| node.committed_group().is_some());
            has_moved
                && step.becomes_learner()
                && step.replica().is_some_and(|(before, _)| before.node().is_new())
        },
    ),
    Witness::in_step(
        "a restarted replica has kept its promises",
        "a whole disk needs no rebuild",
        |step| {
            let checks = step
                .replica()
                .map(|(before, after)| [before, after].map(|at| at.node().checks_rollback()));
            checks == Some([true, false]) && !step.becomes_learner()
        },
    ),
    Witness::in_step(
        "a rebuilt replica is a voter again",
        "a learner is never counted",
        is_promoted,
    ),
    Witness::in_step(
        "a replica whose log begins with a snapshot is a voter again",
        "a learner is never counted",
        |step| {
            let compacted = step
                .replica()
                .map(|(_, after)| after.node().log().compacted().index);
            is_promoted(step) && compacted > Some(Index::ZERO)
        },
    ),
    Witness::in_step(
        "a learner passes its promotion entry",
        "a learner is promoted",
        |step| learner_past_promotion(step.before, step.action).is_some(),
    ),
    Witness::in_step("a rebuilt replica votes", "a learner never votes", |step| {
        matches!(
            step.membership_before_and_after(),
            Some((_, Membership::Rebuilt { .. }))
        ) && step.sends(|message| matches!(message, Message::Vote { .. } | Message::VoteFor { .. }))
    }),
    Witness::in_step(
        "a learner is asked for its vote",
        "a learner never votes",
        |step| {
            matches!(step.delivered(), Some((_, _, Message::RequestVote { .. })))
                && matches!(
                    step.membership_before_and_after(),
                    Some((Membership::Learner { .. }, _))
                )
        },
    ),
    Witness::in_step(
        "a message from before a disk loss arrives late",
        "a learner is never counted",
        |step| {
            matches!(step.delivered(), Some((from, _, Message::VoteFor { .. } | Message::Appended { .. }))
                if step.before.history.is_rebuilding(from))
        },
    ),
];

/// Whether a learner becomes a voter again.
fn is_promoted(step: &Step<'_>) -> bool {
    matches!(
        step.membership_before_and_after(),
        Some((Membership::Learner { .. }, Membership::Rebuilt { .. }))
    )
}
