//! The sending task: sends snapshots of this node's store page by page, as fast as the receivers store
//! them. It also serves pages to clients.

use super::client_reads::{ClientSnapshots, PageRequest};
use super::pages::Pages;
use super::{CHECK_INTERVAL, PAGES_IN_FLIGHT_MAX, TRANSFERS_MAX};
use crate::driver::OutgoingSnapshot;
use crate::peer_connection::{EncodedPart, PeerConnection};
use crate::peers::Peers;
use crate::rates::MoveRateLimits;
use crate::reply_slot::ReplySlot;
use katakv_core::{Epoch, Index, NodeId, Partition};
use katakv_platform as platform;
use katakv_wire::wire::{SnapshotFrame, SnapshotPart};
use parking_lot::Mutex;
use rand::RngExt;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, timeout_at};

pub(crate) enum Event {
    Start(OutgoingSnapshot),
    /// Ends all transfers of the partition.
    Cancel(Partition),
    /// A receiver has stored the pages up to number `stored`, or has rejected the transfer.
    Acknowledged {
        from: NodeId,
        transfer: u64,
        stored: Option<u64>,
    },
    /// A client wants a page.
    Page(PageRequest, ReplySlot),
}

/// The last index of each snapshot that is being sent. The receiver will need the log after it.
#[derive(Debug, Default)]
pub(crate) struct ActiveTransfers(Mutex<BTreeMap<(Partition, NodeId), Index>>);

impl ActiveTransfers {
    /// The last index of the oldest snapshot of `partition` that is being sent.
    pub(crate) fn oldest(&self, partition: Partition) -> Option<Index> {
        let transfers = self.0.lock();
        let of_partition = (partition, NodeId(0))..=(partition, NodeId(u8::MAX));
        transfers.range(of_partition).map(|(_, last)| *last).min()
    }
}

pub(super) struct SnapshotSender {
    peer_connections: Peers,
    active_transfers: Arc<ActiveTransfers>,
    rates: Arc<MoveRateLimits>,
    client_snapshots: ClientSnapshots,
    transfers: Vec<Transfer>,
    last_transfer: u64,
}

struct Transfer {
    partition: Partition,
    epoch: Epoch,
    /// The last entry of the snapshot.
    last: Index,
    peer: Arc<PeerConnection>,
    /// The value of [`PeerConnection::connections`] when the pages in flight were last sent. A different
    /// value means that the peer has reconnected, so the pages must be resent.
    connections: u64,
    id: u64,
    pages: Pages,
    /// The pages that were sent and are not acknowledged, the oldest first.
    in_flight: VecDeque<EncodedPart>,
    /// The last page was sent.
    is_sent: bool,
    /// The receiver has stored all pages. The transfer stays active for a moment: a message that the receiver
    /// sent before it had the snapshot may still arrive, and ask for another one.
    is_complete: bool,
    last_heard: Instant,
    /// The rate limit of a move holds the next page back.
    paused_until: Option<Instant>,
}

impl SnapshotSender {
    pub(super) fn new(
        peer_connections: Peers,
        active_transfers: Arc<ActiveTransfers>,
        rates: Arc<MoveRateLimits>,
    ) -> SnapshotSender {
        SnapshotSender {
            peer_connections,
            active_transfers,
            rates,
            client_snapshots: ClientSnapshots::default(),
            transfers: Vec::new(),
            // A random start, so that an earlier process has not used the same ids.
            last_transfer: platform::rng().random(),
        }
    }

    pub(super) async fn run(mut self, mut events: UnboundedReceiver<Event>) {
        loop {
            let paused = self.transfers.iter().filter_map(|transfer| transfer.paused_until);
            let deadline = paused.fold(Instant::now() + CHECK_INTERVAL, Instant::min);
            match timeout_at(deadline, events.recv()).await {
                Ok(Some(Event::Start(outgoing))) => self.start(outgoing).await,
                Ok(Some(Event::Cancel(partition))) => {
                    self.transfers.retain(|transfer| transfer.partition != partition);
                }
                Ok(Some(Event::Acknowledged {
                    from,
                    transfer,
                    stored,
                })) => self.handle_ack(from, transfer, stored).await,
                Ok(Some(Event::Page(request, reply_slot))) => {
                    self.client_snapshots.read_page(request, reply_slot).await;
                }
                Ok(None) => return,
                Err(_) => {}
            }
            let is_due =
                |transfer: &Transfer| transfer.paused_until.is_some_and(|until| until <= Instant::now());
            while let Some(index) = self.transfers.iter().position(is_due) {
                self.send_more(index).await;
            }
            self.transfers.retain(Transfer::is_active);
            self.transfers.iter_mut().for_each(Transfer::resume);
            self.client_snapshots.drop_unused();
            let transfers = self.transfers.iter();
            let active = transfers.map(|transfer| ((transfer.partition, transfer.to()), transfer.last));
            *self.active_transfers.0.lock() = active.collect();
        }
    }

    /// Starts a transfer. The protocol repeats itself, so a transfer of the same epoch continues instead.
    async fn start(&mut self, outgoing: OutgoingSnapshot) {
        let OutgoingSnapshot {
            to,
            partition,
            epoch,
            epoch_history,
            snapshot,
        } = outgoing;
        let Some(peer) = self.peer_connections.get(to) else {
            return;
        };
        self.transfers.retain(Transfer::is_active);
        let is_same = |transfer: &Transfer| (transfer.to(), transfer.partition) == (to, partition);
        let mut transfers = self.transfers.iter();
        if transfers.any(|transfer| is_same(transfer) && transfer.epoch == epoch) {
            return;
        }
        self.transfers.retain(|transfer| !is_same(transfer));
        let to_same_node = |transfer: &&Transfer| transfer.to() == to && !transfer.is_complete;
        if self.transfers.iter().filter(to_same_node).count() >= TRANSFERS_MAX {
            // The protocol will ask again.
            return;
        }
        self.last_transfer = self.last_transfer.wrapping_add(1);
        tracing::info!(%to, %partition, last = %epoch_history.last(), "sending a snapshot");
        let transfer = Transfer {
            pages: Pages::new(snapshot, partition, self.last_transfer),
            partition,
            epoch,
            last: epoch_history.last().index,
            connections: peer.connections(),
            peer,
            id: self.last_transfer,
            in_flight: VecDeque::new(),
            is_sent: false,
            is_complete: false,
            last_heard: Instant::now(),
            paused_until: None,
        };
        let begin = EncodedPart::new(SnapshotFrame {
            partition,
            transfer: transfer.id,
            part: SnapshotPart::Begin { epoch, epoch_history },
        });
        if transfer.peer.send_snapshot_part(&begin) {
            self.transfers.push(transfer);
            self.send_more(self.transfers.len() - 1).await;
        }
    }

    async fn handle_ack(&mut self, from: NodeId, id: u64, stored: Option<u64>) {
        let is_it = |transfer: &Transfer| (transfer.to(), transfer.id) == (from, id);
        let Some(index) = self.transfers.iter().position(is_it) else {
            return;
        };
        let transfer = &mut self.transfers[index];
        match stored.and_then(|stored| transfer.pages.pages_taken().checked_sub(stored)) {
            Some(missing) => {
                let acknowledged = transfer.in_flight.len().saturating_sub(missing as usize);
                transfer.in_flight.drain(..acknowledged);
                transfer.last_heard = Instant::now();
                self.send_more(index).await;
            }
            None => {
                let partition = transfer.partition;
                tracing::info!(to = %from, %partition, "a snapshot was rejected");
                self.transfers.swap_remove(index);
            }
        }
    }

    /// Sends as many pages as may be in flight.
    async fn send_more(&mut self, index: usize) {
        let transfer = &mut self.transfers[index];
        transfer.paused_until = None;
        while !transfer.is_sent && transfer.in_flight.len() < PAGES_IN_FLIGHT_MAX {
            transfer.paused_until = self.rates.paused_until(transfer.partition, transfer.to());
            if transfer.paused_until.is_some() {
                break;
            }
            if !transfer.send_page(&self.rates).await {
                // Another replica will lead soon. Until then, a new transfer would only send the same pages again.
                transfer.paused_until = Some(Instant::now() + CHECK_INTERVAL);
                return;
            }
        }
        if transfer.is_sent && transfer.in_flight.is_empty() {
            transfer.is_complete = true;
            let (to, partition) = (transfer.to(), transfer.partition);
            tracing::info!(%to, %partition, pages = transfer.pages.pages_taken(), "a snapshot was sent");
        }
    }
}

impl Transfer {
    fn to(&self) -> NodeId {
        self.peer.peer
    }

    /// Whether the transfer continues. Logs if it has timed out.
    fn is_active(&self) -> bool {
        let (to, partition) = (self.to(), self.partition);
        let silent_for = self.last_heard.elapsed();
        if self.is_complete {
            return silent_for <= CHECK_INTERVAL;
        }
        let timed_out = silent_for > platform::sizes().transfer_page_timeout;
        if timed_out {
            tracing::warn!(%to, %partition, "the receiver of a snapshot does not answer: giving up");
        }
        !timed_out
    }

    /// Resends the unacknowledged pages after a reconnect, which may have lost them or their
    /// acknowledgements.
    fn resume(&mut self) {
        let connections = self.peer.connections();
        if std::mem::replace(&mut self.connections, connections) != connections {
            for page in &self.in_flight {
                self.peer.send_snapshot_part(page);
            }
        }
    }

    /// Reads and sends the snapshot's next page. Returns `false` if the read fails. If the peer is
    /// disconnected, the page is sent after it reconnects.
    async fn send_page(&mut self, rates: &MoveRateLimits) -> bool {
        match self.pages.next().await {
            Ok((page, is_last)) => {
                self.is_sent = is_last;
                rates.note_sent(self.partition, self.to(), page.0.len());
                self.peer.send_snapshot_part(&page);
                self.in_flight.push_back(page);
                true
            }
            Err(error) => {
                tracing::error!(%error, "cannot read a snapshot");
                false
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Epoch, EpochHistory};
    use katakv_storage::store;

    /// A transfer: to whom, of which partition, and of which epoch.
    type Request = (u8, u8, u64);

    /// The snapshot of an empty partition, which has one page.
    fn outgoing(stores: &store::Stores, (to, partition, epoch): Request) -> OutgoingSnapshot {
        OutgoingSnapshot {
            to: NodeId(to),
            partition: Partition(partition),
            epoch: Epoch(epoch),
            epoch_history: EpochHistory::default(),
            snapshot: stores.snapshot(Partition(partition)),
        }
    }

    /// Starts transfers to two peers. Returns which ones are under way.
    async fn start(requests: &[Request]) -> Vec<Request> {
        let data_dir = tempfile::tempdir().unwrap();
        let (stores, _partitions) = store::test_support::open(data_dir.path());
        let peers = [1, 2].map(|peer| Arc::new(PeerConnection::new(NodeId(peer))));
        peers.iter().for_each(|peer| peer.note_established());
        let mut sender = SnapshotSender::new(peers.iter().cloned().collect(), Arc::default(), Arc::default());
        for request in requests {
            sender.start(outgoing(&stores, *request)).await;
        }
        let transfers = sender.transfers.iter();
        transfers
            .map(|transfer| (transfer.to().0, transfer.partition.0, transfer.epoch.0))
            .collect()
    }

    #[tokio::test]
    async fn a_node_gets_few_snapshots_at_a_time_and_those_of_the_newest_leader() {
        let two = [(1, 3, 5), (1, 4, 5)];
        assert_eq!(
            start(&[two[0], two[1], (1, 6, 5), (2, 6, 5)]).await,
            [two[0], two[1], (2, 6, 5)]
        );
        assert_eq!(start(&[two[0], two[1], (1, 3, 6)]).await, [two[1], (1, 3, 6)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_page_is_repeated_after_each_new_connection_until_the_leadership_ends() {
        let data_dir = tempfile::tempdir().unwrap();
        let (stores, _partitions) = store::test_support::open(data_dir.path());
        let peer = Arc::new(PeerConnection::connected(NodeId(1), false));
        let sender = SnapshotSender::new(
            Peers::from_iter([Arc::clone(&peer)]),
            Arc::default(),
            Arc::default(),
        );
        let (channels, queues) = crate::snapshots::channels();
        tokio::spawn(sender.run(queues.send));
        let sent = async || {
            tokio::time::sleep(2 * CHECK_INTERVAL).await;
            let mut bytes = Vec::new();
            let _ = timeout_at(Instant::now(), peer.take_frames(&mut bytes)).await;
            bytes
        };
        channels.start(outgoing(&stores, (1, 3, 5)));
        let begin_and_page = sent().await;
        peer.notify_reachable();
        let page = sent().await;
        assert!(!page.is_empty() && begin_and_page.ends_with(&page));
        assert!(sent().await.is_empty());
        for (cancelled, expected) in [(4, page), (3, Vec::new())] {
            channels.cancel(Partition(cancelled));
            peer.note_established();
            assert_eq!(sent().await, expected);
        }
    }

    #[test]
    fn the_log_is_kept_from_the_oldest_snapshot_on_its_way() {
        let transfers = ActiveTransfers::default();
        let key = |partition, to| (Partition(partition), NodeId(to));
        let active = [(key(2, 1), 3), (key(3, 0), 9), (key(3, 255), 7), (key(4, 1), 1)];
        *transfers.0.lock() = active.map(|(key, last)| (key, Index(last))).into();
        assert_eq!(transfers.oldest(Partition(3)), Some(Index(7)));
        assert_eq!(transfers.oldest(Partition(5)), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_transfer_goes_on_for_as_long_as_the_receiver_answers() {
        let data_dir = tempfile::tempdir().unwrap();
        let (stores, _partitions) = store::test_support::open(data_dir.path());
        let to = NodeId(1);
        let peer = Arc::new(PeerConnection::new(to));
        peer.note_established();
        let mut sender = SnapshotSender::new(Peers::from_iter([peer]), Arc::default(), Arc::default());
        sender.start(outgoing(&stores, (1, 3, 5))).await;
        let id = sender.transfers[0].id;
        for _ in 0..3 {
            tokio::time::advance(platform::sizes().transfer_page_timeout).await;
            sender.handle_ack(to, id, Some(0)).await;
            assert!(sender.transfers[0].is_active());
        }
        tokio::time::advance(2 * platform::sizes().transfer_page_timeout).await;
        assert!(!sender.transfers[0].is_active());
        sender.handle_ack(to, id, Some(2)).await;
        assert!(sender.transfers.is_empty(), "it has sent only one page");
    }
}
