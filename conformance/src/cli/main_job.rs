//! The main job: from the model to three processes, then a verdict.
//!
//! The short run takes a sample of the two longest parts, and says what it leaves out. `--long` runs these whole.

use super::args::{COMPARED, JobFlags, REPLAYED, TraceSelection};
use super::part::Part;
use super::{mix, model, recorded, replay, simulate};
use crate::data_dir::DataDir;
use crate::machine::{self, Trouble};
use crate::replay::traces::Shard;
use crate::seeded_bugs::matrix::Matrix;
use anyhow::Context;
use katakv_model_lib::process::terminal::{note, say};
use katakv_model_lib::{Scope, ScopeSet, scopes};
use katakv_model_proof as proof;
use katakv_model_search::check::Verdict;
use katakv_model_show::diagram::wrap;
use katakv_model_show::junit::{self, Case};
use katakv_model_show::report::{PartResult, Report};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

const COLUMNS: usize = 100;

const KILLS: usize = 3;

/// The short run replays one of so many traces.
const REPLAYED_ONE_OF: usize = 32;

/// How many clusters are simulated: more than an hour on their clocks. And how many in the short run.
const SEEDS: u64 = 250;
const SEEDS_SHORT: u64 = 24;

/// The part that no main job runs.
const MATRIX: &str = "matrix";

/// Why there is no part `prove`.
const NO_PROOF: &str = "the proof for every size, because z3 is not installed";

#[derive(Default)]
struct MainJob {
    /// Whether the parts that hold print their tables, too.
    verbose: bool,
    /// Whether stdout gets only the verdict, as JSON.
    json: bool,
    /// What each part has found, for programs.
    details: Vec<(Value, Case)>,
    /// Whether it is the long form, and whether it is without z3.
    is_long: bool,
    lacks_proof: bool,
    report: Report,
    took: Vec<Duration>,
}

impl MainJob {
    /// Runs a part, or what `left_out` leaves of it. If it cannot run, it does not hold.
    fn run(
        &mut self,
        name: &'static str,
        title: &str,
        left_out: Option<String>,
        run: impl FnOnce(&mut Report) -> anyhow::Result<Part>,
    ) {
        let say = |text: &str| if self.json { note(text) } else { say(text) };
        let title = hanging(&format!("== {name}: "), title);
        match self.verbose {
            true => say(&format!("\n{title}")),
            false => say(title.trim_end()),
        }
        let started = Instant::now();
        let part = run(&mut self.report).unwrap_or_else(|error| Part {
            text: format!("{error:#}"),
            summary: match Trouble::in_text(&format!("{error:#}")) {
                Some(trouble) => trouble.to_string(),
                None => format!("could not run: {error}"),
            },
            holds: false,
            json: Value::Null,
        });
        if self.verbose || !part.holds {
            say(part.text.trim_end());
        }
        let case = part.case(name);
        let Part {
            holds, summary, json, ..
        } = part;
        self.details.push((json, case));
        self.took.push(started.elapsed());
        self.report.parts.push(PartResult {
            name,
            holds,
            summary,
            left_out,
        });
    }

    /// Prints the verdict, writes the files, and returns whether all parts hold.
    fn finish(self, page_dir: Option<&Path>, junit: Option<&Path>) -> anyhow::Result<bool> {
        let (parts, (details, mut cases)) = (
            &self.report.parts,
            self.details.into_iter().unzip::<_, _, Vec<_>, Vec<_>>(),
        );
        let (name, text) = ("prove".to_owned(), format!("not run: {NO_PROOF}"));
        cases.extend(self.lacks_proof.then_some(Case {
            name,
            verdict: Verdict::NotExhausted,
            text,
        }));
        let holds = parts.iter().all(|part| part.holds);
        if self.json {
            let parts = parts.iter().zip(details).zip(&self.took).map(|((part, details), took)| {
                let (seconds, PartResult { name, holds, summary, left_out }) = (took.as_secs_f64(), part);
                json!({"name": name, "holds": holds, "summary": summary, "left_out": left_out, "seconds": seconds, "details": details})
            });
            say(format_args!(
                "{:#}",
                json!({"holds": holds, "parts": Vec::from_iter(parts), "proof_was_run": !self.lacks_proof})
            ));
        } else {
            say(format_args!(
                "\n== verdict\n\n{}",
                verdict(parts, &self.took, self.is_long, self.lacks_proof)
            ));
        }
        junit::write(junit, "katakv-conformance", &cases).map_err(anyhow::Error::msg)?;
        if let Some(dir) = page_dir {
            let written = self.report.write(dir);
            written.with_context(|| format!("cannot write {}", dir.display()))?;
            let tell = if self.json { note } else { say };
            tell(format!("The report is {}", dir.join("index.html").display()));
        }
        Ok(holds)
    }

    /// Adds an earlier run of the seeded bugs. It may have tried only some of them.
    fn add(&mut self, matrix: &Matrix) {
        let title = "seeded bugs in the real code; a test must catch each";
        self.run(MATRIX, title, matrix.left_out(), |report| {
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
    let JobFlags { all, verbose, json } = flags;
    if let Some(dir) = page_dir {
        // Now, and not after minutes.
        fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    }
    machine::allow_open_files();
    let (memory, disk) = (DataDir::in_memory(None)?, DataDir::new(None)?);
    let mut job = MainJob {
        verbose,
        json,
        is_long: all,
        lacks_proof: !proof::is_installed(),
        ..MainJob::default()
    };
    for promise in &model::PROMISES {
        job.run(promise.name, promise.says, None, |_| Ok(promise.check()));
    }
    let set = match all {
        true => ScopeSet::Standard,
        false => ScopeSet::Quick,
    };
    job.run(
        "check",
        &format!("every state of the {set} scopes, against every property"),
        Some(larger_scopes(set)),
        |report| Ok(model::check(&scopes::of(set), report, verbose)),
    );
    let larger_pairs =
        (!all).then(|| format!("the pairs with over {} states, and most walks", mix::STATES_SHORT));
    job.run(
        "mix",
        "features and faults together, in scopes that the machine draws",
        larger_pairs,
        |report| mix::mix(all, &memory.path().join("mix"), report),
    );
    match job.lacks_proof {
        true => job.report.texts.push(("Not run".to_owned(), NO_PROOF.to_owned())),
        false => job.run(
            "prove",
            "the protocol that those steps refine, for every size",
            None,
            model::prove,
        ),
    }
    // Some mutants need scopes that are searched only for them.
    let mutants_of = if all { scopes::all() } else { scopes::of(set) };
    let other_mutants = (!all).then(|| "the mutants that need larger scopes".to_owned());
    job.run(
        "mutants",
        "one decision broken at a time; a property must catch it",
        other_mutants,
        |report| Ok(model::mutants(&mutants_of, report)),
    );
    let title = match all {
        true => format!("every edge of {} scopes, on real nodes", REPLAYED.len()),
        false => format!(
            "one of {REPLAYED_ONE_OF} traces through {} scopes, on real nodes",
            REPLAYED.len()
        ),
    };
    let other_traces = (!all).then(|| format!("{} of {REPLAYED_ONE_OF} traces", REPLAYED_ONE_OF - 1));
    job.run("replay", &title, other_traces, |report| {
        let selection = TraceSelection {
            binary: None,
            scopes: found(&REPLAYED),
            with: Vec::new(),
            traces: None,
            trace: None,
            shard: (!all).then(|| Shard::first(REPLAYED_ONE_OF)),
        };
        replay::replay(selection, memory.path(), report)
    });
    let title = match all {
        true => "whole clusters with faults, each decided by one seed",
        false => "some clusters with faults, each decided by one seed",
    };
    let seeds = if all { SEEDS } else { SEEDS_SHORT };
    let other_seeds = (!all).then(|| format!("{} of {SEEDS} seeds", SEEDS - SEEDS_SHORT));
    job.run("simulate", title, other_seeds, |report| {
        let part = simulate::simulate_some(seeds, all.then(|| found(&COMPARED)).as_deref())?;
        report
            .texts
            .push(("Simulated clusters".to_owned(), part.text.clone()));
        Ok(part)
    });
    let on_step: fn(&str) = if verbose { recorded::print_step } else { |_| {} };
    job.run("kills", "three processes; the leader is killed", None, |report| {
        let part = recorded::failover(&disk.path().join("failover"), KILLS, on_step)?;
        report.texts.push(("Failovers".to_owned(), part.text.clone()));
        Ok(part)
    });
    job.run(
        "lifecycle",
        "load, kills, a lost disk, a rolling restart; the recording is validated",
        None,
        |report| {
            let part = recorded::lifecycle(&disk.path().join("lifecycle"), &found(&COMPARED), on_step)?;
            let title = "What processes recorded, and which edges they visited".to_owned();
            report.texts.push((title, part.text.clone()));
            Ok(part)
        },
    );
    if let Some(matrix) = matrix {
        job.add(matrix);
    }

    job.finish(page_dir, junit)
}

/// The scopes that could be exhausted, and are not in `set`.
fn larger_scopes(set: ScopeSet) -> String {
    let larger = scopes::of(ScopeSet::Full)
        .into_iter()
        .filter(|scope| scope.set > set);
    format!(
        "{} larger scopes, which `katakv-model scopes` lists",
        larger.count()
    )
}

/// `text` after `head`, in lines of at most [`COLUMNS`] that begin below each other.
fn hanging(head: &str, text: &str) -> String {
    let lines = Vec::from_iter(text.lines().flat_map(|line| wrap(line, COLUMNS - head.len())));
    format!("{head}{}\n", lines.join(&format!("\n{}", " ".repeat(head.len()))))
}

/// A line for each part, what was left out, and whether everything holds.
fn verdict(parts: &[PartResult], took: &[Duration], is_long: bool, lacks_proof: bool) -> String {
    let mut text = String::new();
    for (part, took) in parts.iter().zip(took) {
        let (name, verdict, seconds, summary) =
            (part.name, part.verdict(), took.as_secs_f64(), &part.summary);
        text += &hanging(&format!("{name:<16} {verdict:<14} {seconds:>6.1} s  "), summary);
    }
    let rest = match is_long {
        true => "`cargo run --release -- check full` runs these, too.",
        false => {
            "`cargo run --release -- --long` runs these, too, except the scopes that only `check full` has."
        }
    };
    for (runs_matrix, rest) in [
        (false, rest),
        (true, "`cargo run --release -- matrix` runs these, too."),
    ] {
        let left_out: String = parts
            .iter()
            .filter(|part| (part.name == MATRIX) == runs_matrix)
            .filter_map(|part| Some(hanging(&format!("  {:<9} ", part.name), part.left_out.as_ref()?)))
            .collect();
        if !left_out.is_empty() {
            text += &format!("\nNot run:\n{left_out}{rest}\n");
        }
    }
    if lacks_proof {
        text += &format!("\nNot run:\n  prove     {NO_PROOF}\n");
    }
    let is_whole = !lacks_proof && parts.iter().all(|part| part.left_out.is_none());
    let mut failed = parts.iter().filter(|part| !part.holds);
    let is_only_trouble = failed.all(|part| part.summary.starts_with(PartResult::TROUBLE));
    text + match (parts.iter().all(|part| part.holds), is_whole) {
        (false, _) if is_only_trouble => "\nNOT everything could run on this machine: see above.",
        (false, _) => "\nNOT everything holds: see above.",
        (true, true) => "\nEverything holds.",
        (true, false) => "\nEverything that was run holds.",
    }
}

/// The scopes that are named in this program.
pub fn found(names: &[&str]) -> Vec<Scope> {
    let find = |name: &&str| scopes::find(name).expect("the scope exists");
    names.iter().map(find).collect()
}

#[cfg(test)]
mod tests;
