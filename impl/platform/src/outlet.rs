//! Output that must never hold up its producer, such as a log whose reader has stopped.

use super::os::Os;
use super::{Mechanism, current, enter};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fmt, thread};

type WriteFn = Box<dyn FnMut(&[u8]) + Send>;

/// A bounded queue of output, and a thread that writes it. On a platform without threads, the queue is
/// written by the next push that finds the output unblocked.
pub struct Outlet {
    writer: Writer,
    waiting: Arc<QueuedBytes>,
    bytes_max: usize,
}

enum Writer {
    Thread(Sender<Vec<u8>>),
    /// No thread: holds the write function, and the parts that wait for it.
    Here(Mutex<(WriteFn, Vec<Vec<u8>>)>),
}

/// How many bytes are not written yet.
#[derive(Default)]
struct QueuedBytes(Mutex<usize>, Condvar);

impl QueuedBytes {
    fn bytes(&self) -> MutexGuard<'_, usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Outlet {
    /// Creates an outlet that passes each part to `write`. Fails only if the system has no thread left.
    pub fn new(
        name: &str,
        bytes_max: usize,
        mut write: impl FnMut(&[u8]) + Send + 'static,
    ) -> std::io::Result<Outlet> {
        let waiting = Arc::<QueuedBytes>::default();
        let writer = if current().has_threads() {
            let (sender, parts) = channel::<Vec<u8>>();
            let waiting = Arc::clone(&waiting);
            // The thread is never joined, because a write may block for ever.
            thread::Builder::new().name(name.to_owned()).spawn(move || {
                for part in parts {
                    write(&part);
                    *waiting.bytes() -= part.len();
                    waiting.1.notify_all();
                }
            })?;
            Writer::Thread(sender)
        } else {
            Writer::Here(Mutex::new((Box::new(write), Vec::new())))
        };
        Ok(Outlet {
            writer,
            waiting,
            bytes_max,
        })
    }

    /// Queues a part. Returns `false`, and drops it, if too much waits already.
    pub fn push(&self, part: Vec<u8>) -> bool {
        let mut waiting = self.waiting.bytes();
        if *waiting >= self.bytes_max {
            return false;
        }
        *waiting += part.len();
        drop(waiting);
        match &self.writer {
            // Sending fails only if the thread has panicked.
            Writer::Thread(sender) => drop(sender.send(part)),
            Writer::Here(here) => here.lock().unwrap_or_else(PoisonError::into_inner).1.push(part),
        }
        match current().output_blocks() {
            true => Mechanism::OutputWaits.reached(),
            false => self.write_here(),
        }
        true
    }

    fn write_here(&self) {
        if let Writer::Here(here) = &self.writer {
            let (write, parts) = &mut *here.lock().unwrap_or_else(PoisonError::into_inner);
            parts.drain(..).for_each(|part| write(&part));
            *self.waiting.bytes() = 0;
        }
    }

    /// Waits until everything is written, but no longer than `within`.
    pub fn drain(&self, within: Duration) {
        // A simulated process writes all of its output before it ends.
        enter(&Os, || self.write_here());
        let QueuedBytes(_, written) = &*self.waiting;
        drop(written.wait_timeout_while(self.waiting.bytes(), within, |bytes| *bytes > 0));
    }
}

impl fmt::Debug for Outlet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Outlet with {} bytes", self.waiting.bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::sync_channel;

    #[test]
    fn while_nobody_reads_parts_are_dropped_and_nobody_waits() {
        let (sender, written) = sync_channel(0);
        let outlet = Outlet::new("test", 4, move |part| sender.send(part.to_vec()).unwrap()).unwrap();
        let pushed = [b"abc", b"def", b"ghi"].map(|part| outlet.push(part.to_vec()));
        assert_eq!(pushed, [true, true, false]);
        outlet.drain(Duration::from_millis(1));
        assert_eq!(written.iter().take(2).collect::<Vec<_>>(), [b"abc", b"def"]);
        outlet.drain(Duration::from_secs(3600));
        assert!(outlet.push(b"jkl".to_vec()));
        assert_eq!(written.recv().unwrap(), b"jkl");
    }
}
