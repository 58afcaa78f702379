//! Tests that each code branch of the protocol that simulated servers take is also taken in a scope that the
//! model checks exhaustively. Otherwise servers would run code that the model has never checked.

use katakv_core::{Branch, Coverage, Rules};
use katakv_model_actors::{Cluster, ScopeSet, scopes};
use katakv_model_search::{random_walks, unseen};
use katakv_simulation::data_dir::DataDir;
use katakv_simulation::plan::{LeftOut, Seed};
use katakv_simulation::run::{restored, simulate};
use katakv_validate::{KnownFaults, validate_with};
use parking_lot::Mutex;
use std::collections::BTreeSet;

/// How many random paths through each scope may look for a branch.
const PATHS_MAX: u64 = 2_000;

/// The correct rules, which also collect the branches that steps take.
struct Taken(Mutex<BTreeSet<Branch>>);

impl Rules for Taken {
    fn coverage(&self) -> Option<&dyn Coverage> {
        Some(self)
    }
}

impl Coverage for Taken {
    fn reached(&self, branch: Branch) {
        self.0.lock().insert(branch);
    }
}

/// The branches that simulated servers take. The validator repeats each step that they have recorded.
fn taken_by_servers() -> BTreeSet<Branch> {
    static TAKEN: Taken = Taken(Mutex::new(BTreeSet::new()));
    let each_kind_of_run = [
        Seed::new(7),
        Seed::new(8).bootstrap(),
        Seed::new(9).lasting(),
        Seed::new(10).operations(),
    ];
    for seed in each_kind_of_run {
        let record = DataDir::in_memory(None).unwrap();
        let (plan, _) = simulate(&seed, &LeftOut::new(), record.path());
        let known_faults = KnownFaults {
            mutant: Some(&TAKEN),
            restored: &restored(&plan.faults),
        };
        validate_with(record.path(), known_faults).unwrap();
    }
    TAKEN.0.lock().clone()
}

#[test]
fn each_branch_that_servers_take_is_in_an_exhaustive_scope_or_has_a_reason() {
    static IN_SCOPES: Taken = Taken(Mutex::new(BTreeSet::new()));
    let mut missing = taken_by_servers();
    assert!(missing.len() > Branch::ALL.len() / 2, "only {missing:?}");
    for excused in unseen::unseen(&[]).iter().filter(|it| it.reason.is_some()) {
        missing.retain(|branch| branch.name() != excused.name);
    }
    // Random paths stand in for the exhaustive searches, since they take only seconds. A search reaches every
    // branch that a path through the same scope reaches.
    let exhaustive = scopes::of(ScopeSet::Full).into_iter();
    let clusters = Vec::from_iter(exhaustive.map(|scope| Cluster::new(scope, &IN_SCOPES)));
    for number in 0..PATHS_MAX {
        for cluster in &clusters {
            random_walks::path(cluster, 0, number, 100);
        }
        missing.retain(|branch| !IN_SCOPES.0.lock().contains(branch));
        if missing.is_empty() {
            return;
        }
    }
    panic!(
        "only servers take {missing:?}: add a scope, or a reason to model/search/src/coverage/exceptions.rs"
    );
}
