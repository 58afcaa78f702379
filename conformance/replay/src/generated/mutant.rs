//! Turns a mutant's counterexample into a trace of the correct protocol, with a step in which the mutant does something else.

use crate::real::substitute_mutant_replies;
use anyhow::ensure;
use katakv_core::{Correct, Log, fate};
use katakv_model_actors::{Action, Cluster, Msg, State, Transition, scopes};
use katakv_model_mutants::{CaughtBy, Mutant};
use katakv_model_trace::Trace;
use katakv_simulation::replay::skip_reason_of_step;
use std::collections::{HashSet, VecDeque};
use std::mem::discriminant;

/// A search leaves out the deliveries that the correct protocol ignores. These bounds bring them back.
const ALL_DELIVERIES_BOUNDS: &str = "skip_no_op_deliveries=false,drop_dead_messages=false";

/// With these bounds, a query that changes nothing, such as a read with a token, is a step of the model.
const QUERY_BOUNDS: &str = "no_ops=true";

/// The most states after the counterexample that are searched for a step that shows the bug.
const STATES_MAX: usize = 20_000;

/// The correct protocol and a mutant, in the same scope.
pub(super) struct MutantComparison {
    correct: Cluster,
    wrong: Cluster,
}

/// Returns the trace that tests for `mutant`, in the smallest scope that allows its steps.
pub(super) fn trace(mutant: &Mutant, counterexample: &Trace) -> anyhow::Result<Trace> {
    let own = scopes::by_name(&counterexample.scope)?;
    let scope = |bounds: &str| scopes::with(own, bounds).map(|it| it.name);
    let mut bounds = format!("{ALL_DELIVERIES_BOUNDS},{QUERY_BOUNDS}");
    // A path to a stuck state may have used up the elections in which the bug shows.
    if matches!(mutant.caught_by, CaughtBy::Stuck) && own.pre_votes > 0 {
        bounds += &format!(",epochs={},pre_votes={}", own.epochs + 1, own.pre_votes + 2);
    }
    let widest = scope(&bounds)?;
    let contrast = MutantComparison::new(mutant, widest)?;
    let (mut steps, end) = contrast.follow(&counterexample.steps);
    if !contrast.differs_in(&steps) {
        steps.extend(contrast.path_to_difference(end).into_iter().flatten());
    }
    ensure!(
        contrast.is_mutant_exposed_by(&steps),
        "no step after its counterexample tells it from the correct protocol"
    );
    for name in [own.name, scope(ALL_DELIVERIES_BOUNDS)?, scope(QUERY_BOUNDS)?] {
        if MutantComparison::new(mutant, name)?.follow(&steps).0 == steps {
            return Ok(Trace::new(name, None, steps));
        }
    }
    Ok(Trace::new(widest, None, steps))
}

impl MutantComparison {
    pub fn new(mutant: &Mutant, scope: &str) -> anyhow::Result<MutantComparison> {
        let scope = scopes::by_name(scope)?;
        Ok(MutantComparison {
            correct: Cluster::new(scope, &Correct),
            wrong: Cluster::new(scope, mutant.rules),
        })
    }

    /// Whether a replay of `steps` tells the mutant from the correct protocol. A replay also asks for the
    /// fate of each log's last entry. That query is not a step of the model, unless a client has written the
    /// entry.
    pub fn is_mutant_exposed_by(&self, steps: &[Action]) -> bool {
        let (_, end) = self.follow(steps);
        let nodes = || end.all().map(|replica| replica.node());
        let has_other_fate = |at| {
            nodes().any(|node| {
                self.wrong.rules.fate(node.log(), node.applied(), at) != fate(node.log(), node.applied(), at)
            })
        };
        self.differs_in(steps) || nodes().any(|node| has_other_fate(node.log().last()))
    }

    /// Whether the mutant would do something else in one of the correct protocol's `steps`.
    fn differs_in(&self, steps: &[Action]) -> bool {
        let mut state = self.correct.initial();
        for action in steps {
            match self.correct.perform(&state, action) {
                Some(next) if self.differs(&state, action, &next) => return true,
                Some(next) => state = next.state,
                None => break,
            }
        }
        false
    }

    fn differs(&self, before: &State, action: &Action, correct: &Transition) -> bool {
        let Some(wrong) = self.wrong.perform(before, action) else {
            return true;
        };
        let mut effects = wrong.effects.to_vec();
        if let Action::NoOp { node, input } = action {
            substitute_mutant_replies(
                self.wrong.rules,
                before.replica(*node).node(),
                input,
                &mut effects,
            );
        }
        let requests = |state: &State| {
            let in_flight = state.network().envelopes().map(|envelope| envelope.msg.clone());
            Vec::from_iter(in_flight.filter(|msg| matches!(msg, Msg::Request(_))))
        };
        let one = &correct.state;
        let other = &wrong.state;
        effects != correct.effects[..]
            || one
                .all()
                .zip(other.all())
                .any(|(one, other)| one.node() != other.node())
            || one.clients().ne(other.clients())
            || one.router() != other.router()
            || requests(one) != requests(other)
    }

    /// Returns those of `steps` that the correct protocol can take, and the state that they lead to. If the
    /// bug has changed a message, the correct message is delivered instead.
    fn follow(&self, steps: &[Action]) -> (Vec<Action>, State) {
        let mut state = self.correct.initial();
        let mut taken = Vec::new();
        for wanted in steps {
            let enabled = self.enabled(&state);
            let same = enabled.iter().find(|action| *action == wanted);
            if let Some(action) =
                same.or_else(|| enabled.iter().find(|action| is_similar_delivery(action, wanted)))
                && let Some(next) = self.correct.perform(&state, action)
            {
                state = next.state;
                taken.push(action.clone());
            }
        }
        (taken, state)
    }

    /// Returns the shortest path from `start` that whole servers can take, and whose last step shows the bug.
    fn path_to_difference(&self, start: State) -> Option<Vec<Action>> {
        let mut seen = HashSet::from([start.digest()]);
        let mut open = VecDeque::from([(start, Vec::new())]);
        while let Some((state, path)) = open.pop_front() {
            for action in self.enabled(&state) {
                if skip_reason_of_step(&path, &state, &action).is_none()
                    && let Some(next) = self.correct.perform(&state, &action)
                {
                    let longer = || path.iter().chain([&action]).cloned().collect();
                    if self.differs(&state, &action, &next) {
                        return Some(longer());
                    }
                    if seen.len() < STATES_MAX && seen.insert(next.state.digest()) {
                        open.push_back((next.state, longer()));
                    }
                }
            }
        }
        None
    }

    fn enabled(&self, state: &State) -> Vec<Action> {
        let mut actions = Vec::new();
        self.correct.enabled(state, &mut actions);
        actions
    }
}

/// Whether both steps deliver the same kind of message, from the same sender to the same receiver.
fn is_similar_delivery(one: &Action, other: &Action) -> bool {
    let outline = |action: &Action| match action {
        Action::Deliver {
            from,
            to,
            msg: Msg::Peer(message),
        } => Some((*from, *to, Some((discriminant(message), message.epoch())))),
        Action::Deliver { from, to, .. } => Some((*from, *to, None)),
        _ => None,
    };
    outline(one).is_some() && outline(one) == outline(other)
}
