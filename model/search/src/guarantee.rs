//! The verdict on the safety of a guarantee. `katakv-model check` and the conformance suite both take it from here.

use crate::check::{ScopeReport, Verdict};
use crate::find::{self, Answer};
use crate::reached::Reached;
use crate::scenarios::{self, Scenario};
use crate::verdicts::PropertyVerdict;
use katakv_model_lib::scopes::Guarantee;
use katakv_model_lib::{DynRules, System};

/// What is known of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occurrence {
    /// The scope has a run of the scenario.
    Occurs,
    /// No path of the scope is a run of the scenario.
    Missing,
    /// The scenario's scope was left out, or was not searched completely.
    NotSearched,
}

/// What the searches of a guarantee's scopes have shown.
pub struct GuaranteeReport<'a> {
    /// The guarantee.
    pub guarantee: &'a Guarantee,
    /// The results of the guarantee's scopes.
    pub scopes: Vec<&'a ScopeReport>,
    /// What the searches have reached, if the caller has recorded that.
    pub reached: &'a [Reached],
    /// The properties that state the guarantee.
    pub properties: Vec<(&'static str, PropertyVerdict)>,
    /// The scenarios that were required.
    pub scenarios: Vec<(&'static Scenario, Occurrence)>,
    /// The caller's reason, if it has one, why even a clean result would not show the guarantee.
    pub caveat: Option<&'static str>,
    /// Whether the searches took only the steps that `--only` allows.
    pub is_restricted: bool,
}

impl<'a> GuaranteeReport<'a> {
    /// Judges `guarantee` by those of `reports` that are of its scopes. No scenario is required yet.
    pub fn new(guarantee: &'a Guarantee, reports: &'a [ScopeReport]) -> GuaranteeReport<'a> {
        let scopes = Vec::from_iter(reports.iter().filter(|report| guarantee.has(&report.scope)));
        let verdict = |name: &&'static str| (*name, PropertyVerdict::among(name, &scopes));
        GuaranteeReport {
            guarantee,
            properties: guarantee.properties.iter().map(verdict).collect(),
            scopes,
            scenarios: Vec::new(),
            reached: &[],
            caveat: None,
            is_restricted: false,
        }
    }

    /// Also requires the guarantee's scenarios, and searches for them under `rules`.
    pub fn with_scenarios(mut self, rules: &'static DynRules) -> GuaranteeReport<'a> {
        for scenario in scenarios::of(self.guarantee.name) {
            let mut exhausted = self.scopes.iter().filter(|report| report.exhausted);
            let report = exhausted.find(|report| report.scope.root_name() == scenario.scope);
            let occurrence = match report.map(|it| find::scenario(System::new(it.scope, rules), scenario)) {
                Some(Answer::Found(_)) => Occurrence::Occurs,
                Some(Answer::Unreachable(_)) => Occurrence::Missing,
                Some(Answer::NotExhausted(_)) | None => Occurrence::NotSearched,
            };
            self.scenarios.push((scenario, occurrence));
        }
        self
    }

    /// The first scope in which a built-in property is violated, or from which the replicas cannot recover.
    pub fn violated(&self) -> Option<&'a ScopeReport> {
        self.scopes
            .iter()
            .copied()
            .find(|report| report.counterexample.is_some())
    }

    /// The scopes that were made for a failover, and have none with the user's bounds.
    fn without_failover(&self) -> impl Iterator<Item = &'a ScopeReport> {
        self.scopes.iter().copied().filter(|it| {
            it.exhausted
                && it.scope.shows.contains(&Guarantee::FAILOVER)
                && !it.shown.contains(&Guarantee::FAILOVER)
        })
    }

    /// What the searches have not covered, because the user has narrowed them.
    pub fn left_out(&self) -> Vec<String> {
        let mut parts = Vec::new();
        if self.is_restricted {
            parts.push(
                "the paths that --only excludes, which may be all failovers, and the scenarios".to_owned(),
            );
        }
        let is_searched = |name: &&str| self.scopes.iter().any(|it| it.scope.root_name() == *name);
        let skipped = Vec::from_iter(
            self.guarantee
                .scopes
                .iter()
                .copied()
                .filter(|it| !is_searched(it)),
        );
        let steady = Vec::from_iter(self.without_failover().map(|it| it.scope.root_name()));
        for (what, scopes) in [("all of", skipped), ("the failover in", steady)] {
            parts.extend((!scopes.is_empty()).then(|| format!("{what} {}", scopes.join(", "))));
        }
        let absent = self
            .scenarios
            .iter()
            .filter(|(_, found)| *found != Occurrence::Occurs);
        parts.extend(absent.map(|(scenario, _)| format!("the scenario “{}”", scenario.name)));
        parts
    }

    /// The verdict that decides the exit code.
    pub fn verdict(&self) -> Verdict {
        self.objection().map_or(Verdict::Holds, |(verdict, _)| verdict)
    }

    /// The gravest reason why the guarantee does not hold, or is not shown. `None` if it holds.
    pub fn objection(&self) -> Option<(Verdict, String)> {
        if let Some(report) = self.violated() {
            let what = match report.violated.first() {
                Some(property) => format!("“{property}” does not hold"),
                None => "the replicas cannot always recover".to_owned(),
            };
            return Some((Verdict::Fails, format!("{what} in {}", report.scope.name)));
        }
        // A scenario must occur only with its scope's own bounds. With other bounds, its search must still end.
        let scenario = |wanted| {
            let is_required = |it: &Scenario| {
                self.scopes.iter().any(|report| match wanted {
                    Occurrence::NotSearched => report.scope.root_name() == it.scope,
                    _ => report.scope.name == it.scope,
                })
            };
            self.scenarios
                .iter()
                .find(|(it, found)| *found == wanted && is_required(it))
                .map(|(it, _)| *it)
        };
        let never = |name, scope| {
            Some((
                Verdict::Fails,
                format!("“{name}” must happen in {scope}, and never does"),
            ))
        };
        if let Some(report) = self
            .scopes
            .iter()
            .find(|report| report.exhausted && !report.missing.is_empty())
        {
            return never(report.missing[0], report.scope.name);
        }
        if let Some(missing) = scenario(Occurrence::Missing) {
            return never(missing.name, missing.scope);
        }
        let may_fail_over = |it: &&ScopeReport| !it.exhausted || it.shown.contains(&Guarantee::FAILOVER);
        if self.without_failover().next().is_some() && !self.scopes.iter().any(may_fail_over) {
            return never(Guarantee::FAILOVER, "some scope");
        }
        let why = if let Some(report) = self.scopes.iter().find(|report| !report.exhausted) {
            format!("{} was not exhausted", report.scope.name)
        } else if let Some(caveat) = self.caveat {
            caveat.to_owned()
        } else if let Some((name, _)) = self
            .properties
            .iter()
            .find(|(_, it)| *it != PropertyVerdict::Holds)
        {
            format!("“{name}” was not exercised")
        } else {
            format!(
                "“{}” was not searched for",
                scenario(Occurrence::NotSearched)?.name
            )
        };
        Some((Verdict::NotExhausted, why))
    }
}
