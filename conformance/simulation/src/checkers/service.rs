//! Checks that a healthy majority serves. While one node has a lasting fault and the others are healthy,
//! every operation succeeds within [`FAULT_DELAY_MAX`], and no session reads a state that is older than
//! that bound.

use super::evidence::{Evidence, partition};
use crate::history::{Answer, Operation, Read, Request};
use crate::plan::{Fault, FaultKind};
use katakv_client::client::{AckLevel, Error, Partition};
use std::time::Duration;

/// How long a fault may hold up an operation.
pub const FAULT_DELAY_MAX: Duration = Duration::from_secs(3);

pub fn check(evidence: &Evidence<'_>) -> Vec<String> {
    let checked = evidence.operations.iter();
    let checked = checked.filter_map(|operation| Some((operation, deadline(evidence, operation)?)));
    let violation = |(operation, deadline): (&Operation, Duration)| {
        let has_failed = matches!(
            operation.answer,
            Some(Err(Error::Unavailable { .. } | Error::OutcomeUnknown { .. }))
        );
        if (has_failed || operation.ended?.time > deadline) && !may_lack_an_id(evidence, operation) {
            return Some(format!("this has failed, or took too long:\n  {operation}"));
        }
        let missed = missed_write(evidence, operation)?;
        Some(format!(
            "a read misses a write of long before:\n  {missed}\n  {operation}"
        ))
    };
    checked.filter_map(violation).collect()
}

/// The time by which `operation` must be answered, if it falls into the phase of the lasting faults. The
/// onset of each of these faults may hold it up again.
fn deadline(evidence: &Evidence<'_>, operation: &Operation) -> Option<Duration> {
    let began = operation.began.time;
    let ended = operation.ended?.time;
    let (calm_since, faults) = evidence.excuses.lasting?;
    // A move is no excuse.
    let onset = faults
        .iter()
        .filter(|fault| fault.kind != FaultKind::Move)
        .map(|fault| fault.begins);
    let deadline = onset.filter(|begins| *begins <= ended).max()?.max(began) + FAULT_DELAY_MAX;
    (calm_since <= began && deadline <= faults[0].ends).then_some(deadline)
}

/// Whether `operation` may be a write at level `leader` from a client that had no id yet, which a leader
/// accepted as it became faulty or ended. Such a write is sent only once. A write with an id is undecided
/// only after the client's whole timeout.
fn may_lack_an_id(evidence: &Evidence<'_>, operation: &Operation) -> bool {
    let faults = evidence.excuses.lasting.map_or(&[][..], |(_, faults)| faults);
    let began = operation.began.time;
    let is_given_up_at_once = operation
        .ended
        .is_some_and(|ended| ended.time < began + FAULT_DELAY_MAX);
    let may_interfere = |fault: &&Fault| {
        // These faults end their node's process repeatedly, at any time.
        let recurs = matches!(fault.kind, FaultKind::FailingDisk | FaultKind::DamagedTable);
        fault.begins.abs_diff(began) < FAULT_DELAY_MAX
            || (recurs && fault.is_active(began) && is_given_up_at_once)
    };
    matches!(
        operation.request,
        Request::Write {
            level: AckLevel::Leader,
            ..
        }
    ) && operation.has_unknown_outcome()
        && faults
            .iter()
            .filter(may_interfere)
            .any(|fault| fault.kind != FaultKind::Move)
}

/// Finds a write that a session's read does not include, although it was committed long before.
fn missed_write<'a>(evidence: &Evidence<'a>, read: &Operation) -> Option<&'a Operation> {
    let (
        Request::Get {
            key,
            read: Read::Session,
        },
        Some(Ok(Answer::Value(got))),
    ) = (&read.request, &read.answer)
    else {
        return None;
    };
    evidence.operations.iter().find(|write| {
        matches!(
            (&write.request, &write.answer, write.ended),
            (Request::Write { transaction, level: AckLevel::Quorum }, Some(Ok(Answer::Written(written))), Some(ended))
                if partition(transaction) == Partition::of_key(key)
                    && written.at.index > got.at.index
                    && deadline(evidence, write).is_some()
                    && ended.time + FAULT_DELAY_MAX < read.began.time
        )
    })
}
