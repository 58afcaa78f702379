//! `replay --servers`: traces on whole servers.

use super::model::threads;
use super::part::{Part, number};
use crate::replay::servers::ServerTrace;
use anyhow::{Context, ensure};
use katakv_model_lib::process::terminal::{ParallelProgress, note};
use katakv_model_proof::threads::side_by_side;
use katakv_simulation::replay::{Divergence, Obstacle, Verdict};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

/// Replays `traces` until one diverges, which is shrunk and saved in `file`.
pub fn replay(traces: &[ServerTrace], file: &Path) -> anyhow::Result<Part> {
    ensure!(
        traces.iter().all(|it| it.trace.mutant.is_none()),
        "whole servers cannot run a mutant: remove it from the trace, or leave out --servers"
    );
    let started = Instant::now();
    let progress = ParallelProgress::new(traces.len(), "traces on whole servers");
    let has_failed = AtomicBool::new(false);
    let verdicts = side_by_side(traces, threads(), |number, trace| {
        progress.show(number);
        let verdict = (!has_failed.load(Ordering::Relaxed)).then(|| trace.replay())?;
        has_failed.fetch_or(
            matches!(verdict, Err(_) | Ok(Verdict::Diverged(_))),
            Ordering::Relaxed,
        );
        Some((number, verdict))
    });
    progress.clear();
    let mut obstacles = Vec::new();
    let mut steps = 0;
    for (number, verdict) in verdicts {
        match verdict.with_context(|| format!("trace {number}"))? {
            Verdict::Passed => steps += traces[number].trace.steps.len(),
            Verdict::NotFollowed(obstacle) => obstacles.push(obstacle),
            Verdict::Diverged(divergence) => return diverged(&traces[number], &divergence, file),
        }
    }
    let passed = traces.len() - obstacles.len();
    let seconds = started.elapsed().as_secs_f64();
    let mut summary = format!(
        "{} of {} traces pass on whole servers, with {} steps, in {seconds:.1} s.",
        number(passed),
        number(traces.len()),
        number(steps)
    );
    if !obstacles.is_empty() {
        summary += "\nThe servers could NOT follow the others. Replay those without --servers:";
    }
    let reasons = count(obstacles);
    Ok(Part {
        text: format!("{summary}\n{}", lines(&reasons)),
        summary,
        holds: passed > 0,
        json: json!({"engine": "servers", "traces": passed, "steps": steps, "not_followed": reasons, "seconds": seconds}),
    })
}

/// How many traces have each obstacle.
pub fn count(obstacles: impl IntoIterator<Item = Obstacle>) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for obstacle in obstacles {
        *counts.entry(obstacle.to_string()).or_default() += 1;
    }
    counts
}

pub fn lines(counts: &BTreeMap<String, usize>) -> String {
    counts
        .iter()
        .map(|(reason, traces)| format!("{traces:>7}  {reason}\n"))
        .collect()
}

fn diverged(trace: &ServerTrace, divergence: &Divergence, file: &Path) -> anyhow::Result<Part> {
    let found = format!(
        "model and whole servers diverge in `{}`: {divergence}",
        trace.trace.scope
    );
    note(format_args!(
        "{}\nShrinking the trace.",
        found.lines().next().unwrap_or_default()
    ));
    let shortest = trace.shrunk();
    fs::write(file, serde_json::to_string(&shortest)? + "\n")
        .with_context(|| format!("cannot write {}", file.display()))?;
    let about = format!(
        "The shrunk trace. `replay --traces {}` repeats it on whole servers.",
        file.display()
    );
    let difference = match shortest.replay()? {
        Verdict::Diverged(again) => format!("Model and whole servers diverge at {again}"),
        _ => format!("Replayed again, it does not diverge. At first, {found}"),
    };
    Ok(Part {
        text: format!("{}\n\n{difference}", shortest.trace.to_text(&about)?.trim_end()),
        summary: format!("DIVERGED on whole servers at step {}", divergence.step),
        holds: false,
        json: json!({"engine": "servers", "diverged": found, "step": divergence.step, "file": file}),
    })
}
