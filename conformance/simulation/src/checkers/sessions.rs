//! Checks that a session reads everything that it has seen, or gets `LOST`. It reads its own writes and those
//! of merged sessions, and never an older state than before. `LOST` is reported only for what the session has
//! seen, and in time: no later than the second use of the partition, or when the session is confirmed.

use super::evidence::{Evidence, partition};
use crate::history::{Answer, Operation, Read, Request};
use katakv_client::client::{EntryId, Error, Fate, Partition};
use std::collections::BTreeMap;

/// The entries that a session has seen of each partition, each with the operation that showed it.
type SeenEntries<'a> = BTreeMap<(Partition, EntryId), &'a Operation>;

pub fn check(evidence: &Evidence<'_>) -> Vec<String> {
    let mut sessions: BTreeMap<u32, SeenEntries<'_>> = BTreeMap::new();
    let mut violations = Vec::new();
    let mut operations: Vec<&Operation> = evidence.operations.iter().collect();
    operations.sort_by_key(|operation| operation.ended);
    for operation in operations {
        let Some(answer) = &operation.answer else { continue };
        let other = match operation.request {
            Request::Merge { other, .. } => sessions.get(&other).cloned().unwrap_or_default(),
            _ => SeenEntries::new(),
        };
        let seen = sessions.entry(operation.session).or_default();
        let is_truncated =
            |(partition, at): &(Partition, EntryId)| evidence.fate(*partition, *at) == Fate::Truncated;
        match (&operation.request, answer) {
            (
                Request::Get {
                    read: Read::Stale, ..
                },
                _,
            ) => {}
            (Request::Get { key, .. }, Ok(Answer::Value(got))) => {
                violations.extend(check_read(
                    seen,
                    Partition::of_key(key),
                    got.at,
                    operation,
                    is_truncated,
                ));
            }
            (Request::Scan { .. }, Ok(Answer::Page(page))) => {
                violations.extend(check_read(seen, page.partition, page.at, operation, is_truncated));
            }
            (Request::Write { transaction, .. }, answer) => {
                let at = match answer {
                    Ok(Answer::Written(written)) => Some(written.at),
                    Err(Error::Conflict { at, .. }) => Some(*at),
                    _ => None,
                };
                let of = partition(transaction);
                violations.extend(at.and_then(|at| check_write(seen, of, at, operation, is_truncated)));
            }
            (Request::Confirm, Ok(Answer::Confirmed(lost))) => {
                let is_reported = |(of, at): &(Partition, EntryId)| {
                    lost.iter()
                        .any(|(partition, range)| of == partition && range.contains(*at))
                };
                let silent = seen
                    .iter()
                    .find(|(entry, _)| is_truncated(entry) && !is_reported(entry));
                violations.extend(silent.map(|(entry, write)| describe_silent_loss(entry, write, operation)));
                seen.retain(|entry, _| !is_reported(entry));
            }
            (Request::Merge { .. }, Ok(_)) => seen.extend(other),
            _ => {}
        }
        if let Err(Error::Lost { partition, range }) = answer {
            let is_lost = |(of, at): &(Partition, EntryId)| of == partition && range.contains(*at);
            let asked = matches!(operation.request, Request::AwaitLevel { .. });
            if !asked && !seen.keys().any(is_lost) {
                violations.push(format!(
                    "LOST, but the session had seen nothing of it:\n  {operation}"
                ));
            }
            seen.retain(|entry, _| !is_lost(entry));
        }
    }
    violations
}

/// Checks that a read's state includes everything that the session has seen of the partition.
fn check_read<'a>(
    seen: &mut SeenEntries<'a>,
    partition: Partition,
    at: EntryId,
    operation: &'a Operation,
    is_truncated: impl Fn(&(Partition, EntryId)) -> bool,
) -> Option<String> {
    let mut of_partition = seen.iter().filter(|((of, _), _)| *of == partition);
    let violation = of_partition.find_map(|(entry, earlier)| {
        let (_, before) = entry;
        if is_truncated(entry) {
            Some(describe_silent_loss(entry, earlier, operation))
        } else if before.index > at.index || before.epoch > at.epoch {
            Some(format!(
                "{at} does not include {before}, which the session had seen:\n  {earlier}\n  {operation}"
            ))
        } else {
            None
        }
    });
    seen.retain(|(of, _), _| *of != partition);
    seen.insert((partition, at), operation);
    violation
}

/// Checks that before a write, the client has found out whether what it has seen of earlier epochs is lost.
/// What it has seen of the newest epoch may be lost without its knowledge, until it uses the partition again.
fn check_write<'a>(
    seen: &mut SeenEntries<'a>,
    partition: Partition,
    at: EntryId,
    operation: &'a Operation,
    is_truncated: impl Fn(&(Partition, EntryId)) -> bool,
) -> Option<String> {
    let of_partition = || seen.iter().filter(|((of, _), _)| *of == partition);
    let newest = of_partition().map(|((_, at), _)| at.epoch).max();
    let silent = of_partition().find(|(entry, _)| Some(entry.1.epoch) < newest && is_truncated(entry));
    let violation = silent.map(|(entry, earlier)| describe_silent_loss(entry, earlier, operation));
    seen.insert((partition, at), operation);
    violation
}

fn describe_silent_loss(
    (partition, at): &(Partition, EntryId),
    write: &Operation,
    operation: &Operation,
) -> String {
    format!("{at} of {partition} is lost, and the session was not told:\n  {write}\n  {operation}")
}
