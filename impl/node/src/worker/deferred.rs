//! Requests that wait until this replica can answer them: session reads until it has caught up, `AwaitLevel`
//! until the level is reached, and requests for an overdue key until it has expired.
//!
//! The protocol knows no time: it answers `NotCaughtUp` or `NotYet` at once. The worker keeps such a request
//! until its deadline and gives it to the protocol again when the partition may have got that far. What the
//! protocol answers then is the reply. Picking the requests that may be ready only saves work. The decision
//! stays with the protocol.

use katakv_core::{AckLevel, EntryId, Epoch, Index, PARTITIONS, Partition, Request, RequestBody, RequestId};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::Instant;

/// A request that may wait, and until when.
#[derive(Clone, Debug)]
pub(crate) struct DeferredRequest {
    partition: Partition,
    body: RequestBody,
    waits_for: (WaitsFor, Index),
    deadline: Instant,
}

/// The progress that a deferred request waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum WaitsFor {
    Applied,
    Level(AckLevel),
}

impl DeferredRequest {
    /// Prepares `body` to wait until `deadline`. `None` if this kind of request never waits.
    pub(crate) fn new(
        partition: Partition,
        body: &RequestBody,
        deadline: Instant,
    ) -> Option<DeferredRequest> {
        let waits_for = match body {
            RequestBody::AwaitLevel { at, level } => (WaitsFor::Level(*level), at.index),
            _ => (WaitsFor::Applied, body.seen()?.index),
        };
        Some(DeferredRequest {
            partition,
            body: body.clone(),
            waits_for,
            deadline,
        })
    }

    /// A request of any kind that waits until the entry at `index` is applied.
    pub(super) fn until_applied(
        partition: Partition,
        body: RequestBody,
        index: Index,
        deadline: Instant,
    ) -> DeferredRequest {
        DeferredRequest {
            partition,
            body,
            waits_for: (WaitsFor::Applied, index),
            deadline,
        }
    }

    pub(crate) fn partition(&self) -> Partition {
        self.partition
    }

    /// The request, to be given to the protocol again.
    pub(crate) fn request(&self, id: RequestId) -> Request {
        let body = self.body.clone();
        Request { id, body }
    }
}

/// The requests that wait.
#[derive(Debug, Default)]
pub(crate) struct DeferredRequests {
    requests: BTreeMap<RequestId, DeferredRequest>,
    deadlines: BTreeSet<(Instant, RequestId)>,
    /// The requests' ids, ordered by partition, by what they wait for, and by index.
    waiting: BTreeSet<(Partition, WaitsFor, Index, RequestId)>,
    /// The last epoch that each partition had applied, as of the last call of `take_ready`.
    epochs: [Epoch; PARTITIONS as usize],
}

impl DeferredRequests {
    pub(crate) fn len(&self) -> usize {
        self.requests.len()
    }

    pub(crate) fn insert(&mut self, id: RequestId, request: DeferredRequest) {
        let (what, index) = request.waits_for;
        self.deadlines.insert((request.deadline, id));
        self.waiting.insert((request.partition, what, index, id));
        self.requests.insert(id, request);
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// Removes and returns a request whose deadline has passed.
    pub(crate) fn pop_overdue(&mut self, now: Instant) -> Option<(RequestId, DeferredRequest)> {
        let (_, id) = *self.deadlines.first().filter(|(deadline, _)| *deadline <= now)?;
        Some((id, self.remove(id)))
    }

    /// Removes and returns the requests that the partition may be able to answer. It has applied `applied`,
    /// and `reached` says how far each level has got, or `None` if the replica does not lead.
    pub(crate) fn take_ready(
        &mut self,
        partition: Partition,
        applied: EntryId,
        reached: impl Fn(AckLevel) -> Option<Index>,
    ) -> Vec<(RequestId, DeferredRequest)> {
        const ALL: Index = Index(u64::MAX);
        let epoch = &mut self.epochs[usize::from(partition.0)];
        // After a change of epoch all requests are ready, because the entries that they wait for may be lost.
        let same = *epoch == applied.epoch;
        *epoch = applied.epoch;
        let to = |what: WaitsFor| match what {
            _ if !same => ALL,
            WaitsFor::Applied => applied.index,
            WaitsFor::Level(level) => reached(level).unwrap_or(ALL),
        };
        let levels = [AckLevel::Leader, AckLevel::Quorum, AckLevel::All].map(WaitsFor::Level);
        let mut ready: Vec<RequestId> = Vec::new();
        for what in [WaitsFor::Applied].into_iter().chain(levels) {
            let first = (partition, what, Index::ZERO, RequestId(0));
            let range = first..=(partition, what, to(what), RequestId(u64::MAX));
            ready.extend(self.waiting.range(range).map(|(_, _, _, id)| *id));
        }
        ready.into_iter().map(|id| (id, self.remove(id))).collect()
    }

    fn remove(&mut self, id: RequestId) -> DeferredRequest {
        let request = self
            .requests
            .remove(&id)
            .expect("every indexed request is stored");
        let (what, index) = request.waits_for;
        self.deadlines.remove(&(request.deadline, id));
        self.waiting.remove(&(request.partition, what, index, id));
        request
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn id(epoch: u64, index: u64) -> EntryId {
        EntryId::new(Epoch(epoch), Index(index))
    }

    fn ids(requests: Vec<(RequestId, DeferredRequest)>) -> Vec<u64> {
        requests.into_iter().map(|(id, _)| id.0).collect()
    }

    fn deferrable(partition: u8, body: &RequestBody, now: Instant, millis: u64) -> DeferredRequest {
        let deadline = now + Duration::from_millis(millis);
        DeferredRequest::new(Partition(partition), body, deadline).unwrap()
    }

    /// The replica does not lead.
    fn follower(_: AckLevel) -> Option<Index> {
        None
    }

    #[test]
    fn a_read_is_retried_when_its_index_is_applied_or_the_epoch_changes_or_its_deadline_passes() {
        let now = Instant::now();
        let mut deferred = DeferredRequests::default();
        for (number, partition, seen, millis) in [
            (1, 2, id(1, 5), 30),
            (2, 2, id(1, 7), 20),
            (3, 2, id(1, 9), 10),
            (4, 3, id(1, 1), 40),
        ] {
            let key = "k".into();
            let body = RequestBody::Read { key, seen };
            deferred.insert(RequestId(number), deferrable(partition, &body, now, millis));
        }
        deferred.take_ready(Partition(9), id(1, 9), follower);
        assert_eq!(deferred.len(), 4, "another partition has nothing to do with them");
        deferred.epochs = [Epoch(1); PARTITIONS as usize];
        assert!(deferred.take_ready(Partition(2), id(1, 4), follower).is_empty());
        assert_eq!(ids(deferred.take_ready(Partition(2), id(1, 5), follower)), [1]);
        assert_eq!(deferred.next_deadline(), Some(now + Duration::from_millis(10)));
        assert!(deferred.pop_overdue(now).is_none());
        let overdue = deferred.pop_overdue(now + Duration::from_millis(10));
        assert_eq!(overdue.map(|(id, _)| id.0), Some(3));
        assert_eq!(ids(deferred.take_ready(Partition(2), id(2, 6), follower)), [2]);
        assert_eq!(deferred.len(), 1);
    }

    #[test]
    fn await_level_is_retried_when_the_level_is_reached_or_the_replica_does_not_lead() {
        let now = Instant::now();
        let mut deferred = DeferredRequests {
            epochs: [Epoch(1); PARTITIONS as usize],
            ..DeferredRequests::default()
        };
        for (number, level) in [(1, AckLevel::Quorum), (2, AckLevel::All)] {
            let body = RequestBody::AwaitLevel { at: id(1, 5), level };
            deferred.insert(RequestId(number), deferrable(2, &body, now, 10));
        }
        let reached = |to: [u64; 3]| move |level: AckLevel| Some(Index(to[level as usize]));
        let at = id(1, 9);
        assert!(
            deferred
                .take_ready(Partition(2), at, reached([9, 4, 4]))
                .is_empty()
        );
        assert_eq!(
            ids(deferred.take_ready(Partition(2), at, reached([9, 5, 4]))),
            [1]
        );
        assert_eq!(ids(deferred.take_ready(Partition(2), at, follower)), [2]);
    }
}
