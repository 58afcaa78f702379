//! Records how much of each bound a search has used. A bound only allows an event: with `epochs=3`, the
//! search sees no third epoch if the election timeouts run out first.

use katakv_core::{Index, Limits, Log};
use katakv_model_actors::cluster::observed::Watcher;
use katakv_model_actors::cluster::step::Arrival;
use katakv_model_actors::{Cluster, MemNode, Scope, State, properties};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

const BOUND_COUNT: usize = 20;

/// Each key, its bound, and how much of it `state` has used.
pub fn bounds(scope: &Scope, state: &State) -> [(&'static str, u8, u8); BOUND_COUNT] {
    let history = &state.history;
    let idempotent = &state.history.idempotent_writes;
    let epoch = state
        .all()
        .map(|replica| replica.node().epoch().0)
        .max()
        .unwrap_or_default();
    let writes = (history.levels.len() - history.transactions.len()) as u8;
    [
        ("epochs", scope.epochs as u8, epoch as u8),
        (
            "writes",
            scope.writes,
            if scope.has_writing_client() {
                writes.min(scope.writes)
            } else {
                writes
            },
        ),
        (
            "client.writes",
            scope.client.map_or(0, |script| script.writes.len() as u8),
            state.client().map_or(0, |client| client.sent_writes() as u8),
        ),
        (
            "client.reads",
            scope.client.map_or(0, |script| script.reads),
            state.clients().map(|client| client.sent_reads).sum(),
        ),
        (
            "transactions",
            scope.transactions,
            history.transactions.len() as u8,
        ),
        (
            "reads",
            scope.reads,
            history.client_history.as_ref().map_or(0, |it| it.reads),
        ),
        ("crashes", scope.crashes, history.crashes),
        ("losses", scope.losses.0, history.losses),
        ("heartbeats", scope.heartbeats, history.heartbeats),
        ("pre_votes", scope.pre_votes, history.pre_votes),
        ("transfers", scope.transfers, history.transfers),
        ("compactions", scope.compactions, history.compactions),
        ("ticks", scope.ticks, history.ticks),
        ("expiries", scope.expiries, history.expiries),
        ("moves", scope.moves, history.moves),
        ("undos", scope.undos, history.undos),
        ("retries", scope.retries, idempotent.retries),
        (
            "registrations",
            scope.registrations,
            idempotent.registrations.saturating_sub(1),
        ),
        ("router", scope.router.unwrap_or_default(), history.router_resets),
        (
            "handovers",
            scope.handovers,
            state.client().map_or(0, |client| client.handovers),
        ),
    ]
}

/// One bound of a scope, and how much of it a search has used.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// The key of the bound.
    pub key: &'static str,
    /// What the scope allows.
    pub bound: u8,
    /// What the steps before the scope's first state have spent, such as the first election.
    pub at_start: u8,
    /// The most that any state has used, including `at_start`.
    pub reached: u8,
}

/// The highest counts that a search has seen. Each may come from a different path.
#[derive(Clone, Debug)]
pub struct Reached {
    /// The scope that was searched.
    pub scope: Scope,
    /// The most successive leaders, counted as the epochs in one committed log. A replica that is elected
    /// again counts again.
    pub leaders: u8,
    /// The most writes in one committed log.
    pub committed_writes: u8,
    /// Every bound.
    pub budgets: Vec<Budget>,
}

/// Records what the threads of a search reach.
#[derive(Clone, Default)]
pub(crate) struct UsageRecorder(Arc<Maxima>);

#[derive(Default)]
struct Maxima {
    budgets: [AtomicU8; BOUND_COUNT],
    leaders: AtomicU8,
    committed_writes: AtomicU8,
}

/// Raises `most` to `seen`. Reads first, so that threads do not contend for a write that changes nothing.
fn raise_maximum(most: &AtomicU8, seen: u8) {
    if most.load(Ordering::Relaxed) < seen {
        most.fetch_max(seen, Ordering::Relaxed);
    }
}

impl Watcher for UsageRecorder {
    fn begins(&self, cluster: &Cluster, state: &mut State, _: Arrival<'_>) {
        self.note_budgets(&cluster.scope, state);
        state
            .all()
            .for_each(|replica| self.note_commits(state, replica.node()));
    }

    fn admits(&self, cluster: &Cluster, state: &mut State, arrival: Arrival<'_>) -> bool {
        let Some((before, action)) = arrival else {
            self.note_budgets(&cluster.scope, state);
            return true;
        };
        let nodes = before.find(action.node()).zip(state.find(action.node()));
        let nodes = nodes.map(|(old, new)| (old.node(), new.node()));
        // Every budget except epochs is counted in the history.
        if !Arc::ptr_eq(&before.history, &state.history)
            || nodes.is_some_and(|(old, new)| new.epoch() > old.epoch())
        {
            self.note_budgets(&cluster.scope, state);
        }
        if let Some((_, new)) = nodes.filter(|(old, new)| new.commit() > old.commit()) {
            self.note_commits(state, new);
        }
        true
    }
}

impl UsageRecorder {
    fn note_budgets(&self, scope: &Scope, state: &State) {
        for (most, (.., used)) in self.0.budgets.iter().zip(bounds(scope, state)) {
            raise_maximum(most, used);
        }
    }

    fn note_commits(&self, state: &State, node: &MemNode) {
        let log = node.log();
        let committed = (1..=node.commit().0).map(Index);
        let barriers = committed
            .clone()
            .filter(|at| log.epoch_at(*at) > log.epoch_at(at.previous()));
        raise_maximum(&self.0.leaders, barriers.count() as u8);
        let entries = committed.filter_map(|at| properties::entry_at(state, log, at));
        let writes = entries.filter(|entry| !entry.payload.ops().is_empty());
        raise_maximum(&self.0.committed_writes, writes.count() as u8);
    }

    /// What the search of `cluster` has reached so far.
    pub(crate) fn total(&self, cluster: &Cluster) -> Reached {
        let both = self
            .0
            .budgets
            .iter()
            .zip(bounds(&cluster.scope, &cluster.initial()));
        let budgets = both.map(|(most, (key, bound, at_start))| Budget {
            key,
            bound,
            at_start,
            reached: most.load(Ordering::Relaxed),
        });
        Reached {
            scope: cluster.scope,
            leaders: self.0.leaders.load(Ordering::Relaxed),
            committed_writes: self.0.committed_writes.load(Ordering::Relaxed),
            budgets: budgets.collect(),
        }
    }
}

impl Reached {
    /// A sentence for each bound that was not reached.
    pub fn unused(&self) -> Vec<String> {
        let unused = self.budgets.iter().filter_map(
            |Budget {
                 key, bound, reached, ..
             }| match reached {
                most if most >= bound => None,
                0 => Some(format!("`{key}={bound}` was never used")),
                most => Some(format!("`{key}={bound}` was never used beyond {most}")),
            },
        );
        // A check of liveness has heartbeats without a budget, so the scope alone does not show that this
        // limit is unused. Only a search can tell.
        let limit = self.scope.limits.quorum_heartbeats;
        let is_idle =
            ![0, Limits::of_server().quorum_heartbeats].contains(&limit) && self.scope.heartbeats == 0;
        let check_quorum =
            is_idle.then(|| format!("`quorum_heartbeats={limit}` was never reached: it needs `heartbeats`"));
        unused.chain(check_quorum).collect()
    }
}
