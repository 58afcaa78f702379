//! The faults of a `W` seed: one node after the other fails, so that tokens span many epochs.

use super::{FIRST_FAULT_AFTER, Fault, FaultKind};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::time::Duration;

const COUNT: usize = 9;
const FAILOVER_INTERVAL: Duration = Duration::from_millis(1500);
/// How long after the last fault every request must succeed.
const RECOVERY_TIME_MAX: Duration = Duration::from_secs(3);
/// The kinds of faults to draw from. A leader that is cut off still acknowledges writes at level `leader`,
/// which are then lost.
const KINDS: [FaultKind; 4] = [
    FaultKind::CutFromPeers,
    FaultKind::CutFromPeers,
    FaultKind::Kill,
    FaultKind::Stop,
];

/// The faults, and the time at which the cluster must have recovered from them.
pub(super) fn draw(rng: &mut StdRng, nodes: usize) -> (Vec<Fault>, Duration) {
    let begins = |number: usize| FIRST_FAULT_AFTER + FAILOVER_INTERVAL * number as u32;
    let faults = (0..COUNT).map(|number| Fault {
        number,
        kind: *KINDS.choose(rng).expect("there are kinds"),
        begins: begins(number),
        ends: begins(number) + FAILOVER_INTERVAL.mul_f64(rng.random_range(0.4..0.8)),
        machine: number % nodes,
        other: (number + 1) % nodes,
        third: (number + 2) % nodes,
        severity: rng.random(),
    });
    (faults.collect(), begins(COUNT) + RECOVERY_TIME_MAX)
}
