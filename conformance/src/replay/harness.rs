//! The replay harness: real nodes and the model take the steps of a trace in lockstep.
//!
//! For each step, the harness gives the same input to the model's replica and to the real node, and compares:
//!
//! 1. The effects: the records, messages and replies, decoded from the bytes that the node has produced.
//! 2. The whole state of every node, and its answers to session reads and other queries.
//! 3. The steps that are possible next.
//!
//! If the trace has a client, the real client and router then take its part: see `client/mod.rs`.
//!
//! # Shared prefixes
//!
//! A real node cannot take a step back, so every trace starts from an empty partition. Traces that cover a graph
//! are sorted, and each one mostly repeats the previous trace before it reaches a new transition. The nodes
//! execute those steps again, and their effects are compared again. Comparisons 2 and 3 were already made
//! after exactly this sequence of steps, so they resume at the last shared step. Traces also share their
//! restarts: see `real/cluster/fork.rs`.

use crate::replay::client;
use crate::replay::model_run::ModelRun;
use crate::replay::real::{Mismatch, RealCluster, fork, is_at_client};
use katakv_model_lib::Action;
use katakv_model_lib::process::panic_guard::guard_panic;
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
    /// How many requests of the real client were compared with the model's.
    pub(crate) client_requests: usize,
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

    /// Counts the edges of the model's path, from the step at `first` on. The prelude has no edges.
    fn add_edges(&mut self, scope: &str, model: &ModelRun, first: usize) {
        for (taken, step) in model.path.iter().enumerate().skip(first.max(model.prelude.len())) {
            let before = model.state_after(taken);
            let names = before.canonical_renaming(model.system.scope.symmetry);
            let edge = (
                scope.to_owned(),
                before.digest(),
                step.action.renamed(names).to_string(),
            );
            self.taken.insert(edge, EdgeClass::of(&step.action));
        }
    }

    fn merge(mut self, other: Coverage) -> Coverage {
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
const TRACES_IN_A_ROW: usize = 100;

/// The real client takes part in about this many traces of a replay, spread evenly. Traces differ mostly in
/// what the nodes do, so more would only repeat the same requests and replies.
const CLIENT_TRACES_MAX: usize = 2_000;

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

/// As [`replay`]. With a `binary`, each node is a process of that program.
pub fn replay_on(
    binary: Option<&Path>,
    traces: &[Trace],
    data_dir: &Path,
    workers: usize,
    progress: impl Fn(usize) + Sync,
) -> Result<Coverage, Box<Divergence>> {
    let traces_per_client = traces.len().div_ceil(CLIENT_TRACES_MAX);
    let done = AtomicUsize::new(0);
    let share = |worker: usize| -> Result<Coverage, Box<Divergence>> {
        let mut harness = Harness::new(data_dir.join(format!("worker-{worker}")));
        harness.binary = binary.map(Path::to_owned);
        let rows = traces.chunks(TRACES_IN_A_ROW).enumerate();
        for (row, traces) in rows.skip(worker).step_by(workers) {
            for (place, trace) in traces.iter().enumerate() {
                let number = row * TRACES_IN_A_ROW + place;
                harness.runs_client = number.is_multiple_of(traces_per_client);
                harness.replay_before(&traces[place + 1..], number, trace)?;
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
    model: Option<ModelRun>,
    cluster: Option<RealCluster>,
    coverage: Coverage,
    /// Whether the nodes make the mistake of the trace's mutant, too.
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
            cluster: None,
            coverage: Coverage::default(),
            has_mistakes: false,
            runs_client: true,
        }
    }

    /// A harness whose nodes make the mistake of each trace's mutant.
    pub fn with_mistakes(data_dir: PathBuf) -> Harness {
        Harness {
            has_mistakes: true,
            ..Harness::new(data_dir)
        }
    }

    /// Replays one trace. A divergence reports `number` as the trace's.
    pub fn replay(&mut self, number: usize, trace: &Trace) -> Result<(), Box<Divergence>> {
        self.replay_before(&[], number, trace)
    }

    /// Replays `trace`. The caller must replay the `later` traces next, and in their order.
    fn replay_before(
        &mut self,
        later: &[Trace],
        number: usize,
        trace: &Trace,
    ) -> Result<(), Box<Divergence>> {
        self.try_replay(trace, later).map_err(|(taken, mismatch)| {
            // Nodes and model differ now, so the next trace gets new ones.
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

    /// An error has the number of the step that diverges, counted from the first step of the prelude.
    fn try_replay(&mut self, trace: &Trace, later: &[Trace]) -> Result<(), (usize, Mismatch)> {
        let started = Instant::now();
        let shared = self.prepare_model(trace).map_err(|mismatch| (0, mismatch))?;
        let resumed = self
            .prepare_nodes(trace, later)
            .map_err(|mismatch| (0, mismatch))?;
        let (Some(model), Some(cluster)) = (&self.model, &mut self.cluster) else {
            unreachable!("both were just prepared");
        };
        let is_wrong = self.has_mistakes && trace.mutant.is_some();
        match step_nodes(cluster, model, resumed, shared, is_wrong) {
            // The mutant's mistake makes the model's replica fail in this step, too.
            Err((taken, Mismatch::Assertion | Mismatch::Node(_)))
                if is_wrong && model.state_after(taken).all().any(|replica| replica.refused()) =>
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
        // No mistake can be built into the real client.
        if self.runs_client && !is_wrong {
            self.coverage.client_requests += client::replay(model)?;
        }
        self.coverage.add_edges(&trace.scope, model, shared);
        self.coverage.times.push((steps, started.elapsed()));
        self.coverage.steps += steps;
        self.coverage.traces += 1;
        Ok(())
    }

    /// Lets the model follow `trace`. Returns how many steps the trace shares with the previous one.
    fn prepare_model(&mut self, trace: &Trace) -> Result<usize, Mismatch> {
        let mut shared = 0;
        self.model.take_if(|model| !model.has_scope_and_mutant_of(trace));
        if let Some(model) = &mut self.model {
            shared = model.follow(trace);
        }
        // Traces of one scope may be from several releases, whose models start replicas differently.
        self.model.take_if(|model| model.impossible_step(trace).is_some());
        if self.model.is_none() {
            self.cluster = None;
            shared = self.model.insert(ModelRun::new(trace)?).follow(trace);
        }
        Ok(shared)
    }

    /// Provides nodes with a partition for `trace`. Returns how many of its steps the partition has taken.
    fn prepare_nodes(&mut self, trace: &Trace, later: &[Trace]) -> Result<usize, Mismatch> {
        if let Some(resumed) = self.cluster.as_mut().and_then(RealCluster::resume) {
            return Ok(resumed);
        }
        let followers = fork::followers(trace, later);
        if let Some(cluster) = &mut self.cluster
            && followers == 0
            && cluster.next_partition()?
        {
            return Ok(0);
        }
        let model = self.model.as_ref().expect("the model is prepared first");
        // The old nodes close before their directory is removed.
        self.cluster = None;
        let mut cluster = RealCluster::of(
            self.binary.as_deref(),
            &self.data_dir.join("nodes"),
            &model.system,
            followers,
        )?;
        if self.has_mistakes {
            cluster.build_in(model.system.rules);
        }
        self.cluster = Some(cluster);
        Ok(0)
    }
}

/// Takes the model's path on real nodes, which have already taken its first `resumed` steps. The first
/// `shared` steps were compared in the previous trace.
/// `is_wrong` says that both sides make a mutant's mistake.
fn step_nodes(
    cluster: &mut RealCluster,
    model: &ModelRun,
    resumed: usize,
    shared: usize,
    is_wrong: bool,
) -> Result<(), (usize, Mismatch)> {
    let compare_enabled = |cluster: &mut RealCluster, enabled| match cluster.compare_enabled(enabled) {
        // Once a mistake has done its harm, real nodes refuse messages that the model would still deliver.
        Err(_) if is_wrong => Ok(()),
        result => result,
    };
    let start = model.state_after(resumed);
    let at_start = if resumed > 0 {
        guard_panic(|| cluster.compare_states(&model.system, start)).unwrap_or(Err(Mismatch::Assertion))
    } else {
        cluster.assume(&model.system, start);
        compare_enabled(cluster, &model.empty.1)
    };
    at_start.map_err(|mismatch| (resumed, mismatch))?;

    let last_restart = model.path.iter().rposition(|step| fork::is_restart(&step.action));
    let last_shared = model.path[..shared]
        .iter()
        .rposition(|step| !is_at_client(&step.action));
    for (taken, step) in model.path.iter().enumerate().skip(resumed) {
        // A restart is never a mere repetition: recovery also reads what earlier traces have left on the disk.
        let is_restart = fork::is_restart(&step.action);
        let result = guard_panic(|| {
            if Some(taken) < last_shared && !is_restart {
                return cluster.repeat(&model.system, &step.action, &step.transition);
            }
            cluster.perform(&model.system, &step.action, &step.transition)?;
            compare_enabled(cluster, &step.enabled)
        });
        result
            .unwrap_or(Err(Mismatch::Assertion))
            .map_err(|mismatch| (taken + 1, mismatch))?;
        if Some(taken) == last_restart {
            cluster.fork(taken + 1);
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
