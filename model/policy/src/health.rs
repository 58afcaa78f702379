//! Whether a node is healthy enough to lead and to answer reads.
//!
//! A node that has died is replaced by an election. A node that is *sick* still sends heartbeats, so nobody
//! replaces it (Huang et al. 2017, *Gray Failure*). So each node examines itself five times a second, and
//! tells its peers. A sick node gives its leaderships to a fit one, gets none back, and sends readers away.
//! It still votes and acknowledges as well as it can.
//!
//! A disk is only sick *in comparison* with those of the peers. If all are slow, another leader would be no faster.
//! Safety depends on none of this: a leader may step down at any moment.
//!
//! The comparison can be outdated, because a peer reports its last eight writes for up to 30 s. If all disks
//! of an idle cluster become slow, the first node that writes often counts as sick until its peers have
//! written too. That costs one transfer for each of its partitions.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A fault that keeps a node from leading. The variants are ordered from worst to mildest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum HealthFault {
    /// A write or sync of the node's log does not return.
    LogHangs,
    /// The node's store accepts no changes.
    StoreHangs,
    /// The node's disk has less free space than the reserve.
    DiskIsFull,
    /// The node's log writes take many times as long as those of its peers.
    LogIsSlow,
}

impl HealthFault {
    /// All faults, the worst first.
    pub const ALL: &[HealthFault] = &[
        HealthFault::LogHangs,
        HealthFault::StoreHangs,
        HealthFault::DiskIsFull,
        HealthFault::LogIsSlow,
    ];

    /// The fault's name in metrics and in JSON.
    pub fn name(self) -> &'static str {
        match self {
            HealthFault::LogHangs => "log_hangs",
            HealthFault::StoreHangs => "store_hangs",
            HealthFault::DiskIsFull => "disk_is_full",
            HealthFault::LogIsSlow => "log_is_slow",
        }
    }

    /// Two counts of consecutive examinations: how many with a symptom begin the fault, and how many without
    /// one end it. A single slow write may only mean that the whole process was paused.
    fn begin_and_end_thresholds(self) -> (u32, u32) {
        match self {
            HealthFault::LogHangs | HealthFault::StoreHangs => (2, 25),
            HealthFault::LogIsSlow => (5, 25),
            HealthFault::DiskIsFull => (1, 1),
        }
    }
}

impl fmt::Display for HealthFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            HealthFault::LogHangs => "its log hangs",
            HealthFault::StoreHangs => "its store hangs",
            HealthFault::DiskIsFull => "its disk is nearly full",
            HealthFault::LogIsSlow => "its log is much slower than those of its peers",
        })
    }
}

/// How long the writes of a log or a store take, in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteTimes {
    /// How long the write in progress has taken so far.
    pub waiting_us: u64,
    /// The longest write of the last seconds, the one in progress included.
    pub longest_us: u64,
    /// The times of a fast and of a slow write among the last few, if there were enough writes.
    pub typical_us: Option<(u64, u64)>,
}

/// A node's measurements of its own disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vitals {
    /// How long the syncs of the log take.
    pub log: WriteTimes,
    /// How long the flushes of the store take.
    pub store: WriteTimes,
    /// Whether so many changes wait for the store that writes are refused.
    pub store_is_full: bool,
    /// Whether the disk has little free space.
    pub disk_is_low: bool,
}

/// A write of the log counts as hanging after this time.
const LOG_HANGS_US: u64 = 800_000;
/// A write of the store counts as hanging after this time if the store is full, so that clients wait.
/// Otherwise [`STORE_HANGS_US`] applies.
const FULL_STORE_HANGS_US: u64 = 1_200_000;
const STORE_HANGS_US: u64 = 10_000_000;
/// A write counts as hanging only if it also takes this many times as long as the peers' longest writes.
const HANG_TO_PEERS_RATIO: u64 = 4;
/// A log is slow if even its fast writes take this long, and [`SLOW_TO_PEERS_RATIO`] times as long as the
/// peers' slow writes.
const SLOW_LOG_WRITE_US: u64 = 4_000;
const SLOW_TO_PEERS_RATIO: u64 = 8;

impl Vitals {
    /// The fault that this node shows at this moment, in comparison with the `peers` that answer.
    pub fn symptom(&self, peers: &[Vitals]) -> Option<HealthFault> {
        let hangs = |of: fn(&Vitals) -> WriteTimes, after_us: u64| {
            let others_us = upper_median(peers.iter().map(|peer| of(peer).longest_us)).unwrap_or(0);
            of(self).waiting_us >= after_us.max(others_us.saturating_mul(HANG_TO_PEERS_RATIO))
        };
        let is_slow = || {
            let slow_us = |peer: &Vitals| Some(peer.log.typical_us?.1);
            let others_us = upper_median(peers.iter().filter_map(slow_us))?;
            Some(
                self.log.typical_us?.0
                    >= SLOW_LOG_WRITE_US.max(others_us.saturating_mul(SLOW_TO_PEERS_RATIO)),
            )
        };
        let store_hangs_us = match self.store_is_full {
            true => FULL_STORE_HANGS_US,
            false => STORE_HANGS_US,
        };
        match () {
            () if hangs(|vitals| vitals.log, LOG_HANGS_US) => Some(HealthFault::LogHangs),
            () if hangs(|vitals| vitals.store, store_hangs_us) => Some(HealthFault::StoreHangs),
            () if self.disk_is_low => Some(HealthFault::DiskIsFull),
            () if is_slow() == Some(true) => Some(HealthFault::LogIsSlow),
            () => None,
        }
    }
}

/// The median of `values`. Of an even number of values, it is the larger of the two in the middle.
fn upper_median(values: impl Iterator<Item = u64>) -> Option<u64> {
    let mut values: Vec<u64> = values.collect();
    values.sort_unstable();
    values.get(values.len() / 2).copied()
}

/// Reports a health fault only when symptoms last, and clears it only when they stay away. So a node does not
/// flap between sick and fit.
#[derive(Clone, Copy, Debug, Default)]
pub struct Diagnosis {
    /// Why the node counts as sick, if it does.
    pub fault: Option<HealthFault>,
    /// The result of the last examination. `times` counts the consecutive examinations with a symptom, or
    /// without one.
    pub symptom: Option<HealthFault>,
    times: u32,
}

impl Diagnosis {
    /// Adds the result of an examination.
    pub fn add(&mut self, symptom: Option<HealthFault>) {
        self.times = match symptom.is_some() == self.symptom.is_some() {
            true => self.times.saturating_add(1),
            false => 1,
        };
        self.symptom = symptom;
        match (symptom, self.fault) {
            (Some(symptom), _) if self.times >= symptom.begin_and_end_thresholds().0 => {
                self.fault = Some(symptom)
            }
            (None, Some(fault)) if self.times >= fault.begin_and_end_thresholds().1 => self.fault = None,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each write of the log takes `typical_ms`, and the present one has taken `waiting_ms`.
    fn log(typical_ms: u64, waiting_ms: u64) -> Vitals {
        Vitals {
            log: times(typical_ms, waiting_ms),
            ..Vitals::default()
        }
    }

    fn times(typical_ms: u64, waiting_ms: u64) -> WriteTimes {
        WriteTimes {
            waiting_us: waiting_ms * 1000,
            longest_us: typical_ms.max(waiting_ms) * 1000,
            typical_us: Some((typical_ms * 1000, typical_ms * 1000)),
        }
    }

    #[test]
    fn a_log_is_sick_only_if_most_others_are_much_faster() {
        let (fast, slow) = (log(1, 0), log(100, 0));
        for (own, peers, symptom) in [
            (log(1, 799), &[fast, fast][..], None),
            (log(1, 800), &[fast, fast], Some(HealthFault::LogHangs)),
            (log(1, 800), &[], Some(HealthFault::LogHangs)),
            (log(1, 1999), &[fast, log(1, 500)], None),
            (log(1, 2000), &[fast, log(1, 500)], Some(HealthFault::LogHangs)),
            (log(8, 0), &[fast, fast], Some(HealthFault::LogIsSlow)),
            (log(7, 0), &[fast, fast], None),
            (log(3, 0), &[log(0, 0), log(0, 0)], None),
            (log(4, 0), &[log(0, 0), log(0, 0)], Some(HealthFault::LogIsSlow)),
            (slow, &[fast, slow], None),
            (slow, &[slow, fast, fast, fast], Some(HealthFault::LogIsSlow)),
            (slow, &[Vitals::default()], None),
            (slow, &[], None),
        ] {
            assert_eq!(own.symptom(peers), symptom, "{own:?} among {peers:?}");
        }
    }

    #[test]
    fn a_store_hangs_sooner_if_clients_wait_for_it() {
        let store = |waiting_ms, store_is_full| Vitals {
            store: times(1, waiting_ms),
            store_is_full,
            ..Vitals::default()
        };
        let hangs = |own: Vitals, peer| own.symptom(&[peer]) == Some(HealthFault::StoreHangs);
        let idle = store(0, false);
        assert!(hangs(store(1200, true), idle) && !hangs(store(1199, true), idle));
        assert!(hangs(store(10_000, false), idle) && !hangs(store(9999, false), idle));
        assert!(!hangs(store(3000, true), store(1000, false)), "all are busy");
    }

    #[test]
    fn a_full_disk_needs_no_comparison() {
        let full = Vitals {
            disk_is_low: true,
            ..Vitals::default()
        };
        assert_eq!(full.symptom(&[full, full]), Some(HealthFault::DiskIsFull));
    }

    #[test]
    fn a_health_fault_begins_and_ends_after_several_examinations() {
        for (fault, begins, ends) in [
            (HealthFault::LogHangs, 2, 25),
            (HealthFault::LogIsSlow, 5, 25),
            (HealthFault::DiskIsFull, 1, 1),
        ] {
            let mut diagnosis = Diagnosis::default();
            (0..100).for_each(|_| diagnosis.add(None));
            let mut changes_after = |symptom| {
                (1..100).find(|_| {
                    diagnosis.add(symptom);
                    diagnosis.fault == symptom
                })
            };
            assert_eq!(changes_after(Some(fault)), Some(begins));
            assert_eq!(changes_after(None), Some(ends));
        }
    }

    #[test]
    fn each_health_fault_has_its_own_name_and_text() {
        let names = HealthFault::ALL.iter().map(|fault| fault.name());
        assert!(names.eq(["log_hangs", "store_hangs", "disk_is_full", "log_is_slow"]));
        assert_eq!(HealthFault::StoreHangs.to_string(), "its store hangs");
    }
}
