//! A counterexample to liveness is an ordinary trace, in a scope with more timeouts. A lost message is never delivered in it,
//! and a node that stays away takes no step. So every command reads it, and real nodes replay it.

use super::fair::{Point, Runs};
use katakv_model_lib::mutants::Mutant;
use katakv_model_lib::process::text::joined;
use katakv_model_lib::{Action, NetworkKind, State, scopes};
use katakv_model_trace::Trace;
use std::fmt;

const MORE_TIMEOUTS: &str =
    "epochs=100,heartbeats=100,pre_votes=100,unanswered=true,unsteady=[],skip_no_op_deliveries=false";

/// The last steps of a trace, if they lead back to the state before them.
pub struct Cycle {
    /// The number of its first step, counted from 1.
    pub first: usize,
    last: usize,
    /// Whether none of its steps changes a replica.
    is_standstill: bool,
    /// The nodes that take no step in it.
    idle: String,
}

impl Cycle {
    /// The longest cycle of timeouts, deliveries and syncs at the end of `actions`. `states` begin with the initial one.
    pub fn of(states: &[State], actions: &[Action]) -> Option<Cycle> {
        let end = states.last()?;
        let is_as_at_the_end = |state: &State| state.all().eq(end.all()) && state.clients().eq(end.clients());
        let before = (0..actions.len()).find(|before| {
            let (start, steps) = (&states[*before], &actions[*before..]);
            let can_repeat = |action: &Action| match action {
                Action::Deliver { from, to, .. } => {
                    let [then, now] = [start, end].map(|state| {
                        state
                            .network
                            .envelopes()
                            .filter(|it| (it.from, it.to) == (*from, *to))
                    });
                    end.network.kind() == NetworkKind::Duplicating || then.eq(now)
                }
                action => matches!(action, Action::Timeout { .. } | Action::Sync { .. }),
            };
            matches!(steps[0], Action::Timeout { .. })
                && is_as_at_the_end(start)
                && steps.iter().all(can_repeat)
        })?;
        let nodes = end.all().map(|replica| replica.node().id());
        Some(Cycle {
            first: before + 1,
            last: actions.len(),
            is_standstill: states[before..].iter().all(is_as_at_the_end),
            idle: joined(
                nodes.filter(|node| actions[before..].iter().all(|action| action.node() != *node)),
                " and ",
            ),
        })
    }

    /// The same for a trace.
    pub fn of_trace(trace: &Trace) -> Option<Cycle> {
        Cycle::of(&trace.replay(&trace.system().ok()?).ok()?, &trace.steps)
    }
}

impl fmt::Display for Cycle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Cycle {
            first, last, idle, ..
        } = self;
        let steps = if first == last {
            format!("step {last}")
        } else {
            format!("steps {first} to {last}")
        };
        let without = if idle.is_empty() {
            String::new()
        } else {
            format!(", without {idle}")
        };
        match self.is_standstill {
            true => write!(
                f,
                "A standstill: {steps} can repeat for ever{without}, and no replica changes."
            ),
            false => write!(f, "A cycle: {steps} can repeat for ever{without}."),
        }
    }
}

/// The trace of `path`, and its text. If no scope allows the fair steps, the trace ends with the faults, and they are comments.
pub(super) fn told(
    runs: &Runs,
    mutant: Option<&Mutant>,
    path: &[(Option<Action>, Point)],
) -> (Trace, String) {
    let (scope, mutant) = (runs.faulty.scope, mutant.map(|mutant| mutant.name));
    let steps = Vec::from_iter(path.iter().filter_map(|(action, _)| action.clone()));
    let faulty = path.iter().take_while(|(action, _)| action.is_some()).count();
    let wider =
        ["", ",network=Unordered"].map(|network| scopes::with(scope, &format!("{MORE_TIMEOUTS}{network}")));
    let traces = [scope]
        .into_iter()
        .chain(wider.into_iter().flatten())
        .map(|scope| Trace::new(scope.name, mutant, steps.clone()));
    let possible = traces.filter(|trace| trace.system().is_ok_and(|system| trace.replay(&system).is_ok()));
    let trace = possible.min_by_key(|trace| Cycle::of_trace(trace).is_none());
    let trace = trace.unwrap_or_else(|| Trace::new(scope.name, mutant, steps[..faulty].to_vec()));
    let away = path
        .last()
        .and_then(|(_, point)| point.away())
        .map(|node| format!(", and {node} stays away"));
    let mut remarks = vec![format!(
        "The faults end before step {}: what is in flight is lost{}.",
        faulty + 1,
        away.unwrap_or_default()
    )];
    remarks.extend(
        (1..)
            .zip(&steps)
            .skip(trace.steps.len())
            .map(|(number, step)| format!("{number}. {step}")),
    );
    remarks.push(
        Cycle::of_trace(&trace).map_or("The last steps can repeat for ever.".to_owned(), |cycle| {
            cycle.to_string()
        }),
    );
    let text = format!(
        "{}      # {}",
        trace.with_violations().unwrap_or_default(),
        remarks.join("\n      # ")
    );
    (trace, text)
}
