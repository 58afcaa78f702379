//! Lasting faults, as in the liveness mode of TigerBeetle's simulator: one node is faulty until the run ends,
//! and all other machines are healthy. The healthy nodes are a majority of every partition, so the cluster
//! has to serve.

use super::{Fault, FaultKind};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use std::time::Duration;

/// How long the faults stay.
pub(super) const PHASE_DURATION: Duration = Duration::from_secs(10);
/// The faults begin within this time after the start of the phase.
const ONSET_WINDOW: Duration = Duration::from_secs(3);

/// The kinds of faults that can last.
pub(super) const KINDS: [FaultKind; 11] = [
    FaultKind::HungDisk,
    FaultKind::SlowDisk,
    FaultKind::FailingDisk,
    FaultKind::DamagedTable,
    FaultKind::FullDisk,
    FaultKind::WrongClock,
    FaultKind::CutLink,
    FaultKind::CutFromPeers,
    FaultKind::Isolation,
    FaultKind::Pause,
    FaultKind::Kill,
];

/// Draws one to three faults of one node, in a phase that begins at `begins`. The node's output may block
/// too.
pub(super) fn draw(rng: &mut StdRng, nodes: usize, begins: Duration) -> Vec<Fault> {
    let mut machines: Vec<usize> = (0..nodes).collect();
    machines.shuffle(rng);
    let count = *[1, 1, 1, 2, 2, 3].choose(rng).expect("there are some");
    let kinds: Vec<FaultKind> = KINDS.sample(rng, count).copied().collect();
    let fault = |kind| {
        let [mut machine, mut other] = [machines[0], machines[1]];
        if kind == FaultKind::CutLink && rng.random() {
            (machine, other) = (other, machine);
        }
        Fault {
            number: 0,
            kind,
            begins: begins + ONSET_WINDOW.mul_f64(rng.random()),
            ends: begins + PHASE_DURATION,
            machine,
            other,
            third: machines[2],
            severity: rng.random(),
        }
    };
    let mut faults: Vec<Fault> = kinds.into_iter().map(fault).collect();
    if rng.random_ratio(1, 4) {
        faults.push(Fault {
            kind: FaultKind::BlockedOutput,
            begins,
            machine: machines[0],
            ..faults[0].clone()
        });
    }
    faults
}
