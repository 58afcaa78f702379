//! The lines between the suite and a node. `specs/your-node.schema.json` is made from these types.
//!
//! They are not the protocol's own types: those have parts that are outside the suite, and may grow.

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::fmt;

macro_rules! json_types {
    ($($item:item)*) => {$(
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(rename_all = "snake_case")]
        $item
    )*};
}

json_types! {
    /// A line on the node's stdin.
    pub struct Input {
        /// The answer repeats it.
        pub seq: usize,
        #[serde(flatten)]
        pub event: Event,
    }

    #[serde(tag = "type")]
    pub enum Event {
        /// Forget everything, and recover from `records`.
        Start { id: u8, peers: [u8; 2], limits: Limits, records: Vec<Value> },
        /// A peer's message arrives.
        Message { from: u8, message: Message },
        /// The timer fires.
        Timeout { timer: Timer },
        /// The oldest `count` unsynced records are on the disk.
        Synced { count: usize },
        /// A batch of clients' requests arrives.
        Requests { requests: Vec<Request> },
    }

    /// A line on the node's stdout: all that follows from one input.
    /// The suite ignores unknown keys. An empty list may be null or missing, and `1.0` is an integer.
    #[derive(Default)]
    pub struct Answer {
        /// That of the input.
        pub seq: usize,
        /// To append to the disk. The suite does not look into them.
        pub records: Option<Vec<Value>>,
        pub messages: Option<Vec<Envelope>>,
        pub replies: Option<Vec<Reply>>,
        /// Starts this timer in place of the one that runs.
        pub timer: Option<Timer>,
    }

    pub struct Limits {
        /// Appends with entries in flight to one follower.
        pub window: u32,
        /// Entries in one append.
        pub append_entries_max: u32,
        /// Entries that a leader has not applied.
        pub uncommitted_max: u32,
        /// Entries beyond the commit index that are acknowledged at level `leader`.
        pub leader_acks_max: u32,
        /// Whether a replica asks before it campaigns.
        pub pre_vote: bool,
        /// Unanswered heartbeats after which a leader steps down; 0 for never.
        pub quorum_heartbeats: u32,
    }

    #[derive(Copy)]
    pub enum Timer { Election, Heartbeat }

    #[derive(Copy)]
    pub enum Level { Leader, Quorum, All }

    /// Epoch 0 and index 0 stand for the empty log.
    #[derive(Copy)]
    pub struct EntryId { pub epoch: u64, pub index: u64 }

    pub struct Entry {
        pub epoch: u64,
        pub index: u64,
        /// Null in a barrier.
        pub put: Option<Put>,
    }

    pub struct Put { pub key: String, pub value: String }

    pub struct Envelope { pub to: u8, pub message: Message }

    /// The exact mode tests neither lost disks nor linearizable reads. So `append` has no field `durable`,
    /// and `confirm` and `confirmed` have no field `round`. The suite ignores these fields in answers.
    #[serde(tag = "type")]
    pub enum Message {
        Append {
            epoch: u64,
            prev: EntryId,
            #[serde(default, deserialize_with = "or_empty")]
            #[cfg_attr(test, schemars(with = "Option<Vec<Entry>>"))]
            entries: Vec<Entry>,
            commit: u64,
        },
        Appended { epoch: u64, matched: u64 },
        Rejected { epoch: u64, prev: u64, hint: EntryId },
        Confirm { epoch: u64 },
        Confirmed { epoch: u64 },
        PreVote { epoch: u64, last: EntryId },
        PreVoted { epoch: u64 },
        RequestVote { epoch: u64, last: EntryId },
        Vote { epoch: u64 },
        /// A node may answer with this in place of `vote`. `last` is that of the request. The suite never sends it.
        VoteFor { epoch: u64, last: EntryId },
    }

    #[serde(tag = "type")]
    pub enum Request {
        Put { id: u64, key: String, value: String, level: Level },
        /// A read by a session that has seen this entry.
        Get { id: u64, key: String, seen: EntryId },
    }

    /// `id` is that of the request. A `put` gets `written`, `unknown`, `not_leader`, `not_serving` or `busy`.
    /// A `get` is answered at once, with `value`, `not_caught_up` or `lost`. A missing value, or an unknown
    /// leader, is null.
    #[serde(tag = "type")]
    pub enum Reply {
        Written { id: u64, at: EntryId, copies: u8 },
        Unknown { id: u64, at: EntryId },
        NotLeader { id: u64, leader: Option<u8> },
        NotServing { id: u64 },
        Busy { id: u64 },
        Value { id: u64, value: Option<String>, at: EntryId },
        NotCaughtUp { id: u64 },
        Lost { id: u64, epoch: u64, first: u64, last: u64 },
    }

    /// One part of an answer that can be observed.
    #[serde(untagged)]
    pub enum Output {
        Message(Envelope),
        Reply(Reply),
        Timer { timer: Timer },
    }
}

/// Deserializes null as an empty list, because some languages write an empty list that way.
fn or_empty<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Entry>, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}

pub fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("all keys are strings")
}

impl Level {
    pub const ALL: [Level; 3] = [Level::Leader, Level::Quorum, Level::All];

    pub fn name(self) -> &'static str {
        ["leader", "quorum", "all"][self as usize]
    }

    /// How many disks have a write when it is acknowledged at this level.
    pub fn disks(self) -> usize {
        self as usize + 1
    }
}

impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "e{}:{}", self.epoch, self.index)
    }
}

impl Answer {
    pub fn outputs(self) -> impl Iterator<Item = Output> {
        let messages = self.messages.into_iter().flatten().map(Output::Message);
        let replies = self.replies.into_iter().flatten().map(Output::Reply);
        messages
            .chain(replies)
            .chain(self.timer.map(|timer| Output::Timer { timer }))
    }
}

impl Output {
    /// The output's kind: `reply`, `timer`, or a message's `type`.
    pub fn kind(&self) -> &'static str {
        match self {
            Output::Message(Envelope { message, .. }) => match message {
                Message::Append { .. } => "append",
                Message::Appended { .. } => "appended",
                Message::Rejected { .. } => "rejected",
                Message::Confirm { .. } => "confirm",
                Message::Confirmed { .. } => "confirmed",
                Message::PreVote { .. } => "pre_vote",
                Message::PreVoted { .. } => "pre_voted",
                Message::RequestVote { .. } => "request_vote",
                Message::Vote { .. } | Message::VoteFor { .. } => "vote",
            },
            Output::Reply(_) => "reply",
            Output::Timer { .. } => "timer",
        }
    }
}
