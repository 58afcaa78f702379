//! Wraps a [`Cluster`] for Stateright's Explorer: adds pictures, and a boundary that limits the Explorer's
//! checker.
//!
//! That checker is not breadth-first, because it takes the newest states of a long queue first. It also
//! checks its limit only after 1,500 states. So a breadth-first search runs before it. If that search finds a
//! violation, the boundary admits no deeper state, and admits the states of the counterexample only along a
//! shortest path.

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

/// Replaces the bit set of violated properties for a state that cannot be checked or expanded.
const VIOLATIONS_UNKNOWN: u64 = u64::MAX;

/// The reason that is reported when a panic, or an expression that takes too long, ends the search.
const FAILED_STEP: &str = "could not compute a step";

/// The breadth-first search gets the time limit divided by this number. It is so much faster than the checker
/// that it still gets further.
const LOOK_AHEAD_TIME_DIVISOR: u32 = 4;

/// Draws the end of a path. The arguments are the path and the steps that can follow it. `None` stands for a
/// step that the model ignores.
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
    /// The initial states, cached because computing one takes an election.
    first: OnceLock<Vec<CheckedState>>,
}

/// Lets a page stop the checker's search and learn why it has ended, which Stateright's own routes cannot do.
#[derive(Default)]
pub struct Handle {
    /// Setting this flag ends the search.
    pub is_stopped: AtomicBool,
    /// Why the search has ended early, in words that follow "The search".
    pub gap: OnceLock<String>,
    /// The user's conditions, which the search evaluates.
    pub own: Own,
}

/// A state, and the properties that it violates. These are computed when the checker first asks.
#[derive(Clone)]
pub struct CheckedState {
    node: Arc<Node>,
    violated: OnceLock<u64>,
    /// The next states, kept so that the checker need not compute them again. [`Explored::check`] computes
    /// them, unless the boundary admits no more states.
    successors: OnceLock<Vec<CheckedState>>,
}

/// A state at the end of one path. The Explorer replays the whole path to each state before it checks that
/// state. To make that cheap, a node keeps its ancestors alive, and each node caches the targets of its
/// steps.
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
    /// How many states the boundary has admitted.
    admitted: usize,
    /// The digests of the states along a shortest counterexample, if one is known.
    shortest: Vec<u64>,
    /// The index in `shortest` of the last state that the boundary has admitted.
    reached: usize,
}

impl Explored {
    /// Wraps `cluster`, which `own` must already watch. If `states_max` is 0, only time and memory limit the
    /// search.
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

    /// A handle to this search. It stays usable after the model has moved into its checker.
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

    /// Runs the breadth-first search. Returns the digests along a shortest counterexample, or an empty list
    /// if it finds none. Fails if the search ends early for any reason but `states_max` or its share of the
    /// time.
    fn look_ahead(&self) -> Result<Vec<u64>, String> {
        // The checker then finds most steps of the actors in the caches of this cluster.
        let cluster = &self.cluster;
        let time_max = Duration::from_secs(cluster.scope.stop.seconds_max) / LOOK_AHEAD_TIME_DIVISOR;
        let began = Instant::now();
        let mut is_at_limit = false;
        let mut goes_on = |so_far: &Tally| {
            is_at_limit = so_far.states == self.states_max || began.elapsed() >= time_max;
            !is_at_limit && !self.handle.is_stopped.load(Ordering::Relaxed)
        };
        let answer = find::tallied(cluster, &Goal::Violation, self.states_max, &mut goes_on);
        // Forget the gaps of this search, so that they do not count as gaps of the checker's.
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

    /// The properties that `state` violates, as bits. Checks the state on the first call.
    fn violated_properties(&self, state: &CheckedState) -> u64 {
        *state.violated.get_or_init(|| {
            if self.has_failed.load(Ordering::Relaxed) {
                return 0;
            }
            let checked = guard_panic(|| self.check(state)).unwrap_or_else(|| Err(FAILED_STEP.to_owned()));
            let violated = checked.unwrap_or_else(|gap| {
                self.handle.gap.get_or_init(|| gap);
                VIOLATIONS_UNKNOWN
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
        // Compute the successors now, because a failing step shows only when it is taken. Skip that once the
        // boundary is closed: most states wait in the queue until then.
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

    /// Whether the search continues from `state`. Checks the state on the first call.
    fn goes_on_from(&self, state: &CheckedState) -> bool {
        self.violated_properties(state) == 0 && !self.has_failed.load(Ordering::Relaxed)
    }

    /// Runs `work`. If it panics, records a gap in the search and returns `None`.
    fn catch_panic<T>(&self, work: impl FnOnce() -> T) -> Option<T> {
        let result = guard_panic(work);
        let has_gaps = &self.cluster.observed.has_gaps;
        has_gaps.fetch_or(result.is_none(), Ordering::Relaxed);
        result
    }

    /// Creates the node of `state`. `from` has its parent and the action from there, except for the first
    /// state.
    fn node(&self, state: State, from: Option<(&Arc<Node>, &Action)>) -> Arc<Node> {
        let arrival = from.map(|(parent, action)| (&parent.state, action));
        // A state is flagged if an expression is false or cannot be evaluated. Evaluate again to find out
        // which.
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
        let violated = self.violated_properties(state);
        violated == VIOLATIONS_UNKNOWN || violated & self.listed.always[index].1 == 0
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

    /// Stops only at states that the checker has checked. So the Explorer can still follow a path after the
    /// search has stopped.
    fn actions(&self, state: &Self::State, choices: &mut Vec<Choice>) {
        let is_expanded = || self.goes_on_from(state) && state.successors.get().is_some();
        if state.violated.get().is_some() && !is_expanded() {
            return;
        }
        let steps = state.node.steps.get_or_init(|| {
            let mut actions = Vec::new();
            self.catch_panic(|| self.cluster.actions(&state.node.state, &mut actions));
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
        let node = self.catch_panic(|| {
            let next = self.cluster.next_state(&parent.state, action.clone())?;
            Some(self.node(next, Some((parent, action))))
        })??;
        *known = Arc::downgrade(&node);
        Some(node.into())
    }

    /// Only the checker calls this, once for each state that it would count.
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

    /// Adds the property "the search can go on", without which Stateright would report a search with a gap as
    /// complete. Stateright's `/.status` can express a stopped search only as a violation. So that property
    /// is violated after "Stop" or at a limit, although the protocol is not wrong.
    fn properties(&self) -> Vec<Property<Self>> {
        let mut listed = self.listed.properties();
        let goes_on =
            |model: &Self, state: &Self::State| model.violated_properties(state) != VIOLATIONS_UNKNOWN;
        listed.insert(
            self.listed.always.len(),
            Property::always("the search can go on", goes_on),
        );
        listed
    }

    fn format_action(&self, choice: &Choice) -> String {
        self.cluster.format_action(choice.action())
    }

    /// The Explorer accepts any markup here, and not only SVG.
    fn as_svg(&self, path: Path<Self::State, Choice>) -> Option<String> {
        guard_panic(|| {
            let state = path.last_state();
            let mut actions = Vec::new();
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
