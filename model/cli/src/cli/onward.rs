//! The flag `--from`, which begins a search at the end of a trace.

use super::scope_args::Limits;
use super::{USAGE, error};
use katakv_core::Correct;
use katakv_model_actors::{Action, Scope, scopes};
use katakv_model_mutants as mutants;
use katakv_model_mutants::Mutant;
use katakv_model_search::own::onward;
use katakv_model_trace::Trace;
use katakv_model_ui::trace_source::{self, SourceError};
use std::process::ExitCode;

/// The trace after which a search begins, if there is one, and the rules of the search.
pub(super) struct Prefix {
    trace: Option<Trace>,
    /// The scope of the trace, with its original budgets.
    scope: Option<Scope>,
    /// The mutant that the user has named, or else that of the trace.
    pub(super) mutant: Option<&'static Mutant>,
}

impl Prefix {
    /// Loads the trace that `from` names: the first trace of a file, or the counterexample of a mutant.
    pub(super) fn new(from: Option<&str>, mutant: Option<&str>, limits: &Limits) -> Result<Prefix, ExitCode> {
        let read = |name| limits.load(name, || trace_source::with_claim(name, None, 0));
        let claimed = from.map(read).transpose();
        let mut claimed = claimed.map_err(|problem| match problem {
            SourceError::NoWitness(scope) => error(
                USAGE,
                format_args!("--from: {scope} is a scope. Name a trace, which `find -o FILE` writes"),
            ),
            other => error(USAGE, format_args!("--from: {other}")),
        })?;
        // If `--from` names a mutant, continue with the budgets of the mutant's scope. The scope stored in a
        // liveness counterexample allows far more timeouts.
        let searched = from
            .and_then(mutants::find)
            .and_then(|mutant| scopes::find(mutant.scope));
        if let Some((claimed, searched)) = claimed.as_mut().zip(searched) {
            onward::keep_budgets(claimed, &searched);
        }
        let scope = claimed.as_ref().map(onward::original_scope).transpose();
        let scope = scope.map_err(|problem| error(USAGE, format_args!("--from: {problem}")))?;
        let trace = claimed.map(|claimed| claimed.trace);
        let mutant = mutant.or(trace.as_ref().and_then(|trace| trace.mutant.as_deref()));
        let mutant = mutant.map(super::mutant).transpose()?;
        Ok(Prefix { trace, scope, mutant })
    }

    /// The scope of the trace, with its original budgets.
    pub(super) fn original_scope(&self) -> Option<Scope> {
        self.scope
    }

    /// The name of the scope of the trace.
    pub(super) fn scope_name(&self) -> Option<&str> {
        Some(self.scope?.name)
    }

    /// The steps with which every path begins.
    pub(super) fn steps(&self) -> Vec<Action> {
        self.trace
            .as_ref()
            .map_or(Vec::new(), |trace| trace.steps.clone())
    }

    /// Returns `scope` with budgets that count from the end of the trace.
    pub(super) fn scope(&self, scope: Scope) -> Result<Scope, ExitCode> {
        self.with_raised_budgets(scope)
            .map_err(|problem| error(USAGE, problem))
    }

    /// Like [`Prefix::scope`], but returns `scope` unchanged if it cannot follow the trace.
    pub(super) fn as_searched(&self, scope: Scope) -> Scope {
        self.with_raised_budgets(scope).unwrap_or(scope)
    }

    fn with_raised_budgets(&self, scope: Scope) -> Result<Scope, String> {
        let Some(trace) = &self.trace else {
            return Ok(scope);
        };
        let rules = self.mutant.map_or(&Correct as _, |mutant| mutant.rules);
        onward::scope_after(trace, scope, rules)
    }
}
