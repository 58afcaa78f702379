//! The kinds of faults, and what each does to a machine.

use clap::ValueEnum;
use katakv_core::{NodeId, REPLICAS};
use katakv_platform::{DiskWork, Mechanism};
use katakv_policy::faults::{FaultClass, survives};
use std::fmt;
use std::ops::Range;
use std::time::Duration;

/// Each can be switched off by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum FaultKind {
    /// A process is killed.
    Kill,
    /// A machine loses power, and with it what was not synced.
    PowerFailure,
    /// All nodes lose power at once.
    Blackout,
    /// A node is stopped in good order.
    Stop,
    /// A node loses its disk, and is rebuilt or started as a new one.
    LostDisk,
    /// A node's disk goes back to what it held earlier.
    OldDisk,
    /// A bit changes in a node's log.
    FlippedBit,
    SlowDisk,
    /// A disk refuses some writes and syncs. In the end its machine loses power.
    FailingDisk,
    FullDisk,
    /// A process stands still, and does not notice.
    Pause,
    /// A clock is fast, until it is set right.
    ClockDrift,
    /// A clock jumps ahead, and later back.
    ClockJump,
    /// Packets from one machine to another are lost.
    CutLink,
    /// All packets from and to a machine are lost.
    Isolation,
    /// Some packets are lost, everywhere.
    PacketLoss,
    /// Packets take long, everywhere.
    SlowNetwork,
    /// An operator lets another node lead a partition.
    LeadershipTransfer,
    /// A node gets a message in the name of a peer that no peer sends.
    InvalidMessage,
    /// A bit changes in the last write of a node's log, where it looks like a torn tail.
    FlippedTail,
    /// The log, the tables or the whole disk take nothing any more. In the end the machine loses power.
    HungDisk,
    /// Some reads of the tables meet a wrong checksum.
    DamagedTable,
    /// A node is away, and then loses power between two disk calls of catching up.
    AimedPowerFailure,
    /// A node and its peers do not reach each other. Clients do.
    CutFromPeers,
    /// A clock is a day ahead or behind. Only as a fault that stays.
    WrongClock,
    /// The file of a node's recording takes nothing any more. Only as a fault that stays.
    BlockedOutput,
    /// A node is away, and another one meets a wrong checksum only where it reads a snapshot for it.
    ColdBlock,
    /// An operator moves a replica to another node, and may undo that. Only with more than three nodes.
    Move,
    /// Some connections of a node stall at any byte, while its other ones go on. The rest arrives when the fault ends.
    LateConnection,
    /// A disk refuses one call. Soon afterwards its machine loses power.
    DiskError,
    /// Connections on which a node sends are reset, and lose the bytes that are under way.
    ConnectionReset,
    /// A segment of a node's log is removed, is cut short, or loses its header.
    LostSegment,
    /// Two nodes are down for longer than a client waits.
    LostQuorum,
    /// Every read of a node's tables fails, although no byte is wrong.
    UnreadableTable,
    /// For a moment, every read of the tables fails on all nodes.
    ReadErrors,
    /// Each sync of a node's log takes long, and then succeeds.
    CrawlingSyncs,
    /// A firewall drops the connections to a node. The node's own connections work.
    OnlySends,
    /// A firewall drops the connections that a node opens. Those to the node work.
    OnlyReceives,
    /// A firewall forgets the connections that one node has opened, or all, and drops their packets without a word. New ones work.
    DeadConnections,
}

/// A fault of one run.
#[derive(Clone, Debug)]
pub struct Fault {
    /// The fault's number in the run.
    pub number: usize,
    pub kind: FaultKind,
    pub begins: Duration,
    pub ends: Duration,
    pub machine: usize,
    /// A second machine, for faults that involve two. `third` is a third one. For a move, `other` is the node
    /// of the joining replica, and `third` is the partition.
    pub other: usize,
    pub third: usize,
    /// How severe the fault is, from 0 to 1.
    pub severity: f64,
}

/// For how long a restarted node may need all others to find out what it has forgotten: three of the longest election
/// timeouts, and some time to connect.
const ROLLBACK_CHECK_TIME: Duration = Duration::from_secs(5);
/// Stands for any node other than the one whose disk goes back.
const ANY_OTHER_NODE: NodeId = NodeId(u8::MAX);
/// How long one peer delays its answer to the rollback check.
const LATE_ANSWER_DELAY: Duration = Duration::from_millis(400);
/// A disk stops this long before the power fails, so that it has unfinished writes.
const DISK_STOP_LEAD_TIME: Duration = Duration::from_millis(40);
/// How long a node runs at the end of an aimed fault. It has been away for at least as long before that.
pub(super) const AIMED_RUN_TIME: Duration = Duration::from_millis(1500);
/// The mechanisms after which the power may fail, within `AIMED_CALLS` disk calls.
const AIMED_MECHANISMS: [Mechanism; 5] = [
    Mechanism::Purge,
    Mechanism::LogRepair,
    Mechanism::SnapshotStaged,
    Mechanism::SnapshotInstalled,
    Mechanism::Checkpoint,
];
const AIMED_CALLS: usize = 16;
/// Errors of a read on Linux: EUCLEAN, EIO, EINVAL, EBADMSG, EIO, ENOENT, ETIMEDOUT, ENOMEM and EMFILE.
const READ_ERRNOS: [i32; 9] = [117, 5, 22, 74, 5, 2, 110, 12, 24];

impl FaultKind {
    /// The kinds that no seed draws, because they need the aim and the timing of an outage.
    pub(super) const ONLY_IN_OUTAGES: [FaultKind; 4] = [
        FaultKind::DiskError,
        FaultKind::ConnectionReset,
        FaultKind::LostSegment,
        FaultKind::LostQuorum,
    ];

    /// Further kinds that no seed draws. Only [an outage that lasts](crate::outage::Outage::timeouts) checks
    /// them.
    pub(crate) const ONLY_IN_LASTING_OUTAGES: [FaultKind; 6] = [
        FaultKind::UnreadableTable,
        FaultKind::ReadErrors,
        FaultKind::CrawlingSyncs,
        FaultKind::OnlySends,
        FaultKind::OnlyReceives,
        FaultKind::DeadConnections,
    ];

    pub fn name(self) -> String {
        let value = self.to_possible_value().expect("every kind has a name");
        value.get_name().to_owned()
    }

    /// Whether this kind of fault happens only to nodes.
    pub(crate) fn hits_only_nodes(self) -> bool {
        !matches!(
            self,
            FaultKind::Kill
                | FaultKind::Pause
                | FaultKind::CutLink
                | FaultKind::Isolation
                | FaultKind::PacketLoss
                | FaultKind::SlowNetwork
        )
    }

    /// Whether the cluster must serve for as long as one node has this fault.
    pub fn is_masked(self) -> bool {
        super::lasting::KINDS.contains(&self)
            || matches!(
                self,
                FaultKind::PowerFailure | FaultKind::Stop | FaultKind::LostDisk
            )
            || FaultKind::ONLY_IN_LASTING_OUTAGES.contains(&self) && self != FaultKind::ReadErrors
    }

    /// Whether this is a disk fault that can be a lasting one.
    pub(crate) fn is_lasting_disk_fault(self) -> bool {
        self.fails_reads()
            || self.slows_disk()
            || matches!(self, FaultKind::FailingDisk | FaultKind::FullDisk)
    }

    /// Whether the fault makes writes or syncs take long.
    pub(crate) fn slows_disk(self) -> bool {
        matches!(
            self,
            FaultKind::CrawlingSyncs | FaultKind::HungDisk | FaultKind::SlowDisk
        )
    }

    /// Whether the fault makes reads of the tables fail.
    pub fn fails_reads(self) -> bool {
        matches!(
            self,
            FaultKind::DamagedTable | FaultKind::UnreadableTable | FaultKind::ReadErrors
        )
    }

    /// Whether the fault hits single disk calls or packets, so that its effect depends on the very moment.
    pub fn is_momentary(self) -> bool {
        matches!(
            self,
            FaultKind::AimedPowerFailure | FaultKind::DiskError | FaultKind::ConnectionReset
        )
    }

    /// Whether a node loses what it had synced. The specification promises to survive that once, until the
    /// node is rebuilt.
    pub fn loses_data(self) -> bool {
        matches!(
            self,
            FaultKind::LostDisk
                | FaultKind::OldDisk
                | FaultKind::FlippedBit
                | FaultKind::FlippedTail
                | FaultKind::LostSegment
        )
    }

    /// Whether a node may lose what it had synced, and cannot see that by itself.
    pub fn may_roll_back_disk(self) -> bool {
        matches!(self, FaultKind::OldDisk | FaultKind::FlippedTail)
    }
}

impl Fault {
    /// The mildest fault of this kind, for a script on three nodes.
    pub fn new(kind: FaultKind, machine: usize, during: Range<Duration>) -> Fault {
        Fault {
            number: 0,
            kind,
            begins: during.start,
            ends: during.end,
            machine,
            other: (machine + 1) % REPLICAS,
            third: (machine + 2) % REPLICAS,
            severity: 0.0,
        }
    }

    /// The time span in which the node's peers must keep running, because they alone know what the node has
    /// forgotten.
    pub(super) fn peers_needed_span(&self) -> Option<(Duration, Duration)> {
        self.kind
            .may_roll_back_disk()
            .then(|| (self.begins, self.ends + ROLLBACK_CHECK_TIME))
    }

    /// The classes of this fault in the fault model, each with its node and its time span. A lost disk counts
    /// for ever, because the end of its rebuild is not known in advance.
    fn classes(&self) -> Vec<(NodeId, FaultClass, Range<Duration>)> {
        let own = NodeId(self.machine as u8);
        let during = self.begins..self.ends;
        // These kinds affect only their own machine. The others may hold up any node.
        let is_alone = matches!(
            self.kind,
            FaultKind::Kill | FaultKind::PowerFailure | FaultKind::Stop
        );
        let mut all = vec![match is_alone {
            true => (own, FaultClass::Restart, during),
            false => (ANY_OTHER_NODE, FaultClass::Silence, during),
        }];
        all.extend(
            self.peers_needed_span()
                .map(|(from, until)| (own, FaultClass::OldDisk, from..until)),
        );
        all.extend((self.kind.loses_data()).then_some((own, FaultClass::LostDisk, self.ends..Duration::MAX)));
        all
    }

    /// Whether the store promises to survive both this fault and `other` in one run.
    ///
    /// A run whose faults are drawn ahead lets only one node lose data, because nobody knows beforehand when
    /// a rebuild ends. The bootstrap and operations runs lose several disks.
    pub(super) fn is_compatible_with(&self, other: &Fault) -> bool {
        let others = other.classes();
        self.classes().into_iter().all(|(node, one, during)| {
            let mut meanwhile = others
                .iter()
                .filter(|(.., then)| then.start < during.end && during.start < then.end);
            meanwhile.all(|(other_node, other, _)| survives((node, one), (*other_node, *other)))
        })
    }

    /// Whether the fault keeps the process of `machine` from running.
    pub fn keeps_down(&self, machine: usize, is_node: bool, now: Duration) -> bool {
        match self.kind {
            FaultKind::AimedPowerFailure => self.machine == machine && now + AIMED_RUN_TIME < self.ends,
            FaultKind::ColdBlock => self.other == machine && now + AIMED_RUN_TIME < self.ends,
            FaultKind::Blackout => is_node,
            FaultKind::LostQuorum => [self.other, self.third].contains(&machine),
            FaultKind::Kill
            | FaultKind::PowerFailure
            | FaultKind::Stop
            | FaultKind::LostDisk
            | FaultKind::LostSegment
            | FaultKind::FlippedTail
            | FaultKind::FlippedBit => self.machine == machine,
            _ => false,
        }
    }

    /// Whether the operator runs `init` on a lost disk, and not `rebuild`.
    pub fn is_initialized_as_new(&self) -> bool {
        self.draw(100) % 2 == 1
    }

    /// After how long the operator undoes a move, if at all.
    pub fn undo_delay(&self) -> Option<Duration> {
        (self.severity < 0.25).then(|| Duration::from_secs(1).mul_f64(self.severity))
    }

    /// The mechanism after which an aimed power failure comes, and the number of disk calls in between.
    pub fn aim(&self) -> (Mechanism, u32) {
        let drawn = self.draw(AIMED_MECHANISMS.len() * AIMED_CALLS);
        (
            AIMED_MECHANISMS[drawn % AIMED_MECHANISMS.len()],
            (drawn / AIMED_MECHANISMS.len()) as u32,
        )
    }

    /// The kinds of disk work that the fault slows down or hangs.
    pub fn disk_work(&self) -> &'static [DiskWork] {
        match self.variant() {
            0 => &[DiskWork::Log],
            1 => &[DiskWork::Tables],
            _ => &[DiskWork::Log, DiskWork::Tables, DiskWork::Other],
        }
    }

    /// The error with which reads fail.
    pub fn read_errno(&self) -> i32 {
        READ_ERRNOS[self.draw(300) % READ_ERRNOS.len()]
    }

    /// How long a slow disk takes at most for one sync.
    pub fn latency_max(&self) -> Duration {
        Duration::from_millis(500).mul_f64(self.severity)
    }

    /// How long a crawling sync takes. The longer time counts as hanging, and the shorter one as slow.
    pub fn sync_latency(&self) -> Duration {
        match self.kind {
            FaultKind::CrawlingSyncs if self.variant() == 1 => Duration::from_millis(300),
            FaultKind::CrawlingSyncs => Duration::from_millis(1500),
            _ => Duration::ZERO,
        }
    }

    /// Whether the fault may change the disk or the clock of `machine`.
    pub fn affects_machine(&self, machine: usize) -> bool {
        self.machine == machine || self.kind == FaultKind::ReadErrors
    }

    /// One of three forms of the fault, by the last digits of its severity.
    pub fn variant(&self) -> usize {
        self.draw(300) % 3
    }

    fn draw(&self, count: usize) -> usize {
        ((self.severity * count as f64) as usize).min(count - 1)
    }

    pub fn is_active(&self, now: Duration) -> bool {
        (self.begins..self.ends).contains(&now)
    }

    /// Whether the fault pauses the process of `machine`.
    pub fn pauses(&self, machine: usize, now: Duration) -> bool {
        match self.kind {
            FaultKind::Pause => self.machine == machine && self.is_active(now),
            // Pause the only peer that knows what the node has forgotten.
            FaultKind::OldDisk => {
                self.other == machine && (self.ends..self.ends + LATE_ANSWER_DELAY).contains(&now)
            }
            _ => false,
        }
    }

    /// Whether the fault, while it is active, drops all packets from and to `machine`.
    pub fn isolates(&self, machine: usize) -> bool {
        match self.kind {
            FaultKind::Isolation => self.machine == machine,
            // Isolate the third node, so that commits depend on what the faulty node will forget.
            FaultKind::OldDisk => self.third == machine,
            _ => false,
        }
    }

    /// Whether the disk of `machine` stops, because the power is about to fail.
    pub fn stops_disk(&self, machine: usize, now: Duration) -> bool {
        let fails = match self.kind {
            FaultKind::PowerFailure if self.machine == machine => self.begins,
            FaultKind::Blackout => self.begins,
            FaultKind::FailingDisk if self.machine == machine => self.ends,
            _ => return false,
        };
        now < fails && fails <= now + DISK_STOP_LEAD_TIME
    }

    /// How far the fault has set its machine's clock ahead at `now`.
    pub fn clock_ahead(&self, now: Duration) -> Duration {
        match self.kind {
            FaultKind::ClockDrift => now.saturating_sub(self.begins).mul_f64(self.severity / 10.0),
            FaultKind::ClockJump => Duration::from_secs(2).mul_f64(self.severity),
            _ => Duration::ZERO,
        }
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name())
    }
}
