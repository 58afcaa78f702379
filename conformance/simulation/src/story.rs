//! What happened in a failing run, in order: its faults, and the operations that contradict each other.

use super::cluster::name;
use super::history::Operation;
use super::plan::{LeftOut, describe};
use super::run::Run;
use std::fmt::Write;
use std::time::Duration;

/// How many violations are reported.
const VIOLATIONS_MAX: usize = 3;

/// One line of a story: a fault, an event of a phase, or an operation.
pub struct Event<'a> {
    pub time: Duration,
    pub text: String,
    /// `None` for a fault.
    pub operation: Option<&'a Operation>,
}

/// The faults, and the operations that the reported violations name.
pub fn events(run: &Run) -> Vec<Event<'_>> {
    let fault = |fault| {
        let what = describe(fault, |machine| name(machine, run.plan.nodes));
        let ends = fault.ends.as_secs_f64();
        Event {
            time: fault.begins,
            text: format!("fault {}: {what}, until {ends:.3} s", fault.number),
            operation: None,
        }
    };
    let operation = |operation: &'_ Operation| operation.to_string();
    let is_reported = |text: &String| {
        reported_violations(run)
            .iter()
            .any(|violation| violation.contains(text))
    };
    let operations = run.history.iter().map(|one| (one, operation(one)));
    let operations = operations.filter(|(_, text)| is_reported(text));
    let operations = operations.map(|(operation, text)| Event {
        time: operation.began.time,
        text,
        operation: Some(operation),
    });
    let told = run.plan.told.iter().map(|(time, phase, what)| Event {
        time: *time,
        text: format!("phase {phase}: {what}"),
        operation: None,
    });
    let faults = run
        .plan
        .faults
        .iter()
        .filter(|_| run.plan.seed.is_planned())
        .map(fault);
    let mut events: Vec<Event<'_>> = faults.chain(told).chain(operations).collect();
    events.sort_by_key(|event| event.time);
    events
}

fn reported_violations(run: &Run) -> &[String] {
    &run.violations[..run.violations.len().min(VIOLATIONS_MAX)]
}

pub fn story(run: &Run, left_out: &LeftOut) -> String {
    let seed = &run.plan.seed;
    let mut text = match run.violations.is_empty() {
        true => format!("Seed {seed} keeps every guarantee.\n\n"),
        false => format!("Seed {seed} fails.\n\n"),
    };
    for violation in reported_violations(run) {
        text += violation;
        text += "\n\n";
    }
    let more = run.violations.len() - reported_violations(run).len();
    if more > 0 {
        let _ = writeln!(text, "... and {more} more\n");
    }
    if run.skipped > 0 {
        let _ = writeln!(text, "{} recorded events could not be checked.\n", run.skipped);
    }
    let nodes = run.plan.nodes;
    let clients = run.plan.clients.len();
    let _ = writeln!(text, "{nodes} nodes and {clients} clients:");
    for Event {
        time, text: event, ..
    } in events(run)
    {
        let _ = writeln!(text, "{:>8.3} s  {event}", time.as_secs_f64());
    }
    let command = seed.command(left_out);
    let _ = writeln!(
        text,
        "\nTo draw it: {command} --picture seed.svg\nAgain: {command}"
    );
    text
}
