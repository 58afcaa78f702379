//! The main job: runs every part, from the model to real processes, and then prints a verdict.
//!
//! The short run takes a sample of the long parts, and says what it leaves out. `--long` runs them in full.
//!
//! | file | what it holds |
//! |---|---|
//! | this one | the parts, their samples and their order |
//! | `main_job/runner.rs` | runs a part, and keeps its result |
//! | `main_job/verdict.rs` | the text that a reader gets |

mod runner;
mod verdict;

use super::args::{COMPARED_SCOPES, JobFlags, REPLAYED_SCOPES, TraceSelection};
use super::guarantee::Verdicts;
use super::part::{Part, number};
use super::{generated, guarantee, mix, model, recorded, replay, serving, simulate};
use crate::machine;
use crate::seeded_bugs::matrix::Matrix;
use anyhow::Context;
use katakv_model_actors::scopes::{GUARANTEES, Guarantee};
use katakv_model_actors::{Scope, ScopeSet, scopes};
use katakv_model_process::terminal::Progress;
use katakv_model_proof as proof;
use katakv_model_search::scenarios::WHOLE_DESIGN;
use katakv_simulation::data_dir::DataDir;
use runner::{Runner, Task};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;
use std::{fs, panic, thread};

const KILLS: usize = 3;

/// The only scope whose every transition the short run replays.
const SHORT_RUN_SCOPE: &str = "tiny with crashes=0";

/// The seeds of the clusters that the long run simulates: more than an hour of simulated time.
const SEEDS: RangeInclusive<u64> = 1..=250;
/// The seeds of the short run. They cover transient faults, lasting faults, a bootstrap and an operations
/// run.
const SEEDS_SHORT: RangeInclusive<u64> = 7..=10;

/// The name of the part that generates its own scopes.
const MIX_PART: &str = "mix";

/// The name of the part for the seeded bugs. The main job never runs it, but can add an earlier result.
const MATRIX_PART: &str = "matrix";

/// The explanation for skipping the part `prove`.
const NO_PROOF_REASON: &str = "the proof for every size, because z3 is not installed";

impl Runner {
    /// Runs the generated tests of `guarantee`, and checks it in the model.
    fn check_guarantee(&mut self, guarantee: &Guarantee, data_dir: &Path) {
        let task = Task {
            left_out: Some(guarantee::LEFT_OUT.to_owned()),
            ..Task::exhaustive(guarantee.name, guarantee.says)
        };
        let mut row = Verdicts::unknown(guarantee.name);
        self.run(task, |report| {
            let replayed = generated::replay(
                &katakv_replay::generated::of(guarantee),
                generated::RunOptions::default(),
                data_dir,
            )?;
            let (part, verdicts) =
                guarantee::check(guarantee, serving::search(guarantee).as_ref(), replayed, report);
            row = verdicts;
            Ok(part)
        });
        self.guarantees.push(row);
    }

    /// Runs the parts that only compute. They can run beside [`Runner::run_process_parts`] because they open
    /// no file and start no program. A child process would share their file locks until it has started.
    fn run_searches(&mut self) {
        let checks = "Membership changes end: once the faults stop, the replacement of a replica is finished \
                      or undone. Their safety is checked by `check`, `mix` and `prove`.";
        self.run(Task::exhaustive("moves", checks), |_| {
            Ok(model::check_other_liveness(
                "a move ends",
                "membership changes end",
            ))
        });

        let checks = "A restarted replica asks its peers what it had promised, and stops waiting for their \
                      answers, even if its first questions are lost.";
        self.run(Task::exhaustive("restarts", checks), |_| {
            let name = "a restarted replica counts again";
            Ok(model::check_other_liveness(name, name))
        });

        let JobFlags { long, verbose, .. } = self.flags;
        let checked = checked_scopes(long);
        let task = Task {
            name: "check",
            checks: "All safety properties, such as Raft's log matching, in scopes with crashes, lost disks, \
                     snapshots, retries and more.",
            left_out: Some(skipped_scopes_note(&checked)),
            is_exhaustive: true,
        };
        self.run(task, |report| Ok(model::check(&checked, report, verbose)));

        // Some mutants need scopes that are searched only for them.
        let scopes = if long { scopes::all() } else { checked };
        let checks = "The model checker itself: it must find each of many bugs that are put into the \
                      protocol, one at a time.";
        let rest = "the bugs that show only in larger scopes".to_owned();
        self.run_sample(Task::non_exhaustive("mutants", checks), rest, |report| {
            Ok(model::mutants(&scopes, report))
        });
    }

    /// Runs the parts with real processes, which mostly wait for timers and disks.
    fn run_process_parts(&mut self, data_dir: &Path) {
        let on_step = if self.flags.verbose {
            recorded::print_step
        } else {
            |_: &str| {}
        };
        let checks = "Three real processes, whose leader gets kill -9. Writes must go on, and the client \
                      must read its write from a follower and from the restarted node.";
        self.run(Task::non_exhaustive("kills", checks), |report| {
            let part = recorded::failover(&data_dir.join("failover"), KILLS, on_step)?;
            report.texts.push(("Failovers".to_owned(), part.text.clone()));
            Ok(part)
        });
        let checks = "Three real processes under load, with kills, a paused leader, a lost disk and a \
                      rolling restart. Each step that they record must be the one that the model takes.";
        // These scopes only add to a statistic of which edges were visited.
        let compared = built_in_scopes(if self.flags.long { &COMPARED_SCOPES } else { &[] });
        self.run(Task::non_exhaustive("lifecycle", checks), |report| {
            let part = recorded::lifecycle(&data_dir.join("lifecycle"), &compared, on_step)?;
            let title = "What processes recorded, and which edges they visited".to_owned();
            report.texts.push((title, part.text.clone()));
            Ok(part)
        });
    }

    /// Runs the searches beside the parts with real processes. Returns a runner with the results of the
    /// latter.
    fn run_searches_and_processes(&mut self, data_dir: &Path) -> Runner {
        let mut processes = Runner::new(self.flags);
        // Tables and steps are printed line by line, and must not mix.
        if self.flags.verbose {
            self.run_searches();
            processes.run_process_parts(data_dir);
            return processes;
        }
        thread::scope(|threads| {
            let waiting = threads.spawn(|| processes.run_process_parts(data_dir));
            self.run_searches();
            let mut progress = Progress::new();
            while !waiting.is_finished() {
                progress.show(|| "waiting for the real processes".to_owned());
                thread::sleep(Duration::from_millis(50));
            }
            progress.clear();
            waiting.join().unwrap_or_else(|cause| panic::resume_unwind(cause));
        });
        processes
    }

    fn mix(&mut self, data_dir: &Path) {
        let checks = "Features and faults in combination, such as a membership change with a lost disk: \
                      pairs in every state of a small scope of the model, triples on random paths.";
        let states = number(mix::SHORT_RUN_STATES_MAX);
        let rest = format!("the pairs with over {states} states, and most random paths");
        let is_long = self.flags.long;
        self.run_sample(Task::non_exhaustive(MIX_PART, checks), rest, |report| {
            mix::mix(is_long, &data_dir.join("mix"), report)
        });
    }

    fn prove(&mut self) {
        let checks = "An inductive proof that an abstract version of the protocol is safe for any number of \
                      nodes, epochs and writes. Each of its actions must be possible, or the proof would be \
                      vacuous.";
        self.run(Task::exhaustive("prove", checks), model::prove);
    }

    fn replay(&mut self, data_dir: &Path) {
        let checks = "Real nodes take every transition of the model, as Lockstep: with their driver, log files, store \
                      and wire format. After each step their whole state must equal the model's. On some paths they also \
                      flush, checkpoint and lose power between the steps.";
        let rest = format!("{} larger scopes", REPLAYED_SCOPES.len());
        let scopes = if self.flags.long {
            &REPLAYED_SCOPES[..]
        } else {
            &[SHORT_RUN_SCOPE]
        };
        let selection = TraceSelection {
            scopes: scopes.iter().map(|scope| (*scope).to_owned()).collect(),
            ..TraceSelection::default()
        };
        self.run_sample(Task::non_exhaustive("replay", checks), rest, |report| {
            replay::replay(selection, data_dir, report)
        });
    }

    fn simulate(&mut self) {
        let checks = "Whole clusters of the real code, on simulated networks, disks and clocks, with random \
                      faults. What clients are told must keep every guarantee.";
        let all = SEEDS.count();
        let rest = format!("{} of {all} clusters", all - SEEDS_SHORT.count());
        let seeds = if self.flags.long { SEEDS } else { SEEDS_SHORT };
        let compared = self.flags.long.then(|| built_in_scopes(&COMPARED_SCOPES));
        self.run_sample(Task::non_exhaustive("simulate", checks), rest, |report| {
            let part = simulate::simulate_seeds(seeds, compared.as_deref())?;
            let title = "Simulated clusters".to_owned();
            report.texts.push((title, part.text.clone()));
            Ok(part)
        });
    }

    /// Adds an earlier run of the seeded bugs. That run may have tried only some of them.
    fn add_matrix(&mut self, matrix: &Matrix) {
        let task = Task {
            name: MATRIX_PART,
            checks: "The tests themselves: they must find each of many bugs that are put into the real code.",
            left_out: matrix.left_out(),
            is_exhaustive: false,
        };
        self.run(task, |report| {
            report.seeded_bugs = Some(matrix.for_report());
            Part::of_matrix(matrix)
        });
    }
}

/// Runs every part, and returns whether all hold. Writes the report page
/// to `page_dir`, with an earlier matrix of seeded bugs if there is one.
pub fn run(
    flags: JobFlags,
    page_dir: Option<&Path>,
    matrix: Option<&Matrix>,
    junit: Option<&Path>,
) -> anyhow::Result<bool> {
    if let Some(dir) = page_dir {
        // Fail now if the directory cannot be created, and not after minutes of work.
        fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    }
    machine::raise_open_file_limit();
    let memory = DataDir::in_memory(None)?;
    let disk = DataDir::new(None)?;
    let has_proof = proof::is_installed();

    let mut job = Runner::new(flags);
    job.print(verdict::INTRODUCTION);
    if flags.verbose {
        job.print(verdict::VERBOSE_INTRODUCTION);
    }
    for guarantee in &GUARANTEES {
        job.check_guarantee(guarantee, memory.path());
    }
    let processes = job.run_searches_and_processes(disk.path());
    job.mix(memory.path());
    if has_proof {
        job.prove();
    }
    job.replay(memory.path());
    job.simulate();
    job.finished.extend(processes.finished);
    job.report.texts.extend(processes.report.texts);
    if let Some(matrix) = matrix {
        job.add_matrix(matrix);
    }
    job.finish(has_proof, page_dir, junit)
}

/// The scopes of the part `check`.
fn checked_scopes(is_long: bool) -> Vec<Scope> {
    if is_long {
        [
            scopes::of(ScopeSet::Standard),
            built_in_scopes(&[WHOLE_DESIGN.scope]),
        ]
        .concat()
    } else {
        scopes::of(ScopeSet::Quick)
    }
}

/// Says how many scopes are left out: those that could be searched completely, but are neither `checked` nor
/// part of a guarantee.
fn skipped_scopes_note(checked: &[Scope]) -> String {
    let is_checked = |scope: &Scope| checked.iter().any(|it| it.name == scope.name);
    let larger = scopes::of(ScopeSet::Full)
        .into_iter()
        .filter(|scope| !is_checked(scope) && !GUARANTEES.iter().any(|it| it.has(scope)));
    format!("{} larger scopes", larger.count())
}

/// Looks up built-in scopes by name. Panics if one does not exist.
pub fn built_in_scopes(names: &[&str]) -> Vec<Scope> {
    let find = |name: &&str| scopes::find(name).expect("the scope exists");
    names.iter().map(find).collect()
}

#[cfg(test)]
mod tests;
