//! No node makes a search, or the shrinking of its finding, run far beyond its limits.

use super::*;
use crate::guarantees::budget::Budget;
use crate::guarantees::{nodes::Nodes, offers::Offers, path::Path, shrink::shrink, violation::Kind};

#[test]
fn a_step_after_the_grace_period_is_refused() {
    let mut budget = Budget::new(None, 10, Duration::MAX);
    assert_eq!((0..10_000).find(|_| budget.step().is_err()), Some(7010));
}

#[test]
fn shrinking_gives_up_after_three_timeouts() {
    let timeout = Duration::from_millis(20);
    let mut nodes = Nodes::new(&Program {
        timeout,
        ..script("sh", "sleep 60")
    });
    let steps = vec![json!({"type": "read", "node": 0}); 20];
    let path: Path = serde_json::from_value(json!({"format": 1, "steps": steps})).unwrap();
    shrink(
        &mut nodes,
        &plan(0, 1),
        &Offers::default(),
        &path,
        Kind::Exits,
        0.0,
    );
    // One more attempt renumbers the writes.
    assert_eq!(nodes.budget.hung, 4 * timeout);
}
