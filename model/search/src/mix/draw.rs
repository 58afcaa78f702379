//! Generates scopes with given features: a small one for an exhaustive search, and large ones for random
//! walks.

use super::features::{FEATURES, Feature, Features, OTHER_LIMITS, VARIATIONS};
use super::rng::Rng;
use katakv_core::Limits;
use katakv_model_actors::{Scope, scopes};

const PLAIN_BOUNDS: &str = "network=Ordered,disks=Immediate,start=Leading,writes=1";

fn apply_bounds(scope: Scope, bounds: &str) -> Scope {
    scopes::with(scope, bounds).unwrap_or_else(|why| unreachable!("{bounds} in {}: {why}", scope.name))
}

/// Applies `bounds` to `scope`. Returns `scope` unchanged if the result would be invalid, or outside the
/// fault model.
fn apply_bounds_if_valid(scope: Scope, bounds: &str) -> Scope {
    let other = scopes::with(scope, bounds).ok();
    other.filter(|other| !other.trusts_old_disks()).unwrap_or(scope)
}

/// Lets `feature` occur `count` times in `scope`. The features that lose disks share one key, so their losses
/// are added up.
fn with_feature(scope: Scope, feature: &Feature, count: usize) -> Scope {
    let mut next = apply_bounds(scope, &feature.bounds.replace('#', &count.to_string()));
    if next.losses != scope.losses {
        let kinds = [scope.losses.1, next.losses.1].concat();
        next.losses = (scope.losses.0 + next.losses.0, kinds.leak());
    }
    next
}

/// Lets the scope's client actor send the writes, at these `levels`. Changes nothing if the scope has no
/// client, or another feature needs the scope's own writes.
fn with_client_writes(scope: Scope, levels: &str) -> Scope {
    scope.client.map_or(scope, |client| {
        let bounds = format!("writes=0,client={{writes=[{levels}],reads={}}}", client.reads);
        apply_bounds_if_valid(scope, &bounds)
    })
}

/// A small scope that allows one write, and each of the features once. A move starts in its last stage.
pub(super) fn small_scope(features: Features) -> Scope {
    let add = |scope, feature| with_feature(scope, feature, 1);
    let scope = features.iter().fold(apply_bounds(Scope::BASE, PLAIN_BOUNDS), add);
    let scope = with_client_writes(apply_bounds_if_valid(scope, "stage=Last"), "Quorum");
    apply_bounds(scope, "recoverability=true")
}

/// Draws a scope for random walks. One scope in three ignores `features`, and has a random set of upheavals
/// instead: features that change which replicas have the data or decide. Most lost writes occur where those
/// combine.
pub(super) fn walked(features: Features, rng: &mut Rng) -> Scope {
    let share = rng.one_of(&[0.0, 0.15, 0.3, 0.7]);
    let others = Features::of((0..FEATURES.len()).filter(|_| rng.share() < share));
    let scope = match rng.below(3) {
        0 => large(
            Features(features.0 | others.0),
            rng.one_of(&[&[], OTHER_LIMITS]),
            rng,
        ),
        1 => lean(features, rng),
        _ => lean(Features((rng.word() | rng.word()) as u32).upheavals(), rng),
    };
    apply_bounds(scope, "recoverability=true")
}

/// A large scope that allows each of `features` up to four times.
fn large(features: Features, limits: &[(usize, &[&str])], rng: &mut Rng) -> Scope {
    let add = |scope, feature| with_feature(scope, feature, 1 + rng.below(4));
    let mut scope = features.iter().fold(apply_bounds(Scope::BASE, PLAIN_BOUNDS), add);
    scope.limits = Limits::of_server();
    let epochs = rng.one_of(&[2, 3, 4, 6, 9, 9]);
    let writes = 2 + rng.below(3);
    let budgets = format!("epochs={epochs},writes={writes},heartbeats=40,pre_votes=30");
    // A message without effect would stay in flight, and be tried again at each step.
    scope = apply_bounds(
        apply_bounds(scope, &budgets),
        "levels=[Leader,Quorum,All],skip_no_op_deliveries=false",
    );
    if let Some(levels) = rng.one_of(&[None, Some("Quorum"), Some("Leader,Leader"), Some("Leader,All")]) {
        scope = with_client_writes(scope, levels);
    }
    varied(varied(scope, VARIATIONS, rng), limits, rng)
}

/// Like [`large`], but with few messages per request, and few other possible steps. A walk gets several times
/// as far in such a scope.
fn lean(features: Features, rng: &mut Rng) -> Scope {
    let scope = large(features, OTHER_LIMITS, rng);
    let scope = apply_bounds(
        scope,
        "pre_vote=false,push_commit=false,quorum_heartbeats=0,no_ops=false",
    );
    let (timers, unsteady): (_, &[_]) = match (scope.moves, scope.moved) {
        (0, _) => ("heartbeats=2,pre_votes=1", &["unsteady=[]"]),
        (_, 0) => ("heartbeats=8,pre_votes=3", &["unsteady=[2]", "unsteady=[2,4]"]),
        _ => ("heartbeats=8,pre_votes=3", &["unsteady=[0,1,2]"]),
    };
    let fewer: [(_, &[_]); 4] = [
        (90, &["disks=Immediate"]),
        (60, unsteady),
        (50, &["epochs=2", "epochs=2", "epochs=3"]),
        (if scope.writes > 0 { 40 } else { 0 }, &["writes=0", "writes=1"]),
    ];
    varied(apply_bounds(scope, timers), &fewer, rng)
}

fn varied(scope: Scope, variations: &[(usize, &[&str])], rng: &mut Rng) -> Scope {
    variations.iter().fold(scope, |scope, (percent, bounds)| {
        match rng.below(100) < *percent {
            true => apply_bounds_if_valid(scope, rng.one_of(bounds)),
            false => scope,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_of_a_scope_is_drawn_and_so_is_every_variation() {
        let mut rng = Rng::new([1]);
        let triples = Features::combinations(3).into_iter().cycle().take(1_000);
        let mut drawn = Vec::from_iter(triples.map(|triple| walked(triple, &mut rng)));
        drawn.push(small_scope(Features(3)));
        let fields = Vec::from_iter(drawn.iter().map(Scope::fields));
        let is_constant = |key: &&String| fields.iter().all(|other| other[*key] == fields[0][*key]);
        // These are a reduction of the search, a switch that leaves the fault model, and a check that every
        // scope has.
        let general = ["drop_dead_messages", "losses_at_once", "recoverability"];
        let of_one_scope = ["older_cluster", "sandbox", "takes_turns"];
        let mut undrawn = [general, of_one_scope].concat();
        undrawn.sort_unstable();
        assert_eq!(
            Vec::from_iter(fields[0].keys().filter(is_constant)),
            undrawn,
            "a new key needs a line in features.rs"
        );
        for bounds in VARIATIONS
            .iter()
            .chain(OTHER_LIMITS)
            .flat_map(|(_, bounds)| *bounds)
        {
            let has_them =
                |scope: &Scope| scopes::with(*scope, bounds).is_ok_and(|same| same.name == scope.name);
            assert!(drawn.iter().any(has_them), "{bounds}");
        }
    }
}
