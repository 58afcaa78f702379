//! A node's admission control: how much it works on at a time, for clients and for peers.

use crate::bounds;
use katakv_core::AckLevel;
use katakv_wire::wire::ClientRequest;
use katakv_wire::wire::limits::{self, kib};
use std::sync::Arc;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};

/// The budgets for work in progress. A permit is a share of one budget, and dropping it returns the share.
#[derive(Debug)]
pub struct Admission {
    /// Connections from peers.
    pub peers: Arc<Semaphore>,
    /// Reads in progress, in KiB.
    reads: Arc<Semaphore>,
    /// Writes in progress at the levels `leader` and `quorum`, in KiB.
    writes: Arc<Semaphore>,
    /// Writes in progress at level `all`, in KiB.
    writes_at_all: Arc<Semaphore>,
    /// Messages from peers that wait to be handled, in KiB.
    pub messages: Arc<Semaphore>,
    /// A router answers one request about upgrades at a time: each opens a connection to every node.
    pub upgrades: Mutex<()>,
}

impl Default for Admission {
    fn default() -> Admission {
        let budget = |size| Arc::new(Semaphore::new(size));
        let of_requests = |name| {
            let budget = budget(bounds::REQUESTS_KIB_MAX);
            let watched = Arc::downgrade(&budget);
            let taken = move || {
                watched
                    .upgrade()
                    .map_or(0, |left| bounds::REQUESTS_KIB_MAX - left.available_permits())
            };
            katakv_platform::current().watch_budget(name, Box::new(taken));
            budget
        };
        Admission {
            peers: budget(bounds::PEERS_MAX),
            reads: of_requests("reads"),
            writes: of_requests("writes"),
            writes_at_all: of_requests("writes_at_all"),
            messages: budget(bounds::PEER_MESSAGES_KIB_MAX),
            upgrades: Mutex::default(),
        }
    }
}

impl Admission {
    /// Takes the share of a budget that `request` needs to execute. `None` if that budget has no room.
    pub fn admit(&self, request: &ClientRequest) -> Option<OwnedSemaphorePermit> {
        let (budget, bytes) = match request {
            ClientRequest::Partition { body, .. } => match (body.write_level(), body) {
                (Some(AckLevel::All), _) => (&self.writes_at_all, body.bytes()),
                (Some(AckLevel::Leader | AckLevel::Quorum), _) => (&self.writes, body.bytes()),
                // A read reserves no room for its reply, because it may wait. Replies have their own budget.
                (None, _) => (&self.reads, body.bytes()),
            },
            ClientRequest::Quarantine { .. } => (&self.reads, limits::QUARANTINE_BYTES_MAX),
            ClientRequest::SnapshotPage { .. } => (&self.reads, bounds::SNAPSHOT_PAGE_BYTES),
            // These requests take no share: they are few and small, and needed most under overload.
            ClientRequest::Status
            | ClientRequest::Watch { .. }
            | ClientRequest::TransferLeadership { .. } => return try_acquire(&self.reads, 0),
        };
        try_acquire(budget, kib(bytes))
    }
}

/// Takes `size` permits from `budget`. `None` if too few are left.
pub fn try_acquire(budget: &Arc<Semaphore>, size: u32) -> Option<OwnedSemaphorePermit> {
    Arc::clone(budget).try_acquire_many_owned(size).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::limits::VALUE_BYTES_MAX;
    use katakv_core::{Bytes, NodeId, Op, Partition, RequestBody};

    #[test]
    fn writes_that_wait_for_all_replicas_leave_room_for_the_others() {
        let admission = Admission::default();
        let admit = |level| {
            let (key, value) = ("k".into(), vec![0; VALUE_BYTES_MAX].into());
            let op = Op::Put { key, value };
            admission.admit(&ClientRequest::for_key(b"k", RequestBody::Write { op, level }))
        };
        let waiting: Vec<_> = std::iter::from_fn(|| admit(AckLevel::All)).collect();
        assert!(!waiting.is_empty() && admit(AckLevel::Quorum).is_some());
    }

    #[test]
    fn however_many_reads_wait_writes_go_on_and_operators_see_why() {
        let admission = Admission::default();
        let key = Bytes::from("k");
        let read = ClientRequest::for_key(&key, RequestBody::StaleRead { key: key.clone() });
        let waiting: Vec<_> = std::iter::from_fn(|| admission.admit(&read)).collect();
        assert!(!waiting.is_empty());
        let (op, level) = (Op::Delete { key: key.clone() }, AckLevel::Quorum);
        let (partition, to) = (Partition(3), NodeId(1));
        for request in [
            ClientRequest::for_key(&key, RequestBody::Write { op, level }),
            ClientRequest::Status,
            ClientRequest::Watch { known: Vec::new() },
            ClientRequest::TransferLeadership { partition, to },
        ] {
            assert!(admission.admit(&request).is_some(), "{request:?}");
        }
    }
}
