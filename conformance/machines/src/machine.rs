//! A machine: a disk, a clock and randomness, and one process at a time.

mod disk_faults;
mod files;
mod platform;
pub(crate) mod port;
mod process;
mod told;
pub(crate) mod tree;

pub use process::Process;

use disk_faults::{Aim, DiskFaults};
pub use disk_faults::{DiskConditions, Injection, Power};
use files::{PageCache, SECTOR_BYTES, read, write};
use katakv_platform::tcp::WriteHalf;
use katakv_platform::{DiskWork, Mechanism};
use katakv_storage::disk;
use parking_lot::Mutex;
use platform::SimulatedPlatform;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use told::SyncedMetadata;
use tree::MemoryVersion;
use turmoil_fs::shim::std::fs;
use turmoil_fs::{Fs, FsContext};
use turmoil_net::HostId;

/// One machine. It keeps its disk when its process ends.
#[derive(Clone)]
pub struct Machine(Arc<Shared>);

struct Shared {
    address: IpAddr,
    host: HostId,
    state: Mutex<State>,
}

/// Wraps the writing half of each new connection, given its local and its remote address.
pub type Interceptor = Arc<dyn Fn(WriteHalf, SocketAddr, SocketAddr) -> WriteHalf + Send + Sync>;

/// Decides when each operation of a disk ends, in place of a random latency.
pub type DiskControl = Box<dyn Fn(DiskWork, &Context<'_>) -> Poll<()> + Send>;

pub(super) struct State {
    pub(super) rng: SmallRng,
    pub(super) unix_time: Duration,
    pub(super) locks: BTreeSet<PathBuf>,
    /// How many processes the machine has started.
    pub(super) processes: u16,
    files: Fs,
    pub(super) page_cache: PageCache,
    /// Names of files that were removed or renamed.
    pub(super) vacated: BTreeSet<PathBuf>,
    /// Files that were removed since their directory was last synced.
    pub(super) removed: BTreeSet<PathBuf>,
    tables: BTreeMap<PathBuf, tree::Shared>,
    pub(super) disk: DiskFaults,
    pub(super) disk_control: Option<DiskControl>,
    pub(super) interceptor: Option<Interceptor>,
    pub(super) stored: SyncedMetadata,
    /// Whether the file system supports direct writes, which bypass the page cache.
    pub(super) has_direct_writes: bool,
    /// Whether a connection to the machine's own address succeeds. Behind a NAT without hairpinning it hangs.
    pub(super) reaches_itself: bool,
    /// Whether any process has tried to connect to the machine's own address.
    has_dialed_itself: bool,
    /// Whether snapshot transfers wait as long as those of a real process before they give up.
    pub(super) has_real_transfer_timeout: bool,
    pub(super) reached: BTreeSet<Mechanism>,
    pub(super) reached_lately: BTreeSet<Mechanism>,
    /// The budgets of the machine's latest process, by name. Each function returns how much of its budget is
    /// in use.
    pub(super) budgets: BTreeMap<&'static str, Box<dyn Fn() -> usize + Send>>,
}

thread_local! {
    static CURRENT: RefCell<Option<Machine>> = const { RefCell::new(None) };
}

/// Calls `ask` with the state of the machine whose process is running.
pub(super) fn with_current_state<T>(ask: impl FnOnce(&mut State) -> T) -> T {
    CURRENT.with_borrow(|machine| {
        let machine = machine.as_ref().expect("a simulated process runs on a machine");
        ask(&mut machine.0.state.lock())
    })
}

/// The address that the running process must dial to reach `server`, or `None` if there is no route. The
/// simulated network translates ports, but packets to the process's own machine bypass it, so their port is
/// translated here.
pub(super) fn route_to(server: SocketAddr) -> Option<SocketAddr> {
    CURRENT.with_borrow(|machine| {
        let Some(own) = machine.as_ref().filter(|own| own.address() == server.ip()) else {
            return Some(server);
        };
        let address = SocketAddr::new(server.ip(), own.port(server.port()));
        let mut state = own.0.state.lock();
        state.has_dialed_itself = true;
        state.reaches_itself.then_some(address)
    })
}

/// Returns the storage engine's tables in `dir`, and creates empty ones if there are none.
pub(super) fn tables(dir: &Path) -> tree::Shared {
    with_current_state(|machine| Arc::clone(machine.tables.entry(dir.to_owned()).or_default()))
}

/// Moves the storage engine's tables along with their renamed directory.
pub(super) fn rename_tables(from: &Path, to: &Path) {
    with_current_state(|machine| {
        for (dir, tables) in std::mem::take(&mut machine.tables) {
            let dir = match dir.strip_prefix(from) {
                Ok(rest) => to.join(rest),
                Err(_) => dir,
            };
            machine.tables.insert(dir, tables);
        }
    });
}

/// Fails if the disk refuses this write.
pub(super) fn check_disk() -> io::Result<()> {
    with_current_state(|machine| machine.disk.check_write(&mut machine.rng))
}

/// Fails if the power has failed before this change of the disk.
pub(super) fn check_power() -> io::Result<()> {
    with_current_state(|machine| machine.disk.check_power())
}

/// Fails if the power has failed, or if an error is aimed at this change of a directory.
pub(super) fn check_directory_change() -> io::Result<()> {
    check_power()?;
    with_current_state(|machine| machine.disk.check_injected_error())
}

/// What a disk held at some time.
#[derive(Clone)]
pub struct Disk {
    /// The content of each file, by path. A directory has `None`.
    files: BTreeMap<PathBuf, Option<Vec<u8>>>,
    tables: BTreeMap<PathBuf, MemoryVersion>,
}

impl Machine {
    pub(super) fn new(host: HostId, address: IpAddr, seed: u64) -> Machine {
        Machine(Arc::new(Shared {
            address,
            host,
            state: Mutex::new(State {
                rng: SmallRng::seed_from_u64(seed),
                unix_time: Duration::ZERO,
                locks: BTreeSet::new(),
                processes: 0,
                files: empty_disk(seed),
                page_cache: PageCache::default(),
                vacated: BTreeSet::new(),
                removed: BTreeSet::new(),
                tables: BTreeMap::new(),
                disk: DiskFaults::NONE,
                disk_control: None,
                interceptor: None,
                stored: SyncedMetadata::default(),
                has_direct_writes: seed.is_multiple_of(2),
                reaches_itself: true,
                has_dialed_itself: false,
                has_real_transfer_timeout: false,
                reached: BTreeSet::new(),
                reached_lately: BTreeSet::new(),
                budgets: BTreeMap::new(),
            }),
        }))
    }

    /// The machine's address in the simulated network.
    pub fn address(&self) -> IpAddr {
        self.0.address
    }

    /// Translates the public `port` to the port on which the machine's current process really listens.
    pub(super) fn port(&self, port: u16) -> u16 {
        port::process_port(port, self.0.state.lock().processes)
    }

    /// Sets the machine's clock, as the time since the Unix epoch.
    pub fn set_clock(&self, unix_time: Duration) {
        let state = &mut *self.0.state.lock();
        state.unix_time = unix_time;
        state.files.set_now(unix_time);
    }

    /// Restarts the machine's random number generator from `seed`.
    pub fn reseed(&self, seed: u64) {
        self.0.state.lock().rng = SmallRng::seed_from_u64(seed);
    }

    /// Sets how the machine's disk behaves from now on.
    pub fn set_disk(&self, conditions: DiskConditions) {
        let before = std::mem::replace(&mut self.0.state.lock().disk.conditions, conditions);
        if before.failures != conditions.failures {
            self.run(|| FsContext::current(|context| context.fs.io_error_probability = conditions.failures));
        }
    }

    pub fn set_disk_control(&self, control: Option<DiskControl>) {
        self.0.state.lock().disk_control = control;
    }

    pub fn set_interceptor(&self, interceptor: Interceptor) {
        self.0.state.lock().interceptor = Some(interceptor);
    }

    pub fn set_reaches_itself(&self, reaches_itself: bool) {
        self.0.state.lock().reaches_itself = reaches_itself;
    }

    pub fn has_dialed_itself(&self) -> bool {
        self.0.state.lock().has_dialed_itself
    }

    pub fn set_real_transfer_timeout(&self, is_real: bool) {
        self.0.state.lock().has_real_transfer_timeout = is_real;
    }

    pub fn power(&self) -> Power {
        self.0.state.lock().disk.power
    }

    pub fn set_power(&self, power: Power) {
        self.0.state.lock().disk.power = power;
    }

    /// Makes the disk inject a fault when a process next reaches `mechanism`.
    pub fn aim(&self, mechanism: Mechanism, injection: Injection) {
        self.0.state.lock().disk.aim = Aim::Waiting(mechanism, injection);
    }

    pub fn has_injected(&self) -> bool {
        matches!(
            self.0.state.lock().disk.aim,
            Aim::Injected | Aim::Reached(Injection::Stall)
        )
    }

    pub fn clear_aim(&self) {
        self.0.state.lock().disk.aim = Aim::None;
    }

    /// Makes the next read of the tables report a stale table, as a verification would. A stale table has
    /// valid blocks, but the wrong checksum.
    pub fn find_stale_table(&self) {
        self.0.state.lock().disk.finds_stale_table = true;
    }

    /// Whether the latest process has met an injected error or a failed read.
    pub fn has_refused_call(&self) -> bool {
        self.0.state.lock().disk.has_refused_call
    }

    /// Whether the latest process has got an error for a damaged block, and has not reported it yet.
    pub fn hides_damage(&self) -> bool {
        self.0.state.lock().disk.hides_damage
    }

    /// Whether the latest process has got an error for a damaged block.
    pub fn has_met_damage(&self) -> bool {
        self.0.state.lock().disk.has_met_damage
    }

    /// Whether a process has written to an output that blocks. A real process would hang there.
    pub fn has_waited_for_output(&self) -> bool {
        self.0.state.lock().disk.has_waited_for_output
    }

    /// Describes what the node has told a peer before it was on the disk, if that has happened since the last
    /// call.
    pub fn told_too_early(&self) -> Option<String> {
        self.0.state.lock().stored.told_too_early.take()
    }

    /// Whether the node has told a peer of a further step of the bootstrap since the last call.
    pub fn has_told_news(&self) -> bool {
        std::mem::take(&mut self.0.state.lock().stored.has_told_news)
    }

    /// The mechanisms that the machine's processes have reached.
    pub fn reached(&self) -> BTreeSet<Mechanism> {
        self.0.state.lock().reached.clone()
    }

    /// The mechanisms that the machine's processes have reached since the last call.
    pub fn take_reached(&self) -> BTreeSet<Mechanism> {
        std::mem::take(&mut self.0.state.lock().reached_lately)
    }

    /// The names of the budgets that are not back at zero.
    pub fn budgets_in_use(&self) -> Vec<&'static str> {
        let state = self.0.state.lock();
        let in_use = state.budgets.iter().filter(|(_, taken)| taken() > 0);
        in_use.map(|(name, _)| *name).collect()
    }

    /// Gives the machine an empty disk.
    pub fn replace_disk(&self) {
        let state = &mut *self.0.state.lock();
        state.files = empty_disk(state.rng.random());
        state.files.set_now(state.unix_time);
        state.page_cache = PageCache::default();
        state.stored = SyncedMetadata::default();
        state.tables.clear();
        state.removed.clear();
    }

    /// Simulates a power failure: the disk loses some or all of its unsynced writes.
    pub fn lose_power(&self) {
        let state = &mut *self.0.state.lock();
        state.disk.power = Power::Stays;
        state.files.crash();
        let _files = state.files.enter();
        state.page_cache.lose_power(&mut state.rng);
        // The crash has brought back every file whose removal was not synced. A real disk may keep any subset
        // of those removals, regardless of their order.
        for path in std::mem::take(&mut state.removed) {
            if state.rng.random() && fs::remove_file(&path).is_ok() {
                fs::sync_dir(path.parent().unwrap_or(&path)).expect("it had the file");
            }
        }
    }

    /// Makes the next power failure lose every write that is not synced by now.
    pub fn discard_unsynced(&self) {
        self.0.state.lock().page_cache.discard();
    }

    /// Whether a power failure may have left a torn write that has not been repaired yet.
    pub fn may_have_torn_files(&self) -> bool {
        self.0.state.lock().page_cache.is_torn
    }

    /// Flips one bit in a file below `dir`, either in the last write or in what was synced before it.
    /// `place`, from 0 to 1, chooses among the eligible bytes. Returns the file, or `None` if no byte is
    /// eligible.
    pub fn flip_bit(&self, dir: &Path, in_last_write: bool, place: f64) -> Option<PathBuf> {
        let files = self.disk().expect("the disk can be read").files;
        let state = &mut *self.0.state.lock();
        state.page_cache.is_torn |= in_last_write;
        let mut written = Vec::new();
        for (path, content) in files.iter().filter(|(path, _)| path.starts_with(dir)) {
            let bytes = (0..).zip(content.iter().flatten());
            let synced =
                bytes.filter(|(at, _)| state.page_cache.is_in_last_write(path, *at) == Some(in_last_write));
            written.extend(
                synced
                    .filter(|(_, byte)| **byte != 0)
                    .map(|(at, byte)| (path, at, byte)),
            );
        }
        let chosen = (written.len() as f64 * place) as usize;
        let (path, at, byte) = written.get(chosen)?;
        let _files = state.files.enter();
        write(path, *at, &[**byte ^ (1 << (chosen % 8))]);
        Some(path.to_path_buf())
    }

    /// Returns a copy of the machine's disk.
    pub fn disk(&self) -> io::Result<Disk> {
        let mut files = BTreeMap::new();
        self.run(|| read_all(Path::new("/"), &mut files))?;
        let state = self.0.state.lock();
        let tables = state.tables.iter().map(|(dir, tables)| {
            let tables = tables.lock();
            (dir.clone(), tables.clone())
        });
        let tables = tables.collect();
        Ok(Disk { files, tables })
    }

    /// Replaces the machine's disk with the copy `disk`.
    pub fn restore(&self, disk: &Disk) -> io::Result<()> {
        self.replace_disk();
        let tables = disk.tables.iter();
        let tables = tables.map(|(dir, tables)| (dir.clone(), Arc::new(Mutex::new(tables.clone()))));
        let tables = tables.collect();
        {
            let state = &mut *self.0.state.lock();
            state.tables = tables;
            // The disk may have had a torn write when it was copied.
            state.page_cache.is_torn = true;
        }
        self.run(|| write_all(disk))
    }

    /// Runs `work` synchronously, with this machine's disk, clock and network.
    pub fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        let files = self.0.state.lock().files.clone();
        self.run_with(&files, work)
    }

    fn run_with<T>(&self, files: &Fs, work: impl FnOnce() -> T) -> T {
        let _files = files.enter();
        turmoil_net::set_current(self.0.host);
        let before = CURRENT.replace(Some(self.clone()));
        let done = katakv_platform::enter(&SimulatedPlatform, || disk::enter(&SimulatedPlatform, work));
        CURRENT.set(before);
        done
    }
}

fn empty_disk(seed: u64) -> Fs {
    Fs::builder().seed(seed).block_size(SECTOR_BYTES).build()
}

fn read_all(dir: &Path, files: &mut BTreeMap<PathBuf, Option<Vec<u8>>>) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let metadata = fs::metadata(&path)?;
        if metadata.is_dir() {
            files.insert(path.clone(), None);
            read_all(&path, files)?;
        } else {
            let content = read(&path, 0, metadata.len());
            files.insert(path, Some(content));
        }
    }
    Ok(())
}

fn write_all(disk: &Disk) -> io::Result<()> {
    for (path, content) in &disk.files {
        match content {
            Some(content) => {
                let mut file = fs::File::create(path)?;
                file.write_all(content)?;
                file.sync_all()?;
            }
            None => fs::create_dir(path)?,
        }
        fs::sync_dir(path.parent().unwrap_or(path))?;
    }
    Ok(())
}
