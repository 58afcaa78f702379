//! The simulated network and disk of the current incarnation: one run of a replica, from a start to a crash.

use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use tokio::sync::oneshot;

#[derive(Default)]
pub(crate) struct Host {
    seed: u64,
    /// The number of calls to each peer.
    calls: BTreeMap<u64, u64>,
    /// The calls that wait for a reply, by id.
    pub pending: BTreeMap<String, oneshot::Sender<Value>>,
    /// For each unsynced record, what to do once it is durable.
    pub unsynced: VecDeque<Box<dyn FnOnce()>>,
    pub outputs: Outputs,
}

#[derive(Default, Serialize)]
pub(crate) struct Outputs {
    records: Vec<Value>,
    messages: Vec<Value>,
    pub replies: Vec<Value>,
}

thread_local!(static HOST: RefCell<Option<Host>> = const { RefCell::new(None) });

pub(crate) fn reset(seed: u64) {
    HOST.set(Some(Host {
        seed,
        ..Host::default()
    }));
}

pub(crate) fn with<T>(action: impl FnOnce(&mut Host) -> T) -> T {
    let advice = "the kit works only on the thread of `run`: replace `spawn_blocking` and threads by tasks";
    HOST.with_borrow_mut(|host| action(host.as_mut().expect(advice)))
}

/// Appends a record and returns at once. Calls `when_durable` after the record's sync.
pub fn write(record: impl Serialize, when_durable: impl FnOnce() + 'static) {
    with(|host| {
        host.outputs.records.push(json!(record));
        host.unsynced.push_back(Box::new(when_durable));
    });
}

/// Appends a record, and waits until it is durable.
pub async fn sync(record: impl Serialize) {
    let (notify, durable) = oneshot::channel();
    write(record, move || _ = notify.send(()));
    _ = durable.await;
}

/// Sends a message that expects no reply.
pub fn send(to: u64, kind: &str, body: impl Serialize) {
    transmit(to, json!({"type": kind, "body": body}));
}

/// Sends a request, and returns the result of the peer's `serve`, or `None` after the timeout.
pub async fn call<T: DeserializeOwned>(
    to: u64,
    kind: &str,
    body: impl Serialize,
    timeout: Duration,
) -> Option<T> {
    let (notify, reply) = oneshot::channel();
    let id = with(|host| {
        let count = host.calls.entry(to).or_default();
        *count += 1;
        // Each incarnation has its own seed, so a late reply to a call from before a crash cannot match this
        // id.
        let id = format!("{}.{to}.{count}", host.seed);
        host.pending.insert(id.clone(), notify);
        id
    });
    transmit(to, json!({"type": kind, "call": id, "body": body}));
    let reply = tokio::time::timeout(timeout, reply).await.ok()?;
    Some(crate::parse(&reply.ok()?))
}

pub(crate) fn transmit(to: u64, message: Value) {
    with(|host| host.outputs.messages.push(json!({"to": to, "message": message})));
}
