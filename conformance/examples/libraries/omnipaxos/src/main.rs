//! The crate `omnipaxos`, unchanged, behind the lines of `specs/your-code/your-node.md`.
//!
//! The library's writes block. So each record is an image of its storage, and outputs wait for the newest
//! one.
//!
//! A decided stop sign ends an instance of the library. Starting the next one, and bringing the store to its
//! members, is left to the application. Here each message names its sender's configuration, and a replica
//! that is behind gets a [`Handover`].
//!
//! The adapter keeps what it has applied. So it hides that the decided index can go back in omnipaxos 0.2.3.

mod disk;

use disk::Disk;
use omnipaxos::storage::{Entry, Snapshot, StorageResult as Result};
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig, util::LogEntry};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::cell::Cell;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

thread_local! {
    /// The library asks the type of the snapshots whether to use them, and not its configuration.
    static USES_SNAPSHOTS: Cell<bool> = const { Cell::new(false) };
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Put {
    id: u64,
    key: String,
    value: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Values(BTreeMap<String, String>);

impl Entry for Put {
    type Snapshot = Values;
}

impl Snapshot<Put> for Values {
    fn create(puts: &[Put]) -> Values {
        Values(puts.iter().cloned().map(|put| (put.key, put.value)).collect())
    }

    fn merge(&mut self, later: Values) {
        self.0.extend(later.0);
    }

    fn use_snapshots() -> bool {
        USES_SNAPSHOTS.get()
    }
}

/// A configuration, and the store as the configurations before it have left it.
#[derive(Default, Serialize, Deserialize)]
struct Handover {
    cluster: ClusterConfig,
    values: Values,
    index: usize,
}

#[derive(Default)]
struct Replica {
    server: ServerConfig,
    base: Handover,
    /// Only a member of the configuration runs the library.
    node: Option<OmniPaxos<Put, Disk>>,
    disk: Disk,
    last_record: Value,
    /// For each unsynced record, the messages and replies that wait for it.
    unsynced: VecDeque<Vec<Value>>,
    proposed: BTreeSet<u64>,
    values: Values,
    /// Counts from the start of the configuration.
    applied: usize,
}

impl Replica {
    fn start(input: &Value) -> Result<Replica> {
        let mut disk = Disk::default();
        let mut base = Handover::default();
        if let Some(record) = input["records"].as_array().and_then(|all| all.last()) {
            disk.load(&record["storage"])?;
            base = Handover::deserialize(&record["base"])?;
        } else if input["joins"] != true {
            let peers = Vec::<u64>::deserialize(&input["peers"])?;
            base.cluster.configuration_id = 1;
            // The library counts its nodes from 1.
            base.cluster.nodes = (1..=peers.len() as u64 + 1).collect();
        }
        USES_SNAPSHOTS.set(input["limits"]["snapshots"] == true);
        let mut replica = Replica::default();
        let server = &mut replica.server;
        server.pid = u64::deserialize(&input["id"])? + 1;
        server.batch_size = usize::deserialize(&input["limits"]["batch_size"]).unwrap_or(1);
        server.buffer_size = 16;
        server.election_tick_timeout = 1;
        server.flush_batch_tick_timeout = 1;
        server.resend_message_tick_timeout = 3;
        replica.enter(base, disk)?;
        replica.last_record = replica.record()?;
        Ok(replica)
    }

    fn enter(&mut self, base: Handover, disk: Disk) -> Result<()> {
        let is_member = base.cluster.nodes.contains(&self.server.pid);
        let cluster = base.cluster.clone();
        let build = || cluster.build_for_server(self.server.clone(), disk.clone());
        self.node = is_member.then(build).transpose()?;
        self.values = base.values.clone();
        self.applied = 0;
        self.base = base;
        self.disk = disk;
        Ok(())
    }

    fn record(&self) -> Result<Value> {
        Ok(json!({"base": self.base, "storage": self.disk.save()?}))
    }

    fn configuration(&self) -> u32 {
        self.base.cluster.configuration_id
    }

    /// The ballot in which the replica leads, as one number.
    fn leads(&self) -> Option<u64> {
        let node = self.node.as_ref()?;
        let ballot = node.get_promise();
        let epoch = 1_000_000 * u64::from(ballot.config_id) + 10 * u64::from(ballot.n) + ballot.pid;
        (node.get_current_leader()? == (self.server.pid, true)).then_some(epoch)
    }

    fn handle(&mut self, input: &Value, outputs: &mut Vec<Value>) -> Result<()> {
        match (input["type"].as_str(), &mut self.node) {
            (Some("message"), _) => self.receive(input, outputs)?,
            (Some("timeout"), Some(node)) => node.tick(),
            // A removed replica may be the only one that knows of the new configuration.
            (Some("timeout"), None) => {
                let members = self.base.cluster.nodes.iter();
                outputs.extend(members.map(|pid| self.envelope(*pid, "Hello", ())));
            }
            (Some("disconnected"), Some(node)) => node.reconnected(u64::deserialize(&input["peer"])? + 1),
            (Some("action"), Some(node)) if input["name"] == "take_over" => node.try_become_leader(),
            (Some("action"), Some(node)) if USES_SNAPSHOTS.get() => node.snapshot(None, true)?,
            (Some("members"), Some(node)) => {
                let members = Vec::<u64>::deserialize(&input["members"])?;
                let mut next = self.base.cluster.clone();
                next.configuration_id += 1;
                next.nodes = members.iter().map(|id| id + 1).collect();
                // The library refuses a second stop sign.
                node.reconfigure(next, None).ok();
            }
            _ => {}
        }
        Ok(())
    }

    fn receive(&mut self, input: &Value, outputs: &mut Vec<Value>) -> Result<()> {
        let sender = u64::deserialize(&input["from"])? + 1;
        let (kind, body, configuration) = <(&str, Value, u32)>::deserialize(&input["message"])?;
        match (configuration.cmp(&self.configuration()), kind, &mut self.node) {
            (Ordering::Less, ..) => outputs.push(self.envelope(sender, "Handover", &self.base)),
            (Ordering::Greater, "Handover", _) => {
                self.enter(Handover::deserialize(body)?, Disk::default())?
            }
            (Ordering::Greater, ..) => outputs.push(self.envelope(sender, "Hello", ())),
            (Ordering::Equal, "Hello" | "Handover", _) | (Ordering::Equal, _, None) => {}
            (Ordering::Equal, _, Some(node)) => node.handle_incoming(Deserialize::deserialize(body)?),
        }
        Ok(())
    }

    fn step(&mut self, input: &Value) -> Result<Value> {
        let mut answer = json!({"seq": input["seq"]});
        if input["type"] == "start" || input["type"] == "timeout" {
            answer["timer"] = json!("tick");
        }
        let mut outputs = Vec::new();
        self.handle(input, &mut outputs)?;
        for request in input["requests"].as_array().into_iter().flatten() {
            outputs.extend(self.request(request)?);
        }
        self.apply(&mut outputs)?;
        self.send(&mut outputs);
        let synced = usize::deserialize(&input["count"]).unwrap_or(0);
        let mut free = Vec::from_iter(self.unsynced.drain(..synced).flatten());
        let record = self.record()?;
        if record != self.last_record {
            answer["records"] = json!([record]);
            self.last_record = record;
            self.unsynced.push_back(Vec::new());
        }
        self.unsynced.back_mut().unwrap_or(&mut free).extend(outputs);
        answer["messages"] = free.extract_if(.., |output| output["id"].is_null()).collect();
        answer["replies"] = json!(free);
        answer["leads"] = json!(self.leads());
        answer["members"] = self.base.cluster.nodes.iter().map(|pid| pid - 1).collect();
        Ok(answer)
    }

    /// The reply, unless the request is a put that the library has taken.
    fn request(&mut self, request: &Value) -> Result<Option<Value>> {
        let id = u64::deserialize(&request["id"])?;
        if request["type"] == "get" {
            let value = request["key"].as_str().and_then(|key| self.values.0.get(key));
            return Ok(Some(
                json!({"id": id, "type": "value", "value": value, "at": self.at()}),
            ));
        }
        self.proposed.insert(id);
        let put = Put::deserialize(request)?;
        let leader = self.leads().and(self.node.as_mut());
        let is_taken = leader.is_some_and(|node| node.append(put).is_ok());
        Ok((!is_taken).then(|| json!({"id": id, "type": "not_leader"})))
    }

    fn at(&self) -> Value {
        json!({"epoch": 0, "index": self.base.index + self.applied})
    }

    fn apply(&mut self, outputs: &mut Vec<Value>) -> Result<()> {
        let Some(node) = &self.node else { return Ok(()) };
        for entry in node.read_decided_suffix(self.applied).into_iter().flatten() {
            match entry {
                LogEntry::Decided(put) => {
                    self.values.0.insert(put.key, put.value);
                    self.applied += 1;
                    if self.proposed.remove(&put.id) {
                        outputs.push(json!({"id": put.id, "type": "written", "at": self.at()}));
                    }
                }
                LogEntry::Snapshotted(prefix) => {
                    self.values = self.base.values.clone();
                    self.values.merge(prefix.snapshot);
                    self.applied = prefix.trimmed_idx;
                }
                LogEntry::StopSign(sign, true) => {
                    self.send(outputs);
                    let next = Handover {
                        cluster: sign.next_config,
                        values: self.values.clone(),
                        index: self.base.index + self.applied,
                    };
                    self.enter(next, Disk::default())?;
                }
                entry => unreachable!("the entry is decided, and nobody trims: {entry:?}"),
            }
        }
        Ok(())
    }

    fn send(&mut self, outputs: &mut Vec<Value>) {
        let Some(node) = &mut self.node else { return };
        let mut messages = Vec::new();
        node.take_outgoing_messages(&mut messages);
        for message in messages {
            let body = json!(message);
            let variant = body.get("BLE").unwrap_or(&body["SequencePaxos"])["msg"].as_object();
            let kind = variant.and_then(|variant| variant.keys().next());
            outputs.push(self.envelope(message.get_receiver(), kind, &body));
        }
    }

    /// Each message begins with the name of its kind, by which the search tells kinds apart.
    fn envelope(&self, pid: u64, kind: impl Serialize, body: impl Serialize) -> Value {
        json!({"to": pid - 1, "message": [kind, body, self.configuration()]})
    }
}

fn main() -> Result<()> {
    let offers = json!({
        "levels": ["quorum"],
        "reads": "stale",
        "links": "connections",
        "timers": {"tick": 1},
        "replicas": [3, 3, 5],
        "membership": true,
        "actions": ["compact", "take_over"],
        "limits": {"snapshots": [false, true], "batch_size": [1, 3]},
    });
    let mut replica = None;
    for line in std::io::stdin().lines() {
        let input: Value = line?.parse()?;
        let starts = input["type"] == "start";
        if starts {
            replica = Some(Replica::start(&input)?);
        }
        let mut answer = replica.as_mut().ok_or("`start` must come first")?.step(&input)?;
        answer["offers"] = json!(starts.then_some(&offers));
        println!("{}", serde_json::to_string(&answer)?);
    }
    Ok(())
}
