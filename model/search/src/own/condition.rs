//! Something that is true or false at a moment of a run. `katakv-model` makes conditions from expressions.

use katakv_core::NodeId;
use katakv_model_lib::{Action, Scope, State, System};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// What a condition sees.
pub struct Moment<'a> {
    /// The scope and the rules.
    pub system: &'a System,
    /// The state.
    pub state: &'a State,
    /// The step that has led there.
    pub last: Option<&'a Action>,
    /// The node that stays away for good, in a search for liveness.
    pub away: Option<NodeId>,
    /// How long the evaluation may take.
    pub time: Duration,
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

    /// Switches off the reductions that would hide something from it.
    fn fit(&self, _scope: &mut Scope) {}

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

    /// An expression of any type.
    fn value(&self, text: &str) -> Result<Shown, String>;
}
