//! What a search of one scope has found.

use crate::coverage;
use crate::random_walks::Walks;
use crate::recoverability::Recoverability;
use crate::verdict::Verdict;
use katakv_model_actors::Scope;
use katakv_model_proof::refinement;
use katakv_model_trace::Trace;

/// The result for one scope.
pub struct ScopeReport {
    /// The scope.
    pub scope: Scope,
    /// States generated, repetitions included.
    pub states: usize,
    /// Unique states: up to renaming, if the scope says so.
    pub unique: usize,
    /// Unique states that were not expanded, because the search ended early.
    pub left: usize,
    /// The longest path.
    pub depth: usize,
    /// How long the search took.
    pub seconds: f64,
    /// The highest resident memory of the process.
    pub memory_mib: u64,
    /// Whether every state of the scope was seen.
    pub exhausted: bool,
    /// The random walks, if the scope is too large for an exhaustive search.
    pub walks: Option<Walks>,
    /// The properties that are violated somewhere.
    pub violated: Vec<&'static str>,
    /// The properties that have applied in some state. The others show nothing in this scope.
    pub exercised: Vec<&'static str>,
    /// The witnesses that the scope must show and did not.
    pub missing: Vec<&'static str>,
    /// The witnesses that were looked for and seen.
    pub shown: Vec<&'static str>,
    /// From which states the replicas can recover, in the scopes that ask for it.
    pub recovery: Option<Recoverability>,
    /// The search's coverage, if the options ask for it.
    pub coverage: Option<coverage::Seen>,
    /// A path to a violation, if there is one: the shortest that is known.
    pub counterexample: Option<Trace>,
    /// Whether the search for a shorter counterexample has given up.
    pub has_long_path: bool,
    /// A path to a step that fails the refinement check. If there is one, all other fields are from a second
    /// search, without that check.
    pub departure: Option<Departure>,
}

/// A step that refines no step of the proved protocol. It may be a bug, or a safe change that is not proved yet.
pub struct Departure {
    /// The shortest known path that ends with such a step.
    pub path: Trace,
    /// What the proved protocol does not allow.
    pub why: String,
}

impl ScopeReport {
    /// Whether every state was seen, every property holds, and no witness is missing.
    pub fn passes(&self) -> bool {
        self.verdict() == Verdict::Holds
    }

    /// The result in one word.
    pub fn verdict(&self) -> Verdict {
        let is_stuck = self.recovery.as_ref().is_some_and(|recovery| recovery.stuck > 0);
        let lacks_witness = self.exhausted && !self.missing.is_empty();
        if !self.violated.is_empty() || is_stuck || lacks_witness || self.departure.is_some() {
            Verdict::Fails
        } else if self.exhausted {
            Verdict::Holds
        } else {
            Verdict::NotExhausted
        }
    }

    /// Whether a limit or Ctrl-C has ended the search, and not a violation.
    pub fn is_cut_off(&self) -> bool {
        !self.exhausted && self.violated.is_empty() && self.counterexample.is_none()
    }

    /// The names of the violated properties, followed by that of the refinement check if it has failed.
    pub fn failed(&self) -> Vec<&'static str> {
        let refinement = self.departure.as_ref().map(|_| refinement::NAME);
        self.violated.iter().copied().chain(refinement).collect()
    }

    /// The counterexample, or else the path that fails the refinement check.
    pub fn path(&self) -> Option<&Trace> {
        let departure = self.departure.as_ref().map(|it| &it.path);
        self.counterexample.as_ref().or(departure)
    }

    /// How many edges are known to refine the proved protocol. This is all edges, or 0 if any edge fails the
    /// check or is not covered by the proof: the proof says nothing about the paths after such an edge.
    pub fn refined_edges(&self) -> usize {
        let holds = self.exercised.contains(&refinement::NAME) && !self.violated.contains(&refinement::NAME);
        if holds { self.states.saturating_sub(1) } else { 0 }
    }

    /// How many edges [`ScopeReport::refined_edges`] does not count.
    pub fn unrefined_edges(&self) -> usize {
        self.states.saturating_sub(1) - self.refined_edges()
    }

    /// The probability that two unique states had the same 64-bit fingerprint, so that the search missed one
    /// of them: the birthday bound.
    pub fn collision_probability(&self) -> f64 {
        let unique = self.unique as f64;
        unique * unique / 2.0 / 2f64.powi(64)
    }
}
