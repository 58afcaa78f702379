//! The scope of the Explorer's interactive sandbox. Like `base`, it is in no set of scopes, so no check
//! searches it.

use super::{bounds, file};
use crate::world::scope::Scope;
use std::sync::LazyLock;

const SANDBOX: &str = "sandbox";

pub(super) static SCOPE: LazyLock<Scope> = LazyLock::new(|| {
    let named = Scope {
        name: SANDBOX,
        ..Scope::BASE
    };
    let text = concat!("extends = \"base\"\n", include_str!("sandbox.toml"));
    file::parse(text, |_| Ok(named)).expect("sandbox.toml is valid")
});

/// The sandbox's minimum budget for each optional feature that a scope enables, such as compactions.
const FEATURE_BUDGET: u8 = 8;

/// Combines the settings and features of `scope` with the sandbox's large budgets, so that a user can
/// continue a path of `scope` in the sandbox.
pub fn playable(scope: Scope) -> Scope {
    if scope.sandbox && scope.no_ops {
        return scope;
    }
    let raised = |budget: u8| {
        if budget == 0 {
            0
        } else {
            budget.max(FEATURE_BUDGET)
        }
    };
    let mut playable = Scope {
        name: SANDBOX,
        shows: &[],
        levels: SCOPE.levels,
        epochs: SCOPE.epochs,
        crashes: SCOPE.crashes,
        heartbeats: SCOPE.heartbeats,
        pre_votes: SCOPE.pre_votes,
        sandbox: true,
        takes_turns: false,
        older_cluster: false,
        unanswered: true,
        unsteady: &[],
        no_ops: true,
        symmetry: false,
        skip_no_op_deliveries: false,
        recoverability: false,
        ticks: raised(scope.ticks),
        expiries: raised(scope.expiries),
        compactions: raised(scope.compactions),
        transfers: raised(scope.transfers),
        retries: raised(scope.retries),
        losses: (raised(scope.losses.0), scope.losses.1),
        ..scope
    };
    if !scope.has_writing_client() {
        playable.reads = raised(scope.reads);
        playable.writes = playable.writes_max() - scope.transactions;
    }
    bounds::with_bounds_in_name(playable, &SCOPE)
}
