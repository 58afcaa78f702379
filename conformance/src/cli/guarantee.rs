//! One guarantee in the main job: its safety and liveness in the model, and a sample of the same graphs on the
//! real code.

use super::main_job::found;
use super::model::{liveness, liveness_summary, text, threads, unless_cut_off};
use super::part::{Part, number};
use super::replay::diverged;
use crate::replay::harness;
use katakv_core::Sound;
use katakv_model_lib::System;
use katakv_model_lib::process::terminal::Progress;
use katakv_model_lib::scopes::Guarantee;
use katakv_model_search::check::{self, ScopeReport, SearchOptions, Verdict};
use katakv_model_search::verdicts::PropertyVerdict;
use katakv_model_search::{random_walks, watchdog};
use katakv_model_show::{json, outcomes};
use katakv_model_trace::Trace;
use serde_json::json;
use std::path::Path;

/// How many of a guarantee's scopes are searched without `--long`. The first scope has the server's settings,
/// and the second has an unordered network.
const SCOPES_SHORT: usize = 2;

/// How many random paths through each scope are replayed. Random paths need no graph in memory.
const PATHS_SHORT: u64 = 30;
const PATHS_LONG: u64 = 1_000;

/// What the main job leaves out of `guarantee`.
pub fn left_out(guarantee: &Guarantee, is_long: bool) -> String {
    let replay = "the replay of all other transitions";
    match &guarantee.scopes[searched(guarantee, is_long).len()..] {
        [] => replay.to_owned(),
        others => format!("{replay}, and the search of {}", others.join(", ")),
    }
}

fn searched(guarantee: &Guarantee, is_long: bool) -> &'static [&'static str] {
    match guarantee.scopes.get(..SCOPES_SHORT) {
        Some(first) if !is_long => first,
        _ => guarantee.scopes,
    }
}

/// Replays random paths through each scope of `guarantee`, on real nodes and the real client.
pub fn replay_sample(guarantee: &Guarantee, is_long: bool, data_dir: &Path) -> anyhow::Result<Part> {
    let mut traces = Vec::new();
    for scope in found(guarantee.scopes) {
        let system = System::new(scope, &Sound);
        for number in 0..if is_long { PATHS_LONG } else { PATHS_SHORT } {
            let steps = random_walks::path(&system, 0, number, usize::MAX);
            traces.push(Trace::new(scope.name, None, steps));
        }
    }
    let coverage = match harness::replay(&traces, data_dir, 1, |_| {}) {
        Ok(coverage) => coverage,
        Err(divergence) => return diverged(None, &traces, &divergence, data_dir, ""),
    };
    let transitions = coverage.edges().values().sum();
    let requests = coverage.client_requests;
    Ok(Part {
        text: String::new(),
        summary: format!(
            "Real nodes match the model in {} transitions of its graphs, and the real client and router in {} \
             requests.",
            number(transitions),
            number(requests)
        ),
        holds: requests > 0,
        json: json!({"traces": traces.len(), "transitions": transitions, "client_requests": requests}),
    })
}

/// Checks safety and liveness exhaustively, and reports them together with the `replayed` sample.
pub fn check(guarantee: &Guarantee, is_long: bool, replayed: Part) -> Part {
    let reports = search(guarantee, is_long);
    let holds = |name: &&str| PropertyVerdict::of(name, &reports) == PropertyVerdict::Holds;
    let is_safe = reports.iter().all(ScopeReport::passes) && guarantee.properties.iter().all(holds);
    let states = number(reports.iter().map(|report| report.unique).sum());
    let safety = if is_safe {
        format!("In the model, safety holds in all {states} states")
    } else {
        format!("Safety is NOT SHOWN after {states} states")
    };
    let live = [liveness(guarantee.liveness)];
    let [outcome] = &live;
    let mut json = json::check_report(&reports);
    json["eventually"] = outcomes::json(&live);
    json["replay"] = replayed.json;
    let part = Part {
        text: text(&reports, false) + &outcomes::text(&live) + &replayed.text,
        summary: format!(
            "{safety}, with one failover: with a server's settings, and on a network that reorders.\n{}\n{}",
            liveness_summary(outcome),
            replayed.summary
        ),
        holds: is_safe && outcome.verdict == Verdict::Holds && replayed.holds,
        json,
    };
    let worst = reports
        .iter()
        .map(ScopeReport::verdict)
        .fold(outcome.verdict, Ord::max);
    unless_cut_off(
        part,
        replayed.holds.then_some(worst),
        watchdog::has_lacked_memory(),
    )
}

/// Searches the scopes of `guarantee` as Stateright actors. Without `--long`, only the scope with the
/// server's settings uses actors. The other uses the plain model, which has the same states and is twice as
/// fast.
fn search(guarantee: &Guarantee, is_long: bool) -> Vec<ScopeReport> {
    let mut progress = Progress::new();
    let mut reports = Vec::new();
    for scope in found(searched(guarantee, is_long)) {
        let options = SearchOptions {
            actors: is_long || reports.is_empty(),
            ..SearchOptions::with_threads(threads())
        };
        reports.push(check::run(scope, options, |stage| {
            progress.show(|| format!("{}: {stage}", scope.name));
        }));
    }
    progress.clear();
    reports
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_lib::scopes::GUARANTEES;
    use katakv_model_show::report::PartResult;

    #[test]
    fn a_guarantee_needs_all_its_checks_and_lack_of_memory_excuses_no_violation() {
        let guarantee = Guarantee {
            scopes: &["client with crashes=0,epochs=1"],
            properties: &[],
            ..GUARANTEES[2]
        };
        let data_dir = crate::temporary_in_memory().unwrap();
        let replayed = || replay_sample(&guarantee, false, data_dir.path()).unwrap();
        let mut part = check(&guarantee, false, replayed());
        assert!(part.holds, "{}", part.text);
        for said in ["\nLiveness holds ", "\nReal nodes match "] {
            assert!(part.summary.contains(said), "{}", part.summary);
        }
        let diverged = Part {
            holds: false,
            ..replayed()
        };
        assert!(!check(&guarantee, false, diverged).holds);
        let unexercised = Guarantee {
            properties: &["linearizable"],
            ..guarantee
        };
        let unexercised = check(&unexercised, false, replayed());
        assert!(!unexercised.holds);
        assert!(
            unexercised.summary.starts_with("Safety is NOT SHOWN"),
            "{}",
            unexercised.summary
        );
        for (worst, lacks, is_trouble) in [
            (Verdict::Fails, true, false),
            (Verdict::NotExhausted, false, false),
            (Verdict::NotExhausted, true, true),
        ] {
            part = unless_cut_off(part, Some(worst), lacks);
            assert_eq!(part.summary.starts_with(PartResult::TROUBLE), is_trouble);
        }
    }
}
