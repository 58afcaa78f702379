//! Checks that committed entries stay. An entry is known to be committed if it was acknowledged at level
//! `quorum` or `all`, or if a read has shown it. No answer may call it lost, and no other entry may take its
//! index. A write must also be on as many disks as its level says.

use super::evidence::Evidence;
use crate::history::{Answer, Request};

pub fn check(evidence: &Evidence<'_>) -> Vec<String> {
    let mut violations = Vec::new();
    for (partition, range, lost) in &evidence.lost {
        let is_lost = |(of, at, _): &&(_, _, _)| of == partition && range.contains(*at);
        if let Some((_, at, committed)) = evidence.committed.iter().find(is_lost) {
            violations.push(format!(
                "{at} of {partition} was committed, and is lost:\n  {committed}\n  {lost}"
            ));
        }
    }
    let mut log = evidence.committed.clone();
    log.sort_by_key(|(partition, at, _)| (*partition, at.index, at.epoch));
    for [(partition, first, one), (other_partition, second, other)] in log.array_windows() {
        let fits = first.index < second.index && first.epoch <= second.epoch || first == second;
        if partition == other_partition && !fits {
            violations.push(format!(
                "{first} and {second} of {partition} cannot be in one log, but both were committed:\n  {one}\n  {other}"
            ));
        }
    }
    for operation in evidence.operations {
        if let Request::Write { level, .. } | Request::AwaitLevel { level, .. } = operation.request
            && let Some(Ok(Answer::Written(written))) = &operation.answer
            && written.copies < level.copies()
        {
            violations.push(format!(
                "{} copies are too few for level {level}:\n  {operation}",
                written.copies
            ));
        }
    }
    violations
}
