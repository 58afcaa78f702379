//! A user's own properties and constraints. They watch a [`Cluster`], so every search of that cluster has
//! them.
//!
//! A step that makes a constraint false is not taken. A state is flagged if a property is false in it or
//! cannot be evaluated. A search ends at a flagged state, as at any violation. [`Own::violated`] then reports
//! the cause.

mod condition;
pub mod onward;

pub(crate) use condition::EVALUATION_TIMEOUT;
pub use condition::{Condition, Language, Moment, Shown, Trouble};

use crate::verdict::Verdict;
use katakv_model_actors::cluster::observed::Watcher;
use katakv_model_actors::cluster::step::Arrival;
use katakv_model_actors::{Action, Cluster, Scope, State};
use katakv_model_trace::{Claimed, Trace};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use web_time::Instant;

/// What a user adds to a search.
#[derive(Clone, Default)]
pub struct Own {
    /// What must be true in every state.
    pub always: Vec<Arc<dyn Condition>>,
    /// The search enters only states in which all of these are true.
    pub only: Vec<Arc<dyn Condition>>,
    /// The search begins after these steps.
    pub from: Vec<Action>,
}

/// No properties, no constraints, and no steps before the search.
pub static NONE: Own = Own {
    always: Vec::new(),
    only: Vec::new(),
    from: Vec::new(),
};

/// What is known of one property in one scope.
pub struct Outcome {
    /// The property's name or expression.
    pub property: String,
    /// A name for the outcome, made of the property and the scope.
    pub name: String,
    /// The verdict. It may be `Holds` although the property was not exercised.
    pub verdict: Verdict,
    /// Whether each of the property's conditions has applied in some state.
    pub is_exercised: bool,
    /// The verdict in words.
    pub text: String,
    /// A counterexample if the verdict is `Fails`. Otherwise a run that could not be decided, if any.
    pub path: Option<Claimed>,
    /// `path` as text.
    pub path_text: String,
    /// Unique states.
    pub unique: usize,
    /// How long the search took.
    pub seconds: f64,
}

impl Outcome {
    /// The path, if the property is violated on it.
    pub fn counterexample(&self) -> Option<&Claimed> {
        self.path.as_ref().filter(|_| self.verdict == Verdict::Fails)
    }

    /// The verdict in words, followed by the path.
    pub fn with_path(&self) -> String {
        format!("{}\n{}", self.text, self.path_text).trim_end().to_owned()
    }
}

/// The initial value of [`Outcome::path_text`]. A caller that can evaluate the claim replaces it by a text
/// that explains the violation.
pub(crate) fn path_text(path: Option<&Claimed>) -> String {
    let text = path.and_then(|path| path.printed(&[], &[]).ok());
    text.unwrap_or_default()
}

impl Own {
    /// A copy without the properties in `always`.
    pub fn constraints(&self) -> Own {
        Own {
            always: Vec::new(),
            ..self.clone()
        }
    }

    /// A part of a property that no evaluation has needed so far. That property is not exercised.
    pub fn never_applied(&self) -> Option<&str> {
        self.always.iter().find_map(|property| property.never_applied())
    }

    /// Describes the constraints, as words that can end a sentence about states. Empty if there are none.
    pub fn restriction(&self) -> String {
        let texts = Vec::from_iter(self.only.iter().map(|only| format!("`{}`", only.text())));
        let steps = self.from.len();
        let only = texts.join(" and ");
        match (steps, texts.len()) {
            (0, 0) => String::new(),
            (0, _) => format!(", only on paths where {only}"),
            (_, 0) => format!(", only on paths that begin with the {steps} steps of the trace"),
            _ => format!(
                ", only on paths that begin with the {steps} steps of the trace, and where {only} after them"
            ),
        }
    }

    /// `scope` without the reductions that these conditions would make unsound, and without the requirements,
    /// such as witnesses, that they could prevent.
    pub fn fit(&self, mut scope: Scope) -> Scope {
        for condition in self.always.iter().chain(&self.only) {
            condition.fit_as_invariant(&mut scope);
        }
        if !self.only.is_empty() {
            (scope.shows, scope.recoverability) = (&[], false);
        }
        if !self.from.is_empty() {
            scope.shows = &[];
        }
        scope
    }

    /// Makes every search of `cluster` evaluate the conditions. `time` limits how long all evaluations may go
    /// on.
    ///
    /// # Errors
    /// Which step of [`Own::from`] is not possible.
    pub fn watch(&self, mut cluster: Cluster, time: Option<Duration>) -> Result<Cluster, String> {
        cluster.scope = self.fit(cluster.scope);
        if !self.from.is_empty() {
            onward::set_prefix(&mut cluster, &self.from).map_err(|step| {
                format!(
                    "step {step} of the trace is not possible in the scope {}",
                    cluster.scope.name
                )
            })?;
        }
        if self.always.len() + self.only.len() > 0 {
            cluster.watchers.push(Box::new(ConditionWatcher {
                own: self.clone(),
                started: Instant::now(),
                time,
            }));
        }
        Ok(cluster)
    }

    /// The index of the first property in `always` that is false in `state`.
    ///
    /// # Errors
    /// A sentence, if a condition cannot be evaluated there, or a constraint is false.
    pub fn violated_in(
        &self,
        cluster: &Cluster,
        state: &State,
        arrival: Arrival<'_>,
    ) -> Result<Option<usize>, String> {
        let symmetry = self.fit(cluster.scope).symmetry;
        let as_searched = |state: &State| {
            let mut state = state.clone();
            state.update_digest(symmetry);
            state
        };
        let state = as_searched(state);
        let (before, last) = arrival.unzip();
        let before = before.map(as_searched);
        let moment = Moment::new(cluster, &state, before.as_ref().zip(last));
        match first_false(&self.only, &moment).map_err(|trouble| trouble.to_string())? {
            Some(only) => Err(format!(
                "`--only` leaves no state: `{}` is false",
                self.only[only].text()
            )),
            None => first_false(&self.always, &moment).map_err(|trouble| trouble.to_string()),
        }
    }

    /// Like [`Own::violated_in`], at the end of a path that a search of `cluster` has taken. An error
    /// includes the path.
    pub fn violated(&self, cluster: &Cluster, path: &Trace) -> Result<Option<usize>, String> {
        let states = path.replay(cluster).map_err(|error| error.to_string())?;
        let (end, earlier) = states.split_last().expect("there is the initial state");
        let mut own = self.clone();
        if !self.from.is_empty() && path.steps == cluster.prefix {
            own.only.clear();
        }
        let violated = own.violated_in(cluster, end, earlier.last().zip(path.steps.last()));
        violated.map_err(|why| error_with_path(&why, path))
    }
}

/// The error `why`, followed by the path to the state in which it occurs.
pub(crate) fn error_with_path(why: &str, path: &Trace) -> String {
    let place = if path.steps.is_empty() {
        "in the first state"
    } else {
        "at the end of this path"
    };
    format!(
        "{why}, {place}:\n{}",
        path.with_violations().unwrap_or_default().trim_end()
    )
}

fn first_false(conditions: &[Arc<dyn Condition>], moment: &Moment<'_>) -> Result<Option<usize>, Trouble> {
    for (number, condition) in conditions.iter().enumerate() {
        if !condition.is_true(moment)? {
            return Ok(Some(number));
        }
    }
    Ok(None)
}

struct ConditionWatcher {
    own: Own,
    started: Instant,
    time: Option<Duration>,
}

impl Watcher for ConditionWatcher {
    /// The constraints do not apply to the steps of a prefix.
    fn begins(&self, cluster: &Cluster, state: &mut State, arrival: Arrival<'_>) {
        let only = if arrival.is_some() {
            &[]
        } else {
            &self.own.only[..]
        };
        self.check(only, cluster, state, arrival);
    }

    fn admits(&self, cluster: &Cluster, state: &mut State, arrival: Arrival<'_>) -> bool {
        self.check(&self.own.only, cluster, state, arrival)
    }
}

impl ConditionWatcher {
    fn check(
        &self,
        only: &[Arc<dyn Condition>],
        cluster: &Cluster,
        state: &mut State,
        arrival: Arrival<'_>,
    ) -> bool {
        let mut moment = Moment::new(cluster, state, arrival);
        if cluster.observed.has_ended.load(Ordering::Relaxed) {
            moment.time = None;
        } else if let Some(time) = self.time {
            moment.time = Some(time.saturating_sub(self.started.elapsed()));
        }
        let violated = match first_false(only, &moment) {
            Ok(None) => first_false(&self.own.always, &moment),
            Ok(Some(_)) if arrival.is_some() => return false,
            // A constraint that excludes the first state is an error.
            other => other,
        };
        match violated {
            Ok(None) => {}
            Ok(Some(_)) | Err(Trouble::Error(_)) => state.flag(),
            Err(Trouble::Time) => {
                cluster.observed.has_gaps.store(true, Ordering::Relaxed);
                return false;
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shrink;
    use katakv_core::{Correct, NodeId, Timer};

    struct NoSync;

    impl Condition for NoSync {
        fn text(&self) -> &str {
            "no sync"
        }

        fn is_true(&self, moment: &Moment<'_>) -> Result<bool, Trouble> {
            Ok(!matches!(moment.last, Some(Action::Sync { .. })))
        }
    }

    #[test]
    fn a_shrunk_path_has_only_possible_steps_and_ends_at_the_violation() {
        let own = Own {
            always: vec![Arc::new(NoSync)],
            ..Own::default()
        };
        let cluster = own.watch(Cluster::new(Scope::BASE, &Correct), None).unwrap();
        let node = NodeId(0);
        let steps = [
            Action::Timeout {
                node,
                timer: Timer::Election,
            },
            Action::Sync { node },
        ];
        let path = [1, 0, 1, 0].map(|step| steps[step].clone());
        assert_eq!(shrink::path_to_goal(&cluster, &path, State::is_flagged), steps);
    }

    #[test]
    fn no_search_begins_after_an_impossible_step() {
        let own = Own {
            from: vec![Action::Sync { node: NodeId(0) }],
            ..Own::default()
        };
        let error = own.watch(Cluster::new(Scope::BASE, &Correct), None).err();
        assert!(error.unwrap().starts_with("step 1 of the trace"));
    }
}
