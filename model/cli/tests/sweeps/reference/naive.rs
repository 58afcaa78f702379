//! The reference checker: breadth-first search over whole states, and a cycle search for liveness.
//!
//! The checker shares only definitions with the real searches: the steps of the model, and which of them are
//! fair. States are compared field by field, and each is expanded by a new `Cluster` with empty caches.

use super::predicates::{At, Predicate};
use katakv_model_actors::{Action, Cluster, DynRules, Scope, State};
use katakv_model_search::liveness::{Point, Runs};
use std::collections::{HashMap, HashSet};
use std::rc::Rc;

/// A search gives up after this number of states.
const STATES_MAX: usize = 600;

/// The state graph of a scope, as far as searches have asked for it.
pub struct Graph {
    scope: Scope,
    rules: &'static DynRules,
    edges: HashMap<Rc<State>, Vec<At>>,
}

impl Graph {
    pub fn new(scope: Scope, rules: &'static DynRules) -> Graph {
        Graph {
            scope: scope.without_symmetry().with_no_op_deliveries(),
            rules,
            edges: HashMap::new(),
        }
    }

    /// Every step from `state`.
    fn steps(&mut self, state: &Rc<State>) -> &[At] {
        self.edges.entry(Rc::clone(state)).or_insert_with(|| {
            let cluster = Cluster::new(self.scope, self.rules);
            let mut actions = Vec::new();
            cluster.enabled(state, &mut actions);
            let step = |action| {
                let next = cluster.perform(state, &action).expect("no step is skipped");
                At::after(state, action, next.state)
            };
            actions.into_iter().map(step).collect()
        })
    }

    /// Replays `steps`, and returns the initial state and the state after each step. `None` if a step is not
    /// possible.
    pub fn follow(&mut self, steps: &[Action]) -> Option<Vec<At>> {
        // Compute the initial state with the default reduction, which a query may have switched off.
        let plain = Scope {
            skip_no_op_deliveries: true,
            ..self.scope
        };
        let first = Cluster::new(plain, self.rules).initial();
        let mut path = vec![At::first(first)];
        for step in steps {
            let mut possible = self.steps(&path.last()?.state).iter();
            path.push(possible.find(|at| at.last.as_ref() == Some(step))?.clone());
        }
        Some(path)
    }

    /// Searches breadth-first from `start`, along steps that satisfy `only`. Returns each point reached with
    /// its distance, nearest first, and whether the search was exhaustive.
    pub fn search(&mut self, start: &At, only: &Predicate) -> (Vec<(usize, At)>, bool) {
        let mut moments = vec![(0, start.clone())];
        let mut expanded = HashSet::new();
        let mut next = 0;
        while let Some((distance, at)) = moments.get(next).cloned() {
            next += 1;
            if expanded.len() > STATES_MAX {
                return (moments, false);
            }
            if expanded.insert(Rc::clone(&at.state)) {
                let allowed = self.steps(&at.state).iter().filter(|at| only.holds(at));
                moments.extend(allowed.map(|at| (distance + 1, at.clone())));
            }
        }
        (moments, true)
    }

    /// Whether some fair run that begins with `prefix` violates `property`: the goal is due, but is never
    /// reached. `None` if the search gives up.
    pub fn violates(&mut self, prefix: &[At], only: &Predicate, property: &LeadsTo) -> Option<bool> {
        let runs = Runs::new(Cluster::new(self.scope, self.rules), false, Vec::new());
        let is_owed = (prefix.iter()).fold(property.whenever.is_none(), |was, at| property.is_owed(was, at));
        let mut open = vec![(prefix.last()?.clone(), is_owed)];
        let mut expanded = HashSet::new();
        let mut fair = Vec::new();
        while let Some((at, is_owed)) = open.pop() {
            // The faults may end at any moment.
            let nodes = at.state.all().map(|replica| Some(replica.node().id()));
            for away in nodes.filter(|_| property.one_away).chain([None]) {
                let point = runs.end_faults(&Point::faulty((*at.state).clone(), None), away);
                let state = Rc::new(point.state.clone());
                fair.push((
                    point,
                    property.is_owed(
                        is_owed,
                        &At {
                            state,
                            away,
                            ..at.clone()
                        },
                    ),
                ));
            }
            if expanded.insert((Rc::clone(&at.state), is_owed)) {
                let allowed = self.steps(&at.state).iter().filter(|at| only.holds(at));
                open.extend(allowed.map(|at| (at.clone(), property.is_owed(is_owed, at))));
            }
        }
        property.has_owing_cycle(&runs, fair)
    }
}

/// A liveness property.
#[derive(Debug)]
pub struct LeadsTo {
    pub whenever: Option<Predicate>,
    pub goal: Predicate,
    pub one_away: bool,
}

impl LeadsTo {
    fn is_owed(&self, was_owed: bool, at: &At) -> bool {
        let is_due = was_owed || self.whenever.as_ref().is_some_and(|it| it.holds(at));
        is_due && !self.goal.holds(at)
    }

    /// Whether a fair run from one of the states in `open` violates liveness: it enters a cycle that never
    /// reaches the goal, although timers keep firing. Returns `None` if a run is stuck, or the graph is too large.
    fn has_owing_cycle(&self, runs: &Runs, mut open: Vec<(Point, bool)>) -> Option<bool> {
        let mut numbers = HashMap::new();
        let mut number = |point: &Point, is_owed: bool| {
            let next = numbers.len();
            *numbers
                .entry((point.state.clone(), point.identity(), is_owed))
                .or_insert(next)
        };
        let mut owing = HashMap::new();
        let mut timeouts = Vec::new();
        while let Some((point, was_owed)) = open.pop() {
            let from = number(&point, was_owed);
            if owing.contains_key(&from) {
                continue;
            }
            let steps = runs.steps(&point);
            if steps.is_empty() || owing.len() > 4 * STATES_MAX {
                return None;
            }
            let before = Rc::new(point.state);
            let edges: &mut Vec<usize> = owing.entry(from).or_default();
            for next in steps {
                let mut at = At::after(&before, next.step()?.clone(), next.state.clone());
                at.away = next.away();
                let is_owed = self.is_owed(was_owed, &at);
                if was_owed && is_owed {
                    let to = number(&next, true);
                    edges.push(to);
                    timeouts.extend(matches!(at.last, Some(Action::Timeout { .. })).then_some((from, to)));
                }
                open.push((next, is_owed));
            }
        }
        Some(
            timeouts
                .into_iter()
                .any(|(from, to)| reachable(&owing, to).contains(&from)),
        )
    }
}

fn reachable(edges: &HashMap<usize, Vec<usize>>, from: usize) -> HashSet<usize> {
    let mut seen = HashSet::new();
    let mut open = vec![from];
    while let Some(point) = open.pop() {
        if seen.insert(point) {
            open.extend(&edges[&point]);
        }
    }
    seen
}
