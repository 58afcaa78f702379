//! Renders a mutant's run beside that of the correct protocol, with a row for each step. Marks the
//! differences.

use super::changes::{Change, Kind};
use super::text::escape;
use super::trace_steps::TraceSteps;
use crate::explain::CorrectFuture;
use katakv_model_actors::words::records::without_ids;

/// The description of a step, and then all that it changes and sends.
fn step_phrases(run: &TraceSteps, number: usize) -> Vec<String> {
    let step = &run.steps[number];
    let changes = step.changes.iter().filter(|change| change.kind != Kind::Mistake);
    let sent = run.sent_messages.iter().filter(|sent| sent.sent == number);
    let sent = sent.filter(|sent| sent.is_reply_at_once() || !sent.is_delivered_at_once());
    let mut phrases = vec![step.description.clone()];
    phrases.extend(changes.map(Change::text));
    // Each message stands alone, so that it is marked only if the other run does not send it.
    phrases.extend(sent.map(|sent| format!("to {}: {}", sent.names[1], sent.content())));
    phrases.extend(step.annotations.values.iter().cloned());
    phrases
}

/// Describes each cell of the state table after a step.
fn state_phrases(run: &TraceSteps, number: usize) -> Vec<String> {
    let mut facts = Vec::new();
    for (name, cells) in run.rows.iter().zip(&run.steps[number].state_table.rows) {
        let cells = run.members.iter().zip(cells).filter(|(_, cell)| !cell.is_empty());
        facts.extend(cells.map(|(node, cell)| format!("{name} of {node}: {cell}")));
    }
    facts
}

/// Renders the phrases of one side as a table cell. Marks those that the `other` side lacks.
fn cell(phrases: &[String], other: &[String]) -> String {
    let marked = Vec::from_iter(phrases.iter().map(|phrase| {
        let tag = if other.contains(phrase) { "span" } else { "mark" };
        format!("<{tag}>{}</{tag}>", escape(&without_ids(phrase)))
    }));
    format!(
        "<div>{}</div><small>{}</small>",
        marked[0],
        marked[1..].join(" · ")
    )
}

/// Renders the rows of the table. Also returns the number of the first row in which the runs differ.
pub(crate) fn side_by_side(
    wrong: &TraceSteps,
    correct: &TraceSteps,
    future: &CorrectFuture,
) -> (String, Option<usize>) {
    let mut rows = String::new();
    let mut first = None;
    for (number, counterpart) in [Ok(0..=0)].iter().chain(&future.counterparts).enumerate() {
        let is_mistaken = wrong.steps[number].has(Kind::Mistake);
        let mut left = step_phrases(wrong, number);
        let mut syncs = String::new();
        let right = match counterpart {
            Err(why) => vec![why.clone()],
            Ok(numbers) => {
                let same = *numbers.end();
                syncs.extend((*numbers.start()..same).map(|sync| cell(&step_phrases(correct, sync), &[])));
                let mut right = step_phrases(correct, same);
                // Some differences, such as what a restart forgets, appear in no change and no message. So
                // compare the states.
                if left == right && (first.is_none() || is_mistaken) {
                    let has = state_phrases(wrong, number);
                    let should_have = state_phrases(correct, same);
                    left.extend(has.iter().filter(|it| !should_have.contains(it)).cloned());
                    right.extend(should_have.into_iter().filter(|it| !has.contains(it)));
                }
                right
            }
        };
        let differs = is_mistaken || left != right || !syncs.is_empty();
        first = first.or(differs.then_some(number));
        rows += &format!(
            "<tr class=\"{}{}\"><th>{number}</th><td>{}</td><td>{syncs}{}</td></tr>",
            if first == Some(number) { "first " } else { "" },
            if is_mistaken { "mistaken" } else { "" },
            cell(&left, &right),
            cell(&right, &left),
        );
    }
    let paired = future.counterparts.iter().flatten().map(|it| *it.end()).max();
    for number in paired.unwrap_or_default() + 1..correct.steps.len() {
        let further = step_phrases(correct, number);
        rows += &format!("<tr><th></th><td></td><td>{}</td></tr>", cell(&further, &further));
    }
    (rows, first)
}
