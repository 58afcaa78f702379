//! The results of `check` as JSON.

use katakv_model_actors::properties;
use katakv_model_search::check::{ScopeReport, Verdict};
use katakv_model_search::verdicts::PropertyVerdict;
use serde_json::{Value, json};

/// The worst verdict of all scopes, and the results of each.
pub fn check_report(reports: &[ScopeReport]) -> Value {
    check_report_of(&Vec::from_iter(reports))
}

/// Like [`check_report`], but takes references, so that the caller can select some of the results.
pub fn check_report_of(reports: &[&ScopeReport]) -> Value {
    let worst = reports.iter().map(|report| report.verdict()).max();
    json!({
        "verdict": verdict_text(worst.unwrap_or(Verdict::Holds)),
        "scopes": reports.iter().copied().map(scope_report).collect::<Vec<_>>(),
        "properties": properties(reports),
    })
}

/// The verdict on each property, by its name.
fn properties(reports: &[&ScopeReport]) -> Value {
    let names = properties::ALL.iter().map(|property| property.name);
    names
        .map(|name| (name, PropertyVerdict::among(name, reports).word()))
        .collect()
}

fn scope_report(report: &ScopeReport) -> Value {
    let departure = report.departure.as_ref();
    json!({
        "scope": report.scope.name,
        "bounds": report.scope.fields(),
        "verdict": verdict_text(report.verdict()),
        "exhausted": report.exhausted,
        // States generated, including repeated ones; unique states; and those of them that were not expanded.
        "states": report.states,
        "unique": report.unique,
        "refined_edges": report.refined_edges(),
        "left": report.left,
        "depth": report.depth,
        "seconds": report.seconds,
        "memory_mib": report.memory_mib,
        "collision": report.collision_probability(),
        "walks": report.walks,
        "violated": report.failed(),
        "properties": properties(&[report]),
        // Witnesses that the scope must show and has not shown, and all that were seen.
        "missing": report.missing,
        "shown": report.shown,
        "counterexample": report.path(),
        "leaves_the_proof": departure.map(|it| json!({"why": it.why, "path": it.path})),
    })
}

/// The word for a verdict in JSON.
pub fn verdict_text(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Holds => "holds",
        Verdict::NotExhausted => "not exhausted",
        Verdict::Fails => "fails",
    }
}
