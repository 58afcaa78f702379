//! TiKV's crate `raft`, unchanged, behind the lines of `specs/your-code/your-node.md`.
//!
//! Each `Ready` that must be synced is one record. The library goes on before that sync, as it does in TiKV.

mod wire;

use protobuf::Message as _;
use raft::prelude::*;
use raft::{StateRole, storage::MemStorage};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use wire::*;

/// The election timeout, in heartbeats. The suite decides when a timer fires, so the library gets no range to
/// draw from.
const ELECTION_TICKS: usize = 4;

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
    /// The index, the key and the value of each applied put. So a snapshot can be made for any index.
    puts: Vec<(u64, Value, Value)>,
    /// Whether gets use the library's ReadIndex. Otherwise they are session reads of the adapter's own.
    uses_read_index: bool,
    /// The gets that wait, by their context, and each batch with its read index once that is known.
    gets: BTreeMap<Vec<u8>, (Option<u64>, Vec<Value>)>,
    /// The term and the index of the last applied entry.
    applied: (u64, u64),
}

impl Replica {
    fn start(input: &Value) -> raft::Result<Replica> {
        let own = input["joins"].is_null().then_some(&input["id"]);
        let members = items(&input["peers"]).iter().chain(own).map(|id| number(id) + 1);
        let storage = MemStorage::new_with_conf_state((members, []));
        let mut latest = Snapshot::default();
        for record in items(&input["records"]) {
            if let Some(snapshot) = snapshot_from_json(&record["snapshot"]) {
                storage.wl().apply_snapshot(snapshot.clone())?;
                latest = snapshot;
            }
            storage.wl().append(&entries_from_json(&record["entries"]))?;
            storage.wl().set_hardstate(HardState {
                term: number(&record["term"]),
                vote: number(&record["vote"]),
                commit: number(&record["commit"]),
                ..HardState::default()
            });
        }
        let limits = &input["limits"];
        let config = Config {
            id: number(&input["id"]) + 1,
            applied: latest.get_metadata().index,
            heartbeat_tick: 1,
            election_tick: ELECTION_TICKS,
            max_election_tick: ELECTION_TICKS + 1,
            max_inflight_msgs: number(&limits["window"]) as usize,
            max_size_per_msg: limits["max_size_per_msg"].as_u64().unwrap_or(0),
            pre_vote: limits["pre_vote"] == true,
            check_quorum: limits["quorum_heartbeats"] != 0,
            ..Config::default()
        };
        let mut replica = Replica {
            node: RawNode::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!()))?,
            unsynced: VecDeque::new(),
            proposed: Vec::new(),
            puts: Vec::new(),
            uses_read_index: limits["read_index"] == true,
            gets: BTreeMap::new(),
            applied: (0, 0),
        };
        replica.restore(&latest);
        Ok(replica)
    }

    fn restore(&mut self, snapshot: &Snapshot) {
        self.puts = serde_json::from_slice(&snapshot.data).unwrap_or_default();
        self.set_applied(snapshot.get_metadata().term, snapshot.get_metadata().index);
    }

    /// `MemStorage` makes its snapshots at what it takes for the commit index.
    fn set_applied(&mut self, term: u64, index: u64) {
        self.applied = (term, index);
        self.node.store().wl().mut_hard_state().commit = index;
    }

    fn members(&self) -> BTreeSet<u64> {
        self.node.raft.prs().conf().voters().ids().iter().collect()
    }

    fn leads(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    fn step(&mut self, input: &Value) -> raft::Result<Value> {
        let mut output = Output::default();
        let has_led = self.leads();
        if !has_led {
            // One tick before the timeout. The library restarts its election timer by setting this to 0.
            self.node.raft.election_elapsed = self.node.raft.election_elapsed.max(ELECTION_TICKS - 1);
        }
        match input["type"].as_str() {
            Some("synced") => {
                for (ready, held) in self.unsynced.drain(..number(&input["count"]) as usize) {
                    self.node.on_persist_ready(ready);
                    output.messages.extend(held);
                }
            }
            // The replica rests while it installs a snapshot.
            _ if self.applied.1 > self.node.raft.raft_log.applied => {}
            // The library refuses the replies of removed members.
            Some("message") => drop(self.node.step(message(self.node.raft.id, &input["message"]))),
            Some("timeout") => drop(self.node.tick()),
            Some("requests") => self.request(items(&input["requests"]), &mut output),
            Some("members") if has_led => self.change(items(&input["members"])),
            Some("action") if input["name"] == "compact" => self.compact(&mut output)?,
            Some("action") if has_led => {
                let members = Vec::from_iter(self.members());
                self.node
                    .transfer_leader(members[number(&input["seq"]) as usize % members.len()]);
            }
            _ => {}
        }
        self.report_applied();
        while self.node.has_ready() {
            self.take_ready(&mut output)?;
        }
        self.answer_gets(&mut output);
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
            "members": Vec::from_iter(self.members().iter().map(|id| id - 1)),
            "leads": self.leads().then_some(self.node.raft.term),
        }))
    }

    fn request(&mut self, requests: &[Value], output: &mut Output) {
        let (puts, gets): (Vec<_>, Vec<_>) = requests.iter().cloned().partition(|it| it["type"] == "put");
        for put in puts {
            let data = json!([put["id"], put["key"], put["value"]]).to_string();
            if self.leads() && self.node.propose(Vec::new(), data.into()).is_ok() {
                self.proposed.push(number(&put["id"]));
            } else {
                output
                    .replies
                    .push(json!({"id": put["id"], "type": "not_leader"}));
            }
        }
        let Some(first) = gets.first() else { return };
        let context = first["id"].to_string().into_bytes();
        self.gets
            .insert(context.clone(), ((!self.uses_read_index).then_some(0), gets));
        if self.uses_read_index {
            self.node.read_index(context);
        }
    }

    fn answer_gets(&mut self, output: &mut Output) {
        let (epoch, index) = self.applied;
        let at = json!({"epoch": epoch, "index": index});
        let due = self
            .gets
            .extract_if(.., |_, (read_index, _)| read_index.is_some_and(|it| it <= index));
        for get in due.flat_map(|(_, (_, gets))| gets) {
            let put = self.puts.iter().rfind(|(_, key, _)| *key == get["key"]);
            // A session has seen committed entries alone, so none of them is ever lost.
            output.replies.push(if number(&get["seen"]["index"]) > index {
                json!({"id": get["id"], "type": "not_caught_up"})
            } else {
                json!({"id": get["id"], "type": "value", "value": put.map(|put| &put.2), "at": at})
            });
        }
    }

    /// For more than one change, the library goes through a joint configuration.
    fn change(&mut self, wanted: &[Value]) {
        let wanted = BTreeSet::from_iter(wanted.iter().map(|id| number(id) + 1));
        let mut change = ConfChangeV2::default();
        for id in &wanted ^ &self.members() {
            let single = change.changes.push_default();
            single.node_id = id;
            if !wanted.contains(&id) {
                single.change_type = ConfChangeType::RemoveNode;
            }
        }
        if !change.changes.is_empty() {
            // The library refuses during a transfer.
            let _ = self.node.propose_conf_change(Vec::new(), change);
        }
    }

    fn compact(&mut self, output: &mut Output) -> raft::Result<()> {
        if self.applied.1 < self.node.store().first_index()? {
            return Ok(());
        }
        let mut snapshot = self.node.store().snapshot(0, 0)?;
        self.fill(&mut snapshot);
        let mut later = self.node.raft.raft_log.all_entries();
        later.retain(|entry| entry.index > self.applied.1);
        self.persist(0, &snapshot, &later, output)
    }

    fn fill(&self, snapshot: &mut Snapshot) {
        let count = self
            .puts
            .partition_point(|put| put.0 <= snapshot.get_metadata().index);
        snapshot.data = json!(self.puts[..count]).to_string().into();
    }

    fn persist(
        &mut self,
        ready: u64,
        snapshot: &Snapshot,
        entries: &[Entry],
        output: &mut Output,
    ) -> raft::Result<()> {
        if !snapshot.is_empty() {
            self.node.store().wl().apply_snapshot(snapshot.clone())?;
            self.restore(snapshot);
        }
        self.node.store().wl().append(entries)?;
        let state = self.node.raft.hard_state();
        output.records.push(json!({
            "term": state.term,
            "vote": state.vote,
            "commit": state.commit,
            "snapshot": snapshot_to_json(snapshot),
            "entries": entries_to_json(entries),
        }));
        self.unsynced.push_back((ready, Vec::new()));
        Ok(())
    }

    fn send(&mut self, mut message: Message) -> Value {
        if let Some(snapshot) = message.snapshot.as_mut() {
            self.fill(snapshot);
            self.node.report_snapshot(message.to, SnapshotStatus::Finish);
        }
        envelope(&message)
    }

    fn take_ready(&mut self, output: &mut Output) -> raft::Result<()> {
        let mut ready = self.node.ready();
        if ready.must_sync() {
            self.persist(ready.number(), ready.snapshot(), ready.entries(), output)?;
        }
        for read in ready.take_read_states() {
            self.gets
                .entry(read.request_ctx)
                .and_modify(|gets| gets.0 = Some(read.index));
        }
        let free = ready.take_messages();
        let held = ready.take_persisted_messages();
        let committed = ready.take_committed_entries();
        self.node.advance_append_async(ready);
        output.messages.extend(free.into_iter().map(|it| self.send(it)));
        let held = Vec::from_iter(held.into_iter().map(|it| self.send(it)));
        let queue = self.unsynced.back_mut().map(|(_, held)| held);
        queue.unwrap_or(&mut output.messages).extend(held);
        committed.iter().try_for_each(|entry| self.apply(entry, output))?;
        self.report_applied();
        Ok(())
    }

    /// A snapshot counts as applied only after its sync.
    fn report_applied(&mut self) {
        if self.applied.1 <= self.node.raft.raft_log.persisted
            && self.applied.1 > self.node.raft.raft_log.applied
        {
            self.node.advance_apply_to(self.applied.1);
        }
    }

    fn apply(&mut self, entry: &Entry, output: &mut Output) -> raft::Result<()> {
        if entry.entry_type == EntryType::EntryConfChangeV2 {
            let change = ConfChangeV2::parse_from_bytes(&entry.data)?;
            let members = self.node.apply_conf_change(&change)?;
            self.node.store().wl().set_conf_state(members);
            // The library leaves it to its user to stop a leader that is removed.
            if !self.node.raft.promotable() {
                self.node.raft.become_follower(self.node.raft.term, 0);
            }
        } else if let Ok((id, key, value)) = serde_json::from_slice::<(u64, _, _)>(&entry.data) {
            self.puts.push((entry.index, key, value));
            if self.proposed.extract_if(.., |own| *own == id).count() > 0 {
                let at = json!({"epoch": entry.term, "index": entry.index});
                output
                    .replies
                    .push(json!({"id": id, "type": "written", "at": at}));
            }
        }
        self.set_applied(entry.term, entry.index);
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
            answer["offers"] = json!({
                "levels": ["quorum"],
                "reads": "linearizable",
                "replicas": [3, 3, 4, 5],
                "membership": true,
                "actions": ["compact", "transfer"],
                "limits": {"max_size_per_msg": [0, 50, 1 << 20], "read_index": [true]},
            });
        }
        println!("{}", serde_json::to_string(&answer)?);
    }
    Ok(())
}
