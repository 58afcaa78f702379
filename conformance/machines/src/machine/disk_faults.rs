//! The faults of a machine's disk.

use crate::STEP;
use katakv_platform::{DiskWork, Mechanism};
use katakv_storage::disk::tree::{read_error, stale_error};
use rand::RngExt;
use std::io;
use std::time::Duration;

/// The latency of an operation that hangs. It is longer than any run.
const HANG_LATENCY: Duration = Duration::from_secs(3600);

/// How a disk behaves at the moment.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct DiskConditions {
    /// The maximum random latency of each kind of [`DiskWork`]. `None` if that kind hangs.
    pub latency_max: [Option<Duration>; 3],
    /// A fixed latency that is added to each write of the log.
    pub sync_takes: Duration,
    /// A fixed latency that is added to [`DiskWork::Other`], such as a page of a snapshot.
    pub page_takes: Duration,
    /// The probability that the disk refuses a write.
    pub failures: f64,
    /// The probability that a read of the tables meets a damaged block.
    pub damage: f64,
    /// Whether a block is damaged that only snapshots read.
    pub has_cold_damage: bool,
    /// The `errno` with which every read of the tables fails.
    pub read_errno: Option<i32>,
    pub free_bytes: u64,
    /// Whether writing diagnostic output blocks for ever.
    pub output_blocks: bool,
}

impl DiskConditions {
    pub const HEALTHY: DiskConditions = DiskConditions {
        latency_max: [Some(Duration::from_millis(1)); 3],
        sync_takes: Duration::ZERO,
        page_takes: Duration::ZERO,
        failures: 0.0,
        damage: 0.0,
        has_cold_damage: false,
        read_errno: None,
        free_bytes: u64::MAX,
        output_blocks: false,
    };
}

/// When the power fails, counted in calls that change the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Power {
    Stays,
    /// The power fails after this many calls, counted from when the server reaches the mechanism.
    FailsAt(Mechanism, u32),
    /// The power fails after this many more calls.
    FailsIn(u32),
    /// The power has failed, so no call has an effect any more.
    HasFailed,
}

/// The fault that a disk injects once its process has reached the mechanism that it is aimed at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Injection {
    /// The disk's operations outlast the step, so a fault that begins with the next step finds them unfinished.
    Stall,
    /// The disk accepts this many more calls, refuses one, and then works again.
    Error(u32),
    /// The disk accepts this many more calls, and then loses power.
    PowerFailure(u32),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aim {
    None,
    Waiting(Mechanism, Injection),
    Reached(Injection),
    Injected,
}

pub(crate) struct DiskFaults {
    pub(crate) aim: Aim,
    /// Whether the running process has met an [`Injection::Error`] or a failed read.
    pub(crate) has_refused_call: bool,
    pub(crate) conditions: DiskConditions,
    pub(crate) power: Power,
    /// Whether the running process has got an error for a damaged block.
    pub(crate) has_met_damage: bool,
    /// Whether the running process has not reported any damage since its last read error.
    pub(crate) hides_damage: bool,
    /// Whether the next read of the tables finds one of them stale.
    pub(crate) finds_stale_table: bool,
    /// Whether the next read is one for a snapshot.
    reads_snapshot: bool,
    pub(crate) has_waited_for_output: bool,
}

impl DiskFaults {
    pub(crate) const NONE: DiskFaults = DiskFaults {
        aim: Aim::None,
        has_refused_call: false,
        conditions: DiskConditions::HEALTHY,
        power: Power::Stays,
        has_met_damage: false,
        hides_damage: false,
        finds_stale_table: false,
        reads_snapshot: false,
        has_waited_for_output: false,
    };

    /// Draws how long an operation takes.
    pub(crate) fn latency(&self, work: DiskWork, rng: &mut impl RngExt) -> Duration {
        let max = self.conditions.latency_max[work as usize];
        let steady = match work {
            DiskWork::Log => self.conditions.sync_takes,
            DiskWork::Tables => Duration::ZERO,
            DiskWork::Other => self.conditions.page_takes,
        };
        let stall = 2 * STEP * u32::from(self.aim == Aim::Reached(Injection::Stall));
        max.map_or(HANG_LATENCY, |max| {
            stall + steady + max.mul_f64(rng.random::<f64>().powi(3))
        })
    }

    pub(crate) fn note_reached(&mut self, mechanism: Mechanism) {
        self.hides_damage &= mechanism != Mechanism::DamageReported;
        self.reads_snapshot |= mechanism == Mechanism::SnapshotRead;
        if let Aim::Waiting(aim, injection) = self.aim
            && aim == mechanism
        {
            self.aim = Aim::Reached(injection);
        }
        if let Power::FailsAt(aim, calls) = self.power
            && aim == mechanism
        {
            self.power = Power::FailsIn(calls);
        }
    }

    /// Counts a call that changes the disk. Fails if the disk has no power.
    pub(crate) fn check_power(&mut self) -> io::Result<()> {
        if let Power::FailsIn(calls) = self.power {
            self.power = calls.checked_sub(1).map_or(Power::HasFailed, Power::FailsIn);
        }
        match &mut self.aim {
            Aim::Reached(Injection::PowerFailure(0)) => {
                self.aim = Aim::Injected;
                self.power = Power::HasFailed;
            }
            Aim::Reached(Injection::PowerFailure(calls)) => *calls -= 1,
            _ => {}
        }
        match self.power {
            Power::HasFailed => Err(io::Error::other("the power has failed")),
            _ => Ok(()),
        }
    }

    /// Counts a call that changes the disk. Fails if [`Injection::Error`] is due at this call.
    pub(crate) fn check_injected_error(&mut self) -> io::Result<()> {
        match &mut self.aim {
            Aim::Reached(Injection::Error(0)) => {
                self.aim = Aim::Injected;
                self.has_refused_call = true;
                return Err(io::Error::other("the disk has refused one call"));
            }
            Aim::Reached(Injection::Error(calls)) => *calls -= 1,
            _ => {}
        }
        Ok(())
    }

    /// Fails if the disk refuses this write.
    pub(crate) fn check_write(&mut self, rng: &mut impl RngExt) -> io::Result<()> {
        self.check_injected_error()?;
        match self.conditions.failures > 0.0 && rng.random_bool(self.conditions.failures) {
            true => Err(io::Error::other("the disk has failed")),
            false => Ok(()),
        }
    }

    /// Fails if this read of the tables meets damage.
    pub(crate) fn check_read(&mut self, rng: &mut impl RngExt) -> io::Result<()> {
        let is_cold = std::mem::take(&mut self.reads_snapshot) && self.conditions.has_cold_damage;
        self.check_block(is_cold, rng)
    }

    /// Fails if the read of one row meets damage. With `is_damaged`, the block is certain to be damaged.
    pub(crate) fn check_block(&mut self, is_damaged: bool, rng: &mut impl RngExt) -> io::Result<()> {
        if std::mem::take(&mut self.finds_stale_table) {
            return Err(stale_error(0, "store/tables/0".as_ref()));
        }
        self.read(is_damaged, rng).map_err(|error| {
            self.has_refused_call |= error.raw_os_error().is_some();
            self.has_met_damage |= error.raw_os_error().is_none();
            self.hides_damage = true;
            read_error(0, "store/tables/0".as_ref(), error)
        })
    }

    /// Decides whether one read of the tables fails under the current conditions, and with which error.
    pub(crate) fn read(&self, is_damaged: bool, rng: &mut impl RngExt) -> io::Result<()> {
        if let Some(errno) = self.conditions.read_errno {
            return Err(io::Error::from_raw_os_error(errno));
        }
        if is_damaged || self.conditions.damage > 0.0 && rng.random_bool(self.conditions.damage) {
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(())
    }
}
