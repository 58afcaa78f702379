//! Snapshots that clients read page by page, for backups. Only a few are open, and not for long, because the
//! engine keeps its old tables for them.

use crate::bounds;
use crate::reply_slot::ReplySlot;
use katakv_core::{Bytes, EpochHistory, Refusal};
use katakv_listener::bounds::SNAPSHOT_PAGE_BYTES;
use katakv_platform::{self as platform, blocking};
use katakv_storage::store::{Page, StoreSnapshot};
use katakv_wire::wire::{ClientReply, Error};
use rand::RngExt;
use std::collections::BTreeMap;
use tokio::time::Instant;

/// Which page a client wants.
pub(crate) enum PageRequest {
    /// The first page of a new snapshot.
    First {
        snapshot: StoreSnapshot,
        epoch_history: EpochHistory,
    },
    /// The page after a key.
    Next { snapshot: u64, after: Option<Bytes> },
}

/// The open snapshots, by name.
#[derive(Default)]
pub(super) struct ClientSnapshots {
    snapshots: BTreeMap<u64, OpenSnapshot>,
}

struct OpenSnapshot {
    snapshot: StoreSnapshot,
    last_used: Instant,
}

impl ClientSnapshots {
    pub(super) async fn read_page(&mut self, request: PageRequest, reply_slot: ReplySlot) {
        let (name, snapshot, epoch_history, after) = match request {
            PageRequest::First { .. } if !self.make_room() => return reply_slot.reply(Refusal::Busy),
            PageRequest::First {
                snapshot,
                epoch_history,
            } => {
                // The name is random, so that no client of an earlier process has the same one.
                let name = platform::rng().random();
                (name, snapshot, Some(epoch_history), None)
            }
            PageRequest::Next { snapshot, after } => {
                let Some(open) = self.snapshots.remove(&snapshot) else {
                    let why = "the node does not have this snapshot, or has closed it: begin again";
                    return reply_slot.send(ClientReply::Failed(Error::Invalid(why.to_owned())));
                };
                (snapshot, open.snapshot, None, after)
            }
        };
        let last_used = Instant::now();
        let being_read = snapshot.clone();
        let page =
            blocking(move || being_read.passed_on(being_read.page(after.as_ref(), SNAPSHOT_PAGE_BYTES)));
        match page.await {
            Ok(Page { items, is_last }) => {
                if !is_last {
                    self.snapshots.insert(name, OpenSnapshot { snapshot, last_used });
                }
                reply_slot.send(ClientReply::SnapshotPage {
                    snapshot: name,
                    epoch_history,
                    items,
                    is_last,
                });
            }
            Err(error) => {
                tracing::error!(%error, "cannot read a snapshot");
                reply_slot.reply(Refusal::Damaged);
            }
        }
    }

    /// Makes room for a new snapshot: the one that was not read for longest is closed. `false` if all of them
    /// are being read.
    fn make_room(&mut self) -> bool {
        let oldest = self.snapshots.iter().min_by_key(|(_, open)| open.last_used);
        match oldest.map(|(name, open)| (*name, open.last_used.elapsed())) {
            Some((name, unused)) if self.snapshots.len() >= bounds::CLIENT_SNAPSHOTS_MAX => {
                unused > bounds::CLIENT_SNAPSHOT_KEPT_FOR && self.snapshots.remove(&name).is_some()
            }
            _ => true,
        }
    }

    /// Closes snapshots that no client has read for a while.
    pub(super) fn drop_unused(&mut self) {
        self.snapshots
            .retain(|_, open| open.last_used.elapsed() < bounds::CLIENT_SNAPSHOT_TIMEOUT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Change, EntryId, Epoch, Index, Partition, Reply, Store};
    use katakv_storage::store::{self, PartitionStore, Stores};
    use katakv_wire::wire::Response;
    use std::assert_matches;
    use tokio::time::advance;

    const P: Partition = Partition(3);

    /// A store whose snapshot takes several pages.
    fn large_store(data_dir: &tempfile::TempDir) -> (Stores, Vec<PartitionStore>) {
        let (stores, mut partitions) = store::test_support::open(data_dir.path());
        let changes = [0, 1].map(|key: u8| Change {
            key: vec![key].into(),
            value: Some(vec![key; SNAPSHOT_PAGE_BYTES].into()),
            deadline_ms: None,
        });
        partitions[usize::from(P.0)].apply(EntryId::new(Epoch(1), Index(1)), &changes, None, 0);
        stores.flush().unwrap();
        (stores, partitions)
    }

    async fn ask(snapshots: &mut ClientSnapshots, request: PageRequest) -> ClientReply {
        let (reply_slot, mut answer) = ReplySlot::alone();
        snapshots.read_page(request, reply_slot).await;
        answer().expect("each request gets a reply")
    }

    /// The name of a new snapshot, or `None` if the node is busy.
    async fn open(snapshots: &mut ClientSnapshots, stores: &Stores) -> Option<u64> {
        let request = PageRequest::First {
            snapshot: stores.snapshot(P),
            epoch_history: EpochHistory::default(),
        };
        match ask(snapshots, request).await {
            ClientReply::SnapshotPage {
                snapshot,
                is_last: false,
                ..
            } => Some(snapshot),
            ClientReply::Partition(Response {
                reply: Reply::Refused(Refusal::Busy),
                ..
            }) => None,
            other => panic!("{other:?}"),
        }
    }

    /// Reads all further pages. Fails if the node has closed the snapshot.
    async fn read_on(snapshots: &mut ClientSnapshots, snapshot: u64) -> Result<(), Error> {
        let mut after = None;
        loop {
            match ask(snapshots, PageRequest::Next { snapshot, after }).await {
                ClientReply::SnapshotPage { is_last: true, .. } => return Ok(()),
                ClientReply::SnapshotPage { items, .. } => after = items.last_key().map(Bytes::from),
                ClientReply::Failed(error) => return Err(error),
                other => panic!("{other:?}"),
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn few_snapshots_are_open_and_one_that_nobody_reads_makes_room() {
        let data_dir = tempfile::tempdir().unwrap();
        let (stores, _partitions) = large_store(&data_dir);
        let mut snapshots = ClientSnapshots::default();
        let first = open(&mut snapshots, &stores).await.unwrap();
        for _ in 1..bounds::CLIENT_SNAPSHOTS_MAX {
            advance(bounds::CLIENT_SNAPSHOT_KEPT_FOR / 100).await;
            assert!(open(&mut snapshots, &stores).await.is_some());
        }
        assert_eq!(open(&mut snapshots, &stores).await, None, "all are being read");
        advance(bounds::CLIENT_SNAPSHOT_KEPT_FOR).await;
        let newest = open(&mut snapshots, &stores).await.unwrap();
        assert_matches!(read_on(&mut snapshots, first).await, Err(Error::Invalid(_)));
        read_on(&mut snapshots, newest).await.unwrap();
        assert!(
            read_on(&mut snapshots, newest).await.is_err(),
            "it was read to its end"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_snapshot_is_closed_when_no_client_has_read_it_for_a_while() {
        let data_dir = tempfile::tempdir().unwrap();
        let (stores, _partitions) = large_store(&data_dir);
        let mut snapshots = ClientSnapshots::default();
        let first = open(&mut snapshots, &stores).await.unwrap();
        advance(bounds::CLIENT_SNAPSHOT_TIMEOUT / 2).await;
        let second = open(&mut snapshots, &stores).await.unwrap();
        advance(bounds::CLIENT_SNAPSHOT_TIMEOUT / 2).await;
        snapshots.drop_unused();
        assert!(read_on(&mut snapshots, first).await.is_err());
        // Each page that is read keeps it open.
        for _ in 0..3 {
            let (snapshot, after) = (second, None);
            let page = ask(&mut snapshots, PageRequest::Next { snapshot, after }).await;
            assert_matches!(page, ClientReply::SnapshotPage { is_last: false, .. });
            advance(bounds::CLIENT_SNAPSHOT_TIMEOUT / 2).await;
            snapshots.drop_unused();
        }
        read_on(&mut snapshots, second).await.unwrap();
    }
}
