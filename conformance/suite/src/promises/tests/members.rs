//! Larger clusters, and membership changes.

use super::designs::assert_nothing_found;
use super::offers::finding;
use super::*;
use crate::promises::recovery::Fault;
use crate::promises::{explore::YourNode, nodes::Nodes, path::Path, world::ask_for_offers};
use crate::tests::{is_whole, path, read};

/// `members.py`, with these mistakes.
fn raft(mistakes: &[&str]) -> Program {
    let folder = json!(path("conformance/examples/node"));
    let source = read("conformance/suite/src/promises/tests/members.py");
    let prelude = format!("import sys; sys.dont_write_bytecode = True; sys.path.insert(0, {folder})");
    let mut program = script("python3", &format!("{prelude}\n{source}"));
    program.command.extend(mistakes.iter().map(Into::into));
    program
}

#[test]
fn a_replica_that_joins_is_drawn_and_explored() {
    let program = raft(&["several-at-once"]);
    let dir = tempfile::tempdir().unwrap();
    let (text, _) = plan(1, 30_000).search(&program).unwrap().tell(dir.path());
    assert!(text.contains("n3 starts with an empty disk"), "{text}");
    let picture = std::fs::read_to_string(dir.path().join("finding.svg")).unwrap();
    assert!(picture.contains(">n3<"));
    let saved = Path::read(&dir.path().join("finding.json")).unwrap();
    let choices = YourNode::new(&program, &saved).unwrap().choices().unwrap();
    assert_eq!(choices.len(), saved.steps.len() + 1);
}

#[test]
fn correct_membership_changes_raise_no_alarm() {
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

#[test]
fn a_fault_lasts_only_if_every_possible_configuration_keeps_a_majority() {
    let mut nodes = Nodes::new(&raft(&[]));
    let offers = ask_for_offers(&mut nodes, &Map::new()).unwrap();
    for (members, fault, lasts) in [
        (vec![0, 1, 2, 3], Fault::Away(0), true),
        (vec![0, 1, 2, 3], Fault::Cut([0, 3]), true),
        (vec![0, 1, 2, 3], Fault::BothAway([2, 3]), false),
        (vec![0, 1, 3], Fault::Away(2), true),
        // The node may remove n2 before it adds n3.
        (vec![0, 1, 3], Fault::Away(0), false),
        (vec![0, 1, 3], Fault::Cut([0, 1]), false),
    ] {
        let steps = json!([{"type": "join", "node": 3}, {"type": "members", "node": 0, "members": members}]);
        let path: Path = serde_json::from_value(json!({"format": 1, "steps": steps})).unwrap();
        let world = path.replay(&mut nodes, &offers, 0.0).world;
        assert_eq!(fault.leaves_quorum(&world), lasts, "{members:?} {fault:?}");
    }
}
