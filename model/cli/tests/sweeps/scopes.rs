//! Every scope and every bound in turn: pinned counts of states, and no false alarm.

use crate::scope;
use katakv_core::Correct;
use katakv_model_actors::{Cluster, Scope, scopes};
use katakv_model_search::check;
use serde_json::{Value, json};

/// A count that changes means that the protocol or the model has changed: find out why, then pin the new one.
#[test]
fn small_scopes_have_the_states_that_they_had() {
    let figure_8 = Scope {
        epochs: 4,
        ..scope("epochs")
    };
    for (scope, unique) in [
        (scope("tiny"), 13_607),
        (scope("takeover"), 14_782),
        (figure_8, 92_720),
        (scope("quorum-disks"), 32_781),
        (scope("reader"), 85_336),
        (scope("rebuild-damage"), 10_715),
        (scope("rebuild-snapshot"), 24_194),
        (scope("restored"), 26_980),
        (scope("retried-rebuild"), 49_303),
    ] {
        let report = check::exhaust(Cluster::new(scope, &Correct), 2, |_| {});
        let (violated, missing) = (&report.violated, &report.missing);
        assert!(report.passes(), "{}: {violated:?} {missing:?}", scope.name);
        assert_eq!(report.unique, unique, "{}", scope.name);
    }
}

/// Every property and witness can handle the states and steps of every scope.
#[test]
fn no_scope_violates_a_property_in_its_first_states() {
    for mut scope in scopes::all() {
        scope.stop.states_max = 5_000;
        let report = check::exhaust(Cluster::new(scope, &Correct), 2, |_| {});
        assert!(
            report.violated.is_empty(),
            "{}: {:?}",
            scope.name,
            report.violated
        );
    }
}

/// Whatever a user switches on, the model refuses it in words, or runs and raises no false alarm.
#[test]
fn every_bound_can_be_changed() {
    let mut wrong = Vec::new();
    for name in ["tiny", "takeover", "retries", "reader"] {
        for (key, before) in scope(name).fields() {
            let values = match before {
                Value::Bool(is) => vec![json!(!is)],
                Value::String(_) => ["ordered", "duplicating", "immediate", "fresh", "registered"]
                    .map(Value::from)
                    .into(),
                _ => vec![json!(0), json!(1), json!(8), json!(255)],
            };
            for mut scope in values
                .iter()
                .filter_map(|value| scopes::chosen(name, &format!("{key}={value}").replace('"', "")).ok())
            {
                scope.stop.states_max = 1_000;
                let violated = std::panic::catch_unwind(|| {
                    check::exhaust(Cluster::new(scope, &Correct), 1, |_| {}).violated
                });
                wrong.extend(
                    (!violated.as_ref().is_ok_and(Vec::is_empty))
                        .then(|| format!("{}: {violated:?}", scope.name)),
                );
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
