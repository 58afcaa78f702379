//! A stored test as a golden script: its steps, each with its expected results as comments.
//!
//! The model and the nodes share the protocol's code, so a change to that code changes both sides of a
//! replay. The script catches such a change, because it stays the same.

use anyhow::bail;
use katakv_core::Effect;
use katakv_model_actors::words::records::record_text;
use katakv_model_trace::{Claimed, Trace};
use std::iter;

/// Returns the script of `trace`: its steps with their results, records, messages and replies, and the logs
/// before and after them.
pub(super) fn of(trace: &Trace) -> anyhow::Result<String> {
    let cluster = trace.cluster()?;
    let mut effects = vec![Vec::new()];
    for (before, action) in trace.replay(&cluster)?.iter().zip(&trace.steps) {
        let transition = cluster.perform(before, action);
        let all = transition.iter().flat_map(|it| it.effects.iter());
        effects.push(all.filter_map(describe).collect());
    }
    Ok(Claimed::from(trace.clone()).printed(&effects, &[])?)
}

fn describe(effect: &Effect) -> Option<String> {
    match effect {
        Effect::Persist(record) => Some(format!("to disk: {}", record_text(record))),
        Effect::Send { to, message } => Some(format!("to {to}: {message}")),
        Effect::Reply { reply, .. } => Some(format!("reply: {reply}")),
        Effect::Arm(_) => None,
    }
}

/// Compares the script of `trace` with the `stored` one, and fails at the first line that differs.
pub(super) fn check(stored: &str, trace: &Trace) -> anyhow::Result<()> {
    let actual = of(trace)?;
    let mut step = "the start";
    for (expected, actual) in lines(stored).zip(lines(&actual)) {
        if expected != actual {
            bail!(
                "the protocol differs from the stored script after “{step}”\n  expected: {expected}\n  actual:   {actual}"
            );
        }
        if !expected.starts_with('#') {
            step = expected;
        }
    }
    Ok(())
}

/// Returns the indented lines below a script's header, and then a marker for the end.
fn lines(script: &str) -> impl Iterator<Item = &str> {
    let body = script.lines().filter(|line| line.starts_with(' '));
    body.map(str::trim).chain(iter::once("the end of the script"))
}
