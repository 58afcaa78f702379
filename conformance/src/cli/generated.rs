//! `generate --guarantee` and `replay --generated`: the named tests of the guarantees.

use super::args::TraceSelection;
use super::model::threads;
use super::part::{Part, counted, number};
use super::replay::{DIVERGENCE_FILE, report_divergence};
use super::{server_steps, servers};
use crate::machine::{self, Trouble};
use anyhow::{Context, bail, ensure};
use katakv_model_actors::scopes::Guarantee;
use katakv_model_process::terminal::{ParallelProgress, note, say};
use katakv_model_proof::threads::side_by_side;
use katakv_replay::generated::{Case, Test, outages};
use katakv_replay::harness::Coverage;
use katakv_replay::interleaved::Schedule;
use katakv_replay::{generated, harness};
use serde_json::{Value, json};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use std::{fs, slice};

/// Searches the traces of `guarantee`, and writes them to `output`.
pub fn generate(guarantee: &Guarantee, output: &Path) -> anyhow::Result<Part> {
    let cannot_write = || format!("cannot write {}", output.display());
    // Fail before the long search if the file cannot be written.
    fs::File::options()
        .append(true)
        .create(true)
        .open(output)
        .with_context(cannot_write)?;
    let (text, traces) = generated::select(guarantee)?;
    fs::write(output, text).with_context(cannot_write)?;
    let text = format!(
        "{traces} named traces cover the scenarios, witnesses, mutants and branches of `{}`: {}",
        guarantee.name,
        output.display()
    );
    Ok(Part::done(text))
}

/// The tests of `guarantee`, or of all three, that have `filter` in their names.
pub fn matching_tests(
    guarantee: Option<&Guarantee>,
    filter: &str,
    has_all_pairs: bool,
) -> anyhow::Result<Vec<Test>> {
    let [prefix, part] = [guarantee.map_or("", |it| it.name), filter].map(|it| it.replace(['-', ' '], "_"));
    let is_meant = |test: &Test| test.name.starts_with(&prefix) && test.name.contains(&part);
    let mut tests = if has_all_pairs {
        outages::all_pairs(&part)
    } else {
        guarantee.map_or_else(generated::all, generated::of)
    };
    tests.retain(is_meant);
    if tests.is_empty() {
        tests.extend(outages::on_request(&part).into_iter().filter(is_meant));
    }
    let (kind, advice) = if has_all_pairs {
        (
            "outage",
            "--all-pairs runs only outages: leave it out to run the other generated tests",
        )
    } else {
        (
            "generated test",
            "`katakv-conformance replay --generated --list` prints all names",
        )
    };
    ensure!(
        !tests.is_empty(),
        "no {kind} has {filter:?} in its name{}. {advice}",
        guarantee.map_or(String::new(), |it| format!(" and belongs to `{}`", it.name))
    );
    Ok(tests)
}

/// The tests that `replay --generated` selects.
pub fn selected_tests(selection: &TraceSelection) -> anyhow::Result<Vec<Test>> {
    let filter = selection.generated.as_deref().unwrap_or_default();
    let mut tests = matching_tests(selection.guarantee, filter, selection.all_pairs)?;
    if selection.binary.is_some() {
        let all = tests.len();
        tests.retain(|test| matches!(test.case, Case::Lockstep(..) | Case::Outdated(_)));
        let why = "need simulated machines or disks, which another program does not have";
        ensure!(!tests.is_empty(), "the selected tests {why}. Leave out --binary");
        if tests.len() < all {
            note(format_args!(
                "--binary leaves out {} of {all} tests: they {why}.",
                all - tests.len()
            ));
        }
    }
    match selection.shard {
        Some(shard) => shard.of(tests),
        None => Ok(tests),
    }
}

pub fn list(tests: &[Test], json: bool) {
    let names = Vec::from_iter(tests.iter().map(|test| &*test.name));
    match json {
        true => say(format_args!("{:#}", json!({"tests": names}))),
        false => say(names.join("\n")),
    }
}

/// How the tests are run.
#[derive(Clone, Copy, Default)]
pub struct RunOptions<'a> {
    /// If set, each node runs as a process of this program.
    pub binary: Option<&'a Path>,
    /// Whether the other tests run after one has failed.
    pub keeps_going: bool,
}

/// Runs `tests`. The trace of the first that fails is shrunk and saved.
pub fn replay(tests: &[Test], how: RunOptions<'_>, data_dir: &Path) -> anyhow::Result<Part> {
    machine::raise_open_file_limit();
    let started = Instant::now();
    let progress = ParallelProgress::new(tests.len(), "generated tests");
    let has_failed = AtomicBool::new(false);
    let results = side_by_side(tests, threads(), |number, test| {
        progress.show(number);
        let dir = data_dir.join(format!("generated-{number}"));
        let began = Instant::now();
        let is_due = how.keeps_going || !has_failed.load(Ordering::Relaxed);
        let result = is_due.then(|| test.run_on(how.binary, &dir))?;
        has_failed.fetch_or(result.is_err(), Ordering::Relaxed);
        if result.is_ok() {
            // Ignore errors, since a test on whole servers has no directory.
            let _ = fs::remove_dir_all(dir);
        }
        Some((number, result, began.elapsed()))
    });
    progress.clear();
    let mut coverage = Coverage::default();
    let mut by_name = Value::from_iter(tests.iter().map(|test| (&test.name, json!({"holds": null}))));
    let run = results.len();
    let mut failures = Vec::new();
    for (number, result, took) in results {
        let test = &tests[number];
        by_name[&test.name] = json!({"holds": result.is_ok(), "seconds": took.as_secs_f64()});
        match result {
            Ok(more) => coverage = coverage.merge(more),
            Err(error) => {
                let error = format!("{error:#}");
                by_name[&test.name]["failure"] = json!(format!("{error}\n{}", how_to_repeat(test, how)));
                failures.push((test, error));
            }
        }
    }
    if let [(test, error), ..] = &failures[..] {
        let mut part = report_failed_test(test, error, how, data_dir)?;
        part.text += &failure_summary(&failures, run, tests.len());
        part.json["tests"] = by_name;
        return Ok(part);
    }
    let on_servers = tests.iter().filter(|test| test.case.is_on_servers()).count();
    let not_followed = servers::count_skip_reasons(tests.iter().filter_map(|test| match test.case {
        Case::Lockstep(_, reason) => reason,
        _ => None,
    }));
    let mut summary = format!(
        "The real code matches the model in {}: {on_servers} on whole servers, and {} on Lockstep, which is a \
         node's driver, log and store alone.",
        counted(tests.len(), "generated test"),
        tests.len() - on_servers
    );
    if how.binary.is_some() {
        summary += " The program has taken only the model's steps, without background work.";
    }
    let mut reasons = String::new();
    if let traces @ 1.. = not_followed.values().sum::<usize>() {
        reasons = format!(
            "Some traces ran only on Lockstep. How many, and why whole servers cannot follow them:\n{}\n",
            servers::skip_counts_text(&not_followed)
        );
        summary += &format!(" Whole servers cannot follow {traces} of the selected traces.");
    }
    // The tests' disks are simulated, so they cannot tell whether a sync reaches the kernel.
    let syncs = machine::check_syncs();
    if let Err(wrong) = &syncs {
        summary += &format!("\n{wrong}");
    }
    let names: String = tests.iter().map(|test| format!("ok  {}\n", test.name)).collect();
    Ok(Part {
        text: format!("{names}\n{reasons}{summary}\n"),
        summary,
        brief: format!("{} tests", number(tests.len())),
        holds: syncs.is_ok(),
        json: json!({
            "traces": tests.len(),
            "tests": by_name,
            "on_servers": on_servers,
            "not_followed": servers::skip_counts_json(&not_followed),
            "transitions": coverage.edges().values().sum::<usize>(),
            "client_requests": coverage.client_requests,
            "seconds": started.elapsed().as_secs_f64(),
        }),
    })
}

/// The first line of each failure, and how many of `all` tests have been `run`.
fn failure_summary(failures: &[(&Test, String)], run: usize, all: usize) -> String {
    let mut text = "\n".to_owned();
    for (test, error) in failures {
        text += &format!(
            "FAILED  {}: {}\n",
            test.name,
            error.lines().next().unwrap_or_default()
        );
    }
    text += &format!("{} failed, {} passed", failures.len(), run - failures.len());
    match all - run {
        0 => text + ".\n",
        left => text + &format!(", {left} not run. To run those too, add --keep-going.\n"),
    }
}

fn how_to_repeat(test: &Test, how: RunOptions<'_>) -> String {
    let binary = String::from_iter(how.binary.map(|it| format!(" --binary {}", it.display())));
    format!(
        "To run the test again: katakv-conformance replay --generated {}{binary}",
        test.name
    )
}

fn report_failed_test(
    test: &Test,
    error: &str,
    how: RunOptions<'_>,
    data_dir: &Path,
) -> anyhow::Result<Part> {
    if let Some(trouble) = Trouble::in_text(error) {
        bail!(trouble);
    }
    let summary = format!(
        "The generated test {} FAILS: {}",
        test.name,
        error.lines().next().unwrap_or_default()
    );
    note(&summary);
    let shrunk = shrink(&test.case, how.binary, data_dir)?.filter(|part| part.json.get("file").is_some());
    let (text, mut json) = shrunk.map_or((error.to_owned(), json!({"diverged": error})), |part| {
        (part.text, part.json)
    });
    json["test"] = json!(test.name);
    Ok(Part {
        text: format!(
            "{} FAILS.\n{}\n{}\n",
            test.name,
            text.trim_end(),
            how_to_repeat(test, how)
        ),
        summary,
        holds: false,
        json,
        ..Part::default()
    })
}

/// Replays a failing case again, as `replay` does, which shrinks and saves a divergence.
fn shrink(case: &Case, binary: Option<&Path>, data_dir: &Path) -> anyhow::Result<Option<Part>> {
    let file = Path::new(DIVERGENCE_FILE);
    let schedule = match case {
        Case::Outdated(_) | Case::RedisPort(_) | Case::Drill(_) => return Ok(None),
        Case::Servers(trace) => return servers::replay(slice::from_ref(trace), file).map(Some),
        Case::ServerSteps(schedule) => schedule.clone(),
        Case::Lockstep(trace, _) => {
            let traces = slice::from_ref(trace);
            if let Err(divergence) = harness::replay_on(binary, traces, data_dir, 1, |_| {}) {
                return report_divergence(binary, traces, &divergence, data_dir, "").map(Some);
            }
            Schedule::of(trace.clone())?
        }
    };
    let mut part = Part::default();
    server_steps::replay(&[schedule], data_dir, 1, file, &mut part)?;
    Ok(Some(part))
}
