//! The caches of a search change nothing: each step and each verdict is that of a `Cluster` which has seen no
//! other.

use katakv_core::Correct;
use katakv_model_actors::{Cluster, DynRules, properties, scopes};
use katakv_model_mutants as mutants;
use std::collections::HashSet;

/// Visits the first states of a scope. Returns how many of them violate a property.
fn compare(scope: &str, rules: &'static DynRules) -> usize {
    let scope = scopes::find(scope).expect("it is a scope");
    let cached = Cluster::new(scope, rules);
    let mut states = vec![cached.initial()];
    let (mut seen, mut keys, mut violations) = (HashSet::new(), HashSet::new(), 0);
    while let Some(state) = states.pop().filter(|_| seen.len() < 20_000) {
        let mut actions = Vec::new();
        cached.enabled(&state, &mut actions);
        for action in &actions {
            let [first, again] =
                [&Cluster::new(scope, rules), &cached].map(|cluster| cluster.perform(&state, action));
            let parts = |next: &katakv_model_actors::Transition| {
                (
                    next.state.replicas().map(std::sync::Arc::clone),
                    next.state.digest(),
                    next.effects.clone(),
                )
            };
            assert_eq!(first.as_ref().map(parts), again.as_ref().map(parts), "{action}");
            let Some(next) = again.map(|next| next.state) else {
                continue;
            };
            let violated = properties::ALL.iter().filter(|it| !it.holds(&cached, &next));
            let violated = Vec::from_iter(violated.map(|property| property.name));
            let by_cache = properties::names(properties::violated(&cached, &next));
            assert_eq!(by_cache, violated, "the cache hides a violation after: {action}");
            keys.insert(next.property_digest());
            let holds = violated.is_empty();
            violations += usize::from(!holds);
            if holds && seen.insert(next.digest()) {
                states.push(next);
            }
        }
    }
    assert!(
        keys.len() > 20 && keys.len() < seen.len(),
        "some states share a verdict"
    );
    violations
}

#[test]
fn with_correct_rules() {
    for scope in ["tiny", "production"] {
        assert_eq!(compare(scope, &Correct), 0, "{scope}");
    }
}

#[test]
fn with_a_mistake() {
    let mutant = mutants::ALL
        .iter()
        .find(|mutant| mutant.name == "vote-not-persisted");
    let mutant = mutant.expect("it is a mutant");
    assert!(compare(mutant.scope, mutant.rules) > 0);
}
