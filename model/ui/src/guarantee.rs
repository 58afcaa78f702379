//! The result of a guarantee's check: one screen of text, JSON, and a test for CI systems.

use crate::diagram::wrap;
use crate::json::verdict_text;
use crate::junit::Case;
use crate::{reached, table};
use katakv_core::Limits;
use katakv_model_actors::{Disks, NetworkKind, Scope};
use katakv_model_process::text::{grouped, joined};
use katakv_model_search::check::{ScopeReport, Verdict};
use katakv_model_search::guarantee::{GuaranteeReport, Occurrence};
use katakv_model_search::reached::Reached;
use serde_json::{Value, json};
use std::iter;
use tabular::{Table, row};

const COLUMNS: usize = 110;

const LEGEND: &str = "leaders, commits: the most leaders and the most committed writes in any one run, or a \
    dash if they were not counted. An exhausted search has reached each bound, unless it says \"1 of 2\". \
    Where n0 leads at the start, its election has spent the first epoch and the first pre-vote.";

/// Renders the guarantee, each scope with its bounds, the properties, the scenarios, and the verdict. After a
/// violation, the verdict comes first.
pub fn text(report: &GuaranteeReport<'_>) -> String {
    let titles = row!(
        "scope", "states", "result", "start", "leaders", "commits", "bounds"
    );
    let mut scopes = Table::new("{:<}  {:>}  {:<}  {:<}  {:>}  {:>}  {:<}").with_row(titles);
    let is_skipped = |it: &ScopeReport| report.violated().is_some() && has_not_begun(it);
    for it in report.scopes.iter().filter(|it| !is_skipped(it)) {
        let reached = report.reached_in(it);
        let count = |of: fn(&Reached) -> u8| reached.map_or("-".to_owned(), |it| of(it).to_string());
        scopes.add_row(row!(
            it.scope.root_name(),
            grouped(it.unique - it.left),
            result_label(it),
            reached::start_label(&it.scope),
            count(|it| it.leaders),
            count(|it| it.committed_writes),
            bounds(&it.scope, reached.filter(|_| it.exhausted))
        ));
    }
    if let skipped @ 1.. = report.scopes.iter().filter(|it| is_skipped(it)).count() {
        scopes.add_heading(format!(
            "Not searched: {skipped} of {} scopes.",
            report.scopes.len()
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
            format!("{} in {}", occurrence_label(*occurrence), scenario.scope)
        ));
    }
    let paragraph = |text: &str| joined(text.lines().flat_map(|line| wrap(line, COLUMNS)), "\n") + "\n";
    let says = paragraph(&format!("{}: {}", report.guarantee.name, report.guarantee.says));
    let mut blocks = vec![says, scopes.to_string(), paragraph(LEGEND), claims.to_string()];
    blocks.extend(limit_advice(report));
    let position = if report.violated().is_some() {
        0
    } else {
        blocks.len()
    };
    blocks.insert(position, paragraph(&conclusion(report)));
    blocks.join("\n")
}

/// Says which limit has stopped the first scope that is too large, and what to do about it.
fn limit_advice(report: &GuaranteeReport<'_>) -> Option<String> {
    let is_stopped = |it: &&&ScopeReport| it.is_cut_off();
    let stopped = report
        .scopes
        .iter()
        .find(is_stopped)
        .filter(|_| report.violated().is_none())?;
    Some(format!(
        "{}\nTo lower a bound in this scope alone, run `katakv-model check '{}' --with ...`.\n",
        table::too_large(
            &stopped.scope,
            stopped.unique,
            stopped.seconds,
            stopped.memory_mib
        ),
        stopped.scope.name
    ))
}

/// The verdict on the guarantee, and where the protocol leaves the proof if it does.
pub fn conclusion(report: &GuaranteeReport<'_>) -> String {
    let departure = report.departure().and_then(|(scope, _)| table::departure(scope));
    joined(iter::once(verdict_sentence(report)).chain(departure), "\n")
}

fn verdict_sentence(report: &GuaranteeReport<'_>) -> String {
    let name = report.guarantee.name;
    match report.why_unmet() {
        Some((_, why)) if let Some(violated) = report.violated() => {
            let length = violated.counterexample.as_ref().map(table::path_length_text);
            let length = length.map(|it| format!("\nThe counterexample has {it}."));
            format!(
                "The guarantee {name} is VIOLATED: {why}.{}",
                length.unwrap_or_default()
            )
        }
        Some((_, why)) => format!("The guarantee {name} is NOT SHOWN: {why}."),
        None => {
            let states = grouped(report.scopes.iter().map(|scope| scope.unique).sum());
            let all = report.guarantee.scope_names().count();
            let extent = match all - report.skipped().len() {
                searched if searched < all => {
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

/// Whether the search of a scope has ended before its first state, as it does after a violation in another scope.
fn has_not_begun(report: &ScopeReport) -> bool {
    report.verdict() == Verdict::NotExhausted && report.left == report.unique
}

fn result_label(report: &ScopeReport) -> &'static str {
    match report.verdict() {
        Verdict::Holds => "exhausted",
        Verdict::NotExhausted => "stopped",
        Verdict::Fails if report.counterexample.is_some() || !report.violated.is_empty() => "VIOLATED",
        Verdict::Fails if report.departure.is_some() => "not proved",
        Verdict::Fails => "no witness",
    }
}

fn occurrence_label(occurrence: Occurrence) -> &'static str {
    match occurrence {
        Occurrence::Occurs => "occurs",
        Occurrence::Missing => "missing",
        Occurrence::NotSearched => "not searched",
    }
}

/// The budgets and the main settings of a scope, in a line. [`Scope::bounds`] has every key.
pub(crate) fn bounds(scope: &Scope, reached: Option<&Reached>) -> String {
    let reads = scope.reads + scope.client.map_or(0, |script| script.reads);
    let budgets: [(u8, &str, &[&str]); 13] = [
        (scope.epochs as u8, "epoch", &["epochs"]),
        (
            scope.all_writes() as u8,
            "write",
            &["writes", "transactions", "client.writes"],
        ),
        (reads, "read", &["reads", "client.reads"]),
        (scope.crashes, "crash", &["crashes"]),
        (scope.heartbeats, "heartbeat", &["heartbeats"]),
        (scope.pre_votes, "pre-vote", &["pre_votes"]),
        (scope.compactions, "compaction", &["compactions"]),
        (scope.handovers, "handover", &["handovers"]),
        (scope.retries, "retry", &["retries"]),
        (scope.expiries, "expiry", &["expiries"]),
        (scope.transfers, "transfer", &["transfers"]),
        (scope.losses.0, "disk fault", &["losses"]),
        (scope.moves, "move", &["moves"]),
    ];
    let mut words = Vec::new();
    for (bound, noun, keys) in budgets {
        let counted = match (bound, noun) {
            (0, _) if noun != "write" => continue,
            (1, _) => format!("1 {noun}"),
            (_, "crash" | "retry" | "expiry") => format!("{bound} {}", keys[0]),
            _ => format!("{bound} {noun}s"),
        };
        let used = reached.map_or(bound, |reached| {
            let parts = reached.budgets.iter().filter(|it| keys.contains(&it.key));
            parts.map(|it| it.reached).sum()
        });
        words.push(if used < bound {
            format!("{used} of {counted}")
        } else {
            counted
        });
    }
    let is_server = scope.limits == Limits::of_server();
    let window = format!("window {}", scope.limits.window);
    let settings = [
        (is_server, "server settings"),
        (!is_server && scope.has_server_switches(), "server switches"),
        (
            ![1, Limits::of_server().window].contains(&scope.limits.window),
            &window,
        ),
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
        "advice": limit_advice(report),
        "left_out": report.left_out(),
        "properties": Value::from_iter(report.properties.iter().map(|(name, it)| (*name, it.word()))),
        "scenarios": Value::from_iter(report.scenarios.iter().map(|(it, found)| (it.name, occurrence_label(*found)))),
    })
}

/// The guarantee's verdict as one JUnit test case.
pub fn case(report: &GuaranteeReport<'_>) -> Case {
    let name = format!("guarantee {}", report.guarantee.name);
    Case::new(name, report.verdict(), conclusion(report))
}
