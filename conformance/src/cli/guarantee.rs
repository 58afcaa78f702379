//! One guarantee in the main job: its safety and liveness in the model, and its generated tests on the
//! real code.

use super::model::{self, blame_lack_of_memory, liveness, liveness_summary, worst_verdict};
use super::part::{Part, number};
use super::serving::SearchResult;
use katakv_core::Correct;
use katakv_model_actors::scopes::Guarantee;
use katakv_model_search::check::Verdict;
use katakv_model_search::guarantee::GuaranteeReport;
use katakv_model_search::watchdog;
use katakv_model_ui::report::Report;
use katakv_model_ui::{guarantee as show, json, outcomes};
use serde_json::json;
use std::slice;

/// What the main job leaves out of each guarantee.
pub const LEFT_OUT: &str = "the replay of all other transitions";
/// [`LEFT_OUT`] for the last screen, where no sentence about the generated tests precedes it.
pub const LEFT_OUT_EXPLAINED: &str = "on the real code, the model's transitions that no generated test takes";

/// A guarantee's row on the last screen of the main job.
pub struct Verdicts {
    pub name: &'static str,
    pub safety: String,
    pub liveness: String,
    pub tests: String,
}

impl Verdicts {
    /// The row for a guarantee whose checks have ended with an error.
    pub fn unknown(name: &'static str) -> Verdicts {
        let [safety, liveness, tests] = ["NOT CHECKED"; 3].map(str::to_owned);
        Verdicts {
            name,
            safety,
            liveness,
            tests,
        }
    }
}

/// The result of a search in a few words. A search can fail without a violation, if a scenario never occurs.
fn verdict_cell(verdict: Verdict, is_violated: bool, states: &str) -> String {
    match verdict {
        Verdict::Holds => format!("holds in {states} states"),
        _ if is_violated => "VIOLATED".to_owned(),
        _ => "NOT SHOWN".to_owned(),
    }
}

/// Checks safety and liveness exhaustively, and reports them together with the model of the `serving` rules and the
/// `replayed` tests.
pub fn check(
    guarantee: &Guarantee,
    serving: Option<&SearchResult>,
    replayed: Part,
    report: &mut Report,
) -> (Part, Verdicts) {
    model::search(&guarantee.all_scopes(), report, false);
    let safety = GuaranteeReport::new(guarantee, &report.checked).with_scenarios(&Correct);
    let states: usize = safety.scopes.iter().map(|report| report.unique).sum();
    let summary = if safety.verdict() == Verdict::Holds {
        format!(
            "In the model, safety holds in all {} states of {} scopes, and its {} scenarios occur.",
            number(states),
            safety.scopes.len(),
            safety.scenarios.len()
        )
    } else {
        show::conclusion(&safety)
    };
    let live = liveness(guarantee.liveness);
    let of_serving = serving.map_or(Verdict::Holds, SearchResult::verdict);
    let worst = safety.verdict().max(worst_verdict(&live)).max(of_serving);
    let serving_violates = |liveness| serving.is_some_and(|it| it.violates(liveness));
    let all_states = states + serving.map_or(0, |it| it.outcome.states);
    let is_violated = safety.violated().is_some() || serving_violates(false);
    let is_unproved = !is_violated && safety.departure().is_some();
    let verdicts = Verdicts {
        name: guarantee.name,
        safety: match safety.verdict().max(of_serving) {
            _ if is_unproved => "LEAVES THE PROOF".to_owned(),
            verdict => verdict_cell(verdict, is_violated, &number(all_states)),
        },
        liveness: match serving_violates(true) {
            true => verdict_cell(Verdict::Fails, true, ""),
            false => verdict_cell(
                worst_verdict(&live),
                worst_verdict(&live) == Verdict::Fails,
                &model::state_count_text(&live),
            ),
        },
        tests: if replayed.holds {
            format!("{} pass", replayed.brief)
        } else {
            "FAIL".to_owned()
        },
    };
    let mut json = json::check_report_of(&safety.scopes);
    json["guarantees"] = json!([show::json(&safety)]);
    json["eventually"] = outcomes::json(&live);
    json["serving"] = json!(serving.map(SearchResult::json));
    json["replay"] = replayed.json;
    let of_serving = |words: fn(&SearchResult) -> String| serving.map(words).unwrap_or_default();
    let path = failure_path_text(&safety);
    let part = Part {
        text: show::text(&safety)
            + &path
            + &outcomes::text(&live)
            + &of_serving(SearchResult::text)
            + &replayed.text,
        summary: format!(
            "{summary}\n{}\n{}{}",
            liveness_summary(&live),
            of_serving(SearchResult::summary),
            replayed.summary
        ),
        brief: format!(
            "every state of {} scopes, liveness, and {} on the real code",
            safety.scopes.len() + usize::from(serving.is_some()),
            replayed.brief
        ),
        holds: worst == Verdict::Holds && replayed.holds,
        json,
    };
    let worst = replayed.holds.then_some(worst);
    (
        blame_lack_of_memory(part, worst, watchdog::has_lacked_memory()),
        verdicts,
    )
}

/// The path on which the guarantee is violated, or else one that leaves the proof, or one that misses a witness.
fn failure_path_text(safety: &GuaranteeReport<'_>) -> String {
    let scope = safety.violated().or(safety.departure().map(|(scope, _)| scope));
    let miss = || {
        safety
            .scopes
            .iter()
            .find_map(|it| model::nearest_miss_text(slice::from_ref(it)))
    };
    scope.and_then(model::path).or_else(miss).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::generated;
    use katakv_model_actors::scopes::GUARANTEES;
    use katakv_model_policy::Subject;
    use katakv_model_ui::report::PartResult;

    #[test]
    fn a_guarantee_needs_all_its_checks_and_lack_of_memory_excuses_no_violation() {
        let guarantee = Guarantee {
            scopes: &["stale-follower"],
            shared: &[],
            properties: &[],
            ..GUARANTEES[2]
        };
        let data_dir = katakv_simulation::data_dir::temporary_in_memory().unwrap();
        let tests =
            generated::matching_tests(Some(&guarantee), "a read passes a stale follower", false).unwrap();
        let replayed =
            || generated::replay(&tests, generated::RunOptions::default(), data_dir.path()).unwrap();
        let report = &mut Report::default();
        let (mut part, verdicts) = check(&guarantee, None, replayed(), report);
        assert!(verdicts.safety.starts_with("holds in ") && verdicts.liveness.starts_with("holds in "));
        assert_eq!(verdicts.tests, format!("{} tests pass", tests.len()));
        assert!(part.holds, "{}", part.text);
        for said in ["\nLiveness holds ", "\nThe real code matches "] {
            assert!(part.summary.contains(said), "{}", part.summary);
        }
        let diverged = Part {
            holds: false,
            ..replayed()
        };
        let (diverged, of_diverged) = check(&guarantee, None, diverged, report);
        assert!(!diverged.holds);
        assert_eq!(
            [&of_diverged.safety, &of_diverged.tests],
            [&verdicts.safety, "FAIL"]
        );
        assert_eq!(report.checked.len(), 1, "no scope is searched twice");
        for (mutant, safety, liveness) in [
            ("suspect-follower-serves", "VIOLATED", &*verdicts.liveness),
            ("unreadable-leader-stays", "NOT SHOWN", "VIOLATED"),
        ] {
            let subject = Subject::Replica;
            let outcome = subject.check(Some(mutant), &mut |_| {});
            let (part, row) = check(
                &guarantee,
                Some(&SearchResult { subject, outcome }),
                replayed(),
                report,
            );
            assert_eq!([&row.safety, &row.liveness], [safety, liveness]);
            assert!(!part.holds && part.text.contains("serving replica --explore"));
        }
        let unexercised = Guarantee {
            properties: &["linearizable"],
            ..guarantee
        };
        let (unexercised, verdicts) = check(&unexercised, None, replayed(), report);
        assert_eq!(verdicts.safety, "NOT SHOWN");
        assert!(!unexercised.holds);
        assert!(
            unexercised
                .summary
                .contains("NOT SHOWN: “linearizable” was not exercised"),
            "{}",
            unexercised.summary
        );
        for (worst, lacks, is_trouble) in [
            (Verdict::Fails, true, false),
            (Verdict::NotExhausted, false, false),
            (Verdict::NotExhausted, true, true),
        ] {
            part = blame_lack_of_memory(part, Some(worst), lacks);
            assert_eq!(part.summary.starts_with(PartResult::TROUBLE), is_trouble);
        }
    }
}
