//! The verdicts on a user's own properties, and on liveness.

use crate::guarantee::bounds;
use crate::json::verdict_text;
use crate::junit::Case;
use katakv_model_actors::Scope;
use katakv_model_search::check::Verdict;
use katakv_model_search::own::Outcome;
use serde_json::{Value, json};

/// Renders a paragraph for each outcome. Those with a path come last, so that the text is a valid trace file.
pub fn text(outcomes: &[Outcome]) -> String {
    let (failed, others): (Vec<_>, Vec<_>) = outcomes.iter().partition(|outcome| outcome.path.is_some());
    others
        .iter()
        .chain(&failed)
        .map(|outcome| format!("\n{}: {}\n", outcome.name, outcome.with_path()))
        .collect()
}

/// A readable name for a search: `property`, and the bounds of `scope` in words.
pub fn title(property: &str, scope: &Scope) -> String {
    // Otherwise `bounds` repeats the keys in which the scope differs from its root.
    let name = scope.root_name();
    format!("{property} ({})", bounds(&Scope { name, ..*scope }, None))
}

/// The verdict on all searches for liveness, in a sentence. After a path it is a comment, so that the text stays a
/// file of traces.
pub fn conclusion(outcomes: &[Outcome]) -> String {
    let count = |verdict| outcomes.iter().filter(|it| it.verdict == verdict).count();
    let all = outcomes.len();
    let sentence = match (count(Verdict::Fails), count(Verdict::NotExhausted)) {
        (0, 0) => {
            "Liveness holds within these bounds: every fair run reaches the goal of each property.".to_owned()
        }
        (0, open) => {
            format!("Liveness is NOT SHOWN: some searches above are inconclusive ({open} of {all}).")
        }
        (failed, _) => format!(
            "Liveness is VIOLATED: some searches above have found a counterexample ({failed} of {all})."
        ),
    };
    if outcomes.iter().any(|it| it.path.is_some()) {
        format!("# {sentence}")
    } else {
        sentence
    }
}

/// Renders the outcomes as a JSON list, with an object for each.
pub fn json(outcomes: &[Outcome]) -> Value {
    let one = |it: &Outcome| {
        let verdict = if it.is_exercised {
            verdict_text(it.verdict)
        } else {
            "not exercised"
        };
        let mut json = json!({
            "name": it.name, "verdict": verdict, "text": it.with_path(), "counterexample": it.counterexample(),
            "unique": it.unique, "seconds": it.seconds,
        });
        if let (Some(undecided), None) = (&it.path, it.counterexample()) {
            json["trace"] = json!(undecided);
        }
        json
    };
    outcomes.iter().map(one).collect()
}

/// Converts an outcome to a JUnit test case. A property that was not exercised is reported as skipped.
pub fn case(outcome: &Outcome) -> Case {
    let verdict = if outcome.is_exercised {
        outcome.verdict
    } else {
        Verdict::NotExhausted
    };
    Case {
        name: outcome.name.clone(),
        verdict,
        text: outcome.with_path(),
        seconds: Some(outcome.seconds),
    }
}
