//! What a simulation replaces, except for the disk: the network, the clock, randomness and threads.
//!
//! Each thread has a [`Platform`]. It is the operating system, unless the thread was given another one with [`enter`].
//! `katakv-conformance simulate` does that, so it runs the very code of the server.
//!
//! - `os`: the operating system; `keepalive` is one of its settings; `sending`: how its connections end
//! - `tcp`: connections and listeners
//! - `threads`: runs blocking work; `outlet`: output that must not block
//! - `tasks`: one task for each key of a changing set
//! - `mechanism`: what a simulation counts
//! - `wait`: cheaper ways to wait; `watched`: a value to wait for; `loopback`: addresses for servers on this machine

#![allow(missing_docs, reason = "for the other crates of the store alone")]

mod keepalive;
pub mod loopback;
mod mechanism;
mod os;
mod outlet;
mod sending;
mod tasks;
pub mod tcp;
mod threads;
pub mod wait;
mod watched;

pub use mechanism::Mechanism;
pub use outlet::Outlet;
pub use tasks::Tasks;
pub use threads::{BackgroundTask, Begun, DiskWork, begin, blocking, disk_latency};
pub use watched::Watched;

use rand::{Rng, TryRng};
use std::cell::Cell;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll};
use std::thread::LocalKey;
use std::time::Duration;
use tcp::{BoxFuture, TcpListener, TcpStream};

/// A machine, as a process sees it.
pub trait Platform: Sync {
    /// Lets `draw` use the machine's randomness.
    fn with_rng(&self, draw: &mut dyn FnMut(&mut dyn Rng));

    /// The time since the Unix epoch; zero before it.
    fn unix_time(&self) -> Duration;

    fn connect(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn TcpStream>>>;

    /// Listens at the first of the addresses where that is possible.
    fn bind(&self, addresses: Vec<SocketAddr>) -> BoxFuture<'static, io::Result<Box<dyn TcpListener>>>;

    /// Whether blocking work gets a thread. Otherwise it runs inline, after [`Platform::disk_latency`].
    fn has_threads(&self) -> bool;

    /// The simulated duration of the next disk operation. `None` if the disk takes real time.
    fn disk_latency(&self, work: DiskWork) -> Option<Duration>;

    /// Pending for as long as a simulated disk holds the next operation back.
    fn poll_disk(&self, _: DiskWork, _: &Context<'_>) -> Poll<()> {
        Poll::Ready(())
    }

    /// Whether writing diagnostic output would block now. Only a simulation knows.
    fn output_blocks(&self) -> bool {
        false
    }

    /// Notes that this thread is about to write diagnostic output, which may block.
    fn writes_output(&self) {}

    /// Notes that the process has reached a [`Mechanism`].
    fn reached(&self, _: Mechanism) {}

    /// Registers a budget of the process. A simulation checks that nothing of it is `taken` once the clients
    /// have left.
    fn watch_budget(&self, _name: &'static str, _taken: Box<dyn Fn() -> usize + Send>) {}

    fn sizes(&self) -> &'static Sizes;
}

/// Sizes and times that a simulation makes small, so that a few keys reach every mechanism.
#[derive(Debug)]
pub struct Sizes {
    /// For how long events may wait before they are written to the event log. A killed process loses them.
    pub events_unwritten_max: Duration,
    /// The smallest allowed size of a log segment. Every record fits into a segment of this size.
    pub segment_bytes_min: u64,
    /// The size of a page of a snapshot that is sent to a peer, except for its last item.
    pub transfer_page_bytes: usize,
    /// How long the sender of a snapshot waits for a page to be acknowledged. A transfer survives a network
    /// outage that is shorter than this timeout.
    pub transfer_page_timeout: Duration,
    /// How many rows of an unused snapshot are removed with one table of tombstones.
    pub removed_rows_max: usize,
    /// How many bytes of a received snapshot gather before they go to the disk, as a table of the engine.
    pub staged_table_bytes: usize,
    /// How many bytes of applied changes may wait for the engine.
    pub memtable_bytes_max: usize,
    /// How long after a key's removal the store checks whether it can reclaim disk space.
    pub reclaim_after: Duration,
}

impl Sizes {
    /// The sizes of a real process.
    pub const REAL: Sizes = Sizes {
        events_unwritten_max: Duration::from_millis(10),
        segment_bytes_min: (8 << 20) + 256,
        transfer_page_bytes: 128 << 10,
        transfer_page_timeout: Duration::from_secs(30),
        removed_rows_max: 1 << 20,
        staged_table_bytes: 8 << 20,
        memtable_bytes_max: 64 << 20,
        reclaim_after: Duration::from_secs(10),
    };
}

thread_local! {
    static CURRENT: Cell<&'static dyn Platform> = const { Cell::new(&os::Os) };
}

/// The platform of this thread.
pub fn current() -> &'static dyn Platform {
    CURRENT.get()
}

/// Does `work` with another platform.
pub fn enter<T>(platform: &'static dyn Platform, work: impl FnOnce() -> T) -> T {
    with_replaced(&CURRENT, platform, work)
}

/// Runs `work` with the thread-local `place` set to `value`. Restores the old value, even after a panic.
pub fn with_replaced<V: Copy, T>(place: &'static LocalKey<Cell<V>>, value: V, work: impl FnOnce() -> T) -> T {
    struct RestoreOnDrop<V: Copy + 'static>(&'static LocalKey<Cell<V>>, V);

    impl<V: Copy> Drop for RestoreOnDrop<V> {
        fn drop(&mut self) {
            self.0.set(self.1);
        }
    }

    let _restore = RestoreOnDrop(place, place.replace(value));
    work()
}

pub fn sizes() -> &'static Sizes {
    current().sizes()
}

/// The time since the Unix epoch; zero before it.
pub fn unix_time() -> Duration {
    current().unix_time()
}

/// [`unix_time`] in milliseconds.
pub fn unix_ms() -> u64 {
    u64::try_from(unix_time().as_millis()).unwrap_or(u64::MAX)
}

/// The random number generator of this thread's platform.
pub fn rng() -> impl Rng {
    PlatformRng
}

struct PlatformRng;

impl TryRng for PlatformRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        let mut drawn = 0;
        current().with_rng(&mut |rng| drawn = rng.next_u32());
        Ok(drawn)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        let mut drawn = 0;
        current().with_rng(&mut |rng| drawn = rng.next_u64());
        Ok(drawn)
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        current().with_rng(&mut |rng| rng.fill_bytes(bytes));
        Ok(())
    }
}
