//! Random walks through a scope that is too large to be exhausted.
//!
//! Each walk has a number, and the seed and the number decide every step. So a finding can be reproduced with
//! any number of threads, and a search can continue where an earlier one ended. A walk does not stop at a
//! state that another walk has visited, because it may continue differently from there.

use crate::options::SearchOptions;
use crate::progress::Progress;
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::properties::{self, witnesses};
use katakv_model_actors::world::digest::{Digests, mix};
use katakv_model_actors::{Action, Cluster, State, Transition};
use katakv_model_process::memory;
use serde::Serialize;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

/// The most steps of one walk. The budgets are spent long before that, and only repetitions would follow.
const STEPS_MAX: usize = 400;

/// The set of digests is split into this many locked parts, so that threads seldom wait for each other.
const SHARDS: usize = 64;

/// How many walks are taken between two checks of the limits.
const CHECK_LIMITS_EVERY: u64 = 64;

/// A range of walks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Walks {
    /// The seed.
    pub seed: u64,
    /// The number of the first walk.
    pub from: u64,
    /// The number after that of the last walk.
    pub to: u64,
}

/// The result of a search.
pub(crate) struct WalkReport {
    pub(crate) walks: Walks,
    pub(crate) steps: usize,
    pub(crate) unique: usize,
    pub(crate) depth: usize,
    /// The number of the first walk that violates a property, and its steps up to the violation.
    pub(crate) violation: Option<(u64, Vec<Action>)>,
}

/// Chooses the steps of one walk.
struct RandomPath {
    random: u64,
    actions: Vec<Action>,
}

impl RandomPath {
    fn new(seed: u64, number: u64) -> RandomPath {
        RandomPath {
            random: mix([seed, number]),
            actions: Vec::new(),
        }
    }

    /// The next step from `state`, if any is possible.
    fn step(&mut self, cluster: &Cluster, state: &State) -> Option<(Action, Transition)> {
        self.actions.clear();
        cluster.enabled(state, &mut self.actions);
        while !self.actions.is_empty() {
            let count = self.actions.len() as u64;
            self.random = mix([self.random, count]);
            let action = self.actions.swap_remove((self.random % count) as usize);
            if let Some(transition) = cluster.follow(state, &action) {
                return Some((action, transition));
            }
        }
        None
    }
}

/// At most `steps_max` steps of one walk, from its beginning.
pub fn path(cluster: &Cluster, seed: u64, number: u64, steps_max: usize) -> Vec<Action> {
    let mut random_path = RandomPath::new(seed, number);
    let mut state = cluster.initial();
    let steps = std::iter::from_fn(|| {
        let (action, transition) = random_path.step(cluster, &state)?;
        state = transition.state;
        Some(action)
    });
    steps.take(steps_max.min(STEPS_MAX)).collect()
}

/// Walks until a limit of the scope is reached or a property is violated.
pub(crate) fn walk(
    cluster: &Cluster,
    options: SearchOptions,
    progress: impl FnMut(Progress) + Send,
) -> WalkReport {
    let SearchOptions { seed, from, .. } = options;
    let report = WalkReport {
        walks: Walks { seed, from, to: from },
        steps: 0,
        unique: 0,
        depth: 0,
        violation: None,
    };
    let search = Search {
        cluster,
        start_state: cluster.outset(),
        seed,
        started: Instant::now(),
        next: AtomicU64::new(from),
        stop: AtomicBool::new(false),
        seen: std::array::from_fn(|_| Mutex::default()),
        report: Mutex::new((report, progress)),
    };
    std::thread::scope(|scope| {
        for _ in 0..options.threads {
            scope.spawn(|| search.run());
        }
    });
    let (mut report, _) = search.report.into_inner().expect(NO_PANIC);
    report.walks.to = search.next.into_inner();
    report
}

const NO_PANIC: &str = "no thread panics while it holds a lock";

struct Search<'a, P> {
    cluster: &'a Cluster,
    start_state: State,
    seed: u64,
    started: Instant,
    /// The number of the next walk.
    next: AtomicU64,
    /// Tells the threads to stop. Each finishes its current walk first.
    stop: AtomicBool,
    seen: [Mutex<Digests>; SHARDS],
    report: Mutex<(WalkReport, P)>,
}

impl<P: FnMut(Progress)> Search<'_, P> {
    fn run(&self) {
        while !self.stop.load(Ordering::Relaxed) {
            let number = self.next.fetch_add(1, Ordering::Relaxed);
            let (path, unique, is_violation) = self.take_walk(number);
            let (report, progress) = &mut *self.report.lock().expect(NO_PANIC);
            report.steps += path.len() - self.cluster.prefix.len();
            report.unique += unique;
            report.depth = report.depth.max(path.len());
            let is_first = report.violation.as_ref().is_none_or(|(first, _)| number < *first);
            if is_violation && is_first {
                report.violation = Some((number, path));
            }
            let mut is_over = is_violation;
            if number.is_multiple_of(CHECK_LIMITS_EVERY) {
                let limits = self.cluster.scope.stop;
                let so_far = Progress {
                    unique: report.unique,
                    states: report.steps,
                    queue: None,
                    depth: report.depth,
                    seconds: self.started.elapsed().as_secs_f64(),
                    seconds_max: limits.seconds_max,
                    memory_mib: memory::resident_mib(),
                };
                is_over |= so_far.exceeds(&limits);
                progress(so_far);
            }
            self.stop.fetch_or(is_over, Ordering::Relaxed);
        }
    }

    /// Takes a walk. Returns its steps, how many states were new, and whether the last one violates a
    /// property.
    fn take_walk(&self, number: u64) -> (Vec<Action>, usize, bool) {
        let mut random_path = RandomPath::new(self.seed, number);
        let mut state = self.start_state.clone();
        let mut path = self.cluster.prefix.clone();
        let mut unique = 0;
        if properties::observe(self.cluster, &state) != 0 {
            return (path, unique, true);
        }
        while path.len() < self.cluster.prefix.len() + STEPS_MAX
            && let Some((action, transition)) = random_path.step(self.cluster, &state)
        {
            let step = Step {
                before: &state,
                action: &action,
                transition: &transition,
            };
            witnesses::observe_step(self.cluster, &step);
            state = transition.state;
            path.push(action);
            let shard = &self.seen[(state.digest() % SHARDS as u64) as usize];
            let is_new = shard.lock().expect(NO_PANIC).insert(state.digest());
            unique += usize::from(is_new);
            if (is_new || state.is_flagged()) && properties::observe(self.cluster, &state) != 0 {
                return (path, unique, true);
            }
        }
        (path, unique, false)
    }
}
