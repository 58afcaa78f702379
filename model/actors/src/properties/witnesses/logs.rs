//! Logs that diverge, are made equal, and are committed and applied.

use super::Witness;
use crate::cluster::action::Action;
use crate::properties::queries::{leaders, nodes, pairs};
use katakv_core::{Effect, Epoch, Index, Log, Message, Role};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state(
        "a later epoch's leader serves",
        "leader completeness",
        |_, state| nodes(state).any(|node| node.serving() && node.epoch() > Epoch(1)),
    ),
    Witness::in_state("logs diverge", "log matching", |_, state| {
        pairs(state).any(|(one, other)| {
            let shared = one.log().last().index.min(other.log().last().index);
            one.log().epoch_at(shared) != other.log().epoch_at(shared)
        })
    }),
    Witness::in_state(
        "a follower has applied a write",
        "state machine safety",
        |_, state| {
            nodes(state)
                .any(|node| !matches!(node.role(), Role::Leader(_)) && !node.store().data().is_empty())
        },
    ),
    Witness::in_state(
        "an older epoch's entry commits with a barrier",
        "leader completeness",
        |_, state| {
            leaders(state).any(|(node, _)| {
                let first = node.log().epoch_at(Index(1));
                node.serving() && first.is_some_and(|first| first < node.epoch())
            })
        },
    ),
    Witness::in_state("two appends are in flight", "log matching", |_, state| {
        leaders(state).any(|(_, leadership)| {
            let mut windows = leadership.progress.values();
            windows.any(|progress| progress.in_flight.len() >= 2)
        })
    }),
    Witness::in_step("entries are truncated", "log matching", |step| {
        let Some((before, _)) = step.replica() else {
            return false;
        };
        let last = before.node().log().last().index;
        matches!(step.action, Action::Deliver { .. })
            && step.effects().any(|effect| {
                matches!(effect, Effect::Persist(record)
                    if record.tail.as_ref().is_some_and(|tail| tail.after < last))
            })
    }),
    Witness::in_step(
        "a truncation lowers the durable index",
        "the durable index is synced",
        |step| {
            step.replica()
                .is_some_and(|(before, after)| after.node().durable() < before.node().durable())
        },
    ),
    Witness::in_step("a rejection is answered by a probe", "log matching", |step| {
        matches!(step.delivered(), Some((_, _, Message::Rejected { .. })))
            && step.sends(|message| matches!(message, Message::Append { .. }))
    }),
    Witness::in_step("a stale candidate is refused", "leader completeness", |step| {
        let (Some((before, after)), Some((_, _, Message::RequestVote { last, epoch }))) =
            (step.replica(), step.delivered())
        else {
            return false;
        };
        let before = before.node();
        let after = after.node();
        before.epoch() < *epoch && before.log().last() > *last && after.hard().vote.is_none()
    }),
    Witness::in_step("an append carries two entries", "log matching", |step| {
        step.sends(|message| matches!(message, Message::Append { entries, .. } if entries.len() > 1))
    }),
    Witness::in_step("a commit index is pushed", "state machine safety", |step| {
        matches!(step.delivered(), Some((_, _, Message::Appended { .. })))
            && step.sends(|message| matches!(message, Message::Append { entries, .. } if entries.is_empty()))
    }),
    Witness::in_step(
        "a heartbeat carries a commit index",
        "state machine safety",
        |step| {
            matches!(step.action, Action::Timeout { .. })
                && step.sends(|message| {
                    matches!(message, Message::Append { entries, commit, .. }
                    if entries.is_empty() && *commit > Index::ZERO)
                })
        },
    ),
];
