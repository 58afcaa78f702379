//! Renders the results of `check` as text, as JSON, and as test cases for CI systems. All three have the same
//! verdict.

use crate::cli::output::Path;
use katakv_model_mutants::Mutant;
use katakv_model_process::text::grouped;
use katakv_model_search::check::{ScopeReport, Verdict};
use katakv_model_search::guarantee::GuaranteeReport;
use katakv_model_search::own::Outcome;
use katakv_model_search::reached::Reached;
use katakv_model_ui::junit::{self, Case};
use katakv_model_ui::{guarantee, json, outcomes, reached, table};
use serde_json::{Value, json};

pub(super) struct Results<'a> {
    pub(super) reports: &'a [ScopeReport],
    /// How much of its budgets each search has used, in the order of `reports`.
    pub(super) reached: &'a [Reached],
    pub(super) guarantees: Vec<GuaranteeReport<'a>>,
    /// The user's own properties: first those of `--always`, then those of `--eventually`.
    pub(super) outcomes: &'a [Outcome],
    /// How many of the outcomes are of `--always`.
    pub(super) always: usize,
    /// The path of each report that [`Results::indexes_with_paths`] names.
    pub(super) violations: &'a [Path],
    /// The missing witness, and the path that comes nearest to it. Set only if no other path shows what is
    /// wrong.
    pub(super) miss: Option<&'a (String, Path)>,
    /// The constraints of `--only` and `--from`, as the end of a sentence.
    pub(super) restriction: String,
    pub(super) unused_bounds: Vec<String>,
    /// A sentence for each scope whose counterexample may not be the shortest.
    pub(super) long_paths: Vec<String>,
    /// A hint about an expression that may not mean what the user expects.
    pub(super) hint: Option<String>,
    pub(super) mutant: Option<&'static Mutant>,
    /// The sentence to print if the search had a mutant that never changed anything.
    pub(super) never_triggered: Option<String>,
}

impl Results<'_> {
    /// The indexes of the reports that have a path. Violations come first. Then come the paths that leave the
    /// proved protocol, shortest first.
    pub(super) fn indexes_with_paths(reports: &[ScopeReport]) -> Vec<usize> {
        let mut places = Vec::from_iter((0..reports.len()).filter(|place| reports[*place].path().is_some()));
        places.sort_by_key(|place| {
            let report = &reports[*place];
            let departure = report.path().filter(|_| report.counterexample.is_none());
            departure.map(|path| path.steps.len())
        });
        places
    }

    pub(super) fn all_verdicts(&self) -> Vec<Verdict> {
        let scopes = self.reports.iter().map(|report| self.verdict_on_scope(report));
        scopes
            .chain(
                self.outcomes
                    .iter()
                    .map(|outcome| self.verdict_on_own_property(outcome)),
            )
            .chain(self.guarantees.iter().map(GuaranteeReport::verdict))
            .collect()
    }

    fn verdict(&self) -> Verdict {
        Verdict::worst(self.all_verdicts())
    }

    /// The verdict on a user's property. It can hold only if at least one scope has exercised the property.
    fn verdict_on_own_property(&self, outcome: &Outcome) -> Verdict {
        let mut in_all_scopes = self.outcomes.iter().filter(|it| it.property == outcome.property);
        if in_all_scopes.any(|it| it.is_exercised) {
            outcome.verdict
        } else {
            outcome.verdict.max(Verdict::NotExhausted)
        }
    }

    fn verdict_on_scope(&self, report: &ScopeReport) -> Verdict {
        match report.verdict() {
            Verdict::Holds if self.never_triggered.is_some() => Verdict::NotExhausted,
            verdict => verdict,
        }
    }

    /// Renders the results as text. The paths come last, so that the text is a valid trace file. A brief text
    /// has at most one path for each guarantee.
    pub(super) fn text(&self, is_brief: bool, is_verbose: bool) -> String {
        let summary = if is_verbose {
            table::scopes_summary
        } else {
            table::short_summary
        };
        let mut blocks = Vec::from_iter((!is_brief).then(|| summary(self.reports)));
        if !is_brief && !self.guarantees.is_empty() {
            let bounds = |it: &ScopeReport| format!("{} has {}\n", it.scope.name, it.scope.bounds());
            blocks.push(self.reports.iter().map(bounds).collect());
        }
        blocks.extend((!is_brief).then(|| self.reached.iter().map(reached::line).collect()));
        blocks.extend(self.guarantees.iter().map(guarantee::text));
        let restricted = self.restriction.strip_prefix(',').map(|restriction| {
            format!("The search was restricted: these verdicts apply{restriction}. No witness was required")
        });
        let remarks = restricted
            .iter()
            .chain(&self.unused_bounds)
            .chain(&self.hint)
            .chain(&self.never_triggered)
            .chain(&self.long_paths);
        blocks.extend(remarks.map(|remark| format!("{remark}.\n")));
        // A guarantee and the user's own properties end with verdicts of their own.
        if self.verdict() == Verdict::Holds && self.guarantees.is_empty() && self.outcomes.is_empty() {
            let states = grouped(self.reports.iter().map(|report| report.unique).sum());
            blocks.push(format!("No property is violated in any of {states} states.\n"));
        }
        if let Some(Mutant {
            name,
            scope,
            caught_by,
            ..
        }) = self.mutant
            && self.verdict() == Verdict::Holds
        {
            let check = caught_by.name();
            blocks.push(format!(
                "The mutant {name} survives this search. “{check}” catches it in `{scope}`.\n"
            ));
        }
        let count = if is_brief {
            self.guarantees.len()
        } else {
            usize::MAX
        };
        let paths = Results::indexes_with_paths(self.reports)
            .into_iter()
            .zip(self.violations);
        let paths = String::from_iter(paths.take(count).map(|(place, path)| {
            let title = table::path_title(&self.reports[place]);
            format!("\n{title}\n{}", path.explained.text())
        }));
        let miss = self
            .miss
            .map(|(text, path)| format!("\n{text}\n\n{}", path.explained.text()));
        blocks.join("\n") + &outcomes::text(self.outcomes) + &paths + &miss.unwrap_or_default()
    }

    pub(super) fn json(&self, only: &[String]) -> Value {
        let mut run = json::check_report(self.reports);
        for (index, path) in Results::indexes_with_paths(self.reports)
            .into_iter()
            .zip(self.violations)
        {
            run["scopes"][index]["counterexample"] = json!(path.explained.claimed);
        }
        for (index, report) in self.reports.iter().enumerate() {
            run["scopes"][index]["reached"] = reached::json(&self.reached[index]);
            run["scopes"][index]["verdict"] = json::verdict_text(self.verdict_on_scope(report)).into();
        }
        let (always, eventually) = self.outcomes.split_at(self.always);
        run["always"] = outcomes::json(always);
        run["eventually"] = outcomes::json(eventually);
        run["guarantees"] = self.guarantees.iter().map(guarantee::json).collect();
        let miss = |(text, path): &(String, Path)| json!({"text": text, "trace": path.explained.claimed});
        run["nearest_miss"] = json!(self.miss.map(miss));
        run["never_triggered"] = self.never_triggered.is_some().into();
        run["only"] = json!(only);
        run["unused_bounds"] = json!(self.unused_bounds);
        run["verdict"] = json::verdict_text(self.verdict()).into();
        run
    }

    pub(super) fn cases(&self) -> Vec<Case> {
        let mut cases = junit::of_check(self.reports);
        for (case, report) in cases.iter_mut().zip(self.reports) {
            case.verdict = self.verdict_on_scope(report);
        }
        cases.extend(self.guarantees.iter().map(guarantee::case));
        cases.iter_mut().for_each(|case| case.name += &self.restriction);
        cases.extend(self.outcomes.iter().map(outcomes::case));
        cases
    }
}
