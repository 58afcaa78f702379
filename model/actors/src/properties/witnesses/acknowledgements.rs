//! Acknowledgements at each level, and what becomes of them.

use super::Witness;
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::properties::deposed_never_acknowledges::{acknowledged, successors};
use crate::properties::queries::{leader_acks, leaders, nodes};
use katakv_core::{AckLevel, Effect, Message, NodeId, Reply};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state(
        "acknowledged at leader",
        "leader acknowledgements durable",
        |_, state| is_acked(state, AckLevel::Leader),
    ),
    Witness::in_state(
        "acknowledged at quorum",
        "quorum acknowledgements durable",
        |_, state| is_acked(state, AckLevel::Quorum),
    ),
    Witness::in_state(
        "acknowledged at all",
        "quorum acknowledgements durable",
        |_, state| is_acked(state, AckLevel::All),
    ),
    Witness::in_state(
        "a quorum write outlives its leader",
        "quorum acknowledgements durable",
        |_, state| {
            let newest = leaders(state).map(|(node, _)| node.epoch()).max();
            let mut acks = state.history.acks.iter();
            acks.any(|ack| ack.level != AckLevel::Leader && newest > Some(ack.at.epoch))
        },
    ),
    Witness::in_state(
        "a write acknowledged at leader reaches all disks",
        "level status is correct",
        |cluster, state| {
            any_status(cluster, state, AckLevel::All, |reply| {
                matches!(reply, Reply::Written { .. })
            })
        },
    ),
    Witness::in_state(
        "a write is on a quorum and not on all disks",
        "level status is correct",
        |cluster, state| {
            any_status(cluster, state, AckLevel::All, |reply| {
                matches!(reply, Reply::NotYet { copies: 2, .. })
            })
        },
    ),
    Witness::in_state(
        "the level of a lost write is asked for",
        "level status is correct",
        |cluster, state| {
            any_status(cluster, state, AckLevel::Quorum, |reply| {
                matches!(reply, Reply::Lost(_))
            })
        },
    ),
    Witness::in_state(
        "a write at level leader waits for the bound",
        "leader acknowledgements bounded",
        |_, state| {
            leaders(state).any(|(node, leadership)| {
                let mut pending = leadership.pending.iter();
                pending.any(|write| write.level == AckLevel::Leader && write.index <= node.durable())
            })
        },
    ),
    Witness::in_step(
        "a crash loses an unsynced record",
        "leader acknowledgements durable",
        |step| matches!(step.action, Action::Crash { keep, of, .. } if keep < of),
    ),
    Witness::in_step(
        "a serving leader crashes",
        "leader acknowledgements durable",
        |step| {
            let serves = |node: &NodeId| step.before.replica(*node).node().serving();
            matches!(step.action, Action::Crash { node, .. } if serves(node))
        },
    ),
    Witness::in_step(
        "a held acknowledgement is sent after a sync",
        "quorum acknowledgements durable",
        |step| {
            matches!(step.action, Action::Sync { .. })
                && step.sends(|message| matches!(message, Message::Appended { .. }))
        },
    ),
    Witness::in_step(
        "a write at level leader is acknowledged when another commits",
        "leader acknowledgements bounded",
        |step| {
            let levels = &step.before.history.levels;
            matches!(step.delivered(), Some((_, _, Message::Appended { .. })))
                && step.effects().any(|effect| {
                    matches!(effect, Effect::Reply { request, .. }
                        if levels.get(request.0 as usize) == Some(&AckLevel::Leader))
                })
        },
    ),
    Witness::in_step(
        "a deposed leader acknowledges what its successor has",
        "a deposed leader acknowledges no lost write",
        |step| {
            let states = [step.before, &step.transition.state];
            acknowledged(step).any(|at| states.iter().any(|state| successors(state, at).next().is_some()))
        },
    ),
];

fn is_acked(state: &State, level: AckLevel) -> bool {
    state.history.acks.iter().any(|ack| ack.level == level)
}

/// Whether some replica, asked if a write has reached `level`, would give a reply that satisfies the
/// predicate. Only writes that were acknowledged at level `leader` count.
fn any_status(cluster: &Cluster, state: &State, level: AckLevel, is_it: impl Fn(Reply) -> bool) -> bool {
    let mut acks = leader_acks(state);
    acks.any(|ack| nodes(state).any(|node| is_it(cluster.rules.level_status(node, ack.at, level))))
}
