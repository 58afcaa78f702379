//! What an expression can see: the type of each variable, and its value at a moment.

use super::types::Type::{self, Bool, Number, Record, Text, Word};
use katakv_core::{Message, NodeId, Timer};
use katakv_model_actors::world::nodes::NODES;
use katakv_model_actors::{Action, CLIENT, MEMBERS, Msg, Scope, properties};
use katakv_model_search::own::Moment;
use katakv_model_trace::facts;
use serde_json::{Value, json};

/// The name of the type of node ids, as error messages show it.
pub(super) const NODE_ID_TYPE: &str = "node id";

/// The name of the variable that holds the state before the last step.
pub(super) const BEFORE: &str = "before";

/// The variables of the nodes, in the order of [`NODES`].
const NODE_NAMES: [&str; NODES.len()] = ["n0", "n1", "n2", "n4", "n5", "n6"];

/// The other variables of a state.
const OTHER_NAMES: [&str; 7] = [
    "nodes", "members", "acks", "messages", "writes", "crashes", "losses",
];

/// Defines a list of words, and a function that returns the word for a value.
macro_rules! kinds {
    ($words:ident, $of:ident, $type:ty: $($word:literal = $pattern:pat,)*) => {
        const $words: &[&str] = &[$($word),*];

        pub(super) fn $of(value: Option<&$type>) -> &'static str {
            match value { None => "", $(Some($pattern) => $word),* }
        }
    };
}

kinds! { STEPS, step_kind, Action:
    "deliver" = Action::Deliver { .. },
    "timeout" = Action::Timeout { timer: Timer::Election, .. },
    "heartbeat" = Action::Timeout { timer: Timer::Heartbeat, .. },
    "sync" = Action::Sync { .. },
    "write" = Action::Write { .. } | Action::Transact { .. } | Action::Idempotent { .. },
    "read" = Action::Read { .. },
    "register" = Action::Register { .. },
    "handover" = Action::ClientRequest { node: CLIENT },
    "request" = Action::ClientRequest { .. },
    "crash" = Action::Crash { .. },
    "loss" = Action::Lose { .. },
    "transfer" = Action::Transfer { .. } | Action::StepDown { .. },
    "compact" = Action::Compact { .. },
    "move" = Action::Ask { .. },
    "tick" = Action::Tick { .. },
    "expire" = Action::Expire { .. },
    "router" = Action::NotifyRouter { .. } | Action::ResetRouter,
    "no-op" = Action::NoOp { .. },
}

kinds! { MESSAGES, message_kind, Msg:
    "PreVote" = Msg::Peer(Message::PreVote { .. }),
    "PreVoted" = Msg::Peer(Message::PreVoted { .. }),
    "RequestVote" = Msg::Peer(Message::RequestVote { .. }),
    "Vote" = Msg::Peer(Message::Vote { .. } | Message::VoteFor { .. }),
    "Append" = Msg::Peer(Message::Append { .. }),
    "Appended" = Msg::Peer(Message::Appended { .. }),
    "Rejected" = Msg::Peer(Message::Rejected { .. }),
    "LearnerAppended" = Msg::Peer(Message::LearnerAppended { .. }),
    "LearnerRejected" = Msg::Peer(Message::LearnerRejected { .. }),
    "Snapshot" = Msg::Peer(Message::Snapshot { .. }),
    "Confirm" = Msg::Peer(Message::Confirm { .. }),
    "Confirmed" = Msg::Peer(Message::Confirmed { .. }),
    "TimeoutNow" = Msg::Peer(Message::TimeoutNow { .. }),
    "Restarted" = Msg::Peer(Message::Restarted { .. }),
    "Promised" = Msg::Peer(Message::Promised { .. } | Message::PromisedAmong { .. }),
    "Dismissed" = Msg::Peer(Message::Dismissed { .. }),
    "Request" = Msg::Request(_),
    "Reply" = Msg::Reply(..),
}

/// The variables that all `scopes` have, with their types. A type allows the values of any of the scopes.
/// Without a scope, returns every variable that can exist.
pub(super) fn types(scopes: &[Scope]) -> Vec<(String, Type)> {
    let counts = || {
        scopes
            .iter()
            .map(|scope| MEMBERS.len() + scope.joining_nodes().count())
    };
    let ids = |count: Option<usize>| {
        NODES
            .iter()
            .take(count.unwrap_or(usize::MAX))
            .map(NodeId::to_string)
    };
    let owned = |words: &[&str]| Vec::from_iter(words.iter().map(|word| word.to_string()));
    let word = |what, words: &[&str]| Word(what, owned(words));
    let id = |others: &[&str]| Word(NODE_ID_TYPE, ids(counts().max()).chain(owned(others)).collect());
    let writes = scopes
        .iter()
        .map(|scope| scope.writes + scope.transactions + scope.client.map_or(0, |it| it.writes.len() as u8));
    let written = Word(
        "value",
        (0..writes.max().unwrap_or(8))
            .map(|write| format!("v{write}"))
            .chain([String::new()])
            .collect(),
    );
    let has_sums = scopes.is_empty() || scopes.iter().any(|scope| scope.increments);
    let record = |what, numbers: &'static str, others: &[(&'static str, Type)]| {
        Record(
            what,
            numbers
                .split_whitespace()
                .map(|name| (name, Number))
                .chain(others.iter().cloned())
                .collect(),
        )
    };
    let log = record("log entry", "epoch index", &[("is_write", Bool)]).list(8);
    let disk = record(
        "disk",
        "epoch last unsynced",
        &[("vote", id(&[""])), ("log", log.clone())],
    );
    let follower = record(
        "follower",
        "matched next in_flight",
        &[("id", id(&[])), ("is_probing", Bool)],
    );
    let node = record(
        "node",
        "epoch last synced commit applied compacted",
        &[
            ("id", id(&[])),
            (
                "role",
                word("role", &["follower", "pre-candidate", "candidate", "leader"]),
            ),
            ("serves", Bool),
            ("is_voter", Bool),
            ("is_moving", Bool),
            ("is_away", Bool),
            ("vote", id(&[""])),
            ("leader", id(&[""])),
            ("members", id(&[]).list(4)),
            ("value", if has_sums { Text(8) } else { written.clone() }),
            ("log", log),
            ("disk", disk),
            ("followers", follower.list(3)),
        ],
    );
    let ack = record(
        "write",
        "epoch index copies",
        &[
            ("value", written),
            ("level", word("level", &["leader", "quorum", "all"])),
            ("node", id(&[])),
            (
                "answers",
                word("answer", &["value", "not caught up", "LOST"]).list(NODES.len()),
            ),
        ],
    );
    let message = |none: &[&str]| {
        let end = id(&[&["client", "client2"], none].concat());
        record(
            "message",
            "epoch index",
            &[
                ("kind", word("kind of message", &[MESSAGES, none].concat())),
                ("from", end.clone()),
                ("to", end),
            ],
        )
    };
    let last = record(
        "step",
        "",
        &[
            ("kind", word("kind of step", &[STEPS, &[""]].concat())),
            ("node", id(&["client", ""])),
            ("message", message(&[""])),
        ],
    );
    let others = [
        ("nodes", node.clone().list(NODES.len())),
        ("members", node.clone().list(NODES.len())),
        ("acks", ack.list(8)),
        ("messages", message(&[]).list(16)),
        ("writes", Number),
        ("crashes", Number),
        ("losses", Number),
    ];
    let nodes = NODE_NAMES.into_iter().take(counts().min().unwrap_or(usize::MAX));
    let state = Vec::from_iter(nodes.map(|name| (name, node.clone())).chain(others));
    let of_step = [("last", last), (BEFORE, Record("state", state.clone()))];
    let all = state.into_iter().chain(of_step);
    all.map(|(name, of)| (name.to_owned(), of)).collect()
}

/// The value of the variable `name`. It is null for a node that the scope does not have. A node gets its id,
/// and the fields that `is_wanted` accepts.
pub(super) fn value(name: &str, at: &Moment<'_>, is_wanted: &impl Fn(&str) -> bool) -> Value {
    let mut ids = at.state.all().map(|replica| replica.node().id());
    let node = |id: NodeId| {
        let mut node = facts::node(at.cluster, at.state, id, |field| {
            field == "id" || is_wanted(field)
        });
        let replica = at.state.replica(id);
        if is_wanted("disk") {
            node["disk"] = facts::disk(replica.disk());
        }
        if is_wanted("followers") {
            node["followers"] = facts::followers(replica.node());
        }
        node["is_away"] = (at.away == Some(id)).into();
        if at.away == Some(id) {
            node["serves"] = false.into();
        }
        node
    };
    match name {
        BEFORE => {
            let earlier = at.earlier();
            let names = NODE_NAMES
                .into_iter()
                .chain(OTHER_NAMES)
                .filter(|name| is_wanted(name));
            names
                .map(|name| (name, value(name, &earlier, is_wanted)))
                .collect()
        }
        "nodes" => ids.map(node).collect(),
        "members" => ids
            .filter(|id| properties::is_member(at.state, *id))
            .map(node)
            .collect(),
        "messages" => at
            .state
            .network()
            .envelopes()
            .map(|it| message(Some((it.from, it.to, &it.msg))))
            .collect(),
        "last" => {
            json!({"kind": step_kind(at.last), "node": id(at.last.map(Action::node)), "message": message(delivered_message(at.last))})
        }
        "acks" | "writes" | "crashes" | "losses" => facts::of(at.cluster, at.state, name),
        _ => ids
            .find(|id| id.to_string() == name)
            .map(node)
            .unwrap_or_default(),
    }
}

pub(super) fn delivered_message(last: Option<&Action>) -> Option<(NodeId, NodeId, &Msg)> {
    match last? {
        Action::Deliver { from, to, msg } => Some((*from, *to, msg)),
        _ => None,
    }
}

fn id(node: Option<NodeId>) -> String {
    node.map(katakv_model_actors::words::records::node_name)
        .unwrap_or_default()
}

fn message(sent: Option<(NodeId, NodeId, &Msg)>) -> Value {
    let msg = sent.map(|sent| sent.2);
    let (epoch, index) = match msg {
        Some(Msg::Peer(Message::Append {
            epoch, prev, entries, ..
        })) => (epoch.0, prev.index.plus(entries.len()).0),
        Some(Msg::Peer(Message::Appended { epoch, matched })) => (epoch.0, matched.0),
        Some(Msg::Peer(other)) => (other.epoch().0, 0),
        _ => (0, 0),
    };
    json!({"kind": message_kind(msg), "from": id(sent.map(|it| it.0)), "to": id(sent.map(|it| it.1)), "epoch": epoch, "index": index})
}
