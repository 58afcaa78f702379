//! The stages of the exact mode. A node that implements only the first stages passes those, so a mistake
//! fails the stage that its rule belongs to. To that end, a stage ignores the outputs of later stages, and
//! ends a case before a step that needs one of them.

use katakv_core::{EntryId, Input, Log, Message, Role, Timer};
use katakv_model_actors::{MemNode, Scope, scopes};
use katakv_model_trace::Trace;

/// A part of the protocol. Each builds on those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Stage {
    /// 1. Nothing is acknowledged before it is on as many disks as its level says
    #[value(alias = "1")]
    DurableWrites,
    /// 2. Replication and its window
    #[value(alias = "2")]
    Replication,
    /// 3. Failure detection and election
    #[value(alias = "3")]
    Election,
    /// 4. Writes after a failover
    #[value(alias = "4")]
    Failover,
    /// 5. Session reads, and the refusal on which a client falls back to another replica
    #[value(alias = "5")]
    ReadYourWrites,
}

/// Which paths of a scope are taken.
#[derive(Clone, Copy)]
pub(crate) enum Paths {
    EveryEdge,
    /// This many random walks, the same in each run.
    Walks(u64),
    /// Like `Walks`, but the walks are long, and their writes go to several keys.
    LongWalks(u64),
}

/// The bounds that every scope gets. A search normally skips the messages that the protocol ignores, but a
/// faulty node may not ignore them. A node has no disk besides its records, so a crash loses its store.
const COMMON_BOUNDS: &str = "drop_dead_messages=false,skip_no_op_deliveries=false,stores=[lost]";

/// The default bounds of a scope for random walks.
const WALK_BOUNDS: &str =
    "writes=6,batches=[1,2,3],levels=[leader,quorum,all],window=2,crashes=3,heartbeats=6";

/// The additional bounds for long walks. Epochs and indexes reach two digits, and a replica leads more than
/// once.
const LONG_WALK_BOUNDS: &str = "epochs=16,writes=8,crashes=6,heartbeats=30";

impl Stage {
    /// All stages, in the order in which a node passes them.
    pub const ALL: [Stage; 5] = [
        Stage::DurableWrites,
        Stage::Replication,
        Stage::Election,
        Stage::Failover,
        Stage::ReadYourWrites,
    ];

    /// The stage's name on the command line.
    pub fn name(self) -> &'static str {
        [
            "durable-writes",
            "replication",
            "election",
            "failover",
            "read-your-writes",
        ][self as usize]
    }

    #[rustfmt::skip]
    fn bounds(self) -> &'static [(Paths, &'static str)] {
        use Paths::{EveryEdge, LongWalks, Walks};
        match self {
            Stage::DurableWrites => &[
                (EveryEdge, "start=leading,writes=1,levels=[leader,quorum,all],crashes=1"),
                (EveryEdge, "start=leading,writes=2,batches=[1,2],levels=[leader,quorum,all],window=2,network=ordered,leader_acks_max=1"),
                (Walks(300), "start=leading,epochs=2,leader_acks_max=2,heartbeats=0"),
            ],
            Stage::Replication => &[
                (EveryEdge, "start=leading,writes=1,heartbeats=1,crashes=1"),
                (EveryEdge, "start=leading,writes=3,batches=[1,3],window=2,append_entries_max=1,network=ordered,disks=immediate"),
                (EveryEdge, "start=leading,writes=2,window=2,disks=immediate"),
                (EveryEdge, "start=leading,writes=2,levels=[quorum,all],uncommitted_max=1"),
                (Walks(200), "start=leading,writes=8"),
                (Walks(100), "start=leading,window=3,append_entries_max=1,uncommitted_max=3"),
            ],
            Stage::Election => &[
                (EveryEdge, "crashes=1"),
                (EveryEdge, "network=duplicating,disks=immediate"),
                (EveryEdge, "start=leading,epochs=2,pre_vote=true,pre_votes=3,disks=immediate"),
                (EveryEdge, "start=leading,quorum_heartbeats=2,heartbeats=3,network=ordered"),
                (Walks(100), "start=leading,quorum_heartbeats=2,heartbeats=12,crashes=0"),
                (Walks(200), "epochs=4,writes=3"),
                (Walks(300), "start=leading,epochs=3,writes=2,disks=immediate,crashes=0,heartbeats=0"),
                (Walks(200), "start=leading,epochs=4,writes=3,pre_vote=true,pre_votes=12,quorum_heartbeats=2"),
            ],
            Stage::Failover => &[
                (EveryEdge, "start=leading,epochs=2,writes=1,levels=[leader]"),
                (Walks(300), "start=leading,epochs=5,append_entries_max=1"),
                (Walks(200), "epochs=6,push_commit=true"),
                (Walks(100), "start=leading,epochs=4,network=duplicating,quorum_heartbeats=3"),
                (LongWalks(40), "start=leading"),
                (LongWalks(40), "start=leading,disks=immediate,network=ordered,crashes=0"),
            ],
            Stage::ReadYourWrites => &[
                (EveryEdge, "start=leading,writes=1,levels=[leader],push_commit=true,crashes=1"),
                (EveryEdge, "start=leading,epochs=2,writes=2,batches=[2],levels=[leader],disks=immediate"),
                (Walks(300), "start=leading,epochs=3,levels=[leader],push_commit=true"),
                (LongWalks(30), "start=leading,push_commit=true,network=ordered"),
            ],
        }
    }

    pub(crate) fn scopes(self) -> impl Iterator<Item = (Paths, Scope)> {
        self.bounds().iter().map(|&(paths, bounds)| {
            let [of_walks, of_long_walks] = match paths {
                Paths::EveryEdge => ["", ""],
                Paths::Walks(_) => [WALK_BOUNDS, ""],
                Paths::LongWalks(_) => [WALK_BOUNDS, LONG_WALK_BOUNDS],
            };
            let scope = [COMMON_BOUNDS, of_walks, of_long_walks, bounds]
                .into_iter()
                .try_fold(Scope::BASE, scopes::with);
            (paths, scope.expect("the bounds go together"))
        })
    }

    /// A stored path that is too long for the stage's small scopes, and too rare for its walks.
    pub(crate) fn trace(self) -> Option<Trace> {
        let text = match self {
            Stage::DurableWrites => include_str!("../traces/restarted-leader.trace"),
            Stage::ReadYourWrites => include_str!("../traces/truncated-while-unsynced.trace"),
            Stage::Failover => include_str!("../traces/elected-again.trace"),
            _ => return None,
        };
        Some(Trace::from_text(text).expect("it is a path of the model"))
    }

    /// The kinds of outputs that this stage compares.
    pub(crate) fn compared_output_kinds(self) -> &'static [&'static str] {
        const KINDS: &[&str] = &[
            "append",
            "rejected",
            "appended",
            "reply",
            "timer",
            "confirm",
            "confirmed",
            "pre_vote",
            "pre_voted",
            "request_vote",
            "vote",
        ];
        match self {
            Stage::DurableWrites => &["appended", "reply"],
            Stage::Replication => &KINDS[..4],
            // How a new leader replicates belongs to the next stage.
            Stage::Election => &KINDS[3..],
            Stage::Failover | Stage::ReadYourWrites => KINDS,
        }
    }

    /// The first stage whose rules are enough for `input` at `node`.
    pub(crate) fn needed_for(node: &MemNode, input: &Input) -> Stage {
        let message = match input {
            Input::Receive { message, .. } => message,
            Input::Timeout(Timer::Election) => return Stage::Election,
            Input::Timeout(Timer::Heartbeat) => return Stage::Replication,
            _ => return Stage::DurableWrites,
        };
        match message {
            _ if message.epoch() < node.epoch() => Stage::Election,
            Message::Append {
                epoch, prev, entries, ..
            } => {
                let conflicts =
                    |id: &EntryId| node.log().epoch_at(id.index).is_some_and(|own| own != id.epoch);
                let follows = matches!(node.role(), Role::Follower { .. });
                if entries.iter().map(|entry| &entry.id).chain([prev]).any(conflicts) {
                    Stage::Failover
                } else if follows && *prev == node.log().last() && !entries.is_empty() {
                    // This includes an append from a later leader, which shows what a restarted leader has
                    // kept.
                    Stage::DurableWrites
                } else if *epoch == node.epoch() {
                    Stage::Replication
                } else {
                    Stage::Election
                }
            }
            Message::Appended { .. } => Stage::DurableWrites,
            Message::Rejected { .. } => Stage::Replication,
            _ => Stage::Election,
        }
    }
}
