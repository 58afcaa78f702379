//! Tests each rule by which the suite judges answers, with a faulty node that only that rule catches. The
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
    /// The kind of the alarm, and some of its words.
    alarm: [String; 2],
}

#[test]
fn each_clause_catches_its_wrong_node_and_passes_the_correct_one() {
    let file: File = toml::from_str(include_str!("clauses.toml")).unwrap();
    let mut nodes = Nodes::new(&script("python3", include_str!("primary.py")));
    let mut failures = Vec::new();
    for (name, clause) in &file.clauses {
        let mut alarm = |mistake: &str| {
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
            let alarm = path.replay(&mut nodes, &offers, 20.0).alarm;
            alarm.map(|alarm| (alarm.kind.name(), alarm.why))
        };
        assert_eq!(alarm(&clause.control), None, "{name}");
        match alarm(&clause.mistake) {
            Some((kind, why)) if kind == clause.alarm[0] && why.contains(&clause.alarm[1]) => {}
            other => failures.push((name, other)),
        }
    }
    assert!(failures.is_empty(), "{failures:?}");
}
