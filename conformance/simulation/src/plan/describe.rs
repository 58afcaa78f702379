//! A fault in words.

use super::{Fault, FaultKind};
use std::io;

/// Describes a fault in words. `names` returns the name of a machine.
pub fn describe(fault: &Fault, names: impl Fn(usize) -> String) -> String {
    let [machine, other, third] = [fault.machine, fault.other, fault.third].map(names);
    let percent = fault.severity * 100.0;
    let read_error = || io::Error::from_raw_os_error(fault.read_errno());
    match fault.kind {
        FaultKind::Kill => format!("{machine} is killed"),
        FaultKind::PowerFailure => format!("{machine} loses power"),
        FaultKind::Blackout => "all nodes lose power".into(),
        FaultKind::Stop => format!("{machine} is stopped"),
        FaultKind::LostDisk if fault.is_initialized_as_new() => {
            format!("{machine} loses its disk, and is started as a new node")
        }
        FaultKind::LostDisk => format!("{machine} loses its disk, and is rebuilt"),
        FaultKind::OldDisk => format!(
            "{machine} goes back to the disk of this moment at the end; {third} is cut off, and then {other} is paused"
        ),
        FaultKind::FlippedBit => format!("{machine} is down, and a bit of its log changes"),
        FaultKind::FlippedTail => {
            format!("{machine} is down, and a bit of the last write of its log changes")
        }
        FaultKind::SlowDisk => format!("the disk of {machine} is slow for {:?}", fault.disk_work()),
        FaultKind::HungDisk => format!("the disk of {machine} hangs for {:?}", fault.disk_work()),
        FaultKind::DamagedTable => format!("the tables of {machine} have damaged blocks"),
        FaultKind::ColdBlock => {
            format!(
                "{other} is away, and the tables of {machine} have a damaged block that only snapshots read"
            )
        }
        FaultKind::AimedPowerFailure => {
            let (aim, calls) = fault.aim();
            format!(
                "{machine} is away, and then loses power {calls} disk calls after this: {}",
                aim.name()
            )
        }
        FaultKind::BlockedOutput => format!("the output of {machine} blocks"),
        FaultKind::CutFromPeers => format!("{machine} is cut off from its peers"),
        FaultKind::WrongClock if fault.severity < 0.5 => format!("the clock of {machine} is a day behind"),
        FaultKind::WrongClock => format!("the clock of {machine} is a day ahead"),
        FaultKind::FailingDisk => {
            format!("the disk of {machine} refuses some writes, and then its power fails")
        }
        FaultKind::FullDisk => format!("the disk of {machine} is full, or nearly so"),
        FaultKind::Pause => format!("{machine} is paused"),
        FaultKind::ClockDrift => format!("the clock of {machine} is {:.0} % fast", percent / 10.0),
        FaultKind::ClockJump => format!("the clock of {machine} jumps ahead"),
        FaultKind::CutLink => format!("nothing gets from {machine} to {other}"),
        FaultKind::Isolation => format!("{machine} is cut off"),
        FaultKind::PacketLoss => format!("{:.0} % of the packets are lost", percent / 5.0),
        FaultKind::LateConnection => format!("some connections of {machine} stall"),
        FaultKind::LostSegment => {
            format!("{machine} is down, and loses a segment of its log, or a part of one")
        }
        FaultKind::LostQuorum => format!("{other} and {third} are killed"),
        FaultKind::UnreadableTable => format!("the reads of the tables of {machine} fail: {}", read_error()),
        FaultKind::ReadErrors => format!("the reads of the tables of all nodes fail: {}", read_error()),
        FaultKind::CrawlingSyncs => format!("each sync of {machine} takes {:?}", fault.sync_latency()),
        FaultKind::OnlySends => format!("nobody can connect to {machine}"),
        FaultKind::OnlyReceives => format!("{machine} can connect to nobody"),
        FaultKind::DeadConnections if fault.variant() == 0 => {
            format!("the connections that {machine} has opened die without a word")
        }
        FaultKind::DeadConnections => "all open connections die without a word".into(),
        FaultKind::ConnectionReset => format!("some connections of {machine} are reset"),
        FaultKind::DiskError => {
            format!("the disk of {machine} has refused one call, and then its power fails")
        }
        FaultKind::SlowNetwork => "packets are slow".into(),
        FaultKind::LeadershipTransfer => "an operator lets another node lead".into(),
        FaultKind::Move => {
            let undone = if fault.undo_delay().is_some() {
                ", and undoes that"
            } else {
                ""
            };
            format!(
                "an operator moves p{} from {machine} to {other}{undone}",
                fault.third
            )
        }
        FaultKind::InvalidMessage => "a node gets a message that no peer sends".into(),
    }
}
