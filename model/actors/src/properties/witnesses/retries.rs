//! Writes that a client sends again.

use super::{Step, Witness};
use crate::cluster::action::Action;
use crate::world::replica::Replica;
use katakv_core::{Effect, Outcome, Reply, Role};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_step("a retry waits for its existing entry", "exactly once", |step| {
        let pending = |replica: &Replica| match replica.node().role() {
            Role::Leader(leadership) => leadership.pending.len(),
            _ => 0,
        };
        let waits = step
            .replica()
            .is_some_and(|(before, after)| pending(after) > pending(before));
        is_retry(step) && !appends(step) && waits
    }),
    Witness::in_step(
        "a retry is answered with an older leader's entry",
        "no false duplicate",
        |step| {
            step.replica().is_some_and(|(_, after)| {
                let epoch = after.node().epoch();
                is_retry(step)
                    && step.replies(|reply| matches!(reply, Reply::Written { at, .. } if at.epoch < epoch))
            })
        },
    ),
    Witness::in_step(
        "a retry is answered with its conflict",
        "no false duplicate",
        |step| {
            is_retry(step)
                && step.replies(|reply| matches!(reply, Reply::Written { outcome, .. } if !outcome.is_done()))
        },
    ),
    Witness::in_step(
        "a retried increment is answered with its number",
        "transaction outcomes are final",
        |step| {
            let is_number = |outcome: &Outcome| matches!(outcome, Outcome::Incremented { .. });
            is_retry(step)
                && !appends(step)
                && step.replies(|reply| matches!(reply, Reply::Written { outcome, .. } if is_number(outcome)))
        },
    ),
    Witness::in_step("a truncated write is executed again", "exactly once", |step| {
        let is_acked = |write: u8| step.before.history.acks.iter().any(|ack| ack.write == write);
        is_retry(step)
            && appends(step)
            && matches!(step.action, Action::Idempotent { write, .. } if is_acked(*write))
    }),
    Witness::in_step("a client has expired", "exactly once", |step| {
        is_retry(step) && step.replies(|reply| matches!(reply, Reply::ClientExpired))
    }),
];

/// Whether the client sends a write that it has sent before.
fn is_retry(step: &Step<'_>) -> bool {
    let sent = step.before.history.levels.len();
    matches!(step.action, Action::Idempotent { write, .. } if usize::from(*write) < sent)
}

fn appends(step: &Step<'_>) -> bool {
    let has_tail = |effect: &Effect| matches!(effect, Effect::Persist(record) if record.tail.is_some());
    step.effects().any(has_tail)
}
