//! One guarantee in the main job: its safety and liveness in the model, and its generated tests on the
//! real code.

use super::model::{self, liveness, liveness_summary, unless_cut_off, worst_of};
use super::part::{Part, number};
use katakv_core::Sound;
use katakv_model_lib::scopes::{Guarantee, Selection};
use katakv_model_search::check::Verdict;
use katakv_model_search::guarantee::GuaranteeReport;
use katakv_model_search::watchdog;
use katakv_model_show::report::Report;
use katakv_model_show::{guarantee as show, json, outcomes};
use serde_json::json;

/// What the main job leaves out of each guarantee.
pub const LEFT_OUT: &str = "the replay of all other transitions";

/// Checks safety and liveness exhaustively, and reports them together with the `replayed` tests.
///
/// `--long` searches every scope as Stateright actors. The short run does so only for the scope with a server's
/// settings, and otherwise uses the plain model, which has the same states and is twice as fast.
pub fn check(guarantee: &Guarantee, is_long: bool, replayed: Part, report: &mut Report) -> Part {
    let scopes = guarantee.all_scopes();
    model::search(&scopes[..1], true, report, false);
    model::search(&scopes[1..], is_long, report, false);
    let safety = GuaranteeReport::new(guarantee, &report.checked).with_scenarios(&Sound);
    let summary = if safety.verdict() == Verdict::Holds {
        format!(
            "In the model, safety holds in all {} states of {} scopes, and its {} scenarios occur.",
            number(safety.scopes.iter().map(|report| report.unique).sum()),
            safety.scopes.len(),
            safety.scenarios.len()
        )
    } else {
        show::conclusion(&safety)
    };
    let live = liveness(guarantee.liveness);
    let worst = safety.verdict().max(worst_of(&live));
    let mut json = json::check_report_of(&safety.scopes);
    json["guarantees"] = json!([show::json(&safety)]);
    json["eventually"] = outcomes::json(&live);
    json["replay"] = replayed.json;
    let path = safety.violated().and_then(model::path).unwrap_or_default();
    let part = Part {
        text: show::text(&safety) + &path + &outcomes::text(&live) + &replayed.text,
        summary: format!("{summary}\n{}\n{}", liveness_summary(&live), replayed.summary),
        holds: worst == Verdict::Holds && replayed.holds,
        json,
    };
    unless_cut_off(
        part,
        replayed.holds.then_some(worst),
        watchdog::has_lacked_memory(),
    )
}

/// The command `check`: the safety of the chosen scopes, and the verdict on each guarantee among them.
pub fn check_selection(selection: &Selection, report: &mut Report, verbose: bool) -> Part {
    let is_brief = selection.has_only_guarantees();
    let mut part = model::check(&selection.scopes, report, verbose && !is_brief);
    if is_brief {
        part.text = report.checked.iter().find_map(model::path).unwrap_or_default();
    }
    let judge = |guarantee: &&'static Guarantee| {
        GuaranteeReport::new(guarantee, &report.checked).with_scenarios(&Sound)
    };
    let guarantees = Vec::from_iter(selection.guarantees.iter().map(judge));
    part.text
        .insert_str(0, &Vec::from_iter(guarantees.iter().map(show::text)).join("\n"));
    part.json["guarantees"] = guarantees.iter().map(show::json).collect();
    let of_scopes = report.checked.iter().map(|scope| scope.verdict());
    let worst = of_scopes
        .chain(guarantees.iter().map(GuaranteeReport::verdict))
        .fold(Verdict::Holds, Ord::max);
    part.json["verdict"] = json::verdict_text(worst).into();
    part.holds = worst == Verdict::Holds;
    part
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::generated;
    use katakv_model_lib::scopes::GUARANTEES;
    use katakv_model_show::report::PartResult;

    #[test]
    fn a_guarantee_needs_all_its_checks_and_lack_of_memory_excuses_no_violation() {
        let guarantee = Guarantee {
            scopes: &["stale-follower"],
            properties: &[],
            ..GUARANTEES[2]
        };
        let data_dir = crate::temporary_in_memory().unwrap();
        let tests = generated::named(Some(&guarantee), "a read passes a stale follower", false).unwrap();
        let replayed = || generated::replay(&tests, data_dir.path()).unwrap();
        let report = &mut Report::default();
        let mut part = check(&guarantee, false, replayed(), report);
        assert!(part.holds, "{}", part.text);
        for said in ["\nLiveness holds ", "\nThe real code matches "] {
            assert!(part.summary.contains(said), "{}", part.summary);
        }
        let diverged = Part {
            holds: false,
            ..replayed()
        };
        assert!(!check(&guarantee, false, diverged, report).holds);
        assert_eq!(report.checked.len(), 1, "no scope is searched twice");
        let unexercised = Guarantee {
            properties: &["linearizable"],
            ..guarantee
        };
        let unexercised = check(&unexercised, false, replayed(), report);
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
            part = unless_cut_off(part, Some(worst), lacks);
            assert_eq!(part.summary.starts_with(PartResult::TROUBLE), is_trouble);
        }
    }
}
