//! Whether a step of a replica is some actions of the proved protocol, or none.
//!
//! The check needs no other replica and no history. The protocol's state is what each node has, and facts that stay
//! true. A replica and a message each *claim* facts: a candidate's list of votes claims `voted`, an append claims
//! `offered`. By induction, all that is claimed before a step is true. The step *refines* the protocol if there are
//! actions such that
//!
//! 1. what each action needs follows from those claims, and from the actions before it;
//! 2. they lead from what the replica had to what it has;
//! 3. all that the replica, its messages and its replies claim afterwards follows, too.
//!
//! | file | what it holds |
//! |---|---|
//! | `view.rs` | a replica, as the protocol has it |
//! | `claims.rs` | what a replica and the message that it gets claim |
//! | `evaluate.rs` | the formulas of the protocol on these values |
//! | `actions.rs` | which actions a step is |
//! | `replies.rs` | the same for its replies to clients |

mod actions;
mod claims;
mod evaluate;
mod replies;
mod view;

pub use view::{Cause, View};

use katakv_core::Effect;

/// The name of the property that every step refines the protocol.
pub const NAME: &str = "steps refine the proved protocol";

/// Checks the step from `before` to `after`. Returns the names of its actions.
///
/// # Errors
/// How it leaves the protocol: a sentence without its full stop.
pub fn check(
    before: &View,
    cause: Cause<'_>,
    after: &View,
    effects: &[Effect],
) -> Result<Vec<&'static str>, String> {
    // So old an epoch history no longer says where the log is in the tree.
    if before.has_forgotten || after.has_forgotten {
        return Ok(Vec::new());
    }
    let taken = actions::Step::new(before, cause, after, effects).follow();
    taken.map_err(|how| format!("{} {how}", before.id))
}

/// The names of all actions.
pub fn actions() -> impl Iterator<Item = &'static str> {
    super::PROTOCOL.actions.iter().map(|action| action.name)
}
