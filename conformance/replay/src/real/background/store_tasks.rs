//! The store's flusher and garbage collector, which pause before and after each write to the LSM tree.
//!
//! A pause is in the middle of a blocking call, so the tasks need a thread. That thread and the harness take
//! turns, which keeps a replay deterministic.

use super::platform::{on_stepped_platform, run_for};
use katakv_storage::disk::tree::{Tree, Version, Write};
use std::cell::RefCell;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// How long the tasks run in one round. This is longer than they wait before they flush or reclaim space.
const ROUND_TIME: Duration = Duration::from_secs(3);

/// Where the tasks wait for the harness.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pause {
    Idle,
    BeforeWrite,
    AfterWrite,
}

thread_local! {
    /// The channels to and from the harness. They are set only on the thread of the tasks.
    static HARNESS_CHANNELS: RefCell<Option<(UnboundedSender<Pause>, mpsc::Receiver<()>)>> =
        RefCell::default();
}

/// Waits for the next turn. Returns `false` at once if the node has stopped, or on the harness's own thread.
fn pause(at: Pause) -> bool {
    HARNESS_CHANNELS.with_borrow(|harness| {
        harness
            .as_ref()
            .is_some_and(|(pauses, turns)| pauses.send(at).is_ok() && turns.recv().is_ok())
    })
}

pub(super) struct StoreTasks {
    pub paused: Pause,
    pauses: UnboundedReceiver<Pause>,
    thread: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
    is_off: Arc<AtomicBool>,
}

impl StoreTasks {
    /// Takes over the tasks that were spawned on `runtime`. Dropping the result sets `is_off`.
    pub fn new(runtime: Runtime, is_off: Arc<AtomicBool>) -> io::Result<StoreTasks> {
        let (turn, turns) = mpsc::channel();
        let (paused, mut pauses) = unbounded_channel();
        let thread = thread::Builder::new().spawn(move || {
            HARNESS_CHANNELS.set(Some((paused, turns)));
            while pause(Pause::Idle) {
                on_stepped_platform(|| run_for(&runtime, ROUND_TIME));
            }
        })?;
        Ok(StoreTasks {
            paused: pauses.blocking_recv().expect("the thread begins with a pause"),
            pauses,
            thread: Some((turn, thread)),
            is_off,
        })
    }

    /// Lets the tasks run to their next pause.
    pub fn advance(&mut self) {
        let (turn, _) = self.thread.as_ref().expect("only `drop` takes it");
        turn.send(()).expect("the thread waits for its turn");
        self.paused = self.pauses.blocking_recv().expect("the thread pauses again");
    }
}

impl Drop for StoreTasks {
    fn drop(&mut self) {
        self.is_off.store(true, Ordering::Release);
        if let Some((turn, thread)) = self.thread.take() {
            drop(turn);
            // `advance` has already reported a panic.
            let _ = thread.join();
        }
    }
}

/// The real LSM tree, with pauses. It takes no write once the power is off, so a crash loses the memtable.
pub(super) struct PausingTree(pub Box<dyn Tree>, pub Arc<AtomicBool>);

impl Tree for PausingTree {
    fn write(&self, rows: &mut dyn Iterator<Item = Write>) -> io::Result<()> {
        let PausingTree(tree, is_off) = self;
        pause(Pause::BeforeWrite);
        if is_off.load(Ordering::Acquire) {
            return Err(io::Error::other("the power is off"));
        }
        tree.write(rows)?;
        pause(Pause::AfterWrite);
        Ok(())
    }

    forward! {
        fn version() -> Arc<dyn Version>;
        fn compact() -> io::Result<bool>;
        fn compact_all() -> io::Result<()>;
        fn remove_leftovers() -> io::Result<()>;
        fn remove_unused_files() -> bool;
    }
}
