//! A platform with tiny thresholds and without threads. Background work becomes tokio tasks, which run only
//! when the harness drives their runtime.

use katakv_platform::tcp::{BoxFuture, TcpListener, TcpStream};
use katakv_platform::{DiskWork, Mechanism, Platform, Sizes};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

const UNUSED: &str = "the driver and the storage use no network, wall clock or randomness";

thread_local! {
    static REACHED_MECHANISMS: RefCell<BTreeSet<Mechanism>> = RefCell::default();
}

struct Stepped;

/// Runs `work` on this platform. Also returns the mechanisms that `work` has reached on this thread.
pub fn on_stepped_platform<T>(work: impl FnOnce() -> T) -> (T, BTreeSet<Mechanism>) {
    let result = katakv_platform::enter(&Stepped, work);
    (result, REACHED_MECHANISMS.take())
}

/// A runtime whose clock jumps ahead whenever all its tasks wait.
pub(super) fn runtime() -> io::Result<Runtime> {
    Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
}

/// Runs the tasks of `runtime` for `time` on its own clock.
pub(super) fn run_for(runtime: &Runtime, time: Duration) {
    runtime.block_on(async { tokio::time::sleep(time).await });
}

impl Platform for Stepped {
    fn with_rng(&self, _: &mut dyn FnMut(&mut dyn rand::Rng)) {
        unreachable!("{UNUSED}")
    }

    fn unix_time(&self) -> Duration {
        unreachable!("{UNUSED}")
    }

    fn connect(&self, _: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn TcpStream>>> {
        unreachable!("{UNUSED}")
    }

    fn bind(&self, _: Vec<SocketAddr>) -> BoxFuture<'static, io::Result<Box<dyn TcpListener>>> {
        unreachable!("{UNUSED}")
    }

    fn has_threads(&self) -> bool {
        false
    }

    /// The latency makes a task yield before its sync, so that the harness sees a report that comes too
    /// early.
    fn disk_latency(&self, _: DiskWork) -> Option<Duration> {
        Some(Duration::from_millis(1))
    }

    fn reached(&self, mechanism: Mechanism) {
        REACHED_MECHANISMS.with_borrow_mut(|reached| reached.insert(mechanism));
    }

    fn sizes(&self) -> &'static Sizes {
        // The memtable keeps its size: `apply` on a full one would wait for a flush that the harness has paused.
        const TINY: Sizes = Sizes {
            removed_rows_max: 2,
            staged_table_bytes: 48,
            reclaim_after: Duration::from_secs(2),
            ..Sizes::REAL
        };
        &TINY
    }
}
