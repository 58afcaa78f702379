//! The requests of clients, from their arrival until their reply. Each is in a batch, at the replica, or deferred.

use super::batches::Batches;
use super::deferred::{DeferredRequest, DeferredRequests};
use crate::bounds;
use crate::driver::{Driver, Replica};
use crate::metrics::RequestKind;
use crate::reply_slot::ReplySlot;
use katakv_core::{AckLevel, Partition, Refusal, Reply, Request, RequestBody, RequestId};
use katakv_wire::wire::{ClientReply, Error};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::Instant;

pub(super) struct Requests {
    pending: BTreeMap<RequestId, PendingRequest>,
    /// The unanswered requests that this node has made itself.
    own: BTreeSet<RequestId>,
    batches: Batches,
    deferred: DeferredRequests,
    last: RequestId,
    /// The number of workers. A worker's request ids are this far apart, so no two workers use the same id.
    workers: usize,
    /// The partition that is served first. It follows the one that last used up the budget for replies.
    first: Partition,
}

/// A request without a reply.
pub(super) struct PendingRequest {
    pub(super) partition: Partition,
    pub(super) reply_slot: ReplySlot,
    /// The request, if it may be deferred.
    pub(super) deferrable: Option<DeferredRequest>,
    pub(super) kind: RequestKind,
    pub(super) since: Instant,
    /// Until when the client lets the request wait.
    pub(super) deadline: Instant,
    pub(super) was_deferred: bool,
    /// The level that an `AwaitLevel` asks about.
    pub(super) awaited: Option<AckLevel>,
}

impl Requests {
    /// Creates the empty set of requests for the worker with this `index`.
    pub(super) fn new(index: usize, workers: usize) -> Requests {
        Requests {
            pending: BTreeMap::new(),
            own: BTreeSet::new(),
            batches: Batches::default(),
            deferred: DeferredRequests::default(),
            last: RequestId(index as u64),
            workers,
            first: Partition(0),
        }
    }

    /// Gives a request its id, and puts it into the batch of its partition.
    pub(super) fn add(&mut self, pending: PendingRequest, body: RequestBody) {
        let id = self.next_id();
        self.batches.push(pending.partition, Request { id, body });
        self.pending.insert(id, pending);
    }

    /// Makes a request that has no client. The caller gives it to the replica.
    pub(super) fn add_internal(&mut self, body: RequestBody) -> Request {
        let id = self.next_id();
        self.own.insert(id);
        Request { id, body }
    }

    /// Whether `id` is a request without a client. If so, the request is forgotten.
    pub(super) fn take_internal(&mut self, id: RequestId) -> bool {
        self.own.remove(&id)
    }

    fn next_id(&mut self) -> RequestId {
        self.last = RequestId(self.last.0 + self.workers as u64);
        self.last
    }

    pub(super) fn partition_of(&self, id: RequestId) -> Option<Partition> {
        self.pending.get(&id).map(|pending| pending.partition)
    }

    /// The driver's partitions that have requests, in the order in which they are served.
    pub(super) fn partitions_in_turn(&self, driver: &Driver) -> Vec<Partition> {
        let has_requests = |partition: &Partition| !self.batches.is_empty(*partition);
        let mut partitions: Vec<Partition> = driver.partitions().filter(has_requests).collect();
        let first = partitions.partition_point(|partition| *partition < self.first);
        partitions.rotate_left(first);
        partitions
    }

    /// The next turn begins after `partition`.
    pub(super) fn end_turn_at(&mut self, partition: Partition) {
        self.first = Partition(partition.0 + 1);
    }

    /// The partition's next batch, within the given limits on linearizable reads and scans. It may be empty.
    pub(super) fn next_batch(
        &mut self,
        partition: Partition,
        reads_max: usize,
        scans_max: usize,
    ) -> Option<Vec<Request>> {
        let batch = self.batches.pop(partition, reads_max, scans_max)?;
        Some(self.refuse_reads_without_room(batch))
    }

    /// Refuses the reads whose replies would find no memory, and returns the other requests. Reading their
    /// values first would only delay other requests.
    fn refuse_reads_without_room(&mut self, mut batch: Vec<Request>) -> Vec<Request> {
        batch.retain(|request| {
            let Some(pending) = self.pending.get(&request.id) else {
                return true;
            };
            // A deferred read is in the event log already, so it must get the protocol's reply.
            let is_read = matches!(pending.kind, RequestKind::Read | RequestKind::LinearizableRead)
                && !pending.was_deferred;
            let has_room = !is_read || pending.reply_slot.reply.has_room();
            if !has_room && let Some(pending) = self.pending.remove(&request.id) {
                pending.reply_slot.reply(Refusal::Busy);
            }
            has_room
        });
        batch
    }

    /// Takes the requests that depend on an overdue key out of `batch`, and returns them. Each is tried again after the
    /// next entry, which may remove the key. A request that cannot wait any longer is refused, and its client retries.
    pub(super) fn defer_until_expiry(
        &mut self,
        batch: &mut Vec<Request>,
        node: &Replica,
        now_ms: u64,
    ) -> Vec<RequestBody> {
        let now = Instant::now();
        let applied = node.applied();
        let follows_backlog = LazyCell::new(|| !node.serving() && node.has_expiry_backlog(now_ms));
        let mut withheld = Vec::new();
        batch.retain(|Request { id, body }| {
            let Some(pending) = self.pending.get(id) else {
                return true;
            };
            // Deadlines after the arrival do not count. Otherwise a steady flow of expiries would starve scans.
            let arrived_ms = now_ms.saturating_sub((now - pending.since).as_millis() as u64);
            if !node.awaits_expiry(body, arrived_ms) {
                return true;
            }
            withheld.push(body.clone());
            if let RequestBody::ReadKeys { .. } = body {
                // The other keys must not wait for this one.
                let why = "one of the keys is about to expire. Read them one by one";
                if let Some(pending) = self.pending.remove(id) {
                    pending
                        .reply_slot
                        .send(ClientReply::Failed(Error::Invalid(why.to_owned())));
                }
                return false;
            }
            // Only the leader removes a key out of turn, so a follower sends the client there.
            let is_for_leader = matches!(body, RequestBody::Read { .. }) && *follows_backlog;
            if !is_for_leader && now < pending.deadline && self.may_defer() {
                let next = applied.index.next();
                let request =
                    DeferredRequest::until_applied(pending.partition, body.clone(), next, pending.deadline);
                self.deferred.insert(*id, request);
            } else if let Some(pending) = self.pending.remove(id) {
                pending.reply_slot.reply(if body.needs_leader() {
                    Refusal::NotServing
                } else {
                    Refusal::NotCaughtUp { applied }
                });
            }
            false
        });
        withheld
    }

    /// Checks what the requests in `batch` claim about absent keys, and answers the reads whose claim does not hold.
    pub(super) fn resolve_absences(&mut self, batch: &mut Vec<Request>, node: &Replica) {
        for id in node.resolve_absences(batch) {
            if let Some(pending) = self.pending.remove(&id) {
                let at = node.applied();
                pending.reply_slot.reply(Reply::Value {
                    value: None,
                    version: Some(at),
                    expires_ms: None,
                    at,
                });
            }
        }
    }

    fn may_defer(&self) -> bool {
        self.deferred.len() < bounds::DEFERRED_REQUESTS_MAX / self.workers
    }

    /// Takes a request out to give it `reply`. `None` if it is deferred instead: it may wait for a better reply.
    pub(super) fn answer(&mut self, id: RequestId, reply: &Reply, driver: &Driver) -> Option<PendingRequest> {
        let may_defer = self.may_defer();
        let pending = self.pending.get_mut(&id).expect("each request gets one reply");
        let is_early = match reply {
            // A learner answers no reads, however far it gets.
            Reply::Refused(Refusal::NotCaughtUp { .. }) => pending
                .deferrable
                .as_ref()
                .is_some_and(|read| driver.node(read.partition()).membership().is_voter()),
            Reply::NotYet { .. } => true,
            _ => false,
        };
        if is_early
            && may_defer
            && let Some(deferrable) = &pending.deferrable
        {
            pending.was_deferred = true;
            self.deferred.insert(id, deferrable.clone());
            return None;
        }
        self.pending.remove(&id)
    }

    /// Puts deferred requests into their batches again if they may be answered now, or if their time is up. Returns whether
    /// any was deferred.
    pub(super) fn retry_deferred(&mut self, driver: &Driver) -> bool {
        if self.deferred.len() == 0 {
            return false;
        }
        for partition in driver.partitions() {
            let node = driver.node(partition);
            let reached = |level| node.reached_to(level);
            for (id, request) in self.deferred.take_ready(partition, node.applied(), reached) {
                self.batches.push(partition, request.request(id));
            }
        }
        let now = Instant::now();
        while let Some((id, request)) = self.deferred.pop_overdue(now) {
            // The request is not deferred again: the client gets whatever the protocol replies now.
            if let Some(pending) = self.pending.get_mut(&id) {
                pending.deferrable = None;
            }
            self.batches.push(request.partition(), request.request(id));
        }
        true
    }

    /// The earliest deadline of a deferred request.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.deferred.next_deadline()
    }
}
