//! When the faults are over, the cluster answers everything, knows what became of every write, and clients
//! know who leads.

use super::evidence::Evidence;
use crate::history::{Answer, Operation, Request};
use crate::workload::FINAL_READER;
use katakv_client::client::{Fate, Partition};
use std::collections::BTreeMap;

pub fn check(evidence: &Evidence<'_>) -> Vec<String> {
    let is_open = |operation: &&Operation| {
        operation.client == FINAL_READER
            && matches!(
                operation.answer,
                None | Some(Err(_) | Ok(Answer::Fate(Fate::Unknown)))
            )
    };
    let open = evidence.operations.iter().filter(is_open);
    open.map(|operation| format!("the last reader got no answer:\n  {operation}"))
        .chain(detours(evidence))
        .collect()
}

/// Reports each client that never went straight to the leader of a partition.
fn detours(evidence: &Evidence<'_>) -> Vec<String> {
    let mut fastest: BTreeMap<(u32, Partition), (f64, &Operation)> = BTreeMap::new();
    for operation in evidence.operations {
        let (Request::AskLeader { partition, within }, Some(ended)) = (&operation.request, &operation.ended)
        else {
            continue;
        };
        let share = match operation.answer {
            Some(Ok(_)) => (ended.time - operation.began.time).div_duration_f64(*within),
            // A failed request may be fast, but does not show that the client knows the leader.
            _ => f64::INFINITY,
        };
        let fastest = fastest
            .entry((operation.client, *partition))
            .or_insert((share, operation));
        if share < fastest.0 {
            *fastest = (share, operation);
        }
    }
    let late = fastest.values().filter(|(share, _)| *share > 1.0);
    late.map(|(_, operation)| format!("the client never asks the leader first:\n  {operation}"))
        .collect()
}
