//! `replay --servers`: traces on whole servers.

use super::model::threads;
use super::part::{Part, next_steps, number};
use super::server_page;
use anyhow::{Context, ensure};
use katakv_model_process::terminal::{ParallelProgress, note};
use katakv_model_proof::threads::side_by_side;
use katakv_replay::servers::ServerTrace;
use katakv_simulation::replay::{Divergence, SkipReason, Verdict};
use serde_json::{Value, json};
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
    let mut skipped = Vec::new();
    let mut steps = 0;
    for (number, verdict) in verdicts {
        match verdict.with_context(|| format!("trace {number}"))? {
            Verdict::Passed => steps += traces[number].trace.steps.len(),
            Verdict::NotFollowed(reason) => skipped.push(reason),
            Verdict::Diverged(divergence) => return report_divergence(&traces[number], &divergence, file),
        }
    }
    let passed = traces.len() - skipped.len();
    let seconds = started.elapsed().as_secs_f64();
    let mut summary = format!(
        "{} of {} traces pass on whole servers, with {} steps, in {seconds:.1} s.",
        number(passed),
        number(traces.len()),
        number(steps)
    );
    if !skipped.is_empty() {
        summary += "\nThe servers could NOT follow the others. Replay those without --servers:";
    }
    let reasons = count_skip_reasons(skipped);
    Ok(Part {
        text: format!("{summary}\n{}", skip_counts_text(&reasons)),
        summary,
        holds: passed > 0,
        json: json!({"engine": "servers", "traces": passed, "steps": steps, "not_followed": skip_counts_json(&reasons), "seconds": seconds}),
        ..Part::default()
    })
}

/// How many traces were skipped for each reason.
pub fn count_skip_reasons(skipped: impl IntoIterator<Item = SkipReason>) -> BTreeMap<SkipReason, usize> {
    let mut counts = BTreeMap::new();
    for reason in skipped {
        *counts.entry(reason).or_default() += 1;
    }
    counts
}

/// The counts as a JSON object. Each reason's key is the text that it had in release 0.8.0.
pub fn skip_counts_json(counts: &BTreeMap<SkipReason, usize>) -> Value {
    let key = |reason: &SkipReason| match reason {
        SkipReason::NeedlessInput => {
            "a server gives its replica no late timeout, and the time only when a key is due".to_owned()
        }
        other => other.to_string(),
    };
    Value::from_iter(counts.iter().map(|(reason, traces)| (key(reason), *traces)))
}

pub fn skip_counts_text(counts: &BTreeMap<SkipReason, usize>) -> String {
    counts
        .iter()
        .map(|(reason, traces)| format!("{traces:>7}  {reason}\n"))
        .collect()
}

fn report_divergence(trace: &ServerTrace, divergence: &Divergence, file: &Path) -> anyhow::Result<Part> {
    let found = format!(
        "model and whole servers diverge in `{}`: {divergence}",
        trace.trace.scope
    );
    let mut shortest = trace.clone();
    let mut shorter = None;
    if !trace.trace.steps.is_empty() {
        note(format_args!(
            "{}\nShrinking the trace.",
            found.lines().next().unwrap_or_default()
        ));
        let shrunk = trace.shrunk();
        if let Verdict::Diverged(again) = shrunk.replay()? {
            (shortest, shorter) = (shrunk, Some(again));
        }
    }
    let shown = shorter.as_ref().unwrap_or(divergence);
    let mut saved = json!(shortest);
    saved["failure"] = json!(shown.to_string());
    saved["timeline"] = shown.timeline.lines().collect();
    let page = file.with_extension("html");
    for (file, content) in [
        (file, format!("{saved}\n")),
        (&page, server_page::page(&shortest.trace, shown)),
    ] {
        fs::write(file, content).with_context(|| format!("cannot write {}", file.display()))?;
    }
    let mut text = String::new();
    if !shortest.trace.steps.is_empty() {
        text += &shortest.trace.to_text("The shrunk trace.")?;
    }
    text += &server_page::faults(shown);
    text += &format!("\nModel and whole servers diverge: {shown}\n");
    Ok(Part {
        text: text + &next_steps(file, "", Some(&page)),
        summary: match divergence.step {
            0 => "DIVERGED on whole servers".to_owned(),
            step => format!("DIVERGED on whole servers at step {step}"),
        },
        holds: false,
        json: json!({"engine": "servers", "diverged": found, "step": divergence.step, "file": file}),
        ..Part::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_trace::Trace;
    use katakv_replay::saved;

    #[test]
    fn a_failure_is_saved_and_drawn_and_says_what_to_do_next() {
        // Only the model runs the mutant, so the correct servers differ from it.
        let text = "scope: restart\nmutant: acknowledge-before-sync\n\
                    a client writes at n0, to be acknowledged at level leader";
        let trace = ServerTrace::of(Trace::from_text(text).unwrap());
        let Verdict::Diverged(mut divergence) = trace.replay().unwrap() else {
            panic!("the servers have the mutant's bug")
        };
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("divergence.json");
        let part = report_divergence(&trace, &divergence, &file).unwrap();
        for said in [
            "To repeat it: katakv-conformance replay --traces",
            "divergence.html",
        ] {
            assert!(part.text.contains(said), "{}", part.text);
        }
        assert_eq!(saved::read(&file).unwrap().1.on_servers[0], trace);
        let page = fs::read_to_string(file.with_extension("html")).unwrap();
        for shown in [
            "model:  ",
            "server: ",
            "The model's trace",
            "The replicas' last steps",
        ] {
            assert!(page.contains(shown), "{shown}");
        }
        divergence.timeline = "1 s  FAULT   n0 is killed\n2 s  client  get <k>\n".to_owned();
        let page = server_page::page(&trace.trace, &divergence);
        assert_eq!(
            ["n0 is killed", "get &lt;k>"].map(|it| page.matches(it).count()),
            [2, 1]
        );

        // Most outages follow no trace, so they have no step to name.
        assert!(part.text.contains("diverge: step 1, "), "{}", part.text);
        divergence.step = 0;
        let empty = ServerTrace::of(Trace::new("server", None, Vec::new()));
        let part = report_divergence(&empty, &divergence, &file).unwrap();
        let said = part.summary + &part.text;
        assert!(!said.contains("step 0"), "{said}");
    }
}
