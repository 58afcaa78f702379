//! The replay harness: real nodes and the model take the steps of a trace in lockstep.
//!
//! For each step, the harness gives the same input to the model's replica and to the real node, and compares:
//!
//! 1. The effects: the records, messages and replies, decoded from the bytes that the node has produced.
//! 2. The whole state of every node, and its answers to session reads and other queries.
//! 3. The steps that are possible next.
//!
//! For a bounded number of the traces that have a client, the real client and router then replay that
//! client's steps: see `client/mod.rs`.
//!
//! A real node cannot take a step back, so every trace runs in an unused partition. A scope may begin in a
//! later state, for example with an elected leader. The setup steps that lead there from empty disks are the
//! *prelude*, and both sides take them before the trace's own steps.
//!
//! # Shared prefixes
//!
//! The traces that cover a state graph are sorted, so each one mostly repeats the previous trace before it
//! reaches a new transition. The harness saves time on this shared prefix in two ways:
//!
//! - The nodes execute the prefix again, but only its effects are compared. Comparisons 2 and 3 were already
//!   made after exactly these steps, so they resume at the last shared step. Restarts are compared in full.
//! - Restarting a node is slow. If consecutive traces are equal up to their last crash (*siblings*), they
//!   take those steps side by side, each in its own partition of the same nodes. One restart then serves all
//!   of them: see `real/cluster/fork.rs`.

use crate::client;
use crate::model_run::ModelRun;
use crate::real::{Mismatch, RealCluster, fork, is_at_client};
use katakv_model_actors::Action;
use katakv_model_process::panic_guard::guard_panic;
use katakv_model_search::edge_class::EdgeClass;
use katakv_model_trace::Trace;
use std::collections::{BTreeMap, HashMap};
use std::fmt::{self, Display};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::ScopedJoinHandle;
use std::time::{Duration, Instant};

/// What a replay has covered: its traces, their steps, and the edges of the model's state graph.
#[derive(Default)]
pub struct Coverage {
    pub traces: usize,
    pub steps: usize,
    /// How many requests of the real client were compared with the model's.
    pub client_requests: usize,
    /// For each trace, its number of steps and the time that its replay took.
    times: Vec<(usize, Duration)>,
    /// The distinct edges of the state graph that were replayed, each with its kind for the coverage report.
    /// The key is the scope's name, the digest of the source state, and the action. Node ids in the action
    /// are canonical, so edges that differ only by a permutation of the nodes count once.
    taken: HashMap<(String, u64, String), EdgeClass>,
}

impl Coverage {
    /// Returns the number of distinct edges that were replayed, for each class of action.
    pub fn edges(&self) -> BTreeMap<EdgeClass, usize> {
        let mut edges = BTreeMap::new();
        for class in self.taken.values() {
            *edges.entry(*class).or_default() += 1;
        }
        edges
    }

    /// Returns the number of distinct edges of `scope` that were replayed.
    pub fn edges_of(&self, scope: &str) -> usize {
        self.taken.keys().filter(|(name, _, _)| name == scope).count()
    }

    /// Returns the median and the 99th percentile of the replay time in milliseconds, over the traces of
    /// about forty steps. Returns `None` if there was no such trace.
    pub fn forty_steps_ms(&self) -> Option<[f64; 2]> {
        let about_forty = self.times.iter().filter(|(steps, _)| (36..=44).contains(steps));
        let mut times: Vec<Duration> = about_forty.map(|(_, took)| *took).collect();
        times.sort();
        let last = times.len().checked_sub(1)?;
        Some([last / 2, last * 99 / 100].map(|position| times[position].as_secs_f64() * 1e3))
    }

    /// Records the edges of the model's path, starting at the step with index `first`. Skips the setup steps
    /// (the prelude), which come before the initial state and so are not in the state graph.
    fn add_edges(&mut self, model: &ModelRun, first: usize) {
        for (taken, step) in model.path.iter().enumerate().skip(first.max(model.prelude.len())) {
            let before = model.state_after(taken);
            let names = before.canonical_renaming(model.cluster.scope.symmetry);
            let edge = (
                model.cluster.scope.name.to_owned(),
                before.digest(),
                step.action.renamed(names).to_string(),
            );
            self.taken.insert(edge, EdgeClass::of(&step.action));
        }
    }

    pub fn merge(mut self, other: Coverage) -> Coverage {
        self.traces += other.traces;
        self.steps += other.steps;
        self.client_requests += other.client_requests;
        self.times.extend(other.times);
        self.taken.extend(other.taken);
        self
    }
}

/// The first difference between the model and real nodes.
#[derive(Debug)]
pub struct Divergence {
    /// The index of the trace that diverges, counted from 0.
    pub trace: usize,
    /// The number of the step that diverges, counted from 1, or 0 if the nodes diverge during setup.
    pub step: usize,
    /// The action of that step, in words.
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

/// How many consecutive traces a worker takes as one batch. Consecutive traces usually have the same scope,
/// so the worker can reuse its nodes.
const TRACES_PER_BATCH: usize = 100;

/// The most traces of a replay that also run on the real client. They are spread evenly. Traces differ mostly
/// in what the nodes do, so more would only repeat the same requests and replies.
const CLIENT_TRACES_MAX: usize = 2_000;

/// Replays `traces` on `workers` threads. Each worker runs its own cluster of real nodes below `data_dir`,
/// and stops at its first divergence. Calls `progress` after each trace, with the number of traces done.
///
/// If a trace names a mutant (a deliberately wrong protocol), only the model runs the mutant. The nodes run
/// the correct protocol, so the trace is expected to diverge. To run the mutant on both sides, use
/// `Harness::with_mistakes`.
pub fn replay(
    traces: &[Trace],
    data_dir: &Path,
    workers: usize,
    progress: impl Fn(usize) + Sync,
) -> Result<Coverage, Box<Divergence>> {
    replay_on(None, traces, data_dir, workers, progress)
}

/// Like [`replay`], but if `binary` is given, each node runs as a separate process of that program.
pub fn replay_on(
    binary: Option<&Path>,
    traces: &[Trace],
    data_dir: &Path,
    workers: usize,
    progress: impl Fn(usize) + Sync,
) -> Result<Coverage, Box<Divergence>> {
    let traces_per_client = traces.len().div_ceil(CLIENT_TRACES_MAX);
    let done = AtomicUsize::new(0);
    let run_worker = |worker: usize| -> Result<Coverage, Box<Divergence>> {
        let mut harness = Harness::new(data_dir.join(format!("worker-{worker}")));
        harness.binary = binary.map(Path::to_owned);
        let batches = traces.chunks(TRACES_PER_BATCH).enumerate();
        for (batch, traces) in batches.skip(worker).step_by(workers) {
            for (position, trace) in traces.iter().enumerate() {
                let number = batch * TRACES_PER_BATCH + position;
                harness.runs_client = number.is_multiple_of(traces_per_client);
                harness.replay_with_lookahead(&traces[position + 1..], number, trace)?;
                progress(done.fetch_add(1, Ordering::Relaxed) + 1);
            }
        }
        Ok(harness.coverage)
    };
    std::thread::scope(|threads| {
        let run_worker = &run_worker;
        let start = |worker| threads.spawn(move || run_worker(worker));
        let started: Vec<_> = (0..workers).map(start).collect();
        let join = |thread: ScopedJoinHandle<'_, _>| thread.join().expect("a replay does not panic");
        let results: Vec<_> = started.into_iter().map(join).collect();
        let merge = |sum: Coverage, result: Result<_, _>| Ok(sum.merge(result?));
        results.into_iter().try_fold(Coverage::default(), merge)
    })
}

/// Replays traces on a model and a cluster of real nodes. Reuses both from one trace to the next, since
/// starting nodes takes longer than replaying most traces.
pub struct Harness {
    data_dir: PathBuf,
    binary: Option<PathBuf>,
    model: Option<ModelRun>,
    real: Option<RealCluster>,
    coverage: Coverage,
    /// Whether the real nodes also run the trace's mutant. If false, only the model runs it.
    has_mistakes: bool,
    /// Whether the real client takes part, if the trace has a client.
    runs_client: bool,
}

impl Harness {
    pub fn new(data_dir: PathBuf) -> Harness {
        Harness {
            data_dir,
            binary: None,
            model: None,
            real: None,
            coverage: Coverage::default(),
            has_mistakes: false,
            runs_client: true,
        }
    }

    /// Creates a harness in which the real nodes run each trace's mutant, as the model does. Such a replay
    /// shows that the mutant's counterexample also happens on real nodes.
    pub fn with_mistakes(data_dir: PathBuf) -> Harness {
        Harness {
            has_mistakes: true,
            ..Harness::new(data_dir)
        }
    }

    /// Replays one trace. `number` only identifies the trace in the returned `Divergence`.
    pub fn replay(&mut self, number: usize, trace: &Trace) -> Result<(), Box<Divergence>> {
        self.replay_with_lookahead(&[], number, trace)
    }

    /// Replays `trace`, and may take the first steps of some `later` traces along with it, to save restarts.
    /// So the caller must replay the `later` traces next, in order.
    fn replay_with_lookahead(
        &mut self,
        later: &[Trace],
        number: usize,
        trace: &Trace,
    ) -> Result<(), Box<Divergence>> {
        self.try_replay(trace, later).map_err(|(taken, mismatch)| {
            // The nodes no longer match the model. Dropping the model makes the next trace recreate both.
            let prelude = self.model.take().map(|model| model.prelude).unwrap_or_default();
            let action = prelude.iter().chain(&trace.steps).take(taken).last();
            Box::new(Divergence {
                trace: number,
                step: taken.saturating_sub(prelude.len()),
                action: action.map_or("before the first step".to_owned(), Action::to_string),
                mismatch,
            })
        })
    }

    /// Runs `trace` on the model, then on the real nodes, and then on the real client. On a mismatch, returns
    /// the number of the failing step. That number includes the setup steps (the prelude).
    fn try_replay(&mut self, trace: &Trace, later: &[Trace]) -> Result<(), (usize, Mismatch)> {
        let started = Instant::now();
        let shared = self.prepare_model(trace).map_err(|mismatch| (0, mismatch))?;
        let resumed = self
            .prepare_nodes(trace, later)
            .map_err(|mismatch| (0, mismatch))?;
        let (Some(model), Some(real)) = (&self.model, &mut self.real) else {
            unreachable!("both were just prepared");
        };
        let runs_mutant = self.has_mistakes && trace.mutant.is_some();
        match step_nodes(real, model, resumed, shared, runs_mutant) {
            // The mutant has made a real node fail, and a replica of the model has failed too. The two sides
            // agree, but cannot be reused for the next trace.
            Err((taken, Mismatch::Assertion | Mismatch::Node(_)))
                if runs_mutant && model.state_after(taken).all().any(|replica| replica.refused()) =>
            {
                self.model = None;
                return Ok(());
            }
            result => result?,
        }
        let steps = model.path.len();
        if model.impossible_step(trace).is_some() {
            return Err((steps + 1, Mismatch::NotEnabled));
        }
        // The real client cannot run a mutant, so skip it if the nodes run one.
        if self.runs_client && !runs_mutant {
            self.coverage.client_requests += client::replay(model)?;
        }
        self.coverage.add_edges(model, shared);
        self.coverage.times.push((steps, started.elapsed()));
        self.coverage.steps += steps;
        self.coverage.traces += 1;
        Ok(())
    }

    /// Runs `trace` on the model, reusing the previous trace's model if possible. Returns the length of the
    /// prefix that the two traces share.
    fn prepare_model(&mut self, trace: &Trace) -> Result<usize, Mismatch> {
        let mut shared = 0;
        self.model.take_if(|model| !model.has_scope_and_mutant_of(trace));
        if let Some(model) = &mut self.model {
            shared = model.follow(trace);
        }
        // If the reused model rejects a step, try a new one. Earlier releases started replicas differently
        // even in the same scope, and a new model chooses the start that fits the trace.
        self.model.take_if(|model| model.impossible_step(trace).is_some());
        if self.model.is_none() {
            self.real = None;
            shared = self.model.insert(ModelRun::new(trace)?).follow(trace);
        }
        Ok(shared)
    }

    /// Selects the partition in which the real nodes will replay `trace`, and starts new nodes if necessary.
    /// Returns how many steps that partition has already taken: 0, unless it has gone through a restart
    /// together with an earlier trace.
    fn prepare_nodes(&mut self, trace: &Trace, later: &[Trace]) -> Result<usize, Mismatch> {
        if let Some(resumed) = self.real.as_mut().and_then(RealCluster::resume) {
            return Ok(resumed);
        }
        // Reuse the running nodes, unless later traces will share a restart with this one: that needs new
        // nodes, whose partitions are all unused.
        let siblings = fork::sibling_count(trace, later);
        if let Some(real) = &mut self.real
            && siblings == 0
            && real.next_partition()?
        {
            return Ok(0);
        }
        let model = self.model.as_ref().expect("the model is prepared first");
        // Close the old nodes first, since the new cluster removes their directory.
        self.real = None;
        let mut real = RealCluster::of(
            self.binary.as_deref(),
            &self.data_dir.join("nodes"),
            &model.cluster,
            siblings,
        )?;
        if self.has_mistakes {
            real.install_mutant(model.cluster.rules);
        }
        self.real = Some(real);
        Ok(0)
    }
}

/// Executes the model's path on the real nodes, and compares the two sides after each step.
///
/// The nodes have already taken the first `resumed` steps. The first `shared` steps were fully compared in
/// the previous trace. `runs_mutant` is true if both the nodes and the model run a mutant.
fn step_nodes(
    real: &mut RealCluster,
    model: &ModelRun,
    resumed: usize,
    shared: usize,
    runs_mutant: bool,
) -> Result<(), (usize, Mismatch)> {
    let compare_enabled = |real: &mut RealCluster, enabled| match real.compare_enabled(enabled) {
        // Ignore a difference in the possible steps under a mutant. Once its bug has corrupted the state,
        // real nodes refuse messages that the model would still deliver.
        Err(_) if runs_mutant => Ok(()),
        result => result,
    };
    let start = model.state_after(resumed);
    let at_start = if resumed > 0 {
        guard_panic(|| real.compare_states(&model.cluster, start)).unwrap_or(Err(Mismatch::Assertion))
    } else {
        real.adopt_fault_assumptions(&model.cluster, start);
        compare_enabled(real, &model.empty.1)
    };
    at_start.map_err(|mismatch| (resumed, mismatch))?;

    let last_restart = model.path.iter().rposition(|step| fork::is_restart(&step.action));
    let last_shared = model.path[..shared]
        .iter()
        .rposition(|step| !is_at_client(&step.action));
    for (taken, step) in model.path.iter().enumerate().skip(resumed) {
        // Within the shared prefix, compare only the effects. But always compare a restart in full, since
        // recovery also reads what earlier traces have left on the disk.
        let is_restart = fork::is_restart(&step.action);
        let result = guard_panic(|| {
            if Some(taken) < last_shared && !is_restart {
                return real.repeat_checked_step(&model.cluster, &step.action, &step.transition);
            }
            real.perform(&model.cluster, &step.action, &step.transition)?;
            compare_enabled(real, &step.enabled)
        });
        result
            .unwrap_or(Err(Mismatch::Assertion))
            .map_err(|mismatch| (taken + 1, mismatch))?;
        if Some(taken) == last_restart {
            real.fork(taken + 1);
        }
    }
    Ok(())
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
