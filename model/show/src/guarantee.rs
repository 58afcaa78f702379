//! The result of a guarantee's check: one screen of text, JSON, and a test for CI systems.

use crate::diagram::wrap;
use crate::json::verdict_text;
use crate::junit::Case;
use katakv_core::Limits;
use katakv_model_lib::process::text::{grouped, joined};
use katakv_model_lib::{Disks, NetworkKind, Scope};
use katakv_model_search::check::{ScopeReport, Verdict};
use katakv_model_search::guarantee::{GuaranteeReport, Occurrence};
use serde_json::{Value, json};
use tabular::{Table, row};

const COLUMNS: usize = 110;

/// The guarantee, each scope with its bounds, the properties, the scenarios, and the verdict. A violation comes
/// first.
pub fn text(report: &GuaranteeReport<'_>) -> String {
    let mut scopes =
        Table::new("{:<}  {:>}  {:<}  {:<}").with_row(row!("scope", "states", "result", "bounds"));
    for it in &report.scopes {
        scopes.add_row(row!(
            it.scope.root_name(),
            grouped(it.unique - it.left),
            result(it),
            bounds(&it.scope)
        ));
    }
    let mut claims = Table::new("{:<}  {:<}  {:<}");
    for (name, verdict) in &report.properties {
        claims.add_row(row!("property", name, verdict));
    }
    for (scenario, occurrence) in &report.scenarios {
        claims.add_row(row!(
            "scenario",
            scenario.name,
            format!("{} in {}", word(*occurrence), scenario.scope)
        ));
    }
    let paragraph = |text: &str| wrap(text, COLUMNS).join("\n") + "\n";
    let says = paragraph(&format!("{}: {}", report.guarantee.name, report.guarantee.says));
    let mut blocks = vec![says, scopes.to_string(), claims.to_string()];
    let position = if report.violated().is_some() {
        0
    } else {
        blocks.len()
    };
    blocks.insert(position, paragraph(&conclusion(report)));
    blocks.join("\n")
}

/// The verdict in a sentence.
pub fn conclusion(report: &GuaranteeReport<'_>) -> String {
    let name = report.guarantee.name;
    match report.objection() {
        Some((_, why)) if report.violated().is_some() => format!("The guarantee {name} is VIOLATED: {why}."),
        Some((_, why)) => format!("The guarantee {name} is NOT SHOWN: {why}."),
        None => {
            let states = grouped(report.scopes.iter().map(|scope| scope.unique).sum());
            let extent = match [report.scopes.len(), report.guarantee.scopes.len()] {
                [searched, all] if searched < all => {
                    format!("in the {searched} of its {all} scopes that were searched")
                }
                _ if report.is_restricted => "on the paths that were searched".to_owned(),
                _ => "within these bounds".to_owned(),
            };
            let left_out = match &report.left_out()[..] {
                [] => String::new(),
                parts => format!(" Left out: {}.", parts.join("; ")),
            };
            format!(
                "The guarantee {name} holds {extent}: no built-in property is violated in any of {states} \
                 states.{left_out} `katakv-model liveness {name}` checks what must happen once the faults stop."
            )
        }
    }
}

fn result(report: &ScopeReport) -> &'static str {
    match report.verdict() {
        Verdict::Holds => "exhausted",
        Verdict::NotExhausted if report.left == report.unique => "skipped",
        Verdict::NotExhausted => "stopped",
        Verdict::Fails if report.exhausted && report.counterexample.is_none() => "no witness",
        Verdict::Fails => "VIOLATED",
    }
}

fn word(occurrence: Occurrence) -> &'static str {
    match occurrence {
        Occurrence::Occurs => "occurs",
        Occurrence::Missing => "missing",
        Occurrence::NotSearched => "not searched",
    }
}

/// The budgets and the main settings of a scope, in a line. [`Scope::bounds`] has every key.
fn bounds(scope: &Scope) -> String {
    let counted = |count: usize, noun: &str| match (count, noun) {
        (1, _) => format!("1 {noun}"),
        (_, "crash") => format!("{count} crashes"),
        _ => format!("{count} {noun}s"),
    };
    let mut words = vec![
        counted(scope.epochs as usize, "epoch"),
        counted(scope.all_writes(), "write"),
    ];
    let budgets = [
        (
            scope.reads + scope.client.map_or(0, |script| script.reads),
            "read",
        ),
        (scope.crashes, "crash"),
        (scope.heartbeats, "heartbeat"),
        (scope.pre_votes, "pre-vote"),
        (scope.compactions, "compaction"),
        (scope.handovers, "handover"),
    ];
    let spendable = budgets.into_iter().filter(|(count, _)| *count > 0);
    words.extend(spendable.map(|(count, noun)| counted(count.into(), noun)));
    let is_server = scope.limits == Limits::of_server();
    let window = format!("window {}", scope.limits.window);
    let settings = [
        (is_server, "server settings"),
        (!is_server && scope.limits.window > 1, &window),
        (scope.router.is_some(), "router"),
        (scope.network == NetworkKind::Unordered, "reordering"),
        (scope.network == NetworkKind::Duplicating, "duplication"),
        (scope.disks == Disks::Immediate, "instant sync"),
    ];
    words.extend(
        settings
            .into_iter()
            .filter(|(is_set, _)| *is_set)
            .map(|(_, word)| word.to_owned()),
    );
    // The name of a changed scope ends with the user's bounds.
    joined(words, ", ") + &scope.name[scope.root_name().len()..].replacen(' ', "; ", 1)
}

/// The verdicts on the guarantee, its properties and its scenarios.
pub fn json(report: &GuaranteeReport<'_>) -> Value {
    json!({
        "name": report.guarantee.name,
        "verdict": verdict_text(report.verdict()),
        "text": conclusion(report),
        "left_out": report.left_out(),
        "properties": Value::from_iter(report.properties.iter().map(|(name, it)| (*name, it.word()))),
        "scenarios": Value::from_iter(report.scenarios.iter().map(|(it, found)| (it.name, word(*found)))),
    })
}

/// The guarantee as one test.
pub fn case(report: &GuaranteeReport<'_>) -> Case {
    Case {
        name: format!("guarantee {}", report.guarantee.name),
        verdict: report.verdict(),
        text: conclusion(report),
    }
}
