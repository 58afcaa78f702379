//! Replays traces on real nodes. After each step it compares the whole state with the model's, and which
//! steps are possible next.

use crate::replay::real::{Mismatch, RealCluster};
use katakv_model_lib::process::panic_guard::guard_panic;
use katakv_model_lib::{Action, System};
use katakv_model_search::edge_class::EdgeClass;
use katakv_model_trace::Trace;
use std::collections::{BTreeMap, HashMap};
use std::fmt::{self, Display};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::ScopedJoinHandle;
use std::time::{Duration, Instant};

/// What was replayed.
#[derive(Default)]
pub struct Coverage {
    pub traces: usize,
    pub steps: usize,
    /// The steps of each trace, and how long it took.
    times: Vec<(usize, Duration)>,
    /// The edges that were taken: scope, digest of the state before, and action with canonical names.
    taken: HashMap<(String, u64, String), EdgeClass>,
}

impl Coverage {
    /// The number of edges that were taken, by class.
    pub fn edges(&self) -> BTreeMap<EdgeClass, usize> {
        let mut edges = BTreeMap::new();
        for class in self.taken.values() {
            *edges.entry(*class).or_default() += 1;
        }
        edges
    }

    /// The number of edges of one scope that were taken.
    pub fn edges_of(&self, scope: &str) -> usize {
        self.taken.keys().filter(|(name, _, _)| name == scope).count()
    }

    /// Milliseconds for a trace of about forty steps: the median and the 99th percentile.
    pub fn forty_steps_ms(&self) -> Option<[f64; 2]> {
        let about_forty = self.times.iter().filter(|(steps, _)| (36..=44).contains(steps));
        let mut times: Vec<Duration> = about_forty.map(|(_, took)| *took).collect();
        times.sort();
        let last = times.len().checked_sub(1)?;
        Some([last / 2, last * 99 / 100].map(|position| times[position].as_secs_f64() * 1e3))
    }

    fn merge(mut self, other: Coverage) -> Coverage {
        self.traces += other.traces;
        self.steps += other.steps;
        self.times.extend(other.times);
        self.taken.extend(other.taken);
        self
    }
}

/// The first difference between the model and real nodes.
#[derive(Debug)]
pub struct Divergence {
    /// Which trace, counted from 0.
    pub trace: usize,
    /// After how many steps.
    pub step: usize,
    /// The step as a sentence.
    pub action: String,
    pub mismatch: Mismatch,
}

impl std::error::Error for Divergence {}

impl Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Divergence {
            trace,
            step,
            action,
            mismatch,
        } = self;
        write!(f, "trace {trace}, step {step}, {action}: {mismatch}")
    }
}

/// How many traces in a row one worker replays. They are mostly of one scope, so it can keep its nodes.
const TRACES_IN_A_ROW: usize = 64;

/// Replays `traces` on `workers` clusters of three real nodes below `data_dir`, a share on each. A share ends
/// at its first divergence. Calls `progress` with the number of traces done.
///
/// The model follows the trace's mutant, if it has one. Real nodes are always sound, so such a trace
/// diverges.
pub fn replay(
    traces: &[Trace],
    data_dir: &Path,
    workers: usize,
    progress: impl Fn(usize) + Sync,
) -> Result<Coverage, Box<Divergence>> {
    replay_on(None, traces, data_dir, workers, progress)
}

/// The same. With a `binary`, each node is a process of that program.
pub fn replay_on(
    binary: Option<&Path>,
    traces: &[Trace],
    data_dir: &Path,
    workers: usize,
    progress: impl Fn(usize) + Sync,
) -> Result<Coverage, Box<Divergence>> {
    let done = AtomicUsize::new(0);
    let share = |worker: usize| -> Result<Coverage, Box<Divergence>> {
        let mut harness = Harness::new(data_dir.join(format!("worker-{worker}")));
        harness.binary = binary.map(Path::to_owned);
        let rows = traces.chunks(TRACES_IN_A_ROW).enumerate();
        for (row, traces) in rows.skip(worker).step_by(workers) {
            for (number, trace) in (row * TRACES_IN_A_ROW..).zip(traces) {
                harness.replay(number, trace)?;
                progress(done.fetch_add(1, Ordering::Relaxed) + 1);
            }
        }
        Ok(harness.coverage)
    };
    std::thread::scope(|threads| {
        let share = &share;
        let start = |worker| threads.spawn(move || share(worker));
        let started: Vec<_> = (0..workers).map(start).collect();
        let join = |thread: ScopedJoinHandle<'_, _>| thread.join().expect("a replay does not panic");
        let shares: Vec<_> = started.into_iter().map(join).collect();
        let merge = |sum: Coverage, share: Result<_, _>| Ok(sum.merge(share?));
        shares.into_iter().try_fold(Coverage::default(), merge)
    })
}

/// A model and three real nodes. They serve several traces, since starting nodes takes longer than most
/// traces.
pub struct Harness {
    data_dir: PathBuf,
    binary: Option<PathBuf>,
    system: Option<(Trace, System)>,
    cluster: Option<RealCluster>,
    coverage: Coverage,
    /// Whether the nodes make the mistake of the trace's mutant, too.
    has_mistakes: bool,
    /// Reused from step to step.
    enabled: Vec<Action>,
}

impl Harness {
    pub fn new(data_dir: PathBuf) -> Harness {
        Harness {
            data_dir,
            binary: None,
            system: None,
            cluster: None,
            coverage: Coverage::default(),
            has_mistakes: false,
            enabled: Vec::new(),
        }
    }

    /// The same, and the nodes make the mistake of each trace's mutant.
    pub fn with_mistakes(data_dir: PathBuf) -> Harness {
        Harness {
            has_mistakes: true,
            ..Harness::new(data_dir)
        }
    }

    /// Replays one trace. `number` is for the divergence.
    pub fn replay(&mut self, number: usize, trace: &Trace) -> Result<(), Box<Divergence>> {
        let started = Instant::now();
        let diverged = |step, action: &dyn Display, mismatch| {
            Box::new(Divergence {
                trace: number,
                step,
                action: action.to_string(),
                mismatch,
            })
        };
        let at_start = |mismatch| diverged(0, &"before the first step", mismatch);
        self.prepare(trace).map_err(at_start)?;
        let (Some((_, system)), Some(cluster)) = (&self.system, &mut self.cluster) else {
            unreachable!("both were just prepared");
        };
        let enabled = &mut self.enabled;
        let prelude = system.prelude();
        let mut state = system.empty();
        enabled.clear();
        system.enabled(&state, enabled);
        cluster.assume(system, &state);
        // Once a mistake has done its harm, real nodes refuse messages that the model would still deliver.
        let is_wrong = self.has_mistakes && trace.mutant.is_some();
        let unless_wrong = |mismatch| if is_wrong { Ok(()) } else { Err(mismatch) };
        cluster
            .compare_enabled(enabled)
            .or_else(unless_wrong)
            .map_err(at_start)?;
        for (taken, action) in prelude.iter().chain(&trace.steps).enumerate() {
            let diverged = |mismatch| diverged((taken + 1).saturating_sub(prelude.len()), action, mismatch);
            // A trace may come from anywhere, so the step need not be possible. The prelude may exceed the scope's budgets,
            // but syncs and deliveries have none.
            let has_budget = !matches!(action, Action::Sync { .. } | Action::Deliver { .. });
            let is_enabled = (has_budget && taken < prelude.len()) || enabled.contains(action);
            let transition = is_enabled.then(|| system.perform(&state, action)).flatten();
            let transition = transition.ok_or_else(|| diverged(Mismatch::NotEnabled))?;
            let performed = guard_panic(|| cluster.perform(system, action, &transition));
            let performed = performed.unwrap_or(Err(Mismatch::Assertion));
            let has_failed = matches!(performed, Err(Mismatch::Assertion | Mismatch::Node(_)));
            if is_wrong && has_failed && transition.state.all().any(|replica| replica.refused()) {
                // The model's replica fails here, too. That is what the mistake leads to.
                self.cluster = None;
                return Ok(());
            }
            performed.map_err(diverged)?;
            if taken >= prelude.len() {
                let names = state.canonical_renaming(system.scope.symmetry);
                let edge = (
                    trace.scope.clone(),
                    state.digest(),
                    action.renamed(names).to_string(),
                );
                self.coverage.taken.insert(edge, EdgeClass::of(action));
            }
            state = transition.state;
            enabled.clear();
            system.enabled(&state, enabled);
            cluster
                .compare_enabled(enabled)
                .or_else(unless_wrong)
                .map_err(diverged)?;
        }
        let steps = prelude.len() + trace.steps.len();
        self.coverage.times.push((steps, started.elapsed()));
        self.coverage.steps += steps;
        self.coverage.traces += 1;
        Ok(())
    }

    /// Makes the trace's model, and three nodes with an unused partition, unless they are there.
    fn prepare(&mut self, trace: &Trace) -> Result<(), Mismatch> {
        // Traces of one scope may be from several releases, whose replicas start differently.
        let is_same = |(other, system): &(Trace, System)| {
            (&other.scope, &other.mutant) == (&trace.scope, &trace.mutant) && trace.replay(system).is_ok()
        };
        if !self.system.as_ref().is_some_and(is_same) {
            self.system = Some((trace.clone(), trace.system()?));
            self.cluster = None;
        }
        if let Some(cluster) = &mut self.cluster
            && cluster.next_partition()?
        {
            return Ok(());
        }
        // The old nodes close before their directory goes.
        self.cluster = None;
        let (_, system) = self.system.as_ref().expect("it was just made");
        let cluster = self.cluster.insert(RealCluster::of(
            self.binary.as_deref(),
            &self.data_dir.join("nodes"),
            system,
        )?);
        if self.has_mistakes {
            cluster.build_in(system.rules);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_times_are_those_of_traces_of_about_forty_steps() {
        let mut coverage = Coverage::default();
        coverage.times.push((10, Duration::from_secs(9)));
        assert_eq!(coverage.forty_steps_ms(), None);
        let times = (0..=200).rev().map(|seconds| (40, Duration::from_secs(seconds)));
        coverage.times.extend(times);
        assert_eq!(coverage.forty_steps_ms(), Some([100_000.0, 198_000.0]));
    }
}
