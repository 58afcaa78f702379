//! Searches combinations of features, in generated scopes. Each pair of features is searched exhaustively in
//! a small scope, and each triple by random walks in large scopes. A combination counts as covered only if
//! all its features have occurred on one path.
//!
//! | file | what it does |
//! |---|---|
//! | `features` | the features and bounds that are combined |
//! | `draw`, `rng` | makes the scopes |
//! | `walks`, `schedule` | where each walk begins; which steps it takes |
//! | `archive`, `bias` | the parts of those two that know no protocol, also for `test --promises` |
//! | `finding` | shrinks a violation |
//! | `blind` | how many mutants this search catches |

pub mod archive;
pub mod bias;
pub mod blind;
mod draw;
mod features;
mod finding;
pub mod rng;
pub mod schedule;
mod walks;

pub use features::{FEATURES, Features};
pub use finding::Finding;

use crate::check::{self, SearchOptions, Verdict};
use crate::own::Own;
use crate::shard::Shard;
use crate::{recoverability, shortest};
use katakv_core::Correct;
use katakv_model_actors::properties::{self, witnesses};
use katakv_model_actors::{Action, Cluster, Scope};
use katakv_model_mutants::Mutant;
use katakv_model_process::interrupt;
use katakv_model_proof::refinement;
use katakv_model_proof::threads::side_by_side;
use katakv_model_trace::Trace;
use rng::Rng;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// The base number of steps in one scope. Many scopes find shallow bugs sooner, but deep bugs need many steps
/// in one scope. So every second scope gets twice as many, every fourth four times as many, and so on, up to
/// `STEP_DOUBLINGS` doublings.
const BASE_STEPS_PER_SCOPE: usize = 300;
const STEP_DOUBLINGS: u32 = 7;

/// How many scopes are walked before their results are collected, and how many paths are kept as samples.
const SCOPES_PER_BATCH: usize = 64;

/// The property of a finding at which one of [`Plan::own`] is false, or cannot be evaluated.
pub const OWN: &str = "your own property";

/// What to search.
#[derive(Clone, Copy)]
pub struct Plan {
    /// The seed that decides the walked scopes and all steps in them, whatever the number of threads.
    pub seed: u64,
    /// The time limit. If there are walks, the pairs get at most half of it.
    pub time: Duration,
    /// How many scopes are walked at most.
    pub scopes: usize,
    /// After how many states the search of a pair gives up.
    pub states_max: usize,
    /// The share of the pairs that this search covers. Each share also has its own walks.
    pub shard: Shard,
    /// Threads to search with.
    pub threads: usize,
    /// The wrong protocol to search, in place of the correct one.
    pub mutant: Option<&'static Mutant>,
    /// A user's own properties.
    pub own: &'static Own,
}

/// The search of two features in their small scope.
pub struct Pair {
    /// The two features.
    pub features: Features,
    /// The name of the scope, which `check` also accepts.
    pub scope: &'static str,
    /// Unique states.
    pub unique: usize,
    /// The verdict of the search. It is also `Fails` if no path has both features.
    pub verdict: Verdict,
}

/// What the search has seen.
#[derive(Default)]
pub struct Mixed {
    /// The result for each pair in this shard.
    pub pairs: Vec<Pair>,
    /// How many scopes were walked.
    pub scopes: usize,
    /// How many steps the walks took.
    pub steps: usize,
    /// How many of the walked scopes had a step that the proof does not cover.
    pub unrefined: usize,
    /// One finding for each violated property.
    pub findings: Vec<Finding>,
    /// For each of the first scopes, a path on which many features occur.
    pub samples: Vec<Trace>,
    together: BTreeSet<Features>,
    witnessed: u128,
}

impl Mixed {
    /// The worst verdict of all searches. Random walks give at best `NotExhausted`, because they never see
    /// every state.
    pub fn verdict(&self) -> Verdict {
        let of_walks = match (self.findings.is_empty(), self.scopes) {
            (false, _) => Verdict::Fails,
            (true, 0) => Verdict::Holds,
            (true, _) => Verdict::NotExhausted,
        };
        self.pairs
            .iter()
            .map(|pair| pair.verdict)
            .fold(of_walks, Ord::max)
    }

    /// The triples of features that have not occurred together on any walk's path.
    pub fn missing_triples(&self) -> Vec<Features> {
        let mut triples = Features::combinations(3);
        triples.retain(|triple| !self.together.iter().any(|path| path.includes(*triple)));
        triples
    }

    /// The witnesses that no walk has shown.
    pub fn missing_witnesses(&self) -> Vec<&'static str> {
        witnesses::names(!self.witnessed)
    }

    fn add(&mut self, other: Mixed) {
        self.pairs.extend(other.pairs);
        self.scopes += other.scopes;
        self.steps += other.steps;
        self.unrefined += other.unrefined;
        self.samples.extend(other.samples);
        self.samples.truncate(SCOPES_PER_BATCH);
        self.together.extend(other.together);
        self.witnessed |= other.witnessed;
        self.findings.extend(other.findings);
        self.findings
            .sort_by_key(|finding| (finding.property, finding.trace.steps.len()));
        self.findings.dedup_by_key(|finding| finding.property);
    }
}

impl Plan {
    /// Searches the pairs, and then takes the random walks. Ends early after Ctrl-C, and soon after a
    /// finding. `progress` gets a line of text.
    ///
    /// # Errors
    /// If the plan's shard has nothing to search.
    pub fn run(&self, progress: &mut (dyn FnMut(String) + Send)) -> anyhow::Result<Mixed> {
        let progress = Mutex::new(progress);
        let progress = |line| progress.lock().expect("showing progress does not panic")(line);
        let started = Instant::now();
        let mut mixed = Mixed::default();
        let (pairs, time) = match (self.shard.of(Features::combinations(2)), self.scopes) {
            (pairs, 0) => (pairs?, self.time),
            (pairs, _) => (pairs.unwrap_or_default(), self.time / 2),
        };
        let exhausted = side_by_side(&pairs, self.threads, |place, pair| {
            progress(format!("pair {} of {}", place + 1, pairs.len()));
            Some(self.exhaust(*pair, time_left(time, started)))
        });
        exhausted.into_iter().for_each(|pair| mixed.add(pair));
        let has_time = || !time_left(self.time, started).is_zero();
        while mixed.scopes < self.scopes && mixed.findings.is_empty() && has_time() {
            let numbers = Vec::from_iter((mixed.scopes..self.scopes).take(SCOPES_PER_BATCH));
            let walked = side_by_side(&numbers, self.threads, |_, number| {
                let seconds = started.elapsed().as_secs();
                progress(format!("walks through scope {}, after {seconds} s", number + 1));
                has_time().then(|| self.walk(*number, &has_time))
            });
            walked.into_iter().for_each(|scope| mixed.add(scope));
        }
        for finding in &mut mixed.findings {
            progress(format!("shrinking the violation of “{}”", finding.property));
            finding.shrink();
        }
        Ok(mixed)
    }

    fn cluster(&self, scope: Scope) -> Cluster {
        let cluster = match self.mutant {
            Some(mutant) => Cluster::new(scope, mutant.rules),
            None => Cluster::new(scope, &Correct).with_refinement(),
        };
        let watched = self.own.watch(cluster, Some(self.time));
        watched.expect("`mix` begins with no trace")
    }

    fn trace(&self, scope: &Scope, steps: Vec<Action>) -> Trace {
        Trace::new(
            self.own.fit(*scope).name,
            self.mutant.map(|mutant| mutant.name),
            steps,
        )
    }

    fn exhaust(&self, features: Features, time: Duration) -> Mixed {
        let mut scope = draw::small_scope(features);
        let mut mixed = Mixed::default();
        let mut pair = Pair {
            features,
            scope: scope.name,
            unique: 0,
            verdict: Verdict::NotExhausted,
        };
        if !time.is_zero() {
            scope.stop.states_max = self.states_max;
            scope.stop.seconds_max = time.as_secs().max(1);
            let report = check::run_cluster(self.cluster(scope), SearchOptions::with_threads(1), |_| {});
            (pair.unique, pair.verdict) = match report.verdict() {
                Verdict::Holds if !occur_together(&self.cluster(scope), features) => {
                    (report.unique, Verdict::Fails)
                }
                verdict => (report.unique, verdict),
            };
            mixed.findings.extend(
                report
                    .counterexample
                    .map(|found| self.finding(&scope, found.steps)),
            );
        }
        mixed.pairs.push(pair);
        mixed
    }

    /// Draws the scope with this number, and walks through it. Successive numbers cycle through the triples.
    fn walk(&self, number: usize, has_time: &dyn Fn() -> bool) -> Mixed {
        let mut triples = Features::combinations(3);
        let number = self.shard.first_walk(number as u64);
        let count = triples.len() as u64;
        triples.sort_by_cached_key(|triple| Rng::new([self.seed, number / count, triple.0.into()]).word());
        let mut rng = Rng::new([self.seed, number]);
        let scope = draw::walked(triples[(number % count) as usize], &mut rng);
        let steps = BASE_STEPS_PER_SCOPE << number.trailing_ones().min(STEP_DOUBLINGS);
        let cluster = self.cluster(scope).with_all_witnesses();
        let walked = walks::walk(&cluster, &mut rng, &|taken| taken < steps && has_time());
        Mixed {
            pairs: Vec::new(),
            scopes: 1,
            steps: walked.steps,
            unrefined: (self.mutant.is_some() || !cluster.vouches_for(refinement::NAME)).into(),
            findings: Vec::from_iter(walked.fails.then(|| self.finding(&scope, walked.path.clone()))),
            samples: vec![self.trace(&scope, walked.path)],
            together: walked.together,
            witnessed: cluster.observed.witnessed.bits(),
        }
    }

    /// The finding at the end of `steps`. If no property is violated there, the state is a stuck one.
    fn finding(&self, scope: &Scope, steps: Vec<Action>) -> Finding {
        let cluster = self.cluster(*scope);
        let trace = self.trace(scope, steps);
        let states = trace
            .replay(&cluster)
            .expect("the search has just taken these steps");
        let violated = states
            .last()
            .map_or(0, |last| properties::violated(&cluster, last));
        let otherwise = match self.own.violated(&cluster, &trace) {
            Ok(None) => recoverability::NAME,
            _ => OWN,
        };
        let property = *properties::names(violated).first().unwrap_or(&otherwise);
        Finding { property, trace }
    }
}

/// How much of `time` is left. Zero after Ctrl-C.
fn time_left(time: Duration, started: Instant) -> Duration {
    match interrupt::requested() {
        true => Duration::ZERO,
        false => time.saturating_sub(started.elapsed()),
    }
}

/// Whether all of `features` occur on some path. Of the paths to a state, the search continues one with the
/// most features.
fn occur_together(cluster: &Cluster, features: Features) -> bool {
    let mut on_the_way = Vec::new();
    let reached = shortest::breadth_first(cluster, |met| {
        on_the_way.resize(on_the_way.len().max(met.place + 1), Features::default());
        let Some((from, step)) = &met.step else {
            return ControlFlow::Continue(());
        };
        let here = Features(on_the_way[*from].with_features_of_step(step).0 & features.0);
        if here.includes(on_the_way[met.place]) {
            on_the_way[met.place] = here;
        }
        match here == features {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    });
    reached.exhaustive.is_none()
}
