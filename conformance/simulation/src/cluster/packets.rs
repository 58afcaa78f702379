//! What the faults of the network do to a packet.

use crate::plan::{Fault, FaultKind};
use katakv_machines::Fate;
use rand::RngExt;
use rand::rngs::StdRng;
use std::net::IpAddr;
use std::time::Duration;

/// The longest time that slow packets take.
const SLOW_PACKET_DELAY_MAX: Duration = Duration::from_millis(300);
/// The largest share of packets that `PacketLoss` drops.
const LOSS_RATE_MAX: f64 = 0.2;
/// The largest share of packets at which a connection stalls.
const STALL_RATE_MAX: f64 = 0.3;

pub(crate) fn machine_number(address: IpAddr) -> usize {
    match address {
        IpAddr::V4(address) => usize::from(address.octets()[3]) - 1,
        IpAddr::V6(_) => unreachable!("the network has no such address"),
    }
}

/// What becomes of a packet on a connection that the machine `server` has accepted.
pub(crate) fn fate(
    active: &[&Fault],
    nodes: usize,
    from: usize,
    to: usize,
    server: usize,
    rng: &mut StdRng,
) -> Fate {
    let mut takes = Duration::ZERO;
    for fault in active {
        let is_lost = match fault.kind {
            FaultKind::CutLink => (fault.machine, fault.other) == (from, to),
            FaultKind::CutFromPeers => from.max(to) < nodes && [from, to].contains(&fault.machine),
            FaultKind::OnlySends => server == fault.machine,
            FaultKind::OnlyReceives => server != fault.machine && [from, to].contains(&fault.machine),
            FaultKind::PacketLoss => rng.random_bool(fault.severity * LOSS_RATE_MAX),
            FaultKind::SlowNetwork => {
                takes += SLOW_PACKET_DELAY_MAX.mul_f64(fault.severity * rng.random::<f64>());
                false
            }
            FaultKind::LateConnection => {
                if fault.machine == from && rng.random_bool(fault.severity * STALL_RATE_MAX) {
                    let share = rng.random();
                    let until = fault.ends;
                    return Fate::Stalls { share, until };
                }
                false
            }
            FaultKind::ConnectionReset if fault.machine == from && rng.random_bool(fault.severity) => {
                return Fate::Resets;
            }
            _ => fault.isolates(from) || fault.isolates(to),
        };
        if is_lost && from != to {
            return Fate::Lost;
        }
    }
    Fate::Arrives(takes)
}
