//! Built-in scopes whose budgets have changed since 0.7.0, because no path could reach them.
//!
//! A user's scope file and a stored trace say only how they differ from a built-in scope. To keep their meaning, a
//! file always extends the former budgets, and a trace gets them if its steps are not possible with today's.

use super::bounds;
use crate::world::scope::Scope;

/// Each such scope, and its budgets up to 0.7.0.
const FORMER: &[(&str, &str)] = &[
    ("two-failovers", "pre_votes=3,writes=2"),
    ("quorum-disks", "epochs=2"),
    ("move-unsynced", "epochs=2"),
];

/// The scope that `name` stood for up to 0.7.0. `scope` is the one that it stands for today.
pub(crate) fn with_former_bounds(scope: Scope, name: &str) -> Scope {
    let former = || {
        let (_, former) = FORMER.iter().find(|(root, _)| *root == scope.root_name())?;
        let root = super::with(super::root(&scope), former).ok()?;
        super::with(root, bounds::split(name).1).ok()
    };
    former().unwrap_or(scope)
}
