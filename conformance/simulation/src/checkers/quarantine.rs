//! A write that was acknowledged and then lost is in quarantine, so an operator can execute it again.

use super::evidence::{Evidence, partition};
use crate::history::{Answer, Request};
use katakv_client::client::{EntryId, Fate, Partition};
use std::collections::{BTreeMap, BTreeSet};

pub fn check(evidence: &Evidence<'_>) -> Vec<String> {
    let mut kept: BTreeMap<Partition, BTreeSet<EntryId>> = BTreeMap::new();
    for operation in evidence.operations {
        if let (Request::Quarantine { partition, .. }, Some(Ok(Answer::Quarantine(entries)))) =
            (&operation.request, &operation.answer)
        {
            kept.entry(*partition).or_default().extend(entries);
        }
    }
    let mut violations = Vec::new();
    for operation in evidence.operations {
        if let (Request::Write { transaction, .. }, Some(Ok(Answer::Written(written)))) =
            (&operation.request, &operation.answer)
            && let partition = partition(transaction)
            && evidence.fate(partition, written.at) == Fate::Truncated
            && !evidence
                .excuses
                .may_have_lost_data(written.node, operation.began.time)
            && !evidence.excuses.may_have_left(written.node, partition)
            && kept
                .get(&partition)
                .is_some_and(|kept| !kept.contains(&written.at))
        {
            violations.push(format!("no node has kept this write:\n  {operation}"));
        }
    }
    violations
}
