//! What the searches must show before a guarantee holds. The worst obligation that is not met decides the exit code.

use super::{GuaranteeReport, Occurrence};
use crate::check::Verdict;
use crate::verdicts::PropertyVerdict;
use katakv_model_actors::scopes::Guarantee;

/// Says why an obligation is not met. `None` if it is met.
type Obligation = fn(&GuaranteeReport<'_>) -> Option<String>;

/// Each obligation, with the verdict if it is not met. Among equal verdicts, the first obligation gives the reason.
const ALL: [(Obligation, Verdict); 9] = [
    (nothing_is_violated, Verdict::Fails),
    (each_scope_shows_its_witnesses, Verdict::Fails),
    (nothing_required_is_impossible, Verdict::Fails),
    (the_bounds_leave_a_failover, Verdict::Fails),
    (each_scope_is_exhausted, Verdict::NotExhausted),
    (the_caller_has_no_caveat, Verdict::NotExhausted),
    (each_second_search_has_ended, Verdict::NotExhausted),
    (each_property_is_exercised, Verdict::NotExhausted),
    (each_scenario_is_searched_for, Verdict::NotExhausted),
];

pub(super) fn worst_unmet(report: &GuaranteeReport<'_>) -> Option<(Verdict, String)> {
    let unmet = ALL
        .iter()
        .filter_map(|(obligation, verdict)| Some((*verdict, obligation(report)?)));
    unmet.min_by_key(|(verdict, _)| std::cmp::Reverse(*verdict))
}

fn nothing_is_violated(report: &GuaranteeReport<'_>) -> Option<String> {
    let violated = report.violated()?;
    let what = match violated.violated.first() {
        Some(property) => format!("“{property}” does not hold"),
        None => "the replicas cannot always recover".to_owned(),
    };
    Some(format!("{what} in {}", violated.scope.name))
}

fn each_scope_shows_its_witnesses(report: &GuaranteeReport<'_>) -> Option<String> {
    let mut exhausted = report.scopes.iter().filter(|it| it.exhausted);
    exhausted.find_map(|it| Some(never_happens_text(it.missing.first()?, it.scope.name)))
}

fn nothing_required_is_impossible(report: &GuaranteeReport<'_>) -> Option<String> {
    let (name, scope) = *report.impossible.first()?;
    let mut why = never_happens_text(name, scope);
    if report.scopes.iter().all(|it| it.scope.name != scope) {
        why += " in a separate search with that scope's built-in bounds";
    }
    Some(why)
}

fn never_happens_text(name: &str, scope: &str) -> String {
    format!("“{name}” must happen in {scope}, and never does")
}

fn the_bounds_leave_a_failover(report: &GuaranteeReport<'_>) -> Option<String> {
    (!report.lost_failovers.is_empty() && report.has_no_failover()).then(|| {
        format!(
            "“{}” must happen in some scope, but your bounds have removed every failover",
            Guarantee::FAILOVER
        )
    })
}

fn each_scope_is_exhausted(report: &GuaranteeReport<'_>) -> Option<String> {
    let stopped = report.scopes.iter().find(|it| !it.exhausted)?;
    Some(format!("{} was not exhausted", stopped.scope.name))
}

fn the_caller_has_no_caveat(report: &GuaranteeReport<'_>) -> Option<String> {
    report.caveat.map(str::to_owned)
}

fn each_second_search_has_ended(report: &GuaranteeReport<'_>) -> Option<String> {
    let (name, scope) = report.undecided.first()?;
    Some(format!(
        "“{name}” never happens with your bounds, and a limit has stopped the search for it with the built-in \
         bounds of {scope}; raise --seconds or --memory-mib"
    ))
}

fn each_property_is_exercised(report: &GuaranteeReport<'_>) -> Option<String> {
    let mut properties = report.properties.iter();
    let (name, _) = properties.find(|(_, verdict)| *verdict != PropertyVerdict::Holds)?;
    Some(format!("“{name}” was not exercised"))
}

fn each_scenario_is_searched_for(report: &GuaranteeReport<'_>) -> Option<String> {
    let mut scenarios = report.scenarios.iter();
    let (open, _) =
        scenarios.find(|(it, found)| *found == Occurrence::NotSearched && report.is_searched(it.scope))?;
    Some(format!("“{}” was not searched for", open.name))
}
