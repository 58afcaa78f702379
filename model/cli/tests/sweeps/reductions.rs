//! Each reduction compared with its absence: the verdict stays the same.

use katakv_core::{AckLevel, Correct};
use katakv_model_actors::{Cluster, Scope, properties, scopes};
use katakv_model_mutants as mutants;
use katakv_model_search::check::ScopeReport;
use katakv_model_search::{check, shortest};
use std::sync::LazyLock;

fn exhaust(scope: Scope) -> ScopeReport {
    let report = check::exhaust(Cluster::new(scope, &Correct).with_all_witnesses(), 2, |_| {});
    assert!(report.exhausted, "{} is not exhausted", scope.name);
    report
}

/// The smallest default scope, and one of two epochs, each searched with all reductions.
static REDUCED: LazyLock<[(Scope, ScopeReport); 2]> = LazyLock::new(|| {
    let tiny = scopes::find("tiny").expect("it is a default scope");
    let two_epochs = Scope {
        epochs: 2,
        levels: &[AckLevel::Quorum],
        crashes: 0,
        ..tiny
    };
    [tiny, two_epochs].map(|scope| (scope, exhaust(scope)))
});

#[test]
fn renaming_changes_no_verdict_and_saves_at_most_a_factor_of_six() {
    for (scope, on) in REDUCED.iter() {
        let off = exhaust(scope.without_symmetry());
        assert_eq!(on.shown, off.shown);
        assert!(on.unique < off.unique && off.unique <= 6 * on.unique);
    }
}

#[test]
fn dropping_dead_messages_changes_no_verdict() {
    for (scope, on) in REDUCED.iter() {
        let off = exhaust(scope.with_dead_messages());
        assert_eq!(on.shown, off.shown);
        assert!(on.unique <= off.unique);
    }
}

#[test]
fn skipping_no_op_deliveries_changes_no_verdict() {
    for (scope, on) in REDUCED.iter() {
        let off = exhaust(scope.with_no_op_deliveries());
        assert_eq!(on.shown, off.shown);
        assert!(on.unique <= off.unique);
    }
}

/// A reduction must not hide a mistake, nor make its counterexample longer.
#[test]
fn mutants_are_as_near_without_the_reductions() {
    for name in [
        "acknowledge-before-sync",
        "own-copy-unsynced",
        "no-token-check",
        "vote-not-persisted",
    ] {
        let mutant = mutants::find(name).expect("it is a mutant");
        let scope = scopes::find(mutant.scope).expect("it names a default scope");
        let length = |scope: Scope| {
            let cluster = Cluster::new(scope, mutant.rules);
            let search = shortest::search(&cluster, usize::MAX, |state| {
                properties::ALL
                    .iter()
                    .any(|property| !property.holds(&cluster, state))
            });
            search.found.map(|(steps, _)| steps.len())
        };
        let reduced = length(scope);
        assert!(reduced.is_some(), "{name}");
        assert_eq!(reduced, length(scope.without_symmetry()), "{name}");
        assert_eq!(reduced, length(scope.with_dead_messages()), "{name}");
        assert_eq!(reduced, length(scope.with_no_op_deliveries()), "{name}");
    }
}
