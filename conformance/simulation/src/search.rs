//! Runs many seeds. A seed whose replicas take a new kind of step is continued with further faults.

use super::plan::{FaultKind, LeftOut, Seed};
use super::run::{Run, run, run_twice};
use super::shrink::broken_guarantee;
use katakv_model_process::terminal::{ParallelProgress, note};
use katakv_model_search::shard::Shard;
use katakv_platform::Mechanism;
use katakv_validate::coverage::TransitionCounts;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// How many seeds are chosen at a time. What they reach decides the next batch, so the search does not depend
/// on the number of threads. The first seed of each batch is run twice, and compared.
const SEEDS_PER_BATCH: usize = 64;
/// How many times a run may be continued.
const CONTINUATIONS_MAX: usize = 3;
/// One in this many seeds has lasting faults.
const LASTING_ONE_IN: u64 = 3;

/// One in this many seeds is an operations run, which takes several times as long.
const OPERATIONS_ONE_IN: u64 = 10;

/// One in this many seeds tests the bootstrap.
const BOOTSTRAP_ONE_IN: u64 = 7;

/// One in this many seeds has web applications.
const WEB_ONE_IN: u64 = 11;

/// What many runs have shown.
#[derive(Default)]
pub struct Findings {
    pub runs: usize,
    /// How many runs continue another one.
    pub continued: usize,
    /// The runs that have failed.
    pub failed: Vec<Run>,
    /// The total time of all runs on the simulated clocks.
    pub simulated: Duration,
    pub took: Duration,
    pub operations: usize,
    /// How many faults of each kind there were, and how many runs with them reached something new.
    pub faults: BTreeMap<FaultKind, [usize; 2]>,
    pub transitions: TransitionCounts,
    /// How many recorded events could not be checked.
    pub skipped: usize,
    /// How many steps refine the proved protocol.
    pub refined: u64,
    /// How many steps were not checked against the proved protocol.
    pub unchecked: u64,
    /// For each mechanism, in how many runs the servers have reached it.
    pub reached: BTreeMap<Mechanism, usize>,
    /// How many runs had faults that stay.
    pub lasting: usize,
    /// How many were operations runs.
    pub operations_runs: usize,
}

/// Runs `count` seeds from `first` on, or one share of them.
///
/// # Errors
/// If the share is empty, or the machine has no room for the event logs.
pub fn search(first: u64, count: u64, shard: Option<Shard>, left_out: &LeftOut) -> anyhow::Result<Findings> {
    search_with(first, count, shard, left_out, mixed)
}

/// Chooses the kind of a seed: an operations run, a bootstrap, web applications, or faults that stay.
pub fn mixed(seed: Seed) -> Seed {
    match seed.numbers().last() {
        Some(last) if last.is_multiple_of(OPERATIONS_ONE_IN) => seed.operations(),
        Some(last) if last.is_multiple_of(BOOTSTRAP_ONE_IN) => seed.bootstrap(),
        Some(last) if last.is_multiple_of(LASTING_ONE_IN) => seed.lasting(),
        Some(last) if last.is_multiple_of(WEB_ONE_IN) => seed.web(),
        _ => seed,
    }
}

/// Like [`search`], but `mode` chooses the kind of each seed.
pub fn search_with(
    first: u64,
    count: u64,
    shard: Option<Shard>,
    left_out: &LeftOut,
    mode: fn(Seed) -> Seed,
) -> anyhow::Result<Findings> {
    let started = Instant::now();
    let mut numbers: Vec<u64> = (first..first + count).collect();
    if let Some(shard) = shard {
        numbers = shard.of(numbers)?;
    }
    let progress = ParallelProgress::new(numbers.len(), "seeds");
    let mut findings = Findings::default();
    let mut interesting: Vec<Seed> = Vec::new();
    for batch in numbers.chunks(SEEDS_PER_BATCH) {
        let choose = |(place, number): (usize, &u64)| match interesting.len() {
            0 => Seed::new(*number),
            _ if place % 2 == 0 => Seed::new(*number),
            reached => interesting[*number as usize % reached].continued(*number),
        };
        let seeds: Vec<Seed> = batch.iter().enumerate().map(choose).map(mode).collect();
        for run in run_all(&seeds, left_out, findings.runs, false, &progress)? {
            let is_new = findings.add(run.0);
            if is_new && run.1.is_planned() && run.1.numbers().len() <= CONTINUATIONS_MAX {
                interesting.push(run.1);
            }
        }
    }
    progress.clear();
    findings.took = started.elapsed();
    Ok(findings)
}

/// Runs up to `count` seeds until one fails. Returns how many that took, and the failed run.
///
/// # Errors
/// Only if the machine has no room for the event logs.
pub fn first_failure(count: u64) -> anyhow::Result<Option<(u64, Run)>> {
    let progress = ParallelProgress::new(count as usize, "seeds");
    let seeds: Vec<Seed> = (1..=count).map(Seed::new).map(mixed).collect();
    let runs = run_all(&seeds, &LeftOut::new(), 0, true, &progress)?;
    let mut runs = runs.into_iter().zip(1..);
    let failed = runs.find(|((run, _), _)| !run.violations.is_empty());
    Ok(failed.map(|((run, _), seeds)| (seeds, run)))
}

/// Runs seeds on all cores, and returns the results in the order of the seeds. With `until_one_fails`, no
/// further seed is started after a failure.
fn run_all(
    seeds: &[Seed],
    left_out: &LeftOut,
    done: usize,
    until_one_fails: bool,
    progress: &ParallelProgress,
) -> anyhow::Result<Vec<(Run, Seed)>> {
    let next = AtomicUsize::new(0);
    let end = AtomicUsize::new(seeds.len());
    let runs = Mutex::new(BTreeMap::new());
    let work = || {
        loop {
            let place = next.fetch_add(1, Ordering::Relaxed);
            if place >= end.load(Ordering::Relaxed) {
                return;
            }
            let seed = &seeds[place];
            let mut run = match place {
                _ if place.is_multiple_of(SEEDS_PER_BATCH) => run_twice(seed, left_out),
                _ => run(seed, left_out),
            };
            match &mut run {
                // Drop the history of a run that has passed, because nobody reads it.
                Ok(run) if run.violations.is_empty() => run.history = Vec::new(),
                _ if until_one_fails => {
                    end.fetch_min(place, Ordering::Relaxed);
                }
                Ok(run) => {
                    progress.clear();
                    note(format_args!(
                        "Seed {seed} fails: {}\n  {}",
                        broken_guarantee(run),
                        seed.command(left_out)
                    ));
                }
                Err(_) => {}
            }
            let mut runs = runs.lock().expect("no thread panics while it holds the results");
            runs.insert(place, run);
            progress.show(done + runs.len());
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let runs = runs.into_inner().expect("no thread has panicked");
    let with_seed = |(run, seed): (anyhow::Result<Run>, &Seed)| Ok((run?, seed.clone()));
    runs.into_values().zip(seeds).map(with_seed).collect()
}

impl Findings {
    /// Adds a run. Returns whether it has reached something new.
    fn add(&mut self, run: Run) -> bool {
        let is_new = run.transitions.has_more_than(&self.transitions);
        self.transitions.merge(&run.transitions);
        for fault in &run.plan.faults {
            let counts = self.faults.entry(fault.kind).or_default();
            counts[0] += 1;
            counts[1] += usize::from(is_new);
        }
        for mechanism in &run.reached {
            *self.reached.entry(*mechanism).or_default() += 1;
        }
        self.lasting += usize::from(run.plan.seed.is_lasting());
        self.operations_runs += usize::from(run.plan.seed.is_operations());
        self.runs += 1;
        self.continued += usize::from(run.plan.seed.numbers().len() > 1);
        self.simulated += run.time;
        self.operations += run.operations;
        self.skipped += run.skipped;
        self.refined += run.refined;
        self.unchecked += run.unchecked;
        if !run.violations.is_empty() {
            self.failed.push(run);
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_breaks_a_guarantee_has_failed() {
        let mut findings = Findings::default();
        findings.add(Run::with_violations(&[]));
        findings.add(Run::with_violations(&["broken: linearizable"]));
        assert_eq!((findings.runs, findings.failed.len()), (2, 1));
    }
}
