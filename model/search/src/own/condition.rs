//! Something that is true or false at a moment of a run. `katakv-model` makes conditions from expressions.

use katakv_core::NodeId;
use katakv_model_actors::cluster::step::Arrival;
use katakv_model_actors::{Action, Cluster, Scope, State};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// How long one evaluation may take where the search has no limit, and how long a shorter path is looked for.
pub(crate) const EVALUATION_TIMEOUT: Duration = Duration::from_secs(10);

/// What a condition sees.
pub struct Moment<'a> {
    /// The scope and the rules.
    pub cluster: &'a Cluster,
    /// The state.
    pub state: &'a State,
    /// The step that has led there.
    pub last: Option<&'a Action>,
    /// The state before that step. The first state is its own.
    pub before: &'a State,
    /// The node that stays away for good, in a search for liveness.
    pub away: Option<NodeId>,
    /// Whether the faults have ended since the last step. Then no node was away in `before`.
    pub is_end_of_faults: bool,
    /// How long the evaluation may take. With `None` it must finish, so Ctrl-C does not end it either.
    pub time: Option<Duration>,
}

impl<'a> Moment<'a> {
    /// A moment at which no node stays away.
    pub fn new(cluster: &'a Cluster, state: &'a State, arrival: Arrival<'a>) -> Moment<'a> {
        let (before, last) = arrival.unzip();
        Moment {
            cluster,
            state,
            last,
            before: before.unwrap_or(state),
            away: None,
            is_end_of_faults: false,
            time: Some(crate::watchdog::shortened(EVALUATION_TIMEOUT)),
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
    /// Its time is over, or Ctrl-C was pressed.
    Time,
    /// It cannot be evaluated, for this reason.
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

/// Something that is true or false at a moment of a run.
pub trait Condition: Send + Sync {
    /// As the user has written it.
    fn text(&self) -> &str;

    /// Evaluates it.
    fn is_true(&self, moment: &Moment<'_>) -> Result<bool, Trouble>;

    /// The parts that make it as true or as false as it is, with their values. Only for a moment at which it can be evaluated.
    fn why(&self, _moment: &Moment<'_>) -> Option<String> {
        None
    }

    /// A digest of what it can see of the last step.
    fn sees_of(&self, _last: Option<&Action>) -> u64 {
        0
    }

    /// Whether it can see the state before the last step.
    fn sees_before(&self) -> bool {
        false
    }

    /// Switches off the reductions that would hide something from it.
    fn fit(&self, _scope: &mut Scope) {}

    /// As [`Condition::fit`], for a condition that is used as an invariant or a constraint. Only steps that
    /// make such a condition false matter, so a reduction may stay on if the condition holds after every step
    /// that the reduction skips.
    fn fit_as_invariant(&self, scope: &mut Scope) {
        self.fit(scope);
    }

    /// A part of it that no evaluation has needed so far.
    fn never_applied(&self) -> Option<&str> {
        None
    }
}

/// Something whose value at a moment is shown, as text.
pub type Shown = Arc<dyn Fn(&Moment<'_>) -> Result<String, Trouble> + Send + Sync>;

/// Reads what users write. An error says what is wrong with the text.
pub trait Language {
    /// If `text` is words and no expression, the error suggests one of `names`.
    fn condition(&self, text: &str, names: &[&str]) -> Result<Arc<dyn Condition>, String>;

    /// The condition that is true where `text` is false. Errors quote `text` as it was typed.
    fn negation(&self, text: &str, names: &[&str]) -> Result<Arc<dyn Condition>, String>;

    /// An expression of any type.
    fn value(&self, text: &str) -> Result<Shown, String>;
}
