//! Which edges of the model real nodes have visited.

use super::args::REPLAYED_SCOPES;
use super::main_job::built_in_scopes;
use katakv_model_actors::Scope;
use katakv_validate::coverage::{self, NOT_COMPARED, TransitionCounts};
use serde_json::{Value, json};

/// A comparison of recorded steps with the model's edges, as a table and as JSON.
pub struct VisitedEdges {
    pub text: String,
    pub json: Value,
}

impl VisitedEdges {
    /// Compares `steps` with the edges of the replayed scopes and of other `scopes`.
    pub fn new(steps: &TransitionCounts, scopes: &[Scope]) -> VisitedEdges {
        let mut compared = built_in_scopes(&REPLAYED_SCOPES);
        let replayed = TransitionCounts::of_scopes(&compared);
        let others = scopes
            .iter()
            .filter(|scope| !REPLAYED_SCOPES.contains(&scope.name));
        compared.extend(others.copied());
        let mut model = replayed.clone();
        model.merge(&TransitionCounts::of_scopes(&compared[REPLAYED_SCOPES.len()..]));
        let rows = coverage::compare(&model, &replayed, steps);
        let names: Vec<&str> = compared.iter().map(|scope| scope.name).collect();
        VisitedEdges {
            text: format!(
                "Edges of the scopes {}:\n{}",
                names.join(", "),
                coverage::render(&rows)
            ),
            json: json!({"scopes": names, "edges": rows, "not_compared": NOT_COMPARED}),
        }
    }
}
