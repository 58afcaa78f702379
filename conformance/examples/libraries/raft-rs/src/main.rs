//! TiKV's crate `raft`, unchanged, behind the lines of `specs/promises.md`.
//!
//! Each `Ready` that must be synced is one record. The library goes on before that sync, as it does in TiKV.

use protobuf::ProtobufEnum;
use raft::prelude::{Config, Entry, HardState, Message, MessageType, RawNode};
use raft::{StateRole, storage::MemStorage};
use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};

/// The election timeout, in heartbeats. The suite decides when a timer fires, so the library gets no range to
/// draw from.
const ELECTION_TICKS: usize = 4;

fn number(value: &Value) -> u64 {
    value.as_u64().expect("a number")
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn entries_to_json(entries: &[Entry]) -> Value {
    let to_json = |entry: &Entry| json!([entry.term, entry.index, String::from_utf8_lossy(&entry.data)]);
    entries.iter().map(to_json).collect()
}

fn entries_from_json(entries: &Value) -> Vec<Entry> {
    let from_json = |entry: &Value| Entry {
        term: number(&entry[0]),
        index: number(&entry[1]),
        data: entry[2].as_str().expect("a text").to_owned().into(),
        ..Entry::default()
    };
    items(entries).iter().map(from_json).collect()
}

/// The library counts its nodes from 1. Fields that are 0 are left out, which keeps the pictures short.
fn envelope(message: &Message) -> Value {
    let mut fields = json!({
        "type": format!("{:?}", message.msg_type),
        "term": message.term,
        "log_term": message.log_term,
        "index": message.index,
        "entries": entries_to_json(&message.entries),
        "commit": message.commit,
        "commit_term": message.commit_term,
        "reject": u64::from(message.reject),
        "reject_hint": message.reject_hint,
    });
    let object = fields.as_object_mut().expect("an object");
    object.retain(|_, value| *value != 0 && *value != json!([]));
    json!({"to": message.to - 1, "message": fields})
}

fn message(from: u64, to: u64, fields: &Value) -> Message {
    let field = |name: &str| fields[name].as_u64().unwrap_or(0);
    let is_named = |kind: &&MessageType| fields["type"] == format!("{kind:?}");
    Message {
        from,
        to,
        msg_type: *MessageType::values().iter().find(is_named).expect("a type"),
        term: field("term"),
        log_term: field("log_term"),
        index: field("index"),
        entries: entries_from_json(&fields["entries"]).into(),
        commit: field("commit"),
        commit_term: field("commit_term"),
        reject: field("reject") == 1,
        reject_hint: field("reject_hint"),
        ..Message::default()
    }
}

#[derive(Default)]
struct Output {
    records: Vec<Value>,
    messages: Vec<Value>,
    replies: Vec<Value>,
}

struct Replica {
    node: RawNode<MemStorage>,
    /// For each unsynced record: the number of its `Ready`, and the messages that wait for it.
    unsynced: VecDeque<(u64, Vec<Value>)>,
    /// The puts that this life has proposed, and not answered.
    proposed: Vec<u64>,
    store: BTreeMap<String, Value>,
    /// The term and the index of the last applied entry.
    applied: (u64, u64),
}

impl Replica {
    fn start(input: &Value) -> raft::Result<Replica> {
        let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
        for record in items(&input["records"]) {
            storage.wl().append(&entries_from_json(&record["entries"]))?;
            storage.wl().set_hardstate(HardState {
                term: number(&record["term"]),
                vote: number(&record["vote"]),
                ..HardState::default()
            });
        }
        let limits = &input["limits"];
        let config = Config {
            id: number(&input["id"]) + 1,
            heartbeat_tick: 1,
            election_tick: ELECTION_TICKS,
            max_election_tick: ELECTION_TICKS + 1,
            max_inflight_msgs: number(&limits["window"]) as usize,
            max_size_per_msg: limits["max_size_per_msg"].as_u64().unwrap_or(0),
            pre_vote: limits["pre_vote"] == true,
            check_quorum: limits["quorum_heartbeats"] != 0,
            ..Config::default()
        };
        Ok(Replica {
            node: RawNode::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!()))?,
            unsynced: VecDeque::new(),
            proposed: Vec::new(),
            store: BTreeMap::new(),
            applied: (0, 0),
        })
    }

    fn leads(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    fn step(&mut self, input: &Value) -> raft::Result<Value> {
        let mut output = Output::default();
        let has_led = self.leads();
        if !has_led {
            // One tick before the timeout. The library restarts its election timer by setting this to 0.
            self.node.raft.election_elapsed = ELECTION_TICKS - 1;
        }
        match input["type"].as_str() {
            Some("message") => {
                let from = number(&input["from"]) + 1;
                self.node
                    .step(message(from, self.node.raft.id, &input["message"]))?;
            }
            Some("timeout") => drop(self.node.tick()),
            Some("synced") => {
                for (ready, held) in self.unsynced.drain(..number(&input["count"]) as usize) {
                    self.node.on_persist_ready(ready);
                    output.messages.extend(held);
                }
            }
            Some("requests") => {
                for request in items(&input["requests"]) {
                    output.replies.extend(self.request(request));
                }
            }
            _ => {}
        }
        while self.node.has_ready() {
            self.take_ready(&mut output)?;
        }
        let is_due = has_led != self.leads() || input["type"] == "timeout" || input["type"] == "start";
        let timer = if self.leads() {
            is_due.then_some("heartbeat")
        } else {
            (is_due || self.node.raft.election_elapsed == 0).then_some("election")
        };
        Ok(json!({
            "seq": input["seq"],
            "records": output.records,
            "messages": output.messages,
            "replies": output.replies,
            "timer": timer,
            "leads": self.leads().then_some(self.node.raft.term),
        }))
    }

    /// The reply, unless the request is a put that the library has taken.
    fn request(&mut self, request: &Value) -> Option<Value> {
        let id = number(&request["id"]);
        if request["type"] == "put" {
            let data = json!([id, request["key"], request["value"]]).to_string();
            if !self.leads() || self.node.propose(Vec::new(), data.into()).is_err() {
                return Some(json!({"id": id, "type": "not_leader"}));
            }
            self.proposed.push(id);
            return None;
        }
        // A session has seen committed entries alone, so none of them is ever lost.
        let (epoch, index) = self.applied;
        if number(&request["seen"]["index"]) > index {
            return Some(json!({"id": id, "type": "not_caught_up"}));
        }
        let value = self.store.get(request["key"].as_str().expect("a text"));
        Some(json!({"id": id, "type": "value", "value": value, "at": {"epoch": epoch, "index": index}}))
    }

    fn take_ready(&mut self, output: &mut Output) -> raft::Result<()> {
        let mut ready = self.node.ready();
        output.messages.extend(ready.messages().iter().map(envelope));
        if ready.must_sync() {
            self.node.store().wl().append(ready.entries())?;
            let raft = &self.node.raft;
            let entries = entries_to_json(ready.entries());
            output
                .records
                .push(json!({"term": raft.term, "vote": raft.vote, "entries": entries}));
            self.unsynced.push_back((ready.number(), Vec::new()));
        }
        let queue = self
            .unsynced
            .back_mut()
            .map_or(&mut output.messages, |(_, held)| held);
        queue.extend(ready.persisted_messages().iter().map(envelope));
        for entry in ready.take_committed_entries() {
            self.applied = (entry.term, entry.index);
            // The first entry of a leader is empty.
            if let Ok((id, key, value)) = serde_json::from_slice::<(u64, String, Value)>(&entry.data) {
                self.store.insert(key, value);
                if self.proposed.extract_if(.., |own| *own == id).count() > 0 {
                    let at = json!({"epoch": entry.term, "index": entry.index});
                    output
                        .replies
                        .push(json!({"id": id, "type": "written", "at": at}));
                }
            }
        }
        self.node.advance_append_async(ready);
        self.node.advance_apply_to(self.applied.1);
        Ok(())
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut replica = None;
    for line in std::io::stdin().lines() {
        let input: Value = serde_json::from_str(&line?)?;
        let starts = input["type"] == "start";
        if starts {
            replica = Some(Replica::start(&input)?);
        }
        let mut answer = replica
            .as_mut()
            .ok_or("the first input must be `start`")?
            .step(&input)?;
        if starts {
            answer["offers"] =
                json!({"levels": ["quorum"], "limits": {"max_size_per_msg": [0, 50, 1 << 20]}});
        }
        println!("{}", serde_json::to_string(&answer)?);
    }
    Ok(())
}
