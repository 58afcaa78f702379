//! Larger clusters, and membership changes.

use crate::offers::finding;
use crate::support::*;
use katakv_blackbox::guarantees::Plan;
use serde_json::json;

#[test]
fn correct_membership_changes_show_no_violation() {
    let (text, json) = assert_nothing_found(&raft(&[]), 22_500);
    assert!(json["changes"].as_u64() > Some(10), "{text}");
}

#[test]
fn unsafe_membership_changes_are_found() {
    let quick = ["changes-overlap", "several-at-once", "restart-forgets-members"];
    let slow = ["change-before-barrier", "no-rollback"]
        .into_iter()
        .filter(|_| is_whole());
    for mistake in quick.into_iter().chain(slow) {
        let finding = finding(&raft(&[mistake]), &plan(1, 150_000));
        let steps = finding["path"]["steps"].as_array().unwrap();
        assert!(steps.iter().any(|step| step["type"] == "members"), "{finding}");
    }
}

#[test]
fn some_mistakes_show_only_with_five_replicas() {
    let fixed = |replicas: u8, steps| Plan {
        offers: serde_json::from_value(json!({"replicas": replicas, "membership": false})).unwrap(),
        ..plan(1, steps)
    };
    for (mistake, kind) in [
        ("vote-counts-twice", "one-leader"),
        ("needs-all-but-one", "progress"),
    ] {
        let program = raft(&[mistake]);
        assert!(fixed(3, 1000).search(&program).unwrap().findings.is_empty());
        assert_eq!(finding(&program, &fixed(5, 30_000))["kind"], kind);
    }
}

#[test]
fn a_minority_may_stay_away_after_a_membership_change() {
    let finding = finding(&raft(&["needs-all-after-a-change"]), &plan(1, 30_000));
    assert_eq!(finding["kind"], "progress");
    assert!(!finding["path"]["lasting"].is_null(), "{finding}");
}
