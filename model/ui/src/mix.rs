//! Renders the results of `mix` as text and as JSON.

use crate::json::verdict_text;
use katakv_model_process::text::grouped;
use katakv_model_search::check::Verdict;
use katakv_model_search::mix::blind::Hunt;
use katakv_model_search::mix::{FEATURES, Features, Finding, Mixed};
use katakv_model_trace::Claimed;
use serde_json::{Value, json};

/// The most missing triples or witnesses that the text names. The JSON has all of them.
const NAMED_MAX: usize = 5;

/// Says in one line how many pairs and triples of features were covered.
pub fn summary(mixed: &Mixed) -> String {
    let exhausted = mixed.pairs.iter().filter(|pair| pair.verdict == Verdict::Holds);
    let [pairs, triples] = [2, 3].map(|count| Features::combinations(count).len());
    format!(
        "{} of {pairs} pairs exhausted, {} of {triples} triples walked",
        exhausted.count(),
        triples - mixed.missing_triples().len()
    )
}

/// Renders the matrix of the pairs, and what the walks have seen. The findings come last, so that the text is
/// a valid trace file.
pub fn text(mixed: &Mixed) -> String {
    text_with(mixed, &paths(mixed))
}

/// Like [`text`], but prints the given path for each finding.
pub fn text_with(mixed: &Mixed, paths: &[Path]) -> String {
    let mut text = format!("{}\n{}.\n", matrix(mixed), summary(mixed));
    for pair in mixed.pairs.iter().filter(|pair| pair.verdict == Verdict::Fails) {
        if mixed.findings.is_empty() {
            text += &format!(
                "No path has {} in `{}`.\n",
                pair.features.names().join(" and "),
                pair.scope
            );
        }
    }
    if mixed.scopes > 0 {
        let [steps, scopes, unrefined] = [mixed.steps, mixed.scopes, mixed.unrefined].map(grouped);
        text += &format!(
            "The walks took {steps} steps in {scopes} scopes. They find mistakes, and prove nothing.\n\
             In {unrefined} of these scopes some step was not checked against the proof.\n"
        );
        let triples = mixed.missing_triples().into_iter();
        text += &truncated_list(
            "Triples that no path had",
            triples.map(|triple| triple.names().join(" + ")),
        );
        text += &truncated_list(
            "Witnesses that no walk showed",
            mixed.missing_witnesses().into_iter().map(String::from),
        );
    }
    for (finding, (_, path)) in mixed.findings.iter().zip(paths) {
        text += &format!("\nA path to the violation of “{}”:\n{path}", finding.property);
    }
    if mixed.findings.is_empty() {
        text += "No violation was found.\n";
    }
    text
}

fn truncated_list(title: &str, names: impl ExactSizeIterator<Item = String>) -> String {
    let count = names.len();
    let named: String = names.take(NAMED_MAX).map(|name| format!("  {name}\n")).collect();
    match count {
        0 => String::new(),
        1..=NAMED_MAX => format!("{title}:\n{named}"),
        _ => format!("{title}:\n{named}  and {} more\n", count - NAMED_MAX),
    }
}

/// The trace of a finding, and its text.
pub type Path = (Claimed, String);

fn paths(mixed: &Mixed) -> Vec<Path> {
    let with_text = |path: Claimed| {
        let text = path
            .printed(&[], &[])
            .expect("the search has just taken these steps");
        (path, text)
    };
    mixed
        .findings
        .iter()
        .map(Finding::claimed)
        .map(with_text)
        .collect()
}

/// Renders the pairs as a triangular matrix. The name of a feature ends its row, and heads its column.
fn matrix(mixed: &Mixed) -> String {
    let mut text = "Unique states of each two features (? not exhausted, - in another share)\n\n".to_owned();
    for (row, feature) in FEATURES.iter().enumerate() {
        for column in 0..row {
            let pair = mixed
                .pairs
                .iter()
                .find(|pair| pair.features == Features::of([row, column]));
            let cell = pair.map_or("-".to_owned(), |pair| match pair.verdict {
                Verdict::Holds => pair.unique.to_string(),
                Verdict::NotExhausted => "?".to_owned(),
                Verdict::Fails => "FAILS".to_owned(),
            });
            text += &format!("{cell:>6} ");
        }
        text += &format!(" {}\n", feature.name);
    }
    text
}

/// Renders all results as JSON.
pub fn json(mixed: &Mixed) -> Value {
    json_with(mixed, &paths(mixed))
}

/// Like [`json()`], but with the given path for each finding.
pub fn json_with(mixed: &Mixed, paths: &[Path]) -> Value {
    let pairs = mixed.pairs.iter().map(|pair| {
        json!({"features": pair.features.names(), "scope": pair.scope, "unique": pair.unique, "verdict": verdict_text(pair.verdict)})
    });
    let finding = |(finding, (trace, text)): (&Finding, &Path)| json!({"property": finding.property, "trace": trace, "text": text});
    json!({
        "verdict": verdict_text(mixed.verdict()),
        "pairs": Vec::from_iter(pairs),
        "scopes": mixed.scopes,
        "steps": mixed.steps,
        "unrefined_scopes": mixed.unrefined,
        "triples": Features::combinations(3).len(),
        "missing_triples": Vec::from_iter(mixed.missing_triples().into_iter().map(Features::names)),
        "missing_witnesses": mixed.missing_witnesses(),
        "findings": Vec::from_iter(mixed.findings.iter().zip(paths).map(finding)),
    })
}

/// Renders a line for each mutant, and how many were caught.
pub fn hunts_text(hunts: &[Hunt]) -> String {
    let mut text = format!("{:<32} {:>10}  caught by\n", "mutant", "steps");
    for hunt in hunts {
        let caught_by = hunt.caught_by.as_deref().unwrap_or("NOT CAUGHT");
        text += &format!(
            "{:<32} {:>10}  {caught_by}\n",
            hunt.mutant.name,
            grouped(hunt.mixed.steps)
        );
    }
    let caught = hunts.iter().filter(|hunt| hunt.caught_by.is_some()).count();
    let violated = hunts
        .iter()
        .filter(|hunt| !hunt.mixed.findings.is_empty())
        .count();
    text + &format!(
        "\n{caught} of {} mutants caught, {violated} of them with a counterexample.",
        hunts.len()
    )
}

/// Renders the result for each mutant as JSON.
pub fn hunts_json(hunts: &[Hunt]) -> Value {
    let one = |hunt: &Hunt| json!({"mutant": hunt.mutant.name, "caught_by": hunt.caught_by, "steps": hunt.mixed.steps});
    json!({"mutants": Vec::from_iter(hunts.iter().map(one))})
}
