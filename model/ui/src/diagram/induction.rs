//! A counterexample of the proof, prepared for drawing like a trace: a row for each node's state, and one for the action.

use super::changes::{Change, Kind};
use super::trace_steps::{Annotations, BandRole, DrawnStep, StepSource, TraceSteps};
use katakv_model_actors::MEMBERS;
use katakv_model_actors::words::state_table::StateTable;
use katakv_model_proof::Counterexample;

type Rows = [(&'static str, [String; 3])];

fn change(name: &str, value: &str) -> Change {
    let (kind, name) = name
        .strip_prefix("disk_")
        .map_or((Kind::Memory, name), |name| (Kind::Synced, name));
    // A lane has room only for the last entry of a log.
    let value = value
        .rsplit(['[', ' '])
        .next()
        .unwrap_or(value)
        .trim_end_matches(']');
    let label = if value == "true" {
        name.to_owned()
    } else {
        format!("{name} {value}")
    };
    Change {
        kind,
        label,
        details: String::new(),
    }
}

fn role(rows: &Rows, node: usize) -> BandRole {
    let value = |name| {
        rows.iter()
            .find(|row| row.0 == name)
            .map_or("", |row| &row.1[node])
    };
    let epoch = value("epoch").trim_start_matches('e').parse().unwrap_or_default();
    match (value("leads"), value("campaigns")) {
        ("true", _) => BandRole::Leader { epoch },
        (_, "true") => BandRole::Candidate { epoch },
        _ => BandRole::Follower,
    }
}

impl TraceSteps {
    /// Prepares a counterexample of the proof for drawing.
    pub fn of_counterexample(found: &Counterexample) -> TraceSteps {
        let drawn = |rows: &Rows, node: Option<usize>, description: String, changes| DrawnStep {
            node: node.map(|node| MEMBERS[node]),
            description,
            sends: Vec::new(),
            changes,
            band_roles: [0, 1, 2].map(|node| role(rows, node)).into(),
            violations: Vec::new(),
            annotations: Annotations::default(),
            state_table: StateTable::of_rows(
                rows.iter().map(|row| row.1.to_vec()).collect(),
                found.facts.clone(),
            ),
        };
        let mut steps = vec![drawn(
            &found.before,
            None,
            format!("Known: {}", found.facts.join("; ")),
            Vec::new(),
        )];
        for (node, name) in MEMBERS.iter().enumerate() {
            let own = found
                .before
                .iter()
                .filter(|row| !["false", "nobody", "[]", "r0"].contains(&row.1[node].as_str()));
            let own = own.map(|(name, values)| change(name, &values[node])).collect();
            steps.push(drawn(&found.before, Some(node), format!("What {name} has"), own));
        }
        let changes = found.changes().map(|(name, value)| change(name, value)).collect();
        steps.push(DrawnStep {
            violations: vec![found.violation.clone()],
            ..drawn(&found.after, Some(0), found.action.clone(), changes)
        });
        TraceSteps {
            title: format!("An action that breaks “{}”", found.invariant),
            about: format!(
                "{} The state before the action has every invariant. It need not be reachable.",
                found.about
            ),
            divergence: None,
            members: MEMBERS.into(),
            rows: found.before.iter().map(|row| row.0).collect(),
            steps,
            sent_messages: Vec::new(),
            has_client: false,
            repeats_from: None,
            taken_by: StepSource::Proof,
        }
    }
}
