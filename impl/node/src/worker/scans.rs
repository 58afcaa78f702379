//! Reads the pages of scans. Reading one may take longer than a worker can stop.
//!
//! The worker decides whether the session may be answered and at which entry, and takes a view of that state.
//! The page is read from the view on another thread, and the worker replies. Pages wait for each other, and no
//! other request waits for them. A partition has few views at a time. Further scans wait in their batch.

use crate::inbox::Inbox;
use katakv_core::{EntryId, Reply, RequestId};
use katakv_platform::blocking;
use katakv_storage::store::ScanView;
use tokio::sync::mpsc::UnboundedReceiver;

/// A page to read, of the state after entry `at`.
#[derive(Debug)]
pub(super) struct Page {
    /// The index of the worker that wants it.
    pub(super) worker: usize,
    pub(super) request: RequestId,
    pub(super) at: EntryId,
    pub(super) view: ScanView,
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
        // If the engine has failed, the node is about to end.
        let Ok(page) = blocking(move || view.read()).await else {
            return;
        };
        inbox.push_scan_page(worker, request, Reply::Page { page, at });
    }
}
