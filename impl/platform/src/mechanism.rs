//! The mechanisms that a server uses only now and then. A simulation counts them, reports those that it never
//! reaches, and aims faults at some.

macro_rules! mechanisms {
    ($($mechanism:ident: $name:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Mechanism { $($mechanism,)* }

        impl Mechanism {
            pub const ALL: &[Mechanism] = &[$(Mechanism::$mechanism),*];

            pub fn name(self) -> &'static str {
                match self {
                    $(Mechanism::$mechanism => $name,)*
                }
            }
        }
    };
}

mechanisms! {
    DirectWrites: "the log is written past the page cache",
    Seal: "the log seals its last group",
    Rotation: "the log begins a segment",
    Purge: "the log removes a segment",
    LogRepair: "a start repairs the end of the log",
    TornTail: "a torn tail is cut",
    Checkpoint: "a checkpoint",
    Flush: "the store begins a flush",
    VoteRequested: "a replica is asked for its vote",
    CatchUp: "a follower receives entries that are already committed",
    Rollback: "a replica rolls writes back",
    SnapshotRead: "a part of a snapshot is read for a peer",
    SnapshotStaged: "a part of a snapshot is written",
    SnapshotInstalled: "a snapshot is installed",
    WriteRefused: "a write waits for the store",
    EntriesDropped: "a follower drops entries for its store",
    ApplyWaits: "applying waits for the store",
    DiskFull: "a write is refused for lack of space",
    SpaceReclaimed: "deleted keys give their space back",
    DamageReported: "a node reports a damaged table, and goes on",
    Balanced: "the balancer transfers a leadership",
    HandedOver: "a sick leader transfers a leadership",
    SteppedDown: "a leader steps down because its log hangs",
    ReadSentAway: "a replica that may be behind refuses a read",
    Forwarded: "a replica forwards a request to its leader",
    ClockOutvoted: "a wrong clock is outvoted",
    TimeoutStretched: "a timeout waits for slow disks or links",
    TakenUp: "a partition comes to a node",
    ReplicaRemoved: "a dismissed replica removes its data",
    OutputWaits: "a recording waits in memory for its file",
}

impl Mechanism {
    /// Tells this thread's platform that the mechanism is used now.
    pub fn reached(self) {
        super::current().reached(self);
    }
}
