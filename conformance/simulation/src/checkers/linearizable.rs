//! Linearizable: an operation comes after everything that had ended before it began, for all clients.
//!
//! That holds for linearizable reads, and for writes at level `quorum` or `all`. A write at level `leader`
//! must also come after such operations, unless it is lost.

use super::evidence::{Evidence, partition, transaction};
use crate::history::{Answer, Operation, Read, Request};
use katakv_client::client::{AckLevel, EntryId, Fate, Partition};
use std::collections::BTreeMap;

pub fn check(evidence: &Evidence<'_>) -> Vec<String> {
    let places: Vec<_> = evidence
        .operations
        .iter()
        .filter_map(|operation| Some((operation, log_position(evidence, operation)?)))
        .collect();
    let mut ended: Vec<_> = places
        .iter()
        .filter(|(operation, _)| orders_later_operations(operation))
        .collect();
    ended.sort_by_key(|(operation, _)| operation.ended);
    let mut ended = ended.into_iter().peekable();
    let mut last: BTreeMap<Partition, (EntryId, &Operation)> = BTreeMap::new();
    let mut violations = Vec::new();
    // Operations are in the order in which they began.
    for (operation, (partition, at)) in &places {
        while let Some((earlier, (partition, at))) =
            ended.next_if(|(earlier, _)| earlier.ended < Some(operation.began))
        {
            let newest = last.entry(*partition).or_insert((*at, earlier));
            if at.index > newest.0.index {
                *newest = (*at, earlier);
            }
        }
        let Some((before, earlier)) = last.get(partition) else {
            continue;
        };
        let is_read = transaction(operation).is_none();
        if at.index < before.index || at.index == before.index && !is_read {
            violations.push(format!(
                "the first had ended when the second began, but {before} does not come before {at}:\n  {earlier}\n  \
                 {operation}"
            ));
        }
    }
    violations
}

/// The log position of a linearizable read or of a committed write.
fn log_position(evidence: &Evidence<'_>, operation: &Operation) -> Option<(Partition, EntryId)> {
    match (&operation.request, &operation.answer) {
        (
            Request::Get {
                key,
                read: Read::Linearizable,
            },
            Some(Ok(Answer::Value(got))),
        ) => Some((Partition::of_key(key), got.at)),
        (Request::Write { transaction, .. }, _) => {
            let partition = partition(transaction);
            let at = *evidence.entries.get(&operation.number)?;
            (evidence.fate(partition, at) == Fate::Committed).then_some((partition, at))
        }
        _ => None,
    }
}

/// Whether operations that begin after `operation` has ended must come after it in the log.
fn orders_later_operations(operation: &Operation) -> bool {
    let is_kept = !matches!(
        operation.request,
        Request::Write {
            level: AckLevel::Leader,
            ..
        }
    );
    is_kept && matches!(operation.answer, Some(Ok(_)))
}
