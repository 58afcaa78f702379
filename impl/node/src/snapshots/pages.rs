//! Reads the pages of one snapshot transfer, several at once, because seeking in each table is slow.

use crate::peer_connection::EncodedPart;
use katakv_core::{Bytes, Partition};
use katakv_platform::{Mechanism, blocking, sizes};
use katakv_storage::store::{Page, StoreError, StoreSnapshot};
use katakv_wire::wire::{SnapshotFrame, SnapshotPart};
use std::collections::VecDeque;
use std::sync::Arc;

const PAGES_READ_AT_ONCE: usize = 8;

pub(super) struct Pages {
    reader: Reader,
    /// Pages that are read and not taken yet, each with whether it is the last one.
    ready: VecDeque<(EncodedPart, bool)>,
}

/// Where the next page begins.
#[derive(Clone)]
struct Reader {
    snapshot: StoreSnapshot,
    partition: Partition,
    transfer: u64,
    /// How many pages are read, and their last key.
    number: u64,
    after: Option<Bytes>,
}

impl Pages {
    pub(super) fn new(snapshot: StoreSnapshot, partition: Partition, transfer: u64) -> Pages {
        let reader = Reader {
            snapshot,
            partition,
            transfer,
            number: 0,
            after: None,
        };
        let ready = VecDeque::new();
        Pages { reader, ready }
    }

    /// How many pages were taken.
    pub(super) fn pages_taken(&self) -> u64 {
        self.reader.number - self.ready.len() as u64
    }

    /// The next page, and whether it is the last one.
    pub(super) async fn next(&mut self) -> Result<(EncodedPart, bool), Arc<StoreError>> {
        if self.ready.is_empty() {
            let reader = self.reader.clone();
            *self = blocking(move || reader.read()).await?;
        }
        Ok(self
            .ready
            .pop_front()
            .expect("each read has a page, if only an empty one"))
    }
}

impl Reader {
    fn read(mut self) -> Result<Pages, Arc<StoreError>> {
        Mechanism::SnapshotRead.reached();
        let (snapshot, after, mut ready) = (self.snapshot.clone(), self.after.clone(), VecDeque::new());
        for page in snapshot
            .pages(after.as_ref(), sizes().transfer_page_bytes)
            .take(PAGES_READ_AT_ONCE)
        {
            let Page { items, is_last } = snapshot.passed_on(page)?;
            self.number += 1;
            self.after = items.last_key().map(Bytes::from);
            let frame = SnapshotFrame {
                partition: self.partition,
                transfer: self.transfer,
                part: SnapshotPart::Page {
                    number: self.number,
                    items,
                    is_last,
                },
            };
            ready.push_back((EncodedPart::new(frame), is_last));
        }
        Ok(Pages { reader: self, ready })
    }
}
