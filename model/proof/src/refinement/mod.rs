//! The refinement check: whether a step of a replica equals a sequence of actions of the proved protocol,
//! which may be empty.
//!
//! The check needs no other replica and no history. The protocol's state consists of each node's fields, and
//! of facts that stay true. A replica and a message each *claim* facts: a candidate's list of votes claims
//! `voted`, and an append claims `offered`. By induction, all that is claimed before a step is true. The step
//! *refines* the protocol if there are actions such that
//!
//! 1. what each action needs follows from those claims, and from the actions before it;
//! 2. the actions lead from the replica's old state to its new one;
//! 3. all that the replica, its messages and its replies claim afterwards follows, too.
//!
//! | file | what it holds |
//! |---|---|
//! | `view.rs` | the abstract state of a replica |
//! | `claims.rs` | what a replica and the message that it gets claim |
//! | `groups.rs` | what a quorum is |
//! | `evaluate.rs` | the formulas of the protocol on these values |
//! | `actions.rs` | maps a step to actions |
//! | `disk.rs`, `replies.rs` | the same for its records and rebuilds, and for its replies to clients |
//! | `outside.rs` | the steps that the proof does not cover |
//! | `words.rs` | actions and conditions in plain words |

mod actions;
mod claims;
mod disk;
mod evaluate;
mod groups;
mod outside;
mod replies;
#[cfg(test)]
mod tests;
mod view;
mod words;

pub use view::{Cause, View};

use katakv_core::Effect;

/// The name of the property that every step refines the protocol.
pub const NAME: &str = "steps refine the proved protocol";

/// Checks the step from `before` to `after`. Returns the names of its actions, or an empty list if the proof
/// does not cover the step.
///
/// # Errors
/// Why the protocol does not allow the step, as a sentence without its full stop.
pub fn check(
    before: &View,
    cause: Cause<'_>,
    after: &View,
    effects: &[Effect],
) -> Result<Vec<&'static str>, String> {
    check_if_covered(before, cause, after, effects).unwrap_or(Ok(Vec::new()))
}

/// The actions of a step, or why the protocol does not allow it. `None` if the proof does not cover the step,
/// which then must not count as refined.
pub type Checked = Option<Result<Vec<&'static str>, String>>;

/// Like [`check`], but returns `None` if the proof does not cover the step, so that the caller can count such
/// steps.
pub fn check_if_covered(before: &View, cause: Cause<'_>, after: &View, effects: &[Effect]) -> Checked {
    if outside::has_no_action(before, cause, after, effects) {
        return None;
    }
    match actions::Step::new(before, cause, after, effects).take_actions() {
        Ok(_) if outside::trusts_a_vote(before, cause) => None,
        taken => Some(taken.map_err(|how| format!("{} {how}", before.id))),
    }
}

/// Like [`check_if_covered`], for a replica that loses its disk and begins a rebuild.
pub fn check_rebuild(before: &View, after: &View, effects: &[Effect]) -> Checked {
    let cause = Cause {
        input: None,
        synced: &[],
    };
    let taken = actions::Step::new(before, cause, after, effects).rebuild();
    Some(taken.map_err(|how| format!("{} {how}", before.id)))
}

/// The names of all actions of replicas.
pub fn actions() -> impl Iterator<Item = &'static str> {
    let all = super::PROTOCOL.actions.iter();
    all.filter(|action| !action.is_of_client)
        .map(|action| action.name)
}
