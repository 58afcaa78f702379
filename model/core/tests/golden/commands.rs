//! The commands of the scripts.

use super::arguments::{Asked, Clock, Id, Lags, Level, Name, Part};
use super::forged::Forged;

/// A command. Nodes are `n0`, `n1`, `n2`; entries are `e1:2`.
#[derive(goldenscript::Command)]
pub enum Command {
    /// Begins with new replicas that have these limits.
    Limits {
        #[arg(key, optional)]
        window: Option<u32>,
        /// Entries in one append.
        #[arg(key, optional)]
        entries: Option<u32>,
        #[arg(key, optional)]
        uncommitted: Option<u32>,
        #[arg(key, optional)]
        push_commit: Option<bool>,
        /// Linearizable reads that may wait.
        #[arg(key, optional)]
        reads: Option<u32>,
        /// Writes that are acknowledged at level leader and not committed.
        #[arg(key, optional)]
        leader_acks: Option<u32>,
        #[arg(key, optional)]
        pre_vote: Option<bool>,
        #[arg(key, optional)]
        quorum_heartbeats: Option<u32>,
        #[arg(key, optional)]
        transfer_heartbeats: Option<u32>,
        /// Clients in the client table.
        #[arg(key, optional)]
        clients: Option<u32>,
        /// Keys that one entry expires.
        #[arg(key, optional)]
        expired: Option<u32>,
        /// For how many election timeouts a restarted replica waits for what it had promised.
        #[arg(key, optional)]
        recall: Option<u32>,
    },

    /// A timer fires: `timeout n0 election`.
    Timeout(Name, Clock),

    /// Syncs the oldest records, or all of them: `sync n0 count=1`.
    Sync {
        at: Name,
        #[arg(key, optional)]
        count: Option<u32>,
    },

    /// Delivers the messages that are in the network now, except the `skip` oldest ones.
    Deliver {
        #[arg(key, optional)]
        from: Option<Name>,
        #[arg(key, optional)]
        to: Option<Name>,
        #[arg(key, optional)]
        skip: Option<usize>,
        #[arg(key, optional)]
        count: Option<usize>,
    },

    /// Loses messages.
    Drop {
        #[arg(key, optional)]
        from: Option<Name>,
        #[arg(key, optional)]
        to: Option<Name>,
        #[arg(key, optional)]
        skip: Option<usize>,
        #[arg(key, optional)]
        count: Option<usize>,
    },

    /// Duplicates messages.
    Duplicate {
        #[arg(key, optional)]
        from: Option<Name>,
        #[arg(key, optional)]
        to: Option<Name>,
        #[arg(key, optional)]
        skip: Option<usize>,
        #[arg(key, optional)]
        count: Option<usize>,
    },

    /// Shows the messages in the network.
    Network,

    /// Delivers a message that no replica has sent. It is written as messages are shown.
    Forge {
        #[arg(key)]
        from: Name,
        #[arg(key)]
        to: Name,
        message: Forged,
    },

    /// From now on, all messages from and to these nodes are lost.
    Isolate(Vec<Name>),

    /// Ends the isolation.
    Heal,

    /// Writes as one batch: `put n0 a=1 b=2 level=all`; with a TTL: `put n0 a=1 ttl=50 now=1000`.
    Put {
        at: Name,
        #[arg(key, optional)]
        level: Level,
        #[arg(key, optional)]
        ttl: Option<u64>,
        #[arg(key, optional)]
        now: u64,
        pairs: Vec<(String, String)>,
    },

    /// Deletes keys as one batch.
    Delete {
        at: Name,
        keys: Vec<String>,
        #[arg(key, optional)]
        level: Level,
    },

    /// A session read: `get n2 a seen="e1:2"`.
    Get {
        at: Name,
        key: String,
        #[arg(key, optional)]
        seen: Option<Id>,
    },

    /// A transaction: `transact n0 "a is e1:2" "b is absent" "put a=1" "delete b"`.
    Transact {
        at: Name,
        #[arg(key, optional)]
        level: Level,
        parts: Vec<Part>,
    },

    /// A client registers.
    Register(Name),

    /// An idempotent write: `idempotent n0 "put a=1" of="e1:2" seq=1 done=0`. Its parts are those of
    /// `transact`.
    Idempotent {
        at: Name,
        #[arg(key)]
        of: Id,
        #[arg(key)]
        seq: u64,
        #[arg(key, optional)]
        done: u64,
        #[arg(key, optional)]
        level: Level,
        parts: Vec<Part>,
    },

    /// The fates of entries: `fate n2 "e1:2" "e1:3"`.
    Fate(Name, Vec<Id>),

    /// A linearizable read: `read n0 a`.
    Read { at: Name, key: String },

    /// Several requests as one input: `batch n0 "put a=1" "get a" "delete a level=all"`.
    Batch(Name, Vec<Asked>),

    /// Crashes and restarts a replica. The `keep` oldest records in flight survive. With `store=lags`, the
    /// store goes back to what its own disk has.
    Crash {
        at: Name,
        #[arg(key, optional)]
        keep: usize,
        #[arg(key, optional)]
        store: Option<Lags>,
    },

    /// Crashes a replica, and restarts it from an earlier state of its disk: `restore n1 without=2` takes away
    /// the last two synced records.
    Restore {
        at: Name,
        #[arg(key)]
        without: usize,
    },

    /// A connection between a replica and its peer is new: `connect n2 to=n0`.
    Connect {
        at: Name,
        #[arg(key)]
        to: Name,
    },

    /// A replica loses its disk, and restarts with an empty one as a learner: `lose n1 rebuild_id=1`.
    Lose {
        at: Name,
        #[arg(key)]
        rebuild_id: u64,
    },

    /// The log may drop everything that is applied, or what is up to an index: `compact n0 to=3`.
    Compact {
        at: Name,
        #[arg(key, optional)]
        to: Option<u64>,
    },

    /// Transfers the leadership: `transfer n0 to=n1`, or to the follower that has most of the log.
    Transfer {
        at: Name,
        #[arg(key, optional)]
        to: Option<Name>,
    },

    /// Lets the replicas take part in moves, and starts so many empty learners: `newcomers 1` is n3.
    Newcomers(u8),

    /// A replica is told to begin as an empty learner.
    Join(Name),

    /// A replica gets a random number for its rebuild ids: `seed n2 70`.
    Seed(Name, u64),

    /// All replicas are told that a vote may name a log.
    NameVotes,

    /// A replica is told that its cluster has begun without its disk.
    Begun(Name),
    /// A replica is told that its directory is a bootstrap member.
    Founder(Name),
    /// A replica asks another node whether it is still a member: `ask n2 n3`.
    Ask(Name, Name),
    /// A leader sends heartbeats that do not count as missed.
    Uncounted(Name),

    /// Asks a leader for a move: `move n0 from=n2 to=n3`.
    Move {
        at: Name,
        #[arg(key)]
        from: Name,
        #[arg(key)]
        to: Name,
    },

    /// Asks a leader to undo its move.
    Undo(Name),

    /// Asks a leader to keep a note of so many bytes: `note n0 5`.
    Note(Name, usize),

    /// Sends heartbeats and settles, until the leader's move is finished.
    Finish(Name),

    /// A replica's store can no longer read any key: `damage n0`.
    Damage(Name),

    /// A leader finds that its disk hangs: `step_down n0`.
    StepDown(Name),

    /// The clock of a node shows a time: `clock n0 1050`.
    Clock { at: Name, now: u64 },

    /// Shows which requests would wait for an expiry if they arrived at a time: `arrive n0 1050 "get a"`.
    Arrive(Name, u64, Vec<Asked>),

    /// How many copies of the entry at an index a leader can vouch for, if the isolated replicas are out of touch.
    Copies(Name, u64),

    /// The replica after a crash now, for each prefix of its records that may survive.
    Survivors(Name),

    /// The states of all replicas, or of those named.
    Status(#[arg(optional, many)] Vec<Name>),

    /// A whole election. The leader's barrier is in flight after it.
    Elect(Name),

    /// Syncs and delivers until nothing is left to do.
    Settle,
}
