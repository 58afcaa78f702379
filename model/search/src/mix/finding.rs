//! A violation that `mix` has found, and how it is shrunk to few steps and small bounds.

use crate::own::{Condition, Own};
use crate::recoverability;
use crate::shrink::{fewer_steps, replay_while};
use katakv_model_actors::properties;
use katakv_model_actors::{Action, Cluster, Scope, scopes};
use katakv_model_process::interrupt;
use katakv_model_trace::{Claimed, Question, Trace};
use serde_json::Value;
use std::sync::Arc;

/// A violated property, with its counterexample.
pub struct Finding {
    /// The name of the property.
    pub property: &'static str,
    /// A path to a state that violates the property.
    pub trace: Trace,
}

impl Finding {
    /// Shrinks the trace's steps and its scope's bounds in turn, because shrinking one may let the other
    /// shrink.
    pub(super) fn shrink(&mut self) {
        if let Some(property) = properties::ALL.iter().find(|known| known.name == self.property) {
            self.shrink_while(|cluster, steps| {
                let (taken, state) = replay_while(cluster, steps, |state, _| property.holds(cluster, state));
                (!property.holds(cluster, &state)).then_some(taken)
            });
        } else if self.property == recoverability::NAME {
            let until_stuck = |cluster: &Cluster, steps: &[Action]| {
                (!interrupt::requested()).then_some(())?;
                let (taken, state) = replay_while(cluster, steps, |_, _| true);
                Some((taken, recoverability::steps_until_stuck(cluster, &state)?))
            };
            self.shrink_while(|cluster, steps| Some(until_stuck(cluster, steps)?.0));
            let cluster = self.trace.cluster().expect("it was just searched");
            let last = until_stuck(&cluster, &self.trace.steps).map(|(_, last)| last);
            self.trace.steps.extend(last.into_iter().flatten());
        }
    }

    /// Shrinks the steps and bounds of a trace that violates the user's own `property`.
    pub fn shrink_own(&mut self, property: &Arc<dyn Condition>) {
        let own = Own {
            always: vec![Arc::clone(property)],
            ..Own::default()
        };
        self.shrink_while(|cluster, steps| {
            let mut is_violated = false;
            let (taken, _) = replay_while(cluster, steps, |state, arrival| {
                is_violated = own.violated_in(cluster, state, arrival) == Ok(Some(0));
                !is_violated
            });
            is_violated.then_some(taken)
        });
    }

    /// The path, with the question that it answers.
    pub fn claimed(&self) -> Claimed {
        if properties::ALL.iter().any(|known| known.name == self.property) {
            return self.trace.clone().into();
        }
        Claimed::new(self.trace.clone(), Question::Always(self.property.to_owned()))
    }

    /// Shrinks steps and bounds until neither changes. `violates` returns the steps up to the violation, or
    /// `None` if there is no violation.
    fn shrink_while(&mut self, violates: impl Fn(&Cluster, &[Action]) -> Option<Vec<Action>>) {
        loop {
            let before = self.trace.clone();
            let cluster = before.cluster().expect("it was just searched");
            self.trace.steps = fewer_steps(before.steps.clone(), |steps| violates(&cluster, &steps));
            let mut scope = cluster.scope;
            for (key, base) in Scope::BASE.fields() {
                let bounds = smaller_values(&scope.fields()[&key], &base).into_iter();
                let mut scopes = bounds.filter_map(|value| scopes::with_value(scope, &key, &value).ok());
                let shrunk = scopes.find_map(|scope| {
                    let mut trace = Trace::new(scope.name, before.mutant.as_deref(), Vec::new());
                    trace.steps = violates(&trace.cluster().ok()?, &self.trace.steps)?;
                    (!scope.trusts_old_disks()).then_some((scope, trace))
                });
                if let Some(shrunk) = shrunk {
                    (scope, self.trace) = shrunk;
                }
            }
            if self.trace == before {
                return;
            }
        }
    }
}

/// Candidates to replace `value` that are nearer to `base`, the nearest first.
fn smaller_values(value: &Value, base: &Value) -> Vec<Value> {
    let mut values = vec![base.clone()];
    match (value, value.as_u64()) {
        _ if value == base => return Vec::new(),
        (_, Some(number)) => values.extend((base.as_u64().unwrap_or(0) + 1..number.min(40)).map(Value::from)),
        (Value::Array(items), _) => {
            for (place, item) in items.iter().enumerate() {
                let with = |item: &[Value]| [&items[..place], item, &items[place + 1..]].concat().into();
                let inner = base.get(place).map(|base| smaller_values(item, base));
                values.push(with(&[]));
                values.extend(inner.into_iter().flatten().map(|item| with(&[item])));
            }
        }
        _ => {}
    }
    values
}
