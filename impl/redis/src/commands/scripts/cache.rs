//! The scripts that this process knows, and the threads on which they run.

use crate::failure::Failure;
use katakv_core::Bytes;
use parking_lot::Mutex;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread;
use tokio::sync::{Semaphore, oneshot};

/// How much the known scripts take. Beyond that the oldest are forgotten, and their clients load them again.
const KNOWN_BYTES_MAX: usize = 16 << 20;
/// What one takes beside its text.
const OVERHEAD_BYTES: usize = 200;
/// How many run at the same time.
const RUNNING_MAX: usize = 4;
/// Lua allows 200 nested calls of C, and some of them have large buffers.
const STACK_BYTES: usize = 16 << 20;

pub(crate) struct Scripts {
    known: Mutex<Known>,
    running: Arc<Semaphore>,
    /// The threads that wait for work. Starting one takes longer than most scripts.
    idle: Arc<Mutex<Vec<Sender<Work>>>>,
}

type Work = Box<dyn FnOnce() + Send>;

#[derive(Default)]
struct Known {
    sources: BTreeMap<String, Bytes>,
    oldest_first: VecDeque<String>,
    bytes: usize,
}

impl Default for Scripts {
    fn default() -> Scripts {
        Scripts {
            known: Mutex::default(),
            running: Arc::new(Semaphore::new(RUNNING_MAX)),
            idle: Arc::default(),
        }
    }
}

pub(super) fn sha1(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes))
}

impl Scripts {
    /// Returns its name.
    pub(super) fn keep(&self, source: &Bytes) -> String {
        let (name, mut known) = (sha1(source), self.known.lock());
        if known.sources.insert(name.clone(), source.clone()).is_none() {
            known.oldest_first.push_back(name.clone());
            known.bytes += source.len() + OVERHEAD_BYTES;
        }
        while known.bytes > KNOWN_BYTES_MAX
            && let Some(oldest) = known.oldest_first.pop_front()
            && let Some(source) = known.sources.remove(&oldest)
        {
            known.bytes -= source.len() + OVERHEAD_BYTES;
        }
        name
    }

    pub(super) fn get(&self, name: &[u8]) -> Option<Bytes> {
        let name = String::from_utf8_lossy(name).to_ascii_lowercase();
        self.known.lock().sources.get(&name).cloned()
    }

    pub(super) fn clear(&self) {
        *self.known.lock() = Known::default();
    }

    pub(super) fn has(&self, source: &[u8]) -> bool {
        let name = sha1(source);
        self.known.lock().sources.contains_key(&name)
    }

    /// Does `work` on another thread. This process may be a node, whose peers must not wait for a script.
    pub(crate) async fn apart<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Failure> {
        if !katakv_platform::current().has_threads() {
            return Ok(work());
        }
        let (permit, (done, result)) = (
            Arc::clone(&self.running).acquire_owned().await,
            oneshot::channel(),
        );
        let idle = self.idle.lock().pop();
        let (thread, idle) = (idle.unwrap_or_else(start_thread), Arc::clone(&self.idle));
        let again = thread.clone();
        let _ = thread.send(Box::new(move || {
            let result = work();
            idle.lock().push(again);
            drop((permit, done.send(result)));
        }));
        result.await.map_err(|_| {
            Failure::new(
                "TRYAGAIN",
                "the system has no thread for the script. Nothing was changed",
            )
        })
    }
}

/// It ends with its senders. If it does not start, the work that is sent to it is dropped.
fn start_thread() -> Sender<Work> {
    let (sender, works) = channel::<Work>();
    let thread = thread::Builder::new()
        .name("script".into())
        .stack_size(STACK_BYTES);
    drop(thread.spawn(move || works.into_iter().for_each(|work| work())));
    sender
}
