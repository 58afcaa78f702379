//! Slows clients down to what the storage engine and the connections take.
//!
//! Applied entries wait in the memtable. While the engine's compactions fall behind, nothing leaves it. When it is
//! full, applying waits for the engine. Then the worker sends no heartbeats and answers no reads. So the node stops
//! taking entries before, step by step:
//!
//! | the memtable is | the node |
//! |---|---|
//! | half full | answers its clients' writes with `Busy`; they send them again |
//! | three quarters full | drops the entries that it gets as a follower; the leader sends them again |
//!
//! The rest is for the entries that are in the log and not applied yet.
//!
//! Replies take memory, too. When an iteration has sent many, it leaves the remaining requests to the next one.

use crate::bounds::{REPLY_BYTES_PER_ITERATION, REPLY_BYTES_PER_STEP};
use crate::driver::{Driver, Output, Replica};
use katakv_core::{EntryId, Message, Partition, RequestBody};
use katakv_listener::capacity::counters::{Bound, BoundCounters};
use katakv_platform::{Mechanism, sizes};
use katakv_storage::store::Stores;
use std::mem;
use tokio::sync::OwnedSemaphorePermit;

/// How full the memtable is when writes are refused, and when entries are dropped, in quarters.
const REFUSE_WRITES_AT_QUARTERS: usize = 2;
const DROP_ENTRIES_AT_QUARTERS: usize = 3;

/// Tracks the memory that one worker's writes and replies take.
pub(super) struct Backpressure {
    counters: BoundCounters,
    /// Writes that were acknowledged before they were applied. Their entries take memory, so they keep their
    /// shares of the budget for requests in flight.
    unapplied: Vec<(Partition, EntryId, OwnedSemaphorePermit)>,
    /// The bytes of the replies that wait to be sent.
    reply_bytes: usize,
    /// The bytes of the replies that were sent in this iteration.
    sent_bytes: usize,
    /// Requests were left to the next iteration.
    is_behind: bool,
}

impl Backpressure {
    pub(super) fn new(counters: BoundCounters) -> Backpressure {
        Backpressure {
            counters,
            unapplied: Vec::new(),
            reply_bytes: 0,
            sent_bytes: 0,
            is_behind: false,
        }
    }

    /// Whether a client's request has to wait for the store.
    pub(super) fn refuses(&self, stores: &Stores, request: &RequestBody) -> bool {
        request.write_level().is_some()
            && self.memtable_has_reached(stores, REFUSE_WRITES_AT_QUARTERS, Mechanism::WriteRefused)
    }

    /// Whether a peer's message has to wait for the store. The network could have lost it, too.
    pub(super) fn drops(&self, stores: &Stores, message: &Message) -> bool {
        matches!(message, Message::Append { entries, .. } if !entries.is_empty())
            && self.memtable_has_reached(stores, DROP_ENTRIES_AT_QUARTERS, Mechanism::EntriesDropped)
    }

    fn memtable_has_reached(&self, stores: &Stores, quarters: usize, mechanism: Mechanism) -> bool {
        let has_reached = memtable_fills_quarters(stores, quarters);
        if has_reached {
            mechanism.reached();
            self.counters.reached(Bound::Memtable);
        }
        has_reached
    }

    /// Notes that the write at `at` is acknowledged. If it is not applied yet, keeps its `share` until it is.
    pub(super) fn hold_until_applied(
        &mut self,
        driver: &Driver,
        partition: Partition,
        at: EntryId,
        share: &mut Option<OwnedSemaphorePermit>,
    ) {
        if is_unapplied(driver.node(partition), at) {
            self.unapplied
                .extend(share.take().map(|share| (partition, at, share)));
        }
    }

    /// Returns the shares of writes that are applied by now.
    pub(super) fn release_applied(&mut self, driver: &Driver) {
        self.unapplied
            .retain(|(partition, at, _)| is_unapplied(driver.node(*partition), *at));
    }

    pub(super) fn begin_iteration(&mut self) {
        (self.sent_bytes, self.is_behind) = (0, false);
    }

    /// Counts the bytes of the replies among the driver's `outputs`.
    pub(super) fn add_replies(&mut self, outputs: &[Output]) {
        self.reply_bytes += outputs.iter().map(Output::reply_bytes).sum::<usize>();
    }

    /// Whether the replies must be sent now. After that, the budget of the connections bounds them.
    pub(super) fn has_large_replies(&self) -> bool {
        self.reply_bytes > REPLY_BYTES_PER_STEP
    }

    pub(super) fn replies_sent(&mut self) {
        self.sent_bytes += mem::take(&mut self.reply_bytes);
    }

    /// Whether this iteration may answer more requests. If not, the worker is behind.
    pub(super) fn may_go_on(&mut self) -> bool {
        self.is_behind |= self.sent_bytes >= REPLY_BYTES_PER_ITERATION;
        !self.is_behind
    }

    /// Whether the next iteration must begin at once.
    pub(super) fn is_behind(&self) -> bool {
        self.is_behind
    }
}

fn memtable_fills_quarters(stores: &Stores, quarters: usize) -> bool {
    stores.memtable_bytes() >= sizes().memtable_bytes_max / 4 * quarters
}

/// Whether writes have to wait for the store.
pub(super) fn is_store_full(stores: &Stores) -> bool {
    memtable_fills_quarters(stores, REFUSE_WRITES_AT_QUARTERS)
}

/// Whether a leader still has to apply one of its own entries. After another election nobody knows whether it
/// ever will.
fn is_unapplied(node: &Replica, at: EntryId) -> bool {
    at.epoch == node.epoch() && at.index > node.applied().index
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ServerConfig;
    use katakv_core::{Epoch, Index, NodeId};
    use katakv_wire::wire::ClusterId;
    use std::net::SocketAddr;

    /// Otherwise what a failover has truncated would keep its share of the memory for ever.
    #[test]
    fn only_an_entry_of_this_epoch_is_still_to_be_applied() {
        let data_dir = tempfile::tempdir().unwrap();
        let nodes = [SocketAddr::from(([127, 0, 0, 1], 1)); 3];
        let config = ServerConfig::new(ClusterId(1), NodeId(0), nodes, data_dir.path().to_owned());
        let (driver, _wal) = Driver::open(data_dir.path(), config.driver(), &mut Vec::new()).unwrap();
        let is_unapplied = |epoch, index| {
            let at = EntryId::new(Epoch(epoch), Index(index));
            super::is_unapplied(driver.node(Partition(3)), at)
        };
        // The node is new: it has applied nothing, and has seen no election.
        assert!(is_unapplied(0, 1));
        assert!(!is_unapplied(0, 0) && !is_unapplied(1, 1));
    }
}
