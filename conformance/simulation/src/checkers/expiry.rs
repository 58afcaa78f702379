//! A key with a TTL exists for that time, and not much longer. How exact that is depends on the clocks.
//!
//! A linearizable read must not find a key that is long overdue. Other reads may show an old state.

use super::evidence::{Evidence, KeyView};
use crate::history::{Read, Request};
use katakv_client::client::Op;
use std::time::Duration;

pub fn check(evidence: &Evidence<'_>) -> Vec<String> {
    evidence
        .views
        .iter()
        .filter_map(|view| contradiction(evidence, view))
        .collect()
}

fn contradiction(evidence: &Evidence<'_>, view: &KeyView<'_>) -> Option<String> {
    let KeyView {
        key,
        version,
        index,
        operation,
        ..
    } = *view;
    let (changed, Op::PutWithTtl { ttl_ms, .. }, write) = evidence.last_change(key, index)? else {
        return None;
    };
    let ttl = Duration::from_millis(*ttl_ms);
    let from = write.began.time;
    let to = operation.ended?.time;
    let drift = evidence.excuses.clock_drift_max(from, to);
    let late = evidence.excuses.leader_delay_max(from, to);
    let Some(version) = version else {
        let is_early = operation.ended?.time + drift < write.began.time + ttl;
        return (is_early && !evidence.may_be_removed(view))
            .then(|| format!("{key} has expired too early:\n  {write}\n  {operation}"));
    };
    let is_linearizable = matches!(
        operation.request,
        Request::Get {
            read: Read::Linearizable,
            ..
        }
    );
    let is_late = operation.began.time > write.ended?.time + ttl + drift + late;
    (is_linearizable && is_late && version.index == changed)
        .then(|| format!("{key} should have expired long ago:\n  {write}\n  {operation}"))
}
