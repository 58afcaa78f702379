//! Leaders that transfer their leadership.

use super::Witness;
use crate::cluster::action::Action;
use crate::properties::queries::leaders;
use crate::world::network::Msg;
use katakv_core::{Effect, Epoch, Message, Refusal, Reply};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state(
        "a transfer waits for its target",
        "a transfer target is caught up",
        |_, state| {
            leaders(state).any(|(_, leadership)| {
                leadership
                    .transfer
                    .is_some_and(|transfer| !transfer.timeout_now_sent)
            })
        },
    ),
    Witness::in_state(
        "a stale TimeoutNow is in flight",
        "only the leader transfers leadership",
        |_, state| {
            state.network().envelopes().any(|envelope| {
                matches!(&envelope.msg, Msg::Peer(Message::TimeoutNow { epoch })
                    if *epoch < state.replica(envelope.to).node().epoch())
            })
        },
    ),
    Witness::in_step(
        "a sick leader leaves a write that waits for its disk",
        "a sick leader steps down",
        |step| {
            let waits = step
                .replica()
                .is_some_and(|(before, _)| before.node().records_in_flight() > 0);
            let answers = step.replies(|reply| matches!(reply, Reply::Unknown { .. }));
            matches!(step.action, Action::StepDown { .. }) && waits && answers
        },
    ),
    Witness::in_step(
        "a write is refused during a transfer",
        "no write during a transfer",
        |step| step.replies(|reply| matches!(reply, Reply::Refused(Refusal::TransferringLeadership { .. }))),
    ),
    Witness::in_step(
        "a leader appends after an aborted transfer",
        "no write during a transfer",
        |step| {
            // Only the leader of the first epoch is asked to transfer its leadership.
            let was_asked = step.before.history.transfers > 0;
            let has_aborted = step.replica().is_some_and(|(leader, _)| {
                leader.node().epoch() == Epoch(1) && leader.node().transfer_target().is_none()
            });
            was_asked
                && has_aborted
                && matches!(step.action, Action::Write { .. })
                && step.effects().any(|effect| matches!(effect, Effect::Persist(_)))
        },
    ),
];
