//! Which bounds of a scope no path has used up.

use katakv_core::Limits;
use katakv_model_lib::system::observed::Watcher;
use katakv_model_lib::system::step::Arrival;
use katakv_model_lib::{Scope, State, System};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

const BOUNDS: usize = 18;

/// Each key, its bound, and how much of it `state` has used.
pub(super) fn bounds(scope: &Scope, state: &State) -> [(&'static str, u8, u8); BOUNDS] {
    let (ledger, idempotent) = (&state.ledger, &state.ledger.idempotent_writes);
    let epoch = state
        .all()
        .map(|replica| replica.node().epoch().0)
        .max()
        .unwrap_or_default();
    [
        ("epochs", scope.epochs as u8, epoch as u8),
        (
            "writes",
            scope.writes,
            (ledger.levels.len() - ledger.transactions.len()) as u8,
        ),
        (
            "transactions",
            scope.transactions,
            ledger.transactions.len() as u8,
        ),
        (
            "reads",
            scope.reads,
            ledger.history.as_ref().map_or(0, |history| history.reads),
        ),
        ("crashes", scope.crashes, ledger.crashes),
        ("losses", scope.losses.0, ledger.losses),
        ("heartbeats", scope.heartbeats, ledger.heartbeats),
        ("pre_votes", scope.pre_votes, ledger.pre_votes),
        ("transfers", scope.transfers, ledger.transfers),
        ("compactions", scope.compactions, ledger.compactions),
        ("ticks", scope.ticks, ledger.ticks),
        ("expiries", scope.expiries, ledger.expiries),
        ("moves", scope.moves, ledger.moves),
        ("undos", scope.undos, ledger.undos),
        ("retries", scope.retries, idempotent.retries),
        (
            "registrations",
            scope.registrations,
            idempotent.registrations.saturating_sub(1),
        ),
        ("router", scope.router.unwrap_or_default(), ledger.router_resets),
        (
            "handovers",
            scope.handovers,
            state.client.as_ref().map_or(0, |client| client.handovers),
        ),
    ]
}

/// The most that any state of a search has used of each bound.
#[derive(Clone, Default)]
pub(crate) struct Spent(Arc<[AtomicU8; BOUNDS]>);

impl Watcher for Spent {
    fn admits(&self, system: &System, state: &mut State, _: Arrival<'_>) -> bool {
        for (most, (.., used)) in self.0.iter().zip(bounds(&system.scope, state)) {
            // Threads share these, so it writes only what is new.
            let _ = most.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |most| {
                (most < used).then_some(used)
            });
        }
        true
    }
}

impl Spent {
    /// A sentence for each bound that was not reached.
    pub(crate) fn unused(&self, system: &System) -> Vec<String> {
        let both = self.0.iter().zip(bounds(&system.scope, &system.empty()));
        let unused = both.filter_map(|(most, (key, bound, _))| match most.load(Ordering::Relaxed) {
            most if most >= bound => None,
            0 => Some(format!("`{key}={bound}` was never used")),
            most => Some(format!("`{key}={bound}` was never used beyond {most}")),
        });
        // Liveness has heartbeats without a budget, so only a search can tell that this limit is idle.
        let limit = system.scope.limits.quorum_heartbeats;
        let is_idle =
            ![0, Limits::of_server().quorum_heartbeats].contains(&limit) && system.scope.heartbeats == 0;
        let check_quorum =
            is_idle.then(|| format!("`quorum_heartbeats={limit}` was never reached: it needs `heartbeats`"));
        unused.chain(check_quorum).collect()
    }
}
