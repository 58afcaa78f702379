//! Scopes that earlier releases knew by another name, or with other budgets: `two-failovers` had only one failover
//! up to 0.7.0.
//!
//! A user's scope file and a stored trace say only how they differ from a built-in scope. To keep their
//! meaning, a file always extends the former budgets. A trace gets the former budgets if its steps are not
//! possible with the current ones. A search from the end of a trace gets the larger of both budgets, because
//! a trace does not name its release.

use super::bounds;
use crate::world::scope::Scope;

const NAME: &str = "two-failovers";
const FORMER_BUDGETS: &str = "pre_votes=3,writes=2";

/// Up to 0.9.0, the scope `crash-and-failover` was called `failover`. Stored files and addresses still name it so.
/// A command that also takes guarantees looks for those first.
pub(super) fn present_name(name: &str) -> &str {
    if name.trim().eq_ignore_ascii_case("failover") {
        "crash-and-failover"
    } else {
        name
    }
}

/// The scope that `name` stood for up to 0.7.0. `scope` is the one that it stands for today.
pub(crate) fn with_former_bounds(scope: Scope, name: &str) -> Scope {
    if scope.root_name() != NAME {
        return scope;
    }
    let root = super::with(super::root(&scope), FORMER_BUDGETS);
    root.and_then(|root| super::with(root, bounds::split(name).1))
        .unwrap_or(scope)
}

/// The scope `name`, with every path that this name allows today or allowed up to 0.7.0.
///
/// # Errors
/// As [`by_name`](super::by_name).
pub fn of_any_release(name: &str) -> Result<Scope, bounds::ScopeError> {
    let today = super::by_name(name)?;
    let former = with_former_bounds(today, name);
    if former.writes <= today.writes {
        return Ok(today);
    }
    super::with(today, &format!("writes={}", former.writes))
}
