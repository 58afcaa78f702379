//! The inbox brings events to the partition workers: one channel to each.
//!
//! The channels are unbounded, but their inputs are not. Messages and requests hold a share of a budget until
//! they are handled. The WAL cannot report more records than the workers have submitted.

use super::bounds;
use super::gather::Gather;
pub use super::gather::Report;
use super::reply_slot::{ReplySlot, Responder};
use katakv_core::{NodeId, Partition, Reply, RequestId};
use katakv_listener::handle::ConnectionHandle;
use katakv_storage::wal::{GroupResult, Synced};
use katakv_wire::wire::{
    ClientReply, ClientRequest, DiskUsage, LayoutChange, PeerFrame, Starts, Status, UpgradeReply,
};
use std::sync::Arc;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tokio::time::timeout;

/// Something that a worker has to handle.
pub enum Event {
    /// A peer has sent a message.
    Peer {
        from: NodeId,
        frame: PeerFrame,
        starts: Starts,
        /// The connection on which the message arrived. It is closed if the message is invalid.
        connection: Arc<ConnectionHandle>,
        /// The message's share of the budget for peer messages.
        permit: OwnedSemaphorePermit,
    },
    /// A connection to or from this peer is new.
    Connected(NodeId),
    /// A client has sent a request.
    Client {
        request: ClientRequest,
        reply_slot: ReplySlot,
    },
    /// An operator wants a change that the leader of this partition makes.
    ChangeLayout(Partition, LayoutChange, oneshot::Sender<ChangeResult>),
    /// Add the state of the worker's partitions.
    Gather(Arc<Gather>),
    /// The page of a scan was read.
    Page { request: RequestId, reply: Reply },
    /// Records are synced.
    Synced(Vec<Synced>),
    /// The WAL has failed.
    WalFailed,
    /// The node is about to stop and transfers its leadership. Each worker drops `done` once it leads
    /// nothing.
    TransferLeadership { done: Arc<oneshot::Sender<()>> },
    /// The worker has to end.
    Stop,
}

/// The result of a layout change. The error is the reply for the operator.
pub type ChangeResult = Result<(), UpgradeReply>;

/// Sends events to the workers. It never blocks. Once the workers have ended, it does nothing.
#[derive(Clone, Debug)]
pub struct Inbox(Arc<[UnboundedSender<Event>]>);

impl Inbox {
    /// Creates an inbox for `workers` workers. Returns it with each worker's receiver.
    pub fn new(workers: usize) -> (Inbox, Vec<UnboundedReceiver<Event>>) {
        let (senders, receivers): (Vec<_>, _) = (0..workers).map(|_| unbounded_channel()).unzip();
        (Inbox(senders.into()), receivers)
    }

    pub(crate) fn workers(&self) -> usize {
        self.0.len()
    }

    /// The index of the worker that has a partition.
    pub(crate) fn worker_index(&self, partition: Partition) -> usize {
        usize::from(partition.0) % self.workers()
    }

    /// Passes a peer's message to the worker of its partition.
    pub fn push_message(
        &self,
        from: NodeId,
        frame: PeerFrame,
        starts: Starts,
        connection: Arc<ConnectionHandle>,
        permit: OwnedSemaphorePermit,
    ) {
        let worker = self.worker_index(frame.partition);
        let event = Event::Peer {
            from,
            frame,
            starts,
            connection,
            permit,
        };
        self.send(worker, event);
    }

    /// Tells all workers that a connection to or from `peer` is new.
    pub(crate) fn connected(&self, peer: NodeId) {
        self.broadcast(|| Event::Connected(peer));
    }

    /// Passes a client's request to the worker of its partition, or to the first worker if it has none.
    pub(crate) fn push_request(&self, request: ClientRequest, reply_slot: ReplySlot) {
        let worker = request
            .partition()
            .map_or(0, |partition| self.worker_index(partition));
        self.send(worker, Event::Client { request, reply_slot });
    }

    pub(crate) fn change_layout(
        &self,
        partition: Partition,
        change: LayoutChange,
    ) -> oneshot::Receiver<ChangeResult> {
        let (sender, result) = oneshot::channel();
        self.send(
            self.worker_index(partition),
            Event::ChangeLayout(partition, change, sender),
        );
        result
    }

    /// Replies with the node's status, once every worker has added its partitions.
    pub(crate) fn status(&self, disk_usage: DiskUsage, reply_slot: ReplySlot) {
        let Responder { cluster, node, .. } = reply_slot.responder;
        self.gather(move |reports| {
            reply_slot.send(ClientReply::Status(Status {
                cluster,
                node,
                disk_usage,
                partitions: reports.into_iter().map(|report| report.status).collect(),
            }));
        });
    }

    /// The state of all partitions, if the workers answer in time.
    pub async fn reports(&self) -> Option<Vec<Report>> {
        let (sender, receiver) = oneshot::channel();
        self.gather(|reports| {
            // After the timeout nobody receives them.
            let _ = sender.send(reports);
        });
        timeout(bounds::GATHER_TIMEOUT, receiver).await.ok()?.ok()
    }

    /// Calls `callback` with the state of all partitions.
    pub fn gather(&self, callback: impl FnOnce(Vec<Report>) + Send + 'static) {
        let gather = Arc::new(Gather::new(self.workers(), Box::new(callback)));
        self.broadcast(|| Event::Gather(Arc::clone(&gather)));
    }

    /// Passes a scan's page, which has been read, back to `worker`.
    pub(crate) fn push_scan_page(&self, worker: usize, request: RequestId, reply: Reply) {
        self.send(worker, Event::Page { request, reply });
    }

    /// Passes the result of a group commit to the workers that it concerns.
    pub fn push_wal_result(&self, result: GroupResult) {
        match result {
            GroupResult::Synced { synced, .. } => {
                let mut parts = vec![Vec::new(); self.workers()];
                for synced in synced {
                    parts[self.worker_index(Partition(synced.partition))].push(synced);
                }
                let parts = parts.into_iter().enumerate();
                for (worker, part) in parts.filter(|(_, part)| !part.is_empty()) {
                    self.send(worker, Event::Synced(part));
                }
            }
            GroupResult::Failed => self.broadcast(|| Event::WalFailed),
        }
    }

    /// Transfers the leadership of all partitions. `done` is dropped when this node leads none any more.
    pub fn transfer_leadership(&self, done: oneshot::Sender<()>) {
        let done = Arc::new(done);
        self.broadcast(|| Event::TransferLeadership {
            done: Arc::clone(&done),
        });
    }

    /// Ends all workers.
    pub fn stop(&self) {
        self.broadcast(|| Event::Stop);
    }

    fn broadcast(&self, event: impl Fn() -> Event) {
        for worker in 0..self.workers() {
            self.send(worker, event());
        }
    }

    fn send(&self, worker: usize, event: Event) {
        let _ = self.0[worker].send(event);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_workers_share_the_partitions() {
        let (inbox, _events) = Inbox::new(3);
        let mut partitions = [0; 3];
        Partition::all().for_each(|partition| partitions[inbox.worker_index(partition)] += 1);
        assert_eq!(partitions, [4, 3, 3]);
    }
}
