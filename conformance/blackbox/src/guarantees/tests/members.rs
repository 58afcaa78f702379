//! Larger clusters, and membership changes.

use super::*;
use crate::guarantees::recovery::Fault;
use crate::guarantees::{explore::YourNode, nodes::Nodes, path::Path, world::ask_for_offers};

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
