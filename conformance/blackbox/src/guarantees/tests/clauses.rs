//! Tests each rule by which the suite checks answers, with a faulty node that only that rule catches. The
//! cases are in `clauses.toml`.

use super::*;
use crate::guarantees::{nodes::Nodes, path::Path, world::ask_for_offers};
use std::collections::BTreeMap;

#[derive(serde::Deserialize)]
struct File {
    pieces: BTreeMap<String, Vec<Value>>,
    clauses: BTreeMap<String, Clause>,
}

#[derive(Default, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Clause {
    mistake: String,
    control: String,
    path: Value,
    steps: Vec<String>,
    /// The kind of the violation, and some of its words.
    violation: [String; 2],
}

#[test]
fn each_clause_catches_its_wrong_node_and_passes_the_correct_one() {
    let file: File = toml::from_str(include_str!("clauses.toml")).unwrap();
    let mut nodes = Nodes::new(&script("python3", include_str!("primary.py")));
    let mut failures = Vec::new();
    for (name, clause) in &file.clauses {
        let mut violation = |mistake: &str| {
            let mut path = clause.path.clone();
            path["format"] = 1.into();
            path["limits"]["mistake"] = mistake.into();
            path["steps"] = clause
                .steps
                .iter()
                .flat_map(|piece| file.pieces[piece].clone())
                .collect();
            let path: Path = serde_json::from_value(path).unwrap();
            let offers = ask_for_offers(&mut nodes, &path.offers).unwrap();
            let violation = path.replay(&mut nodes, &offers, 20.0).violation;
            violation.map(|violation| (violation.kind.name(), violation.why))
        };
        assert_eq!(violation(&clause.control), None, "{name}");
        match violation(&clause.mistake) {
            Some((kind, why)) if kind == clause.violation[0] && why.contains(&clause.violation[1]) => {}
            other => failures.push((name, other)),
        }
    }
    assert!(failures.is_empty(), "{failures:?}");
}
