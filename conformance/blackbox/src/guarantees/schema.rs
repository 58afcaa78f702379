//! Types that describe the JSON lines of `test --promises`, only to generate `specs/your-node.schema.json`.
//! The suite itself handles the lines as text, so that messages and records pass unchanged. A test checks the
//! input types against lines that the suite really sends.

#![expect(dead_code, reason = "the fields only make the schema")]

use super::answer::Reply;
use super::offers::Offers;
use crate::lines::Request;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

/// A line on the node's stdin under `test --promises`. See your-node.md.
#[derive(Deserialize, JsonSchema)]
pub struct PromisesInput {
    /// The answer repeats it.
    seq: usize,
    #[serde(flatten)]
    event: Event,
}

#[derive(Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Event {
    /// Forget everything, and recover from `records`.
    Start {
        id: u8,
        /// The peers are always those of the initial members, even if the members have changed since.
        peers: Vec<u8>,
        limits: Map<String, Value>,
        /// For all random numbers. Each incarnation of a replica gets another one.
        seed: u32,
        /// True if the replica is not one of the initial members.
        joins: Option<bool>,
        records: Vec<Value>,
    },
    /// A message arrives.
    Message { from: u8, message: Value },
    /// A timer fires.
    Timeout { timer: String },
    /// The oldest `count` unsynced records are on the disk.
    Synced { count: usize },
    /// A batch of clients' requests arrives.
    Requests { requests: Vec<Request> },
    /// Take one of `offers.actions`, or ignore it.
    Action { name: String },
    /// Make these replicas the voters. They are at least two. The replica may make the change, a part of it,
    /// or none, and does not reply. A removed replica keeps running, and may be added again.
    Members { members: Vec<u8> },
    /// The connection to `peer` is lost.
    Disconnected { peer: u8 },
}

/// A line on the node's stdout under `test --promises`. See your-node.md.
#[derive(JsonSchema)]
pub struct PromisesAnswer {
    /// The `seq` of the input.
    seq: usize,
    /// To append to the disk. A crash keeps all records of one answer, or none.
    records: Option<Vec<Value>>,
    messages: Option<Vec<PromisesEnvelope>>,
    replies: Option<Vec<Reply>>,
    /// Starts this timer in place of all that run.
    timer: Option<String>,
    /// The names of timers to start, beside those that run. A timer fires once.
    start_timers: Option<Vec<String>>,
    /// The names of timers to stop.
    stop_timers: Option<Vec<String>>,
    /// The epoch in which the replica leads now.
    leads: Option<u64>,
    /// The voters, as the replica knows them. If members can change, say them in every answer: after a
    /// change, a new write must reach the members that the acknowledging replica names.
    members: Option<Vec<u8>>,
    /// In the answer to `start`.
    offers: Option<Offers>,
}

#[derive(JsonSchema)]
struct PromisesEnvelope {
    /// A replica may send to itself.
    to: u8,
    message: Value,
}
