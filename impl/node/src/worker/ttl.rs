//! Handles keys with a TTL: stamps the writes that set a TTL with the time, and lets keys expire.
//!
//! The clock is read only for partitions that have a deadline. It shows the time of the cluster, so a wrong clock
//! on this machine changes nothing.

use super::Worker;
use crate::error::ServeError;
use katakv_core::{Index, Input, Log, Op, Partition, Refusal, Request, RequestBody, Role, Store};
use katakv_wire::clock::Clock;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// How often the clock is checked while a key has a deadline: it may have been set.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Starts the TTLs that a request sets at the current time, whatever the client's clock says.
pub(super) fn stamp_ttls(body: &mut RequestBody, clock: &Clock) {
    for op in body.ops_mut() {
        op.start_ttl(|| clock.now().latest_ms);
    }
}

impl Worker {
    /// The refusal for a request that adds more keys with a TTL than the partition has room for. The few
    /// uncommitted writes do not count. Committed ones do, even if this node's disk lacks them yet.
    pub(super) fn ttl_keys_refusal(&self, partition: Partition, body: &RequestBody) -> Option<Refusal> {
        let node = self.driver.node(partition);
        let deadlines = node.store().deadlines();
        let is_new = |op: &&Op| op.since_ms().is_some() && deadlines.get(op.key()).is_none();
        // Only the leader checks the limit.
        if !body.ops().iter().any(|op| is_new(&op)) || !matches!(node.role(), Role::Leader(_)) {
            return None;
        }
        // A new leader does not know yet what is committed, but may serve by the time the batch runs.
        if !node.serving() {
            return Some(Refusal::NotServing);
        }
        let room = self.ttl_keys_max.saturating_sub(deadlines.len());
        let unapplied = (node.applied().index.0..node.commit().0).map(|index| Index(index).next());
        let entries = unapplied.filter_map(|index| node.log().entry(index));
        let ops = entries.map(|entry| entry.payload.ops()).chain([body.ops()]);
        // Far from the limit, no key is looked at.
        let has_room = ops.clone().map(<[Op]>::len).sum::<usize>() <= room
            || BTreeSet::from_iter(ops.flatten().filter(is_new).map(Op::key)).len() <= room;
        (!has_room).then_some(Refusal::TooManyTtlKeys)
    }

    pub(super) fn report_ttl_keys(&self) {
        for partition in self.driver.partitions() {
            let count = self.driver.node(partition).store().deadlines().len() as u32;
            self.health.ttl_keys[usize::from(partition.0)].store(count, Ordering::Relaxed);
        }
    }

    /// Keeps the requests in `batch` from reading or extending a key whose deadline has passed.
    pub(super) fn withhold_overdue_keys(
        &mut self,
        partition: Partition,
        batch: &mut Vec<Request>,
    ) -> Result<(), ServeError> {
        let node = self.driver.node(partition);
        if node.store().deadlines().is_empty() {
            return Ok(());
        }
        let now_ms = self.health.clock.now().earliest_ms;
        let withheld = self.requests.defer_until_expiry(batch, node, now_ms);
        // Followers with a full disk would take neither the removal nor any expiry behind it.
        let removal = node.removal_for(&withheld, now_ms);
        let Some(removal) = removal.filter(|_| !self.disk_space.is_full()) else {
            return Ok(());
        };
        let removal = self.requests.add_internal(removal);
        self.handle(partition, Input::Requests(vec![removal]))
    }

    /// Lets the keys expire that are due, unless the disk has no room for the entry.
    pub(super) fn expire_keys(&mut self) -> Result<(), ServeError> {
        let Some((first_ms, now_ms)) = self
            .next_expiry()
            .filter(|_| self.disk_space.has_room_for_expiry())
        else {
            return Ok(());
        };
        if first_ms > now_ms {
            return Ok(());
        }
        for partition in self.driver.partitions() {
            let next_ms = self.driver.node(partition).next_expiry_by(now_ms);
            if next_ms.is_some_and(|next_ms| next_ms <= now_ms) {
                self.handle(partition, Input::Clock { now_ms })?;
            }
        }
        Ok(())
    }

    /// When to check the clock next, if at all.
    pub(super) fn next_clock_check(&self) -> Option<Instant> {
        let (first_ms, now_ms) = self.next_expiry()?;
        let left = Duration::from_millis(first_ms.saturating_sub(now_ms));
        let left = if self.disk_space.has_room_for_expiry() {
            left.min(CLOCK_CHECK_INTERVAL)
        } else {
            CLOCK_CHECK_INTERVAL
        };
        Some(Instant::now() + left)
    }

    /// The earliest deadline in the partitions that this worker leads, and the time now, in Unix ms.
    fn next_expiry(&self) -> Option<(u64, u64)> {
        let replicas = || {
            self.driver
                .partitions()
                .map(|partition| self.driver.node(partition))
        };
        replicas().find_map(|replica| replica.next_expiry())?;
        let now_ms = self.health.clock.now().earliest_ms;
        let first_ms = replicas()
            .filter_map(|replica| replica.next_expiry_by(now_ms))
            .min()?;
        Some((first_ms, now_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{AckLevel, Transaction};
    use katakv_platform::unix_ms;

    #[test]
    fn a_fixed_deadline_stays_however_late_its_request_arrives() {
        for (arrived_ms, ttl_ms) in [(1000, 500), (1400, 100), (9000, 1)] {
            let (key, value) = (katakv_core::Bytes::from("a"), katakv_core::Bytes::from("1"));
            let mut op = Op::put_until(key.clone(), value.clone(), 1500, 1000);
            op.start_ttl(|| arrived_ms);
            assert_eq!(
                op,
                Op::PutWithTtl {
                    key,
                    value,
                    ttl_ms,
                    since_ms: arrived_ms
                }
            );
        }
    }

    #[test]
    fn a_ttl_begins_now_whatever_the_client_says() {
        let put = |since_ms| Op::PutWithTtl {
            key: "a".into(),
            value: "1".into(),
            ttl_ms: 5,
            since_ms,
        };
        let before = unix_ms();
        let mut body = RequestBody::Transact {
            transaction: Transaction {
                conditions: Vec::new(),
                ops: vec![put(0), put(u64::MAX)],
            },
            level: AckLevel::Quorum,
        };
        stamp_ttls(&mut body, &Clock::default());
        for op in body.ops() {
            assert!((before..=unix_ms()).contains(&op.since_ms().unwrap()));
        }
    }
}
