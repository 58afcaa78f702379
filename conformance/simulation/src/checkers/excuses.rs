//! What the faults of a run excuse. Each fault excuses one replica, or the clocks, for a limited time.
//!
//! While a clock is wrong or a leader is held up, a key may expire early or late. That is a documented limit
//! of TTLs.
//!
//! A replica that was removed, or has lost its disk, has lost its quarantine too. That is allowed, because a
//! write at level `leader` is on only one disk.

use super::service;
use crate::plan::{Fault, FaultKind};
use katakv_client::client::{NodeId, Partition};
use std::time::Duration;

/// How long a fault may still have effects after its end, while packets are resent and clocks are compared
/// again.
const FAULT_AFTEREFFECTS_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub struct Excuses<'a> {
    /// The largest difference between two correct clocks, of nodes or of the history.
    pub drift: Duration,
    /// The longest time that a healthy leader needs to remove a key that is due.
    pub late: Duration,
    /// The faults that end.
    pub faults: &'a [Fault],
    /// The time from which the `faults` have no more effect, and the faults that never end.
    pub lasting: Option<(Duration, &'a [Fault])>,
}

impl Excuses<'_> {
    /// The largest error of the time between `from` and `to`. Several clocks may be wrong together, and the
    /// time in a log stays ahead until the clocks have caught up. One clock that stays wrong excuses nothing.
    pub(super) fn clock_drift_max(&self, from: Duration, to: Duration) -> Duration {
        let error = |fault: &Fault| {
            let ahead = fault.clock_ahead(fault.ends);
            (fault.begins <= to && from <= fault.ends + ahead + FAULT_AFTEREFFECTS_MAX).then_some(ahead)
        };
        self.drift + self.faults.iter().filter_map(error).sum::<Duration>()
    }

    /// The longest time for which a leader can be held up between `from` and `to`.
    pub(super) fn leader_delay_max(&self, from: Duration, to: Duration) -> Duration {
        let lasting = self.lasting.map_or(&[][..], |(_, faults)| faults);
        let ending = self.faults.iter().map(|fault| (fault, fault.ends - fault.begins));
        let outages = ending.chain(lasting.iter().map(|fault| (fault, service::FAULT_DELAY_MAX)));
        let felt =
            outages.filter(|(fault, _)| fault.begins <= to && from <= fault.ends + FAULT_AFTEREFFECTS_MAX);
        self.late + felt.map(|(_, outage)| outage).sum::<Duration>()
    }

    /// Whether the replica of `partition` on `node` may have been removed from its group, at any time.
    pub(super) fn may_have_left(&self, node: NodeId, partition: Partition) -> bool {
        let lasting = self.lasting.map_or(&[][..], |(_, faults)| faults);
        let mut moves = self
            .faults
            .iter()
            .chain(lasting)
            .filter(|fault| fault.kind == FaultKind::Move);
        let node = usize::from(node.0);
        moves.any(|fault| {
            let leaves = fault.machine == node || fault.other == node && fault.undo_delay().is_some();
            fault.third == usize::from(partition.0) && leaves
        })
    }

    /// Whether `node` may have lost what it had on its disk at `time`.
    pub(super) fn may_have_lost_data(&self, node: NodeId, time: Duration) -> bool {
        let mut losses = self.faults.iter().filter(|fault| fault.kind.loses_data());
        losses.any(|fault| fault.machine == usize::from(node.0) && time <= fault.ends)
    }
}
