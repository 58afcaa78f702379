//! The tables that `katakv-model` and the conformance suite print.

use katakv_model_actors::Scope;
use katakv_model_process::text::{counted, grouped};
use katakv_model_search::check::{Departure, ScopeReport};
use katakv_model_search::verdicts::{self, PropertyVerdict};
use katakv_model_search::{Walks, advice};
use katakv_model_trace::Trace;
use std::slice;
use tabular::{Table, row};

/// The note that says what a stopped depth-first search leaves unknown.
const DEPTH_FIRST_NOTE: &str = "Any number of states may lie behind the queue. This search is depth-first, so it \
    has completed no depth. `find` is breadth-first, and says which depth it has completed.";

/// The titles of the columns of [`scope`].
pub fn scope_titles() -> String {
    let titles = [
        "scope",
        "states",
        "unique",
        "depth",
        "seconds",
        "unique/s",
        "MiB",
        "collision",
        "recovers",
        "verdict",
    ];
    scope_line(titles.map(str::to_owned))
}

/// The result of one scope in a line. It can be printed before those of other scopes are known: the columns
/// have a fixed width.
pub fn scope(report: &ScopeReport) -> String {
    scope_with_verdict(report, &verdict(report))
}

/// The line of a scope, with the caller's words in the last column.
pub fn scope_with_verdict(report: &ScopeReport, verdict: &str) -> String {
    scope_line([
        report.scope.name.to_owned(),
        grouped(report.states),
        grouped(report.unique),
        report.depth.to_string(),
        format!("{:.1}", report.seconds),
        grouped((report.unique as f64 / report.seconds.max(1e-6)) as usize),
        report.memory_mib.to_string(),
        format!("{:.0e}", report.collision_probability()),
        recovery_text(report),
        verdict.to_owned(),
    ])
}

fn scope_line(
    [
        scope,
        states,
        unique,
        depth,
        seconds,
        rate,
        mib,
        collision,
        recovers,
        verdict,
    ]: [String; 10],
) -> String {
    format!(
        "{scope:<23}  {states:>11}  {unique:>10}  {depth:>5}  {seconds:>7}  {rate:>8}  {mib:>5}  \
         {collision:>9}  {recovers:<16}  {verdict}"
    )
}

/// Renders the text below the lines of the scopes: what the columns mean, and the verdict on each property
/// over all scopes.
pub fn scopes_summary(reports: &[ScopeReport]) -> String {
    summary_with_properties(reports, &properties_table(PropertyVerdict::all(reports)))
}

/// Like [`scopes_summary`], but gives only the number of the properties that the search has not decided.
pub fn short_summary(reports: &[ScopeReport]) -> String {
    let is_open = |(_, verdict): &(_, PropertyVerdict)| {
        matches!(
            verdict,
            PropertyVerdict::NotExercised | PropertyVerdict::NotExhausted(_)
        )
    };
    let (open, others): (Vec<_>, _) = PropertyVerdict::all(reports).partition(is_open);
    let why = match open[..] {
        [(_, PropertyVerdict::NotExhausted(scope)), _, ..] => {
            format!("are not decided, because {scope} was not exhausted")
        }
        [_, _, ..] => "were not exercised, so this search says nothing about them".to_owned(),
        _ => return scopes_summary(reports),
    };
    let mut properties = String::from_iter((!others.is_empty()).then(|| properties_table(others) + "\n"));
    properties += &format!(
        "{} properties {why}.\nWith --verbose, `katakv-model check` lists them.\n",
        open.len()
    );
    summary_with_properties(reports, &properties)
}

/// Where the protocol leaves the proof in this scope, if it does.
pub fn departure(report: &ScopeReport) -> Option<String> {
    let Departure { path, why } = report.departure.as_ref()?;
    Some(format!(
        "The protocol LEAVES THE PROOF after {} in {}: {why}.",
        path_length_text(path),
        report.scope.name
    ))
}

/// The length of `path` in words, such as `1 step` or `6 steps`.
pub(crate) fn path_length_text(path: &Trace) -> String {
    counted(path.steps.len(), "step")
}

/// The title above [`ScopeReport::path`].
pub fn path_title(report: &ScopeReport) -> &'static str {
    match report.counterexample {
        Some(_) => "A path to the violation:",
        None => "A path that leaves the proof:",
    }
}

fn summary_with_properties(reports: &[ScopeReport], properties: &str) -> String {
    let exhausted = reports.iter().filter(|report| report.exhausted).count();
    let unique = grouped(reports.iter().map(|report| report.unique).sum());
    let edges = grouped(reports.iter().map(ScopeReport::refined_edges).sum());
    let others = grouped(reports.iter().map(ScopeReport::unrefined_edges).sum());
    let collision: f64 = reports.iter().map(ScopeReport::collision_probability).sum();
    let mut text = format!(
        "MiB: the highest resident memory of the process during the search.\n\
         collision: the probability that two unique states had the same fingerprint; one was skipped then.\n\
         recovers: the replicas recover from every state if messages arrive and so many timers fire.\n\
         {exhausted} of {} scopes exhausted, {unique} unique states, collision {collision:.0e}.\n\
         {edges} edges refine the proved protocol; {others} are of scopes with a step outside it.\n\n{properties}",
        reports.len()
    );
    for (report, departure) in reports.iter().filter_map(|it| Some((it, departure(it)?))) {
        let beyond = match &report.counterexample {
            Some(path) => format!("A property is violated too, after {}.", path_length_text(path)),
            None if report.exhausted => "No other property is violated in this scope.".to_owned(),
            None => "The search beyond that step has found no violation, but is not complete.".to_owned(),
        };
        text += &format!("\n{departure}\n{beyond}\n");
    }
    // A search that has ended at a violation has had no time for its witnesses.
    let lacks_witness = |it: &&ScopeReport| !it.missing.is_empty() && (it.exhausted || it.is_cut_off());
    for report in reports.iter().filter(lacks_witness) {
        let lacks = if report.exhausted {
            "does not show"
        } else {
            "has not shown so far"
        };
        text += &format!("\n{} {lacks}: {}\n", report.scope.name, report.missing.join("; "));
    }
    let is_cut_off = |report: &&ScopeReport| report.is_cut_off() && report.walks.is_none();
    for report in reports.iter().filter(is_cut_off) {
        let advice = too_large(&report.scope, report.unique, report.seconds, report.memory_mib);
        text += &format!("\n{advice}\n{DEPTH_FIRST_NOTE}\n");
    }
    text
}

/// Describes a search that was stopped: how fast it has grown, and which bounds make the most states.
pub fn too_large(scope: &Scope, unique: usize, seconds: f64, memory_mib: u64) -> String {
    let limit = advice::exceeded(&scope.stop, unique, seconds, memory_mib);
    let limit = limit.map_or(String::new(), |limit| format!(" It has reached {limit}."));
    format!(
        "{} was stopped after {seconds:.0} s at {memory_mib} MiB, and grew by {} states a second.{limit}\n\
         Try more --seconds and --memory-mib{}.",
        scope.name,
        grouped((unique as f64 / seconds.max(1e-3)) as usize),
        advice::smaller_bounds(scope)
    )
}

/// Says how many timers the replicas need to recover from every state of the scope.
fn recovery_text(report: &ScopeReport) -> String {
    match &report.recovery {
        None => "-".into(),
        Some(recovery) if recovery.stuck > 0 => format!("{} STUCK", grouped(recovery.stuck)),
        Some(recovery) => format!("within {} timers", recovery.timers),
    }
}

/// The verdict on a scope in a few words.
pub fn verdict(report: &ScopeReport) -> String {
    match report.departure {
        Some(_) => format!("LEAVES THE PROOF; {}", verdict_on_properties(report)),
        None => verdict_on_properties(report),
    }
}

fn verdict_on_properties(report: &ScopeReport) -> String {
    if !report.violated.is_empty() {
        format!("VIOLATED: {}", report.violated.join(", "))
    } else if let Some(Walks { seed, from, to }) = report.walks {
        format!("not exhausted: walks {from}..{to} of seed {seed}")
    } else if !report.exhausted {
        format!(
            "not exhausted: {} states seen depth-first, so no depth is complete; \
             {} still queued, with an unknown number behind them",
            grouped(report.unique),
            grouped(report.left)
        )
    } else if report
        .recovery
        .as_ref()
        .is_some_and(|recovery| recovery.stuck > 0)
    {
        "exhausted, the replicas do not always recover".into()
    } else if !report.missing.is_empty() {
        format!("exhausted, {} witnesses missing", report.missing.len())
    } else {
        format!("exhausted, {}", verdicts::counted(slice::from_ref(report)))
    }
}

fn properties_table(verdicts: impl IntoIterator<Item = (&'static str, PropertyVerdict)>) -> String {
    let mut table = Table::new("{:<}  {:<}").with_row(row!("property", "verdict"));
    for (name, verdict) in verdicts {
        table.add_row(row!(name, verdict));
    }
    table.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Correct;
    use katakv_model_actors::Cluster;
    use katakv_model_search::check;
    use katakv_model_search::recoverability::Recoverability;

    #[test]
    fn not_all_holds_if_a_state_is_stuck() {
        let mut report = check::exhaust(Cluster::new(Scope::BASE, &Correct), 1, |_| {});
        assert!(verdict(&report).contains("properties hold"));
        report.recovery = Some(Recoverability {
            states: report.unique,
            stuck: 1,
            timers: 2,
            nearest: None,
        });
        let line = scope(&report);
        assert!(line.contains("1 STUCK  "), "{line}");
        assert!(line.ends_with("do not always recover"), "{line}");
    }

    #[test]
    fn thousands_are_grouped() {
        assert_eq!(grouped(0), "0");
        assert_eq!(grouped(999), "999");
        assert_eq!(grouped(1_234_567), "1,234,567");
    }
}
