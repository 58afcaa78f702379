//! Expiry of keys with a TTL.

use super::{StepTaken, is_leader};
use crate::property_list::{BrokenProperty, CheckCounts, Property};
use katakv_core::{Entry, Index, Log, Payload};

/// Checks that a leader appends the next expiry only after it has applied the previous one.
pub fn check(step: &StepTaken<'_>, checks: &mut CheckCounts) -> Result<(), BrokenProperty> {
    let expires = |entry: &Entry| matches!(entry.payload, Payload::Expire { .. });
    let node = step.node;
    let tail = step.record().and_then(|record| record.tail.as_ref());
    if !is_leader(node) || !tail.is_some_and(|tail| tail.entries.iter().any(expires)) {
        return Ok(());
    }
    let unapplied = node.applied().index.next().0..=node.log().last().index.0;
    let unapplied = unapplied.filter_map(|index| node.log().entry(Index(index)));
    let expiries = unapplied.filter(|entry| entry.id.epoch == node.epoch() && expires(entry));
    checks.require(Property::OneExpiryAtATime, expiries.count() <= 1, || {
        format!("{} appends an expiry while another one is in flight", node.id())
    })
}
