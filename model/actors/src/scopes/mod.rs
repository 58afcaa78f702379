//! The scopes: bounded worlds that a search goes through. Each is a TOML file beside this one, as a user's own would be.

mod bounds;
mod corrected;
mod file;
mod guarantees;
mod raised;
mod sandbox;
mod selection;
mod unused;

pub use bounds::ScopeError;
pub use corrected::of_any_release;
pub(crate) use corrected::with_former_bounds;
pub use guarantees::{GUARANTEES, Guarantee};
pub use sandbox::playable;
pub use selection::Selection;

use crate::world::scope::Scope;
use crate::world::scope_set::ScopeSet;
use katakv_model_process::suggest;
use std::path::Path;
use std::sync::LazyLock;

macro_rules! files {
    ($($name:literal)*) => { [$(($name, include_str!(concat!($name, ".toml")))),*] };
}

/// The name and the text of each scope file. A scope must come after the one that it extends.
const FILES: &[(&str, &str)] = &files! {
    "tiny" "takeover" "epochs" "votes" "succession" "client" "client-writes" "reader" "two-clients"
    "client-newest" "push" "crash-and-failover"
    "pipeline" "duplicating" "overtaken" "heartbeats" "catchup" "main" "three-epochs" "bounded" "storm"
    "streams" "pre-vote" "quorum" "quorum-disks" "compaction" "compaction-crash" "snapshot" "transactions"
    "versions" "fate" "reads" "read-rounds" "read-maintenance" "read-crash" "transfer"
    "transfers-and-elections" "sick-leader" "quarantine" "quarantine-snapshot" "refusals" "rebuild"
    "rebuild-crash" "rebuild-reads" "rebuild-twice" "rebuild-snapshot" "rebuild-damage" "rebuild-quorum"
    "rebuild-maintenance" "restored" "restored-later" "restored-twice" "restored-crash" "recall" "recall-snapshot"
    "recall-unanswered" "init" "init-early" "init-twice" "first-start" "founders" "first-start-rebuild"
    "restored-late"
    "retries" "client-evicted" "retried-conflict" "retried-crash" "retried-duplicating"
    "retried-rebuild" "retried-restored" "retried-transfer" "increments" "increments-crash" "retried-snapshot"
    "retried-refusals" "router" "expiry" "clocks" "expiry-crash" "expiry-snapshot"
    "move" "move-joint" "move-failover" "move-undone" "move-leader" "move-back" "move-crash" "move-unsynced"
    "move-rebuild" "move-restored" "moved-failover" "moved-init" "moved-away"
    "move-reads" "move-expiry" "move-production" "move-writes" "move-retried" "move-snapshot" "move-cancelled" "move-rivals"
    "production" "two-writes" "two-failovers" "production-storm" "forgetting-storm" "rebuild-production"
    "replication-server" "replication-unordered" "failover-unordered" "session-server" "session-unordered"
    "server" "figure-8" "restart" "window" "slow-disks" "duplicates" "snapshot-conflict" "snapshot-crash"
    "snapshot-contents" "compacted-epochs" "candidates" "detection" "election" "unreplicated" "overwrite"
    "rerouting" "snapshot-overwrite" "expiry-backlog" "merge"
    "dead-leader" "third-leader" "empty-disks" "reordered" "two-restarts" "three-crashes" "server-restart"
    "server-window" "large-entries" "full-queue" "late-heartbeat" "server-compaction" "check-quorum"
    "rolled-back" "stale-follower" "fallback" "server-reader" "server-reads" "handover" "lone-candidate"
    "small-refusals" "small-transactions" "small-conflict" "small-eviction" "small-transfers" "expiry-transfer"
    "recall-transfer" "restored-write" "restored-unanswered" "damaged-snapshot" "small-rebuild-reads"
    "move-leader-undone" "move-undone-write" "move-back-write" "small-move-production" "small-move-snapshot"
    "overtaken-append" "server-failover" "whole-design"
};

static ALL: LazyLock<Vec<Scope>> = LazyLock::new(|| {
    let mut all: Vec<Scope> = Vec::new();
    for (name, text) in FILES {
        let earlier = |name: &str| Ok(find_scope_in(&all, name).expect("it comes earlier"));
        let scope = file::parse(text, earlier).unwrap_or_else(|error| panic!("{name}.toml: {error}"));
        all.push(Scope { name, ..scope });
    }
    all
});

fn find_scope_in(scopes: &[Scope], name: &str) -> Option<Scope> {
    let mut scopes = scopes.iter().chain([&Scope::BASE, &sandbox::SCOPE]);
    scopes
        .find(|scope| scope.name.eq_ignore_ascii_case(name))
        .copied()
}

/// Every scope that is built in.
pub fn all() -> Vec<Scope> {
    ALL.clone()
}

/// The scopes that are checked when `set` is asked for.
pub fn of(set: ScopeSet) -> Vec<Scope> {
    let includes = |scope: &Scope| set.includes(scope.set);
    all().into_iter().filter(includes).collect()
}

fn set(name: &str) -> Option<ScopeSet> {
    ScopeSet::ALL
        .into_iter()
        .find(|set| set.name().eq_ignore_ascii_case(name))
}

/// The scopes with these names, in the order of [`all`]. A name is that of a scope or of a set. Returns the
/// first unknown name if there is one.
pub fn named(names: &[String]) -> Result<Vec<Scope>, &str> {
    if let Some(unknown) = names.iter().find(|name| !is_built_in(name)) {
        return Err(unknown);
    }
    let means = |name: &String, scope: &Scope| {
        name == scope.name || set(name).is_some_and(|set| set.includes(scope.set))
    };
    let is_named = |scope: &Scope| names.iter().any(|name| means(name, scope));
    Ok(all().into_iter().filter(is_named).collect())
}

fn is_built_in(name: &str) -> bool {
    names().contains(&name)
}

/// Every name that [`named`] knows.
pub fn names() -> Vec<&'static str> {
    let sets = ScopeSet::ALL.into_iter().map(ScopeSet::name);
    sets.chain(ALL.iter().map(|scope| scope.name)).collect()
}

/// The scope called `name`. A scope with other bounds has them in its name, as in `main with crashes=2,writes=3`.
/// So a trace carries its scope with it.
pub fn find(name: &str) -> Option<Scope> {
    by_name(name).ok()
}

/// As [`find`], with the reason if there is no such scope.
pub fn by_name(name: &str) -> Result<Scope, ScopeError> {
    let (root, bounds) = bounds::split(name);
    let root = corrected::present_name(root);
    let unknown = || {
        let mut known = names();
        known.extend(GUARANTEES.iter().map(|it| it.name));
        ScopeError(suggest::unknown("scope", root, &known, "`katakv-model scopes`"))
    };
    // Reject a guarantee's name. If one of its scopes were picked silently, the user would take the result as
    // valid for the whole guarantee.
    if let Some(Guarantee { name, scopes, .. }) = Guarantee::in_place_of_scope(root) {
        let scopes = scopes.join(", ");
        return Err(ScopeError(format!(
            "{name} is a guarantee, and one scope is needed here. Choose one of: {scopes}"
        )));
    }
    if set(root.trim()).is_some() {
        return Err(ScopeError(format!(
            "{root} is a set of scopes, and one scope is needed here. `katakv-model scopes` lists them"
        )));
    }
    with(find_scope_in(&ALL, root.trim()).ok_or_else(unknown)?, bounds)
}

/// The scope with other `bounds`, such as `writes=3,levels=[leader,all]`.
pub fn with(scope: Scope, bounds: &str) -> Result<Scope, ScopeError> {
    if bounds.trim().is_empty() {
        return Ok(scope);
    }
    let changed = bounds::set(scope, bounds::parse(bounds)?)?;
    // If no bound has really changed, keep the scope's name and the situations that a search must reach.
    if changed.fields() == scope.fields() {
        return Ok(changed);
    }
    Ok(bounds::with_bounds_in_name(
        file::with_generic_description(changed, &scope),
        &root(&scope),
    ))
}

/// As [`with`], for a single bound whose value has the form that [`Scope::fields`] returns.
pub fn with_value(scope: Scope, key: &str, value: &serde_json::Value) -> Result<Scope, ScopeError> {
    with(scope, &format!("{key}={}", bounds::text(value)))
}

/// Validates a scope whose fields a program may have changed. If it has, the scope loses its description and
/// its witnesses.
pub fn of_program(scope: Scope) -> Result<Scope, ScopeError> {
    if let Some(why) = scope.contradiction() {
        return Err(ScopeError(why.to_owned()));
    }
    let is_as_named = find(scope.name).is_some_and(|named| named.fields() == scope.fields());
    Ok(if is_as_named {
        scope
    } else {
        file::with_generic_description(scope, &scope)
    })
}

/// Renames the scope so that [`find`] can recreate it, whichever fields a program has changed.
pub fn with_full_name(scope: Scope) -> Scope {
    bounds::with_bounds_in_name(scope, &root(&scope))
}

/// The built-in scope that this one comes from.
fn root(scope: &Scope) -> Scope {
    find_scope_in(&ALL, scope.root_name()).unwrap_or(Scope::BASE)
}

/// The scope that a user has named, or written into a file, with other `bounds` if there are any.
pub fn chosen(name_or_file: &str, bounds: &str) -> Result<Scope, ScopeError> {
    let path = Path::new(name_or_file);
    let is_name = is_built_in(name_or_file) || Guarantee::in_place_of_scope(name_or_file).is_some();
    // `is_built_in` does not cover the scopes `base` and `sandbox`. A folder with such a name must not shadow
    // them.
    let is_name = is_name || (path.is_dir() && find(name_or_file).is_some());
    let is_file = !is_name && (path.exists() || name_or_file.ends_with(".toml"));
    if !is_file {
        return with(by_name(name_or_file)?, bounds);
    }
    let scope = file::read(path).map_err(|error| ScopeError(format!("{name_or_file}: {error}")))?;
    with(bounds::with_bounds_in_name(scope, &root(&scope)), bounds)
}
