//! A state and its renamings share a digest. The test walks two clusters side by side, the second one with
//! every action renamed.

use katakv_core::Correct;
use katakv_model_actors::{Action, Cluster, Renaming, State, scopes};
use std::collections::BTreeSet;

const WALKS: u64 = 100;
const STEPS: usize = 60;

/// The state that the steps lead to from empty disks.
fn after(cluster: &Cluster, steps: impl Iterator<Item = Action>) -> State {
    steps.fold(cluster.empty(), |state, step| {
        perform(cluster, &state, &step).expect("it is the prelude")
    })
}

fn perform(cluster: &Cluster, state: &State, action: &Action) -> Option<State> {
    cluster.perform(state, action).map(|transition| transition.state)
}

/// A random walk: each action, with the state after it unless the model skips the action.
fn random_walk(cluster: &Cluster, mut state: State, mut random: u64) -> Vec<(Action, Option<State>)> {
    let mut steps = Vec::new();
    for _ in 0..STEPS {
        let mut enabled = Vec::new();
        cluster.enabled(&state, &mut enabled);
        if enabled.is_empty() {
            break;
        }
        // Knuth's generator: its upper bits are random enough for a walk.
        random = random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let action = enabled.swap_remove((random >> 33) as usize % enabled.len());
        let next = perform(cluster, &state, &action);
        state = next.clone().unwrap_or(state);
        steps.push((action, next));
    }
    steps
}

#[test]
fn a_state_and_its_renamings_share_a_digest() {
    // A scope that names replicas, in a move or as those that fail, renames nothing.
    for scope in scopes::all().into_iter().filter(|scope| scope.symmetry) {
        let cluster = Cluster::new(scope, &Correct);
        let initial = cluster.initial();
        let walks = Vec::from_iter((0..WALKS).map(|seed| random_walk(&cluster, initial.clone(), seed)));
        for renaming in Renaming::ALL.into_iter().skip(1) {
            let start = after(
                &cluster,
                cluster.prelude().iter().map(|step| step.renamed(renaming)),
            );
            assert_eq!(initial.digest(), start.digest(), "{}: {renaming:?}", scope.name);
            for (walk, steps) in walks.iter().enumerate() {
                let (mut one, mut other) = (&initial, start.clone());
                for (step, (action, next)) in steps.iter().enumerate() {
                    let renamed = perform(&cluster, &other, &action.renamed(renaming));
                    assert_eq!(
                        next.as_ref().map(State::digest),
                        renamed.as_ref().map(State::digest),
                        "{}: {renaming:?}, walk {walk}, step {step}: {action}",
                        scope.name
                    );
                    if let (Some(next), Some(renamed)) = (next, renamed) {
                        (one, other) = (next, renamed);
                    }
                }
                // Both are renamed to the same state.
                let names: BTreeSet<_> = one.canonical_renamings(scope.symmetry).collect();
                let of_other = other.canonical_renamings(scope.symmetry);
                let of_other: BTreeSet<_> = of_other.map(|names| names.after(renaming)).collect();
                assert_eq!(names, of_other, "{}: {renaming:?}, walk {walk}", scope.name);
            }
        }
    }
}
