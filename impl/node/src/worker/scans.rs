//! Reads the pages of scans off the worker's thread, because a read may block for too long.
//!
//! The worker decides whether the session may be answered and at which entry, and takes a view of that state.
//! The page is read from the view on another thread, and the worker replies. Pages wait for each other, and no
//! other request waits for them. A partition has few views at a time. Further scans wait in their batch.

use crate::bounds;
use crate::driver::Output;
use crate::inbox::Inbox;
use katakv_core::{EntryId, PARTITIONS, Partition, Refusal, Reply, RequestId};
use katakv_platform::blocking;
use katakv_storage::store::ScanView;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};

/// A page to read, of the state after entry `at`.
#[derive(Debug)]
pub(super) struct Page {
    /// The index of the worker that wants the page.
    worker: usize,
    pub(super) request: RequestId,
    pub(super) at: EntryId,
    pub(super) view: ScanView,
}

/// The scans of one worker.
pub(super) struct Scans {
    worker: usize,
    pages: UnboundedSender<Page>,
    /// By partition: how many pages are not read yet.
    open: [usize; PARTITIONS as usize],
}

impl Scans {
    pub(super) fn new(worker: usize, pages: UnboundedSender<Page>) -> Scans {
        let open = Default::default();
        Scans { worker, pages, open }
    }

    /// How many more scans the partition takes now.
    pub(super) fn free_slots(&self, partition: Partition) -> usize {
        bounds::OPEN_SCANS_MAX.saturating_sub(self.open[usize::from(partition.0)])
    }

    /// Counts the views that a step of the partition has taken.
    pub(super) fn note_opened(&mut self, partition: Partition, outputs: &[Output]) {
        let is_scan = |output: &&Output| matches!(output, Output::Page { .. });
        self.open[usize::from(partition.0)] += outputs.iter().filter(is_scan).count();
    }

    /// Queues a page to be read. The result comes back to the worker as an event.
    pub(super) fn read(&self, request: RequestId, at: EntryId, view: ScanView) {
        let worker = self.worker;
        // Sending fails only while the node ends.
        let _ = self.pages.send(Page {
            worker,
            request,
            at,
            view,
        });
    }

    /// Notes that one of the partition's pages has been read.
    pub(super) fn note_closed(&mut self, partition: Partition) {
        self.open[usize::from(partition.0)] -= 1;
    }
}

/// Reads one page after the other, and sends them to the workers.
pub(super) async fn read(mut pages: UnboundedReceiver<Page>, inbox: Inbox) {
    while let Some(Page {
        worker,
        request,
        at,
        view,
    }) = pages.recv().await
    {
        let page = blocking(move || view.read()).await;
        let reply = page.map_or(Refusal::Damaged.into(), |page| Reply::Page { page, at });
        inbox.push_scan_page(worker, request, reply);
    }
}
