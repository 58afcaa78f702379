//! Conditions: predicates on one moment of a run. `katakv-model` builds them from expressions.

use katakv_core::NodeId;
use katakv_model_actors::cluster::step::Arrival;
use katakv_model_actors::{Action, Cluster, Scope, State};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The time limit for one evaluation if the search has no limit, and for the search for a shorter path.
pub(crate) const EVALUATION_TIMEOUT: Duration = Duration::from_secs(10);

/// A point of a run, with all that a condition can read.
pub struct Moment<'a> {
    /// The scope and the rules.
    pub cluster: &'a Cluster,
    /// The state.
    pub state: &'a State,
    /// The step that has led to `state`.
    pub last: Option<&'a Action>,
    /// The state before that step. In the first state, this equals `state`.
    pub before: &'a State,
    /// The node that stays down for good, in a search for liveness.
    pub away: Option<NodeId>,
    /// Whether the faults have ended since the last step. If so, no node was down yet in `before`.
    pub is_end_of_faults: bool,
    /// The time limit of the evaluation. With `None`, the evaluation always finishes, even after Ctrl-C.
    pub time: Option<Duration>,
}

impl<'a> Moment<'a> {
    /// A moment at which no node stays down.
    pub fn new(cluster: &'a Cluster, state: &'a State, arrival: Arrival<'a>) -> Moment<'a> {
        let (before, last) = arrival.unzip();
        Moment {
            cluster,
            state,
            last,
            before: before.unwrap_or(state),
            away: None,
            is_end_of_faults: false,
            time: Some(crate::watchdog::cap_at_time_limit(EVALUATION_TIMEOUT)),
        }
    }

    /// The moment just before the last step, without the step that has led there.
    pub fn earlier(&self) -> Moment<'a> {
        Moment {
            cluster: self.cluster,
            state: self.before,
            last: None,
            before: self.before,
            away: self.away.filter(|_| !self.is_end_of_faults),
            is_end_of_faults: false,
            time: self.time,
        }
    }
}

/// Why a condition is neither true nor false.
pub enum Trouble {
    /// The evaluation has run out of time, or Ctrl-C was pressed.
    Time,
    /// The condition cannot be evaluated, for this reason.
    Error(String),
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Trouble::Time => "an expression takes too long",
            Trouble::Error(why) => why,
        })
    }
}

/// A predicate on one moment of a run.
pub trait Condition: Send + Sync {
    /// The condition as the user has written it.
    fn text(&self) -> &str;

    /// Evaluates the condition at `moment`.
    fn is_true(&self, moment: &Moment<'_>) -> Result<bool, Trouble>;

    /// Explains the condition's value at `moment`, by the parts that decide it and their values. Call this
    /// only for a moment at which the condition can be evaluated.
    fn why(&self, _moment: &Moment<'_>) -> Option<String> {
        None
    }

    /// A digest of what the condition reads of the last step.
    fn sees_of(&self, _last: Option<&Action>) -> u64 {
        0
    }

    /// Whether the condition reads the state before the last step.
    fn sees_before(&self) -> bool {
        false
    }

    /// Turns off the scope's reductions that could change the condition's value.
    fn fit(&self, _scope: &mut Scope) {}

    /// As [`Condition::fit`], for a condition that is used as an invariant or a constraint. Only steps that
    /// make such a condition false matter, so a reduction may stay on if the condition holds after every step
    /// that the reduction skips.
    fn fit_as_invariant(&self, scope: &mut Scope) {
        self.fit(scope);
    }

    /// A part of the condition that no evaluation has needed so far, if any.
    fn never_applied(&self) -> Option<&str> {
        None
    }
}

/// A function that evaluates an expression at a moment, and returns its value as text.
pub type Shown = Arc<dyn Fn(&Moment<'_>) -> Result<String, Trouble> + Send + Sync>;

/// Parses the expressions that users write. An error says what is wrong with the text.
pub trait Language {
    /// Parses a condition. If `text` is plain words and not an expression, the error suggests one of `names`.
    fn condition(&self, text: &str, names: &[&str]) -> Result<Arc<dyn Condition>, String>;

    /// The condition that is true where `text` is false. Errors quote `text` as it was typed.
    fn negation(&self, text: &str, names: &[&str]) -> Result<Arc<dyn Condition>, String>;

    /// Parses an expression of any type.
    fn value(&self, text: &str) -> Result<Shown, String>;
}
