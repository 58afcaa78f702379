//! The verdict on the safety of a guarantee. `katakv-model check` and the conformance suite both take it from here.

mod obligations;

use crate::check::{Departure, ScopeReport, Verdict};
use crate::find::{self, Answer};
use crate::reached::Reached;
use crate::scenarios::{self, Scenario};
use crate::verdicts::PropertyVerdict;
use katakv_model_actors::properties::witnesses;
use katakv_model_actors::scopes::{self, Guarantee};
use katakv_model_actors::{Cluster, DynRules, Scope};

/// Whether the search has found a run of a scenario.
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
    /// The first scope outside the guarantee in which one of the guarantee's properties is violated.
    violated_elsewhere: Option<&'a ScopeReport>,
    /// The scopes that have a failover with their built-in bounds, but not with the user's.
    lost_failovers: Vec<&'static str>,
    /// How many other witnesses occur with the built-in bounds, but not with the user's.
    lost_witnesses: usize,
    /// Each scenario or witness that the protocol lacks even with the built-in bounds, and its scope.
    impossible: Vec<(&'static str, &'static str)>,
    /// Each scenario or witness whose search with the built-in bounds has stopped at a limit, and its scope.
    undecided: Vec<(&'static str, &'static str)>,
}

impl<'a> GuaranteeReport<'a> {
    /// Checks `guarantee` against `reports`. A report counts if it is of one of the guarantee's scopes, or
    /// violates one of its properties. No scenario is required yet.
    pub fn new(guarantee: &'a Guarantee, reports: &'a [ScopeReport]) -> GuaranteeReport<'a> {
        let (scopes, others): (Vec<_>, _) = reports.iter().partition(|it| guarantee.has(&it.scope));
        let refutes = |it: &&ScopeReport| it.violated.iter().any(|name| guarantee.properties.contains(name));
        let violated_elsewhere = others.into_iter().find(refutes);
        let relevant = Vec::from_iter(scopes.iter().copied().chain(violated_elsewhere));
        let verdict = |name: &&'static str| (*name, PropertyVerdict::among(name, &relevant));
        GuaranteeReport {
            guarantee,
            properties: guarantee.properties.iter().map(verdict).collect(),
            scopes,
            scenarios: Vec::new(),
            reached: &[],
            caveat: None,
            is_restricted: false,
            violated_elsewhere,
            lost_failovers: Vec::new(),
            lost_witnesses: 0,
            impossible: Vec::new(),
            undecided: Vec::new(),
        }
    }

    /// Also requires the guarantee's scenarios and witnesses, and searches for them under `rules`.
    ///
    /// A scenario or witness may be missing because of the user's bounds, or because of a bug. To tell which,
    /// a second search looks for it with the scope's built-in bounds.
    pub fn with_scenarios(mut self, rules: &'static DynRules) -> GuaranteeReport<'a> {
        let exhausted = Vec::from_iter(self.scopes.iter().copied().filter(|report| report.exhausted));
        for scenario in scenarios::of(self.guarantee.name) {
            let search = |scope| find::find_scenario(Cluster::new(scope, rules), scenario);
            let report = exhausted.iter().find(|it| it.scope.root_name() == scenario.scope);
            let occurrence = match report.map(|it| (it.scope, search(it.scope))) {
                Some((_, Answer::Found(_))) => Occurrence::Occurs,
                Some((scope, answer @ Answer::Unreachable(_))) => {
                    match scope_with_built_in_bounds(&scope).map_or(answer, search) {
                        Answer::Found(_) => {}
                        Answer::Unreachable(_) => self.impossible.push((scenario.name, scenario.scope)),
                        Answer::NotExhausted(_) => self.undecided.push((scenario.name, scenario.scope)),
                    }
                    Occurrence::Missing
                }
                Some((_, Answer::NotExhausted(_))) | None => Occurrence::NotSearched,
            };
            self.scenarios.push((scenario, occurrence));
        }
        for report in exhausted {
            self.find_witnesses_in_built_in_bounds(report, rules);
        }
        self
    }

    /// If the user has changed the bounds of `report`, searches the built-in bounds for the witnesses that it lacks.
    fn find_witnesses_in_built_in_bounds(&mut self, report: &ScopeReport, rules: &'static DynRules) {
        let Some(own) = scope_with_built_in_bounds(&report.scope) else {
            return;
        };
        for witness in witnesses::all() {
            let is_required = own.shows.contains(&witness.name);
            let is_lacking = match witness.name {
                // Some scopes have a failover without listing this witness.
                Guarantee::FAILOVER => own.epochs > 1 && !self.may_fail_over(report),
                name => is_required && report.scope.shows.contains(&name) && !report.shown.contains(&name),
            };
            if !is_lacking {
                continue;
            }
            match find::witness(&Cluster::new(own, rules), witness, |_| {}) {
                Answer::Unreachable(_) if is_required => self.impossible.push((witness.name, own.name)),
                Answer::Unreachable(_) => {}
                Answer::NotExhausted(_) => self.undecided.push((witness.name, own.name)),
                Answer::Found(_) if witness.name == Guarantee::FAILOVER => self.lost_failovers.push(own.name),
                Answer::Found(_) => self.lost_witnesses += 1,
            }
        }
    }

    /// What the search of one of the guarantee's scopes has reached.
    pub fn reached_in(&self, report: &ScopeReport) -> Option<&'a Reached> {
        self.reached.iter().find(|it| it.scope.name == report.scope.name)
    }

    /// The guarantee's scopes that were not searched, with any bounds.
    pub fn skipped(&self) -> Vec<&'static str> {
        let all = self.guarantee.scope_names();
        all.filter(|name| !self.is_searched(name)).collect()
    }

    fn is_searched(&self, scope: &str) -> bool {
        self.scopes.iter().any(|it| it.scope.root_name() == scope)
    }

    /// False only if the search has shown that the scope has no failover.
    fn may_fail_over(&self, report: &ScopeReport) -> bool {
        !report.exhausted || self.reached_in(report).is_none_or(|it| it.leaders > 1)
    }

    fn has_no_failover(&self) -> bool {
        !self.scopes.iter().any(|it| self.may_fail_over(it))
    }

    /// The first scope in which a built-in property is violated, or from which the replicas cannot recover.
    pub fn violated(&self) -> Option<&'a ScopeReport> {
        self.scopes
            .iter()
            .copied()
            .find(|report| report.counterexample.is_some())
            .or(self.violated_elsewhere)
    }

    /// The shortest path that fails the refinement check, and the report of its scope.
    pub fn departure(&self) -> Option<(&'a ScopeReport, &'a Departure)> {
        let departures = self
            .scopes
            .iter()
            .filter_map(|it| Some((*it, it.departure.as_ref()?)));
        departures.min_by_key(|(_, departure)| departure.path.steps.len())
    }

    /// What the searches have not covered, because the user has narrowed them.
    pub fn left_out(&self) -> Vec<String> {
        let mut parts = Vec::new();
        if self.is_restricted {
            parts.push("the paths that --only excludes, the scenarios and the witnesses".to_owned());
        }
        if self.has_no_failover() {
            parts.push("every failover".to_owned());
        }
        let is_own = |name: &&str| self.guarantee.scopes.contains(name);
        let (own, shared): (Vec<_>, _) = self.skipped().into_iter().partition(is_own);
        for (what, scopes) in [("all of", &own), ("the failover in", &self.lost_failovers)] {
            parts.extend((!scopes.is_empty()).then(|| format!("{what} {}", scopes.join(", "))));
        }
        parts.extend((!shared.is_empty()).then(|| format!("{} of the shared scopes", shared.len())));
        let absent = self
            .scenarios
            .iter()
            .filter(|(_, found)| *found != Occurrence::Occurs);
        parts.extend(absent.map(|(scenario, _)| format!("the scenario “{}”", scenario.name)));
        parts.extend(
            (self.lost_witnesses > 0).then(|| format!("{} of the scopes' witnesses", self.lost_witnesses)),
        );
        parts
    }

    /// The verdict that decides the exit code.
    pub fn verdict(&self) -> Verdict {
        let own = self.why_unmet().map_or(Verdict::Holds, |(verdict, _)| verdict);
        own.max(Verdict::of(self.departure().is_none()))
    }

    /// The most serious reason why the guarantee does not hold, or is not shown. `None` if it holds, even if
    /// a step fails the refinement check.
    pub fn why_unmet(&self) -> Option<(Verdict, String)> {
        obligations::worst_unmet(self)
    }
}

/// The built-in scope that `scope` was made from, with the user's limits. `None` if `scope` has the built-in bounds.
fn scope_with_built_in_bounds(scope: &Scope) -> Option<Scope> {
    let own = scopes::find(scope.root_name()).filter(|own| own.name != scope.name)?;
    Some(Scope {
        stop: scope.stop,
        ..own
    })
}
