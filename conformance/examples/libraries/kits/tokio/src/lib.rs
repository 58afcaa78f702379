//! Runs a tokio library under `katakv-conformance test --promises`. The manual is
//! `specs/your-code/your-node.md#async-and-threaded-libraries`.
//!
//! An adapter implements [`Node`], connects the library's transport to [`call`] or [`send`] and its storage
//! to [`sync`] or [`write()`], and calls [`run`]. Each incarnation has a single-threaded runtime with a
//! paused clock. After each input from the suite, the kit waits until all tasks are idle, and then answers
//! with what they have produced. A crash drops the runtime.
//!
//! # Repeatable results
//!
//! - The library's randomness must depend only on the `seed` of the start. `rand::rng` cannot be seeded. So
//!   pass a seeded generator, or configure a range of one election timeout, as the adapter of openraft 0.9
//!   does.
//! - Sort a `HashSet` or `HashMap` before it is sent or stored. If the library's order of iteration decides
//!   more than the order of calls to different peers, `[patch]` the library with a fixed hasher.
//! - `spawn_blocking` is outside the kit's control.
//!
//! # Pitfalls
//!
//! - After a panic, `./adapter < finding.stdin` prints the whole trace.
//! - The suite may deliver a request twice, unless the node offers `"links": "unordered"`.
//! - If a library allows several leaders in a term, as openraft does, report term and id as one number.

mod host;
mod incarnation;
#[cfg(test)]
mod tests;

pub use host::{call, send, sync, write};

use incarnation::Incarnation;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

/// One incarnation of a replica, from a start to a crash. Each async method runs in a task of its own, and
/// may wait for ever.
#[expect(async_fn_in_trait, reason = "the futures stay on one thread")]
pub trait Node: Sized + 'static {
    /// How far the clock advances when the suite fires the replica's only timer. Any other input takes 1 ms.
    const TICK: Duration = Duration::from_secs(10);

    /// Declares the features that the suite may test, as a JSON object such as `{"membership": true}`. Its
    /// keys override the kit's defaults, which are quorum writes and linearizable reads.
    fn offers() -> Value;

    /// Recovers the replica's state from `start.records`, and starts the library.
    async fn start(start: Start) -> Self;

    /// Handles a peer's [`call`] or [`send`]. `None` sends no reply.
    async fn serve(&self, from: u64, kind: &str, body: Value) -> Option<Value>;

    /// Writes a key, and returns its log position once it is committed. `None` reports a failure, after which
    /// the write may or may not take effect.
    async fn put(&self, key: String, value: String) -> Option<Position>;

    /// Returns the key's value and the position of the last applied entry. `None` refuses the read.
    async fn get(&self, key: String) -> Option<(Option<String>, Position)>;

    /// Handles an optional input, such as a membership change. The suite sends one only if `offers` has
    /// declared that feature.
    async fn command(&self, _command: Command) {}

    /// The epoch in which the replica leads now.
    fn leads(&self) -> Option<u64>;

    /// The voters that the replica knows, if the node offers membership changes.
    fn members(&self) -> Option<BTreeSet<u64>> {
        None
    }
}

/// What a replica is given when it starts or restarts.
#[derive(Debug, Deserialize)]
#[non_exhaustive]
pub struct Start {
    pub id: u64,
    /// The other initial members.
    pub peers: BTreeSet<u64>,
    /// Whether the replica joins an existing cluster. False for the initial members.
    #[serde(default)]
    pub joins: bool,
    pub seed: u64,
    /// The settings that the suite has chosen for this run, by name. Those that the node declares in `offers`
    /// are missing at the very first start, since the suite has not read the offers yet.
    pub limits: Value,
    /// The durable records of earlier incarnations, oldest first.
    pub records: Vec<Value>,
}

/// An optional input. The suite sends it only to a node whose `offers` declare the matching feature:
/// `actions`, `membership`, or `"links": "connections"`.
#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Command {
    Action { name: String },
    Members { members: BTreeSet<u64> },
    Disconnected { peer: u64 },
}

/// The term and the index of a log entry. The default is the position before the first entry.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Position {
    pub epoch: u64,
    pub index: u64,
}

impl Position {
    pub fn new(epoch: u64, index: u64) -> Position {
        Position { epoch, index }
    }
}

/// Parses a record or the body of a message. Panics if the value has another type.
#[track_caller]
pub fn parse<T: DeserializeOwned>(value: &Value) -> T {
    match T::deserialize(value) {
        Ok(parsed) => parsed,
        Err(error) => panic!("cannot parse {value}: {error}"),
    }
}

/// Speaks the suite's protocol on stdin and stdout, until stdin ends. Call it outside any runtime.
pub fn run<N: Node>() -> std::io::Result<()> {
    // tokio catches the panic of a task, but the suite must see the node exit.
    std::panic::set_hook(Box::new(|panic| {
        eprintln!("{}", panic.to_string().replace('\n', " "));
        std::process::exit(101);
    }));
    let mut current = None;
    for line in std::io::stdin().lines() {
        let input: Value = line?.parse()?;
        if input["type"] == "start" {
            // The old tasks' destructors must run before the new incarnation gets its disk.
            drop(current.take());
            current = Some(Incarnation::<N>::start(Start::deserialize(&input)?)?);
        }
        let Some(incarnation) = &current else {
            return Err(std::io::Error::other("the first input must be `start`"));
        };
        println!("{}", serde_json::to_string(&incarnation.step(&input))?);
    }
    Ok(())
}
