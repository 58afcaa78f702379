//! A machine of the cluster: its process, and what has happened to it.

use super::process::Main;
use crate::plan::{Fault, FaultKind};
use katakv_machines::{DATA, Disk, DiskConditions, Machine, Power, Process};
use katakv_node::driver::{Driver, Inspection, OpenError, bootstrap_file, inspect};
use katakv_policy::bootstrap::Origin;
use katakv_server::server::{DISK_RESERVE_BYTES, ServeError, ServerConfig};
use katakv_storage::disk::{Mode, disk};
use std::path::Path;
use std::time::Duration;
use tokio::sync::oneshot;

/// The Unix time at which every clock starts: 2026-01-01.
const CLOCK_START: Duration = Duration::from_secs(1_767_225_600);
/// The maximum latency of a disk whose power is about to fail. It lets the writes of the log and of the
/// tables overtake each other.
const AIMED_DISK_LATENCY_MAX: Duration = Duration::from_millis(150);
/// The error of a wrong clock.
const DAY: Duration = Duration::from_secs(86_400);
/// How long a node may keep running after it has met damage, without reporting it.
const UNREPORTED_DAMAGE_MAX: Duration = Duration::from_secs(1);
/// The highest probability that a failing disk refuses a write, or that a read meets a damaged table.
const DISK_FAILURE_RATE_MAX: f64 = 0.1;
/// How long systemd waits before it restarts a process that has ended.
const RESTART_DELAY: Duration = Duration::from_millis(100);

/// How many segments a node's log may have once the faults are over. Several checkpoints fit into one
/// segment, and a large value takes another one.
pub const SEGMENTS_MAX: u64 = 4;

const HAS_ROOM: &str = "the system has room for a process";

/// What runs on a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Node,
    Router,
    /// An application with half of the clients. The clients of the first one ask the nodes, and the others
    /// ask the router.
    Application {
        first: bool,
    },
    Operator,
}

impl Role {
    pub fn of(machine: usize, nodes: usize) -> Role {
        match machine.checked_sub(nodes) {
            None => Role::Node,
            Some(0) => Role::Router,
            Some(1) => Role::Application { first: true },
            Some(2) => Role::Application { first: false },
            Some(_) => Role::Operator,
        }
    }
}

pub struct Host {
    pub machine: Machine,
    pub role: Role,
    /// How many processes have been started on this machine.
    pub starts: u32,
    /// A fixed latency that is added to each sync of the log.
    pub sync_takes: Duration,
    /// A fixed latency that is added to each page of a snapshot.
    pub page_takes: Duration,
    process: Option<Process<Result<(), ServeError>>>,
    /// Dropping this shuts the process down gracefully.
    stop: Option<Stop>,
    paused: Duration,
    starts_at: Duration,
    /// An earlier copy of the disk, for a rollback.
    copy: Option<Disk>,
    disk: DiskConditions,
    /// How long the process has kept running since it met damage.
    since_damage: Duration,
    /// Whether the disk may have refused writes since the process started. The process may notice that later.
    may_have_failed: bool,
    /// Whether a bit of the log has flipped that the node must notice, and has not noticed yet.
    is_damaged: bool,
    /// Whether the log has any damage, including damage that the node need not notice.
    may_be_damaged: bool,
}

/// Shuts a process down gracefully when it is dropped.
pub struct Stop(#[allow(dead_code, reason = "dropping it is what counts")] oneshot::Sender<()>);

/// Returns a shutdown handle, and the future that completes when the handle is dropped.
pub fn stop() -> (Stop, impl Future<Output = ()> + Send + 'static) {
    let (stop, stopped) = oneshot::channel();
    let stopped = async {
        let _ = stopped.await;
    };
    (Stop(stop), stopped)
}

impl Host {
    pub fn new(machine: Machine, role: Role) -> Host {
        machine.set_clock(CLOCK_START);
        Host {
            machine,
            role,
            starts: 0,
            sync_takes: Duration::ZERO,
            page_takes: Duration::ZERO,
            process: None,
            stop: None,
            paused: Duration::ZERO,
            starts_at: Duration::ZERO,
            copy: None,
            disk: DiskConditions::HEALTHY,
            since_damage: Duration::ZERO,
            may_have_failed: false,
            is_damaged: false,
            may_be_damaged: false,
        }
    }

    /// Initializes the data directory, as `katakv init` does.
    pub fn initialize(&mut self, config: ServerConfig) {
        self.command(move || Driver::init_with(&config.data, config.driver(), Default::default()));
        (self.is_damaged, self.may_be_damaged) = (false, false);
    }

    /// Makes a new directory look as if a program that names no bootstrap had run there.
    pub fn forget_bootstrap(&mut self) {
        self.command(|| {
            bootstrap_file::write(DATA.as_ref(), &Origin::unnamed()).expect("the disk is healthy");
            Ok(())
        });
    }

    /// Prepares the data directory for a rebuild, as `katakv rebuild` does.
    pub fn rebuild(&mut self, config: ServerConfig) {
        // The count of starts gives each rebuild a different id.
        let id = u64::from(self.starts);
        self.command(move || Driver::rebuild(&config.data, config.driver(), id));
        (self.is_damaged, self.may_be_damaged) = (false, false);
    }

    /// Runs an operator's command on this machine while its node is down. The disk is made healthy first,
    /// because an operator would repeat the command until the disk accepts it.
    pub fn command<T: Send + 'static>(
        &mut self,
        work: impl FnOnce() -> Result<T, OpenError> + Send + 'static,
    ) {
        self.machine.set_disk(DiskConditions::HEALTHY);
        self.machine.set_power(Power::Stays);
        let process = Process::start(&self.machine, async { work() }).expect(HAS_ROOM);
        let result = process.result().expect("the command does not panic");
        if let Err(error) = result {
            panic!("the disk is as the command expects it: {error}");
        }
    }

    /// Kills the node and checks its disk, as `katakv check-data` does. The node must have been idle for a
    /// while. Returns what is wrong.
    pub fn check_data(&mut self) -> Option<String> {
        if self.is_damaged {
            return Some("it has not noticed that a bit of its log changed".into());
        }
        self.kill();
        let inspection = match self.inspect() {
            Ok(inspection) => inspection,
            Err(error) => return Some(error.to_string()),
        };
        let segments = inspection.wal.segments;
        if segments > SEGMENTS_MAX {
            return Some(format!(
                "its log has {segments} segments: checkpoints do not keep it short"
            ));
        }
        inspection
            .partitions
            .iter()
            .find_map(|of| match of.unused_snapshots {
                0 => of.fault(),
                unused => Some(format!("{unused} unused snapshots of {} are left", of.partition)),
            })
    }

    /// Inspects the log of a killed node, and returns what is wrong. A repaired log must end with its last
    /// record, until the power fails again.
    pub fn check_log(&mut self) -> Option<String> {
        if self.role != Role::Node || self.is_damaged || self.machine.may_have_torn_files() {
            return None;
        }
        let torn = self.inspect().ok()?.wal.torn_tail?;
        Some(format!("its log was repaired, but not to its end: {torn:?}"))
    }

    pub fn inspect(&self) -> Result<Inspection, OpenError> {
        let process = Process::start(&self.machine, async { inspect(DATA.as_ref()) }).expect(HAS_ROOM);
        process.result().expect("it does not panic")
    }

    pub fn start(&mut self, main: Main, stop: Option<Stop>) {
        self.process = Some(Process::start(&self.machine, main).expect(HAS_ROOM));
        self.stop = stop;
        self.starts += 1;
        self.may_have_failed = false;
        self.since_damage = Duration::ZERO;
    }

    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub fn is_application(&self) -> bool {
        self.is_running() && matches!(self.role, Role::Application { .. })
    }

    pub fn may_start(&self, now: Duration) -> bool {
        now >= self.starts_at
    }

    pub fn kill(&mut self) {
        self.process = None;
        self.paused = Duration::ZERO;
    }

    pub fn lose_power(&mut self) {
        self.kill();
        self.machine.lose_power();
    }

    pub fn stop(&mut self) {
        self.stop = None;
    }

    pub fn is_stopped(&self) -> bool {
        self.stop.is_none()
    }

    pub fn pause(&mut self, time: Duration) {
        self.paused += time;
    }

    pub fn copy_disk(&mut self) {
        self.copy = Some(self.machine.disk().expect("the disk can be read"));
    }

    /// Rolls the disk back to its copy. Returns a problem if the node does not notice that its files are a
    /// copy.
    pub fn restore_disk(&mut self) -> Option<String> {
        self.kill();
        let copy = self.copy.take()?;
        self.machine.restore(&copy).expect("the disk is empty");
        let accepted = self.machine.run(|| Driver::check_directory(DATA.as_ref()));
        // Make the rollback invisible to the node, as if it had happened below the file system.
        self.command(|| Driver::accept_moved(DATA.as_ref()));
        accepted
            .ok()
            .map(|()| "it would start from a copy of its files".into())
    }

    /// Flips a bit of the log. `place` is the bit's position, as a share of the log's length. A flip in the
    /// last write looks like the result of a power failure.
    pub fn flip_bit(&mut self, in_last_write: bool, place: f64) {
        let log = Path::new(DATA).join("wal");
        if let Some(file) = self.machine.flip_bit(&log, in_last_write, place) {
            // Segment 0 has no records, and the node does not read it. It only makes 0.1.0 refuse the directory.
            self.is_damaged |= !in_last_write && !file.ends_with("wal-00000000.seg");
            self.may_be_damaged = true;
        }
    }

    /// Removes a segment of the log, cuts it short, or zeroes its header. The node need not notice if it loses no record.
    pub fn lose_segment(&mut self, fault: &Fault) {
        self.may_be_damaged = true;
        let harmed = self.machine.run(|| {
            let mut segments = disk().list(&Path::new(DATA).join("wal"))?;
            segments.retain(|it| it.extension() == Some("seg".as_ref()) && !it.ends_with("wal-00000000.seg"));
            segments.sort();
            let segment = &segments[(fault.severity * segments.len() as f64) as usize];
            match fault.variant() {
                0 => disk().remove_file(segment),
                1 => disk().write(segment, &disk().read(segment)?[..1 << 10]),
                _ => disk().open(segment, Mode::Write)?.write_all_at(&[0; 64], 0),
            }
        });
        harmed.expect("the disk is healthy");
    }

    /// Sets the disk's conditions and the clock according to this machine's `active` faults. With `stops`,
    /// the disk finishes no more writes.
    pub fn set_conditions<'a>(
        &mut self,
        active: impl Iterator<Item = &'a Fault>,
        stops: bool,
        now: Duration,
    ) {
        let mut disk = DiskConditions::HEALTHY;
        let mut time = CLOCK_START + now;
        for fault in active {
            let mut slow_down = |to: Option<Duration>| {
                for work in fault.disk_work() {
                    let latency = &mut disk.latency_max[*work as usize];
                    *latency = latency.zip(to).map(|(latency, to)| latency.max(to));
                }
            };
            match fault.kind {
                FaultKind::SlowDisk if self.sync_takes.is_zero() => slow_down(Some(fault.latency_max())),
                FaultKind::AimedPowerFailure => slow_down(Some(AIMED_DISK_LATENCY_MAX)),
                FaultKind::HungDisk => slow_down(None),
                FaultKind::FailingDisk => disk.failures = DISK_FAILURE_RATE_MAX * fault.severity,
                FaultKind::DamagedTable => disk.damage = DISK_FAILURE_RATE_MAX * fault.severity,
                FaultKind::UnreadableTable | FaultKind::ReadErrors => {
                    disk.read_errno = Some(fault.read_errno())
                }
                FaultKind::CrawlingSyncs => disk.sync_takes = fault.sync_latency(),
                FaultKind::ColdBlock => disk.has_cold_damage = true,
                FaultKind::FullDisk => {
                    disk.free_bytes = (DISK_RESERVE_BYTES as f64 * (1.0 - fault.severity)) as u64
                }
                FaultKind::BlockedOutput => disk.output_blocks = true,
                FaultKind::WrongClock if fault.severity < 0.5 => time -= DAY,
                FaultKind::WrongClock => time += DAY,
                _ => time += fault.clock_ahead(now),
            }
        }
        disk.sync_takes += self.sync_takes;
        disk.page_takes = self.page_takes;
        if stops {
            disk.latency_max = [None; 3];
        }
        self.machine.set_clock(time);
        self.machine.set_disk(disk);
        self.may_have_failed |= disk.failures > 0.0;
        self.disk = disk;
    }

    /// Notes that the process has run for `time`, and returns whether it has just exceeded the limit for
    /// running with unreported damage. Time with a slow disk does not count, because such a disk delays the
    /// exit.
    pub fn ignores_damage(&mut self, time: Duration) -> bool {
        let is_fast = self.disk.latency_max == DiskConditions::HEALTHY.latency_max;
        if !(is_fast && self.is_running() && self.machine.hides_damage()) {
            return false;
        }
        self.since_damage += time;
        self.since_damage == UNREPORTED_DAMAGE_MAX
    }

    /// Runs the process for `time`. Returns `None` unless it ends, `Some(None)` if it panics, and otherwise
    /// its result.
    pub fn run(&mut self, time: Duration) -> Option<Option<Result<(), ServeError>>> {
        let process = self.process.as_ref()?;
        let paused = std::mem::take(&mut self.paused);
        if !paused.is_zero() {
            process.skip(paused);
        }
        let has_ended = process.run(time);
        has_ended.then(|| self.process.take().and_then(Process::result))
    }

    /// Handles a process that has ended, as an operator would. Fails if the process had no reason to end.
    pub fn handle_exit(
        &mut self,
        result: Option<Result<(), ServeError>>,
        config: ServerConfig,
        now: Duration,
    ) -> Result<(), String> {
        self.starts_at = now + RESTART_DELAY;
        match result {
            Some(Ok(())) if self.stop.is_none() || !matches!(self.role, Role::Node | Role::Router) => Ok(()),
            Some(Ok(())) => Err("nobody has stopped it".into()),
            None => Err("it has panicked".into()),
            Some(Err(ServeError::Open(error)))
                if self.may_be_damaged && error.needs_rebuild() && !self.machine.has_met_damage() =>
            {
                self.machine.replace_disk();
                self.rebuild(config);
                Ok(())
            }
            Some(Err(error)) if error.needs_rebuild() && self.machine.has_met_damage() => Ok(()),
            Some(Err(_)) if self.may_have_failed || self.machine.power() == Power::HasFailed => Ok(()),
            // A supervisor would not start a node again that asks for a rebuild.
            Some(Err(error)) if self.machine.has_refused_call() && !error.needs_rebuild() => Ok(()),
            Some(Err(error)) => Err(error.to_string()),
        }
    }
}
