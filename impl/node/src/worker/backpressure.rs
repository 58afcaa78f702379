//! Slows writes down to what the storage engine takes.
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

use super::Worker;
use katakv_core::{Message, RequestBody};
use katakv_net::capacity::counters::Bound;
use katakv_storage::store::MEMTABLE_BYTES_MAX;

const WRITES_REFUSED_FROM: usize = MEMTABLE_BYTES_MAX / 2;
const ENTRIES_DROPPED_FROM: usize = MEMTABLE_BYTES_MAX / 4 * 3;

impl Worker {
    /// Whether a client's request has to wait for the store.
    pub(super) fn store_refuses(&self, request: &RequestBody) -> bool {
        request.write_level().is_some() && self.memtable_has_reached(WRITES_REFUSED_FROM)
    }

    /// Whether a peer's message has to wait for the store. The network could have lost it, too.
    pub(super) fn store_drops(&self, message: &Message) -> bool {
        matches!(message, Message::Append { entries, .. } if !entries.is_empty())
            && self.memtable_has_reached(ENTRIES_DROPPED_FROM)
    }

    fn memtable_has_reached(&self, bytes: usize) -> bool {
        let has_reached = self.driver.stores().memtable_bytes() >= bytes;
        if has_reached {
            self.metrics.bounds.reached(Bound::Memtable);
        }
        has_reached
    }
}
