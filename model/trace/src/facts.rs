//! A state as plain values: what a user's question can ask for, and what other tools get. `specs/questions.md` explains them.

use katakv_core::{Entry, Log, MemLog, NodeId, Progress, Role, SessionRead, Store};
use katakv_model_actors::properties::holds_write;
use katakv_model_actors::{Ack, Cluster, Disk, MemNode, State};
use serde_json::{Value, json};

/// The variables.
pub const NAMES: [&str; 8] = ["n0", "n1", "n2", "nodes", "acks", "writes", "crashes", "losses"];

/// The value of the variable `name`, which is one of [`NAMES`]. It depends only on what properties read, and
/// on the spent budgets.
pub fn of(cluster: &Cluster, state: &State, name: &str) -> Value {
    let history = &state.history;
    let node = |id| node(cluster, state, id, |_| true);
    match name {
        "n0" => node(NodeId(0)),
        "n1" => node(NodeId(1)),
        "n2" => node(NodeId(2)),
        "nodes" => state.all().map(|replica| node(replica.node().id())).collect(),
        "acks" => history.acks.iter().map(|one| ack(cluster, state, one)).collect(),
        "writes" => history.levels.len().into(),
        "crashes" => history.crashes.into(),
        "losses" => history.losses.into(),
        _ => unreachable!("{name} is no variable"),
    }
}

/// The fields of the replica `id` whose names `is_wanted` accepts.
pub fn node(cluster: &Cluster, state: &State, id: NodeId, is_wanted: impl Fn(&str) -> bool) -> Value {
    let replica = state.replica(id);
    let name = |id: Option<NodeId>| id.map_or(String::new(), |id| id.to_string());
    let node = replica.node();
    let value = node.store().get(cluster.key());
    macro_rules! wanted {
        ({$($field:literal: $value:expr,)*}) => {
            [$(is_wanted($field).then(|| ($field, json!($value)))),*].into_iter().flatten().collect()
        };
    }
    wanted!({
        "id": id.to_string(),
        "role": match node.role() {
            Role::Follower { .. } => "follower",
            Role::PreCandidate { .. } => "pre-candidate",
            Role::Candidate { .. } => "candidate",
            Role::Leader(_) => "leader",
        },
        "serves": node.serving(),
        "is_voter": node.membership().is_voter(),
        "epoch": node.epoch(),
        "vote": name(node.hard().vote),
        "leader": name(node.leader()),
        "members": Vec::from_iter(node.members().all().filter(|_| !node.is_empty_learner()).map(|id| id.to_string())),
        "is_moving": node.members().moving.is_some(),
        "log": Vec::from_iter(node.log().all().iter().map(entry)),
        "last": node.log().last().index,
        "synced": replica.disk().log().last().index,
        "commit": node.commit(),
        "applied": node.applied().index,
        "compacted": node.log().compacted().index,
        "value": value.map_or(String::new(), |found| String::from_utf8_lossy(&found.value).into_owned()),
    })
}

fn entry(entry: &Entry) -> Value {
    json!({"epoch": entry.id.epoch, "index": entry.id.index, "is_write": !entry.payload.ops().is_empty()})
}

/// The synced contents of a disk, which survive any crash, and the number of its unsynced records.
pub fn disk(disk: &Disk) -> Value {
    json!({
        "epoch": disk.hard().epoch,
        "vote": String::from_iter(disk.hard().vote.map(|vote| vote.to_string())),
        "log": Vec::from_iter(disk.log().all().iter().map(entry)),
        "last": disk.log().last().index,
        "unsynced": disk.unsynced().len(),
    })
}

/// What a leader knows of each follower. The list of any other replica is empty.
pub fn followers(node: &MemNode) -> Value {
    let follower = |(id, progress): (NodeId, &Progress)| {
        json!({
            "id": id.to_string(),
            "matched": progress.matched,
            "next": progress.next,
            "in_flight": progress.in_flight.len(),
            "is_probing": progress.probing,
        })
    };
    node.followers().map(follower).collect()
}

fn ack(cluster: &Cluster, state: &State, ack: &Ack) -> Value {
    let holds = |log: &MemLog| holds_write(cluster, state, log, ack);
    let answer = |id| {
        let node = state.replica(id).node();
        match cluster.rules.session_read(node.log(), node.applied(), ack.at) {
            SessionRead::Answer => "value",
            SessionRead::NotCaughtUp => "not caught up",
            SessionRead::Lost(_) => "LOST",
        }
    };
    json!({
        "value": format!("v{}", ack.write),
        "level": format!("{:?}", ack.level).to_lowercase(),
        "node": ack.node.to_string(),
        "epoch": ack.at.epoch,
        "index": ack.at.index,
        "copies": state.all().filter(|replica| holds(replica.disk().log())).count(),
        "answers": Vec::from_iter(state.all().map(|replica| answer(replica.node().id()))),
    })
}
