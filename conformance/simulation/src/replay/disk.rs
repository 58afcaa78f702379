//! A node's disk during the trace: syncs and flushes end when the trace says so.
//!
//! All partitions share the log, and only a sync with a record of the trace's partition may wait. The node's event log
//! says which sync that is. It also says when a timer has fired.
//!
//! The model has no memtable, so flushes are held back. A flush is allowed only for a compaction, or before a
//! crash in which the trace says that the store keeps its data.

use super::partition;
use crate::cluster::Cluster;
use katakv_core::{Input, NodeId};
use katakv_node::event_log::{Event, EventLogReader, files};
use katakv_platform::DiskWork;
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

const IS_READABLE: &str = "a running node has an event log of whole blocks";

/// The disk of one process.
pub(super) struct Disk(Arc<Mutex<State>>);

struct State {
    node: NodeId,
    record: PathBuf,
    events: Option<EventLogReader>,
    /// The inputs of the trace's replica that [`Disk::take_inputs`] has not returned yet.
    inputs: Vec<Input>,
    /// Whether the trace's replica has appended a record that is not in a group commit yet.
    has_appended: bool,
    sync: GroupSync,
    /// Whether the process is about to crash. The log then stands still, and the store may flush.
    is_flushing: bool,
    /// Whether the store may flush once, for a compaction.
    may_flush: bool,
    waiting: Vec<Waker>,
}

/// The state of the sync of a group commit that has a record of the trace.
#[derive(Clone, Copy, PartialEq)]
enum GroupSync {
    None,
    Held,
    Released,
}

impl Disk {
    /// Controls the disk for the next process of `node`, which writes its event log to `record`.
    pub fn install(cluster: &Cluster<'_>, node: NodeId, record: &Path) -> Disk {
        let state = Arc::new(Mutex::new(State {
            node,
            record: record.to_owned(),
            events: None,
            inputs: Vec::new(),
            has_appended: false,
            sync: GroupSync::None,
            is_flushing: false,
            may_flush: false,
            waiting: Vec::new(),
        }));
        let shared = Arc::clone(&state);
        let machine = &cluster.hosts[usize::from(node.0)].machine;
        machine.set_disk_control(Some(Box::new(move |work, context| {
            shared.lock().poll(work, context)
        })));
        Disk(state)
    }

    /// Lets the sync in progress end. Returns `false` if no record of the trace waits for one.
    pub fn release_sync(&self) -> bool {
        let is_held = self.0.lock().sync == GroupSync::Held;
        if is_held {
            self.0.lock().sync = GroupSync::Released;
            self.wake();
        }
        is_held
    }

    /// Lets the next flush of the store end.
    pub fn release_flush(&self) {
        self.0.lock().may_flush = true;
        self.wake();
    }

    /// Lets the store flush, and stops the log for good.
    pub fn release_flushes(&self) {
        self.0.lock().is_flushing = true;
        self.wake();
    }

    /// Wakes the tasks that wait for the disk, so that they poll it again.
    pub fn wake(&self) {
        self.0.lock().waiting.drain(..).for_each(Waker::wake);
    }

    /// The inputs that the trace's replica has had since the last call.
    pub fn take_inputs(&self) -> Vec<Input> {
        let mut state = self.0.lock();
        state.read_events();
        std::mem::take(&mut state.inputs)
    }
}

impl State {
    fn poll(&mut self, work: DiskWork, context: &Context<'_>) -> Poll<()> {
        let may_end = match work {
            DiskWork::Log => !self.is_flushing && self.may_sync(),
            DiskWork::Tables => self.is_flushing || std::mem::take(&mut self.may_flush),
            DiskWork::Other => true,
        };
        if may_end {
            return Poll::Ready(());
        }
        self.waiting.push(context.waker().clone());
        Poll::Pending
    }

    fn may_sync(&mut self) -> bool {
        self.read_events();
        self.sync = match self.sync {
            // A new group has all records that were appended before it.
            GroupSync::None if std::mem::take(&mut self.has_appended) => GroupSync::Held,
            GroupSync::Held => GroupSync::Held,
            GroupSync::None | GroupSync::Released => GroupSync::None,
        };
        self.sync == GroupSync::None
    }

    fn read_events(&mut self) {
        let events = self.events.get_or_insert_with(|| {
            let newest = files(&self.record, self.node)
                .ok()
                .and_then(|mut files| files.pop());
            EventLogReader::open(&newest.expect(IS_READABLE)).expect(IS_READABLE)
        });
        while let Some(event) = events.next_event().expect(IS_READABLE) {
            match event {
                Event::Input { partition: of, input } if of == partition() => self.inputs.push(input),
                Event::Appended { partition: of, .. } => self.has_appended |= of == partition(),
                _ => {}
            }
        }
    }
}
