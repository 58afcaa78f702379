//! What Stateright's Explorer needs around a [`Cluster`]: pictures, and a boundary for its checker.
//!
//! That checker takes the newest states of a long queue first, so it is not breadth-first, and it looks at its limit only
//! after 1,500 states. So a breadth-first search goes ahead of it. If that search finds a violation, the boundary
//! admits no deeper state, and admits the states on the way there only by a shortest path.

use crate::advice;
use crate::find::{self, Answer, Goal, Tally};
use crate::own::Own;
use crate::watchdog::{self, Deadline};
use katakv_model_actors::cluster::listed::Listed;
use katakv_model_actors::properties::listed::PropertyChecker;
use katakv_model_actors::{Action, Cluster, State, properties};
use katakv_model_process::memory;
use katakv_model_process::panic_guard::guard_panic;
use stateright::{Model, Path, Property};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::{Duration, Instant};

/// Stands for the violated properties in a state that cannot be checked or expanded.
const UNKNOWN: u64 = u64::MAX;

/// Why a search has ended at a panic, or at an expression that takes too long.
const FAILED_STEP: &str = "could not compute a step";

/// The breadth-first search gets one in so many parts of the time. It is so much faster than the checker that it still gets further.
const LOOK_AHEAD_SHARE: u32 = 4;

/// Draws the end of a path. It also gets the steps that can follow, of which `None` is one that the model ignores.
pub type Picture = Box<dyn Fn(&[Action], &[Option<Action>]) -> Option<String> + Send + Sync>;

/// Wraps a cluster for the Explorer's checker, which has one thread.
pub struct Explored {
    cluster: Cluster,
    listed: Listed,
    /// After a violation, the checker's remaining states are neither checked nor expanded.
    has_failed: AtomicBool,
    picture: Picture,
    /// The most states that the checker counts, repetitions included.
    states_max: usize,
    handle: Arc<Handle>,
    search: Mutex<Search>,
    /// A first state takes an election to compute.
    first: OnceLock<Vec<CheckedState>>,
}

/// What a page can do to the checker's search, and learn about it, beyond Stateright's own routes.
#[derive(Default)]
pub struct Handle {
    /// Setting this flag ends the search.
    pub is_stopped: AtomicBool,
    /// Why the search has ended early, in words that follow "The search".
    pub gap: OnceLock<String>,
    /// The user's conditions, which the search evaluates.
    pub own: Own,
}

/// A state, and the properties that it violates once the checker has asked.
#[derive(Clone)]
pub struct CheckedState {
    node: Arc<Node>,
    violated: OnceLock<u64>,
    /// The next states, which [`Explored::check`] has computed, so that the checker need not compute them
    /// again. It computes none once the boundary admits no more states.
    successors: OnceLock<Vec<CheckedState>>,
}

/// A state at the end of one path. The Explorer takes the whole path to each state again before it checks that state. So a
/// node keeps its ancestors alive, and each of them remembers where its steps lead.
struct Node {
    state: State,
    /// The number of steps that have led here.
    depth: u32,
    /// Why a user's expression cannot be evaluated here.
    error: Option<String>,
    _parent: Option<Arc<Node>>,
    steps: OnceLock<Arc<[Step]>>,
}

struct Step {
    action: Action,
    next: Mutex<Weak<Node>>,
}

/// One of the steps that are possible in a state.
#[derive(Clone)]
pub struct Choice(Arc<[Step]>, usize);

#[derive(Default)]
struct Search {
    /// Set when the checker begins.
    deadline: Option<(Instant, Deadline)>,
    /// The states that the boundary has admitted.
    admitted: usize,
    /// The digests of the states along a shortest counterexample, if one is known.
    shortest: Vec<u64>,
    /// The number of the last of them that the boundary has admitted.
    reached: usize,
}

impl Explored {
    /// `own` watches `cluster`. With a `states_max` of 0, only time and memory limit the search.
    pub fn new(
        mut cluster: Cluster,
        names: &[&'static str],
        own: Own,
        states_max: usize,
        picture: Picture,
    ) -> Explored {
        let states_max = if states_max == 0 { usize::MAX } else { states_max };
        cluster.scope.stop = watchdog::within_free_memory(cluster.scope.stop);
        cluster.scope.stop.states_max = states_max;
        Explored {
            listed: Listed::new(&cluster, names),
            cluster,
            has_failed: AtomicBool::default(),
            picture,
            states_max,
            handle: Arc::new(Handle {
                own,
                ..Handle::default()
            }),
            search: Mutex::default(),
            first: OnceLock::new(),
        }
    }

    /// The handle of this search, which outlives the move of the model into its checker.
    pub fn handle(&self) -> Arc<Handle> {
        Arc::clone(&self.handle)
    }

    /// Serves Stateright's Explorer for ever. Its generic checker is compiled here, because this crate is always optimised.
    /// The checker gets no limit of its own, since that would leave the last states unchecked.
    pub fn serve(self, address: SocketAddr) {
        self.checker().serve(address);
    }

    fn search(&self) -> MutexGuard<'_, Search> {
        self.search.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The digests along a shortest counterexample, or none. It is an error if the search ends early for another reason
    /// than `states_max` or its share of the time.
    fn look_ahead(&self) -> Result<Vec<u64>, String> {
        // The checker then finds most steps of the actors in the caches of this cluster.
        let cluster = &self.cluster;
        let time_max = Duration::from_secs(cluster.scope.stop.seconds_max) / LOOK_AHEAD_SHARE;
        let (began, mut is_at_limit) = (Instant::now(), false);
        let mut goes_on = |so_far: &Tally| {
            is_at_limit = so_far.states == self.states_max || began.elapsed() >= time_max;
            !is_at_limit && !self.handle.is_stopped.load(Ordering::Relaxed)
        };
        let answer = find::tallied(cluster, &Goal::Violation, self.states_max, &mut goes_on);
        // The checker has yet to meet a gap of its own.
        cluster.observed.has_gaps.store(false, Ordering::Relaxed);
        match answer {
            Answer::Found(steps) => {
                let path = Path::from_actions(cluster, cluster.init_states().remove(0), &steps)
                    .ok_or(FAILED_STEP)?;
                Ok(path.into_states().iter().map(State::digest).collect())
            }
            Answer::NotExhausted(so_far) if !is_at_limit => {
                Err(self.why_cut_off(so_far.seconds, so_far.memory_mib))
            }
            Answer::Unreachable(_) | Answer::NotExhausted(_) => Ok(Vec::new()),
        }
    }

    fn why_cut_off(&self, seconds: f64, memory_mib: u64) -> String {
        match advice::exceeded(&self.cluster.scope.stop, 0, seconds, memory_mib) {
            _ if self.handle.is_stopped.load(Ordering::Relaxed) => "was stopped".to_owned(),
            Some(limit) => format!("has reached {limit}"),
            None => FAILED_STEP.to_owned(),
        }
    }

    /// Checks `state` unless that is done.
    fn violated(&self, state: &CheckedState) -> u64 {
        *state.violated.get_or_init(|| {
            if self.has_failed.load(Ordering::Relaxed) {
                return 0;
            }
            let checked = guard_panic(|| self.check(state)).unwrap_or_else(|| Err(FAILED_STEP.to_owned()));
            let violated = checked.unwrap_or_else(|gap| {
                self.handle.gap.get_or_init(|| gap);
                UNKNOWN
            });
            self.has_failed.store(violated != 0, Ordering::Relaxed);
            violated
        })
    }

    /// The violated properties, or why the search ends here without a verdict.
    fn check(&self, state: &CheckedState) -> Result<u64, String> {
        let (cluster, mut search) = (&self.cluster, self.search());
        if search.deadline.is_none() {
            search.deadline = Some((Instant::now(), Deadline::new(cluster.scope.stop)));
            search.shortest = self.look_ahead()?;
        }
        if let Some(error) = &state.node.error {
            return Err(format!("has met an error ({error})"));
        }
        let violated = properties::observe(cluster, &state.node.state);
        if violated != 0 {
            return Ok(violated);
        }
        if let Some((began, deadline)) = &mut search.deadline
            && (deadline.check().is_err() || self.handle.is_stopped.load(Ordering::Relaxed))
        {
            return Err(self.why_cut_off(began.elapsed().as_secs_f64(), memory::resident_mib()));
        }
        // A step that fails shows only when it is taken. But most states wait in the queue until the boundary is closed.
        if search.admitted < self.states_max {
            state
                .successors
                .get_or_init(|| self.next_states(&state.node.clone().into()));
        }
        if cluster.observed.has_gaps.load(Ordering::Relaxed) {
            return Err(FAILED_STEP.to_owned());
        }
        Ok(0)
    }

    /// Checks `state` unless that is done, and returns whether the search goes on from there.
    fn goes_on_from(&self, state: &CheckedState) -> bool {
        self.violated(state) == 0 && !self.has_failed.load(Ordering::Relaxed)
    }

    /// A panic in `work` leaves a gap in the search.
    fn guarded<T>(&self, work: impl FnOnce() -> T) -> Option<T> {
        let result = guard_panic(work);
        let has_gaps = &self.cluster.observed.has_gaps;
        has_gaps.fetch_or(result.is_none(), Ordering::Relaxed);
        result
    }

    /// The node of `state`, to which a step has led from a parent unless it is the first.
    fn node(&self, state: State, from: Option<(&Arc<Node>, &Action)>) -> Arc<Node> {
        let arrival = from.map(|(parent, action)| (&parent.state, action));
        // A state is flagged both where an expression is false and where it has no value.
        let evaluated = state
            .is_flagged()
            .then(|| self.handle.own.violated_in(&self.cluster, &state, arrival));
        Arc::new(Node {
            error: evaluated.and_then(Result::err),
            state,
            depth: from.map_or(0, |(parent, _)| parent.depth + 1),
            _parent: from.map(|(parent, _)| Arc::clone(parent)),
            steps: OnceLock::new(),
        })
    }
}

impl From<Arc<Node>> for CheckedState {
    fn from(node: Arc<Node>) -> CheckedState {
        CheckedState {
            node,
            violated: OnceLock::new(),
            successors: OnceLock::new(),
        }
    }
}

impl Choice {
    fn action(&self) -> &Action {
        &self.0[self.1].action
    }
}

impl PropertyChecker for Explored {
    fn holds(&self, index: usize, state: &CheckedState) -> bool {
        let violated = self.violated(state);
        violated == UNKNOWN || violated & self.listed.always[index].1 == 0
    }

    fn is_first_example(&self, index: usize, state: &CheckedState) -> bool {
        self.goes_on_from(state)
            && self
                .listed
                .is_first_example(index, &self.cluster, &state.node.state)
    }
}

impl Model for Explored {
    type State = CheckedState;
    type Action = Choice;

    fn init_states(&self) -> Vec<Self::State> {
        let first = || vec![self.node(self.cluster.outset(), None).into()];
        self.first.get_or_init(first).clone()
    }

    /// Only the checker's states are checked. So a path can still be followed after the search has stopped.
    fn actions(&self, state: &Self::State, choices: &mut Vec<Choice>) {
        let is_expanded = || self.goes_on_from(state) && state.successors.get().is_some();
        if state.violated.get().is_some() && !is_expanded() {
            return;
        }
        let steps = state.node.steps.get_or_init(|| {
            let mut actions = Vec::new();
            self.guarded(|| self.cluster.actions(&state.node.state, &mut actions));
            let next = Mutex::default;
            Arc::from_iter(actions.into_iter().map(|action| Step { action, next: next() }))
        });
        choices.extend((0..steps.len()).map(|place| Choice(Arc::clone(steps), place)));
    }

    fn next_state(&self, state: &Self::State, Choice(steps, place): Choice) -> Option<Self::State> {
        let (parent, Step { action, next }) = (&state.node, &steps[place]);
        let mut known = next.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(node) = known.upgrade() {
            return Some(node.into());
        }
        let node = self.guarded(|| {
            let next = self.cluster.next_state(&parent.state, action.clone())?;
            Some(self.node(next, Some((parent, action))))
        })??;
        *known = Arc::downgrade(&node);
        Some(node.into())
    }

    /// Only the checker asks, once for each state that it would count.
    fn within_boundary(&self, state: &Self::State) -> bool {
        let (mut search, depth) = (self.search(), state.node.depth as usize);
        let digest = state.node.state.digest();
        let steps = search.shortest.len().checked_sub(1);
        let is_within = match (steps, search.shortest.iter().position(|it| *it == digest)) {
            (None, _) => search.admitted < self.states_max,
            // The rest of the counterexample must fit below the limit.
            (Some(steps), None) => {
                depth < steps && search.admitted + steps - search.reached < self.states_max
            }
            (Some(_), Some(number)) => {
                let is_next = number == depth && number == search.reached + 1;
                search.reached += usize::from(is_next);
                is_next
            }
        };
        search.admitted += usize::from(is_within);
        is_within
    }

    /// Without the last `always` property, Stateright would report a search with a gap as complete.
    /// Stateright's `/.status` can express a stopped search only as a violation. So that property is violated
    /// after "Stop" or at a limit, although the protocol is not wrong.
    fn properties(&self) -> Vec<Property<Self>> {
        let mut listed = self.listed.properties();
        let goes_on = |model: &Self, state: &Self::State| model.violated(state) != UNKNOWN;
        listed.insert(
            self.listed.always.len(),
            Property::always("the search can go on", goes_on),
        );
        listed
    }

    fn format_action(&self, choice: &Choice) -> String {
        self.cluster.format_action(choice.action())
    }

    /// Any markup may stand where the Explorer expects a picture.
    fn as_svg(&self, path: Path<Self::State, Choice>) -> Option<String> {
        guard_panic(|| {
            let (state, mut actions) = (path.last_state(), Vec::new());
            self.actions(state, &mut actions);
            let taken = |it: &Choice| self.next_state(state, it.clone()).map(|_| it.action().clone());
            let next = Vec::from_iter(actions.iter().map(taken));
            let steps = Vec::from_iter(path.into_actions().iter().map(|it| it.action().clone()));
            (self.picture)(&steps, &next)
        })?
    }
}

impl PartialEq for CheckedState {
    fn eq(&self, other: &CheckedState) -> bool {
        self.node.state == other.node.state
    }
}

impl PartialEq for Choice {
    fn eq(&self, other: &Choice) -> bool {
        self.action() == other.action()
    }
}

impl fmt::Debug for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.action().fmt(f)
    }
}

impl Hash for CheckedState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.node.state.hash(hasher);
    }
}

impl fmt::Debug for CheckedState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.node.state.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Correct;
    use katakv_model_actors::Scope;
    use katakv_model_actors::cluster::observed::Watcher;
    use katakv_model_actors::cluster::step::Arrival;
    use stateright::Checker;

    struct PanicsInEachStep;

    impl Watcher for PanicsInEachStep {
        fn admits(&self, _: &Cluster, _: &mut State, arrival: Arrival<'_>) -> bool {
            assert!(arrival.is_none());
            true
        }
    }

    #[test]
    fn a_panic_in_the_search_is_a_discovery() {
        let discoveries = |watchers| {
            let mut cluster = Cluster::new(Scope::BASE, &Correct);
            cluster.watchers = watchers;
            let model = Explored::new(cluster, &[], Own::default(), 1_000, Box::new(|_, _| None));
            Vec::from_iter(model.checker().spawn_bfs().join().discoveries().into_keys())
        };
        assert!(discoveries(Vec::new()).is_empty());
        assert_eq!(
            discoveries(vec![Box::new(PanicsInEachStep)]),
            ["the search can go on"]
        );
    }
}
