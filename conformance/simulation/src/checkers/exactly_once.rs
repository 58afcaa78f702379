//! A write is executed once, however often it had to be sent. If its client was told that nothing was changed, it is
//! not executed at all.

use super::evidence::{Evidence, KeyView, transaction};
use crate::history::{Answer, Operation};
use crate::workload::LIST_END;
use katakv_client::client::{Bytes, Error, Index, Op};

pub fn check(evidence: &Evidence<'_>) -> Vec<String> {
    let counters = evidence
        .changes
        .keys()
        .flat_map(|key| check_counter(evidence, key));
    let lists = evidence
        .views
        .iter()
        .filter_map(|view| check_list(evidence, view));
    check_unique_versions(evidence)
        .into_iter()
        .chain(counters)
        .chain(lists)
        .collect()
}

/// Checks that each value has only one version, that of its write. No two writes have the same value.
fn check_unique_versions(evidence: &Evidence<'_>) -> Vec<String> {
    let mut violations = Vec::new();
    for view in &evidence.views {
        let (Some(version), Some(value)) = (view.version, view.value) else {
            continue;
        };
        let Some(write) = evidence.writers.get(value) else {
            continue;
        };
        let named = match &write.answer {
            None | Some(Err(Error::OutcomeUnknown { at: None, .. })) => evidence.entries.get(&write.number),
            Some(Err(Error::OutcomeUnknown { at: Some(at), .. })) => Some(at),
            Some(Ok(Answer::Written(written))) => Some(&written.at),
            Some(_) => None,
        };
        let operation = view.operation;
        match named {
            None => violations.push(format!(
                "this write changed nothing, but its value is there:\n  {write}\n  {operation}"
            )),
            Some(at) if *at != version => {
                violations.push(format!(
                    "this write is {at}, but its value is of {version}:\n  {write}\n  {operation}"
                ));
            }
            _ => {}
        }
    }
    violations
}

/// Checks that a counter's value is the sum of the increments before it: all known ones, and perhaps some
/// undecided ones.
fn check_counter(evidence: &Evidence<'_>, key: &Bytes) -> Vec<String> {
    let mut numbers: Vec<(Index, i64, &Operation)> = Vec::new();
    for view in evidence.views.iter().filter(|view| view.key == key) {
        let number = view
            .value
            .and_then(|value| str::from_utf8(value).ok()?.parse().ok());
        numbers.extend(
            view.version
                .zip(number)
                .map(|(at, number)| (at.index, number, view.operation)),
        );
    }
    for operation in evidence.operations {
        if let (Some(transaction), Some(Ok(Answer::Written(written)))) =
            (transaction(operation), &operation.answer)
            // The answer has the result of the last change with one.
            && let mut ops = transaction.ops.iter()
            && let Some(op) = ops.rfind(|op| matches!(op, Op::Increment { .. } | Op::Extend { .. }))
            && matches!(op, Op::Increment { .. })
            && op.key() == key
        {
            numbers.extend(written.value.map(|number| (written.at.index, number, operation)));
        }
    }
    numbers.sort_by_key(|(index, ..)| *index);
    let by = |op: &Op| if let Op::Increment { by, .. } = op { *by } else { 0 };
    let mut violations = Vec::new();
    // How much of the numbers only undecided writes can explain.
    let mut unexplained = 0;
    for (index, number, operation) in numbers {
        let changes = evidence.changes[key].range(..=index);
        let known: i64 = changes.map(|(_, (op, _))| by(op)).sum();
        let undecided: i64 = evidence.undecided_changes(key, index).map(by).sum();
        if !(unexplained..=undecided).contains(&(number - known)) {
            violations.push(format!(
                "{key} is {number}. The known increments make {known}, the undecided ones {unexplained} to {undecided}:\n  \
                 {operation}"
            ));
        }
        unexplained = unexplained.max(number - known);
    }
    violations
}

/// Checks that a list has the value of each earlier extension once: all known ones, in their order, and
/// perhaps some undecided ones.
fn check_list(evidence: &Evidence<'_>, view: &KeyView<'_>) -> Option<String> {
    let list = view.value.filter(|value| value.ends_with(LIST_END))?;
    let added = |op: &Op| match op {
        Op::Extend { value, .. } => Some(value.clone()),
        _ => None,
    };
    let changes = evidence.changes[view.key].range(..=view.index);
    let mut known = changes.filter_map(|(_, (op, _))| added(op)).peekable();
    let mut undecided: Vec<Bytes> = evidence
        .undecided_changes(view.key, view.index)
        .filter_map(added)
        .collect();
    let key = view.key;
    let operation = view.operation;
    for value in list
        .split_inclusive(|byte| LIST_END.contains(byte))
        .map(Bytes::from)
    {
        if known.next_if_eq(&value).is_none() {
            let Some(place) = undecided.iter().position(|other| *other == value) else {
                return Some(format!(
                    "{key} has {value} twice, or in the wrong place:\n  {operation}"
                ));
            };
            undecided.swap_remove(place);
        }
    }
    let missing = known.next()?;
    Some(format!("{key} lacks {missing}:\n  {operation}"))
}
