//! Something that is true or false at a moment of a run. `katakv-model` makes conditions from expressions.

use katakv_core::NodeId;
use katakv_model_lib::{Action, Scope, State, System};
use std::fmt;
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

    /// Switches off the reductions that would hide something from it.
    fn fit(&self, _scope: &mut Scope) {}

    /// A part of it that no evaluation has needed so far.
    fn never_applied(&self) -> Option<&str> {
        None
    }
}
