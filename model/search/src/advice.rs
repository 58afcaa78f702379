//! Advice for a user whose search has stopped at a limit.

use crate::progress::memory_mib_max;
use katakv_model_actors::{Disks, NetworkKind, Scope, Start, Stop, scopes};

/// Names the limit of `stop` that a search with these figures has reached, if any.
pub fn exceeded(stop: &Stop, unique: usize, seconds: f64, memory_mib: u64) -> Option<String> {
    if memory_mib > memory_mib_max(stop) {
        Some(format!("the memory limit of {} MiB", memory_mib_max(stop)))
    } else if seconds >= stop.seconds_max as f64 {
        Some(format!("the time limit of {} s", stop.seconds_max))
    } else {
        (unique >= stop.states_max).then(|| format!("`states_max = {}`", stop.states_max))
    }
}

/// Suggests ways to make `scope` smaller, each preceded by a comma. The keys that the user has set come
/// first. `epochs=1` comes last, because a search without a failover shows little.
pub fn smaller_bounds(scope: &Scope) -> String {
    let by_growth = [
        ("heartbeats", scope.heartbeats.into(), 0),
        ("epochs", scope.epochs, 2),
        ("writes", scope.writes.into(), 1),
        ("crashes", scope.crashes.into(), 0),
        ("pre_votes", scope.pre_votes.into(), scope.epochs + 1),
        ("losses", scope.losses.0.into(), 0),
        ("reads", scope.reads.into(), 0),
        ("compactions", scope.compactions.into(), 0),
        ("transfers", scope.transfers.into(), 0),
        ("moves", scope.moves.into(), 1),
        ("ticks", scope.ticks.into(), 1),
        ("retries", scope.retries.into(), 1),
    ];
    let budgets = by_growth.into_iter().filter(|(_, now, least)| now > least);
    let mut ways = Vec::from_iter(budgets.map(|(key, now, _)| (key, (now - 1).to_string())));
    ways.extend((scope.network != NetworkKind::Ordered).then(|| ("network", "ordered".into())));
    ways.extend((scope.start == Start::Fresh).then(|| ("start", "leading".into())));
    ways.extend((scope.disks != Disks::Immediate).then(|| ("disks", "immediate".into())));
    ways.retain(|(key, value)| scopes::with(*scope, &format!("{key}={value}")).is_ok());
    ways.sort_by_key(|(key, _)| !scope.name.contains(&format!("{key}=")));
    ways.extend((scope.epochs == 2).then(|| ("epochs", "1, which allows no failover".into())));
    String::from_iter(
        ways.iter()
            .map(|(key, value)| format!(", or --with {key}={value}")),
    )
}
