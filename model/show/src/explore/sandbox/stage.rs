//! What changes with each step of a game: the nodes, the client, and the messages in flight.
//!
//! `page/sandbox.css` places the nodes, and moves a message from its sender to its receiver.

use crate::diagram::{Grid, escape, message_label};
use katakv_core::{EntryId, NodeId, Reply, Role, Store};
use katakv_model_lib::process::text::joined;
use katakv_model_lib::words::records::{node_name, without_ids};
use katakv_model_lib::{Action, CLIENT, Msg};
use katakv_model_search::play::{Answer, Client, Cluster, Game};

/// How many of its latest requests the client shows.
const EXCHANGES_SHOWN: usize = 3;

/// The markup of the network, of each node, and of the client. `step` is the number of a step to animate.
pub(super) fn parts(game: &Game, cluster: &Cluster, step: Option<usize>, caption: &str) -> Vec<String> {
    let ids = cluster.ids();
    let mut parts = vec![format!(
        "<div class=\"ring of{}\" aria-hidden=\"true\">{}{}</div><p class=\"caption\">{}</p>",
        ids.len(),
        ring(cluster),
        messages(game, cluster, step),
        escape(caption)
    )];
    parts.extend(ids.into_iter().map(|id| node(game, cluster, id)));
    parts.push(client(&cluster.client));
    parts
}

/// Formats a count with its noun, as in `1 step` or `2 steps`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The step with this number, as a sentence.
pub(super) fn step_text(game: &Game, number: usize) -> String {
    let text = match game.trace.steps[..number].last() {
        None => return String::new(),
        // The model's text for a crash says that the node restarts, but a node killed in the sandbox stays
        // down.
        Some(Action::Crash { node, of, .. }) if !game.path_steps().contains(&number) => {
            format!(
                "{node} crashes, and loses {}",
                counted(usize::from(*of), "unsynced record")
            )
        }
        Some(step) => without_ids(&step.describe(&game.states[number - 1])),
    };
    format!("{number}. {text}")
}

/// The CSS classes of a node: one for its role or for being down, and one for the colour of its epoch.
fn class(cluster: &Cluster, id: NodeId) -> String {
    let node = cluster.state.replica(id).node();
    let role = match node.role() {
        _ if cluster.is_down(id) => "down",
        Role::Leader(_) => "leader",
        Role::Follower { .. } => "follower",
        Role::PreCandidate { .. } | Role::Candidate { .. } => "candidate",
    };
    format!("{role} epoch{}", node.epoch().0 % 5)
}

/// The attribute that puts an element between two nodes.
fn between(from: NodeId, to: NodeId) -> String {
    let [from, to] = [from, to].map(node_name);
    format!("style=\"--x0:var(--{from}x);--y0:var(--{from}y);--x1:var(--{to}x);--y1:var(--{to}y)\"")
}

fn ring(cluster: &Cluster) -> String {
    let ids = cluster.ids();
    let mut markup = format!("<b class=\"disc user\" {}>client</b>", between(CLIENT, CLIENT));
    for (place, &id) in ids.iter().enumerate() {
        for &peer in &ids[..place] {
            let cut = if cluster.connects(id, peer) { "" } else { " cut" };
            markup += &format!("<i class=\"wire{cut}\" {}></i>", between(id, peer));
        }
        let epoch = cluster.state.replica(id).node().epoch();
        markup += &format!(
            "<b class=\"disc {}\" {}>{id}<small>{epoch}</small></b>",
            class(cluster, id),
            between(id, id)
        );
    }
    markup
}

/// Renders a packet on each connection with messages in flight, and one for the message delivered in `step`.
fn messages(game: &Game, cluster: &Cluster, step: Option<usize>) -> String {
    let mark = |class: &str, from, to, label: &str| {
        format!(
            "<i class=\"packet {class}\" {}>{}</i>",
            between(from, to),
            escape(label)
        )
    };
    let kind = |message: &Msg| {
        message_label(message)
            .split(' ')
            .next()
            .unwrap_or_default()
            .to_owned()
    };
    let before = step.map_or(&cluster.state, |step| &game.states[step - 1]);
    let mut envelopes = Vec::from_iter(cluster.state.network.envelopes());
    envelopes.retain(|it| !cluster.is_down(it.from) && !cluster.is_down(it.to));
    let mut markup = String::new();
    for queue in envelopes.chunk_by(|one, next| (one.from, one.to) == (next.from, next.to)) {
        let last = queue[queue.len() - 1];
        let is_new = before.network.envelopes().all(|old| old != last);
        markup += &if cluster.connects(last.from, last.to) {
            mark(
                if is_new { "leaves" } else { "" },
                last.from,
                last.to,
                &kind(&last.msg),
            )
        } else {
            mark("held", last.from, last.to, &format!("{} waiting", queue.len()))
        };
    }
    let Some(step) = step.map(|step| &game.trace.steps[step - 1]) else {
        return markup;
    };
    let node = step.node();
    markup += &match step {
        Action::Deliver { from, msg, .. } => mark("arrives", *from, node, &kind(msg)),
        Action::Write { .. } | Action::Idempotent { .. } => mark("travels", CLIENT, node, "put"),
        Action::NoOp { .. } | Action::Read { .. } => mark("travels", CLIENT, node, "get"),
        Action::Sync { .. } => mark("local", node, node, "sync"),
        Action::Timeout { .. } => mark("local", node, node, "timer"),
        _ => String::new(),
    };
    if cluster.state.ledger.acks.len() > before.ledger.acks.len() {
        markup += &mark("travels", node, CLIENT, "ok");
    }
    markup
}

fn node(game: &Game, cluster: &Cluster, id: NodeId) -> String {
    let replica = cluster.state.replica(id);
    let node = replica.node();
    let grid = Grid {
        state: &cluster.state,
        stepped: None,
        away: None,
        violations: &[],
    };
    let role = if cluster.is_down(id) {
        "<mark>down</mark>".to_owned()
    } else {
        grid.role(node)
    };
    let value = node
        .store()
        .get(game.system.key())
        .map(|found| found.value.to_string());
    let mut facts = vec![role, format!("epoch {}", node.epoch().0)];
    facts.extend(value.map(|value| format!("k = {}", escape(&value))));
    let window = grid.window(id).filter(|window| !window.probing);
    if let Some(appends @ 1..) = window.map(|window| window.in_flight.len()) {
        facts.push(format!(
            "window: {appends} of {} appends",
            game.system.scope.limits.window
        ));
    }
    facts.extend(
        cluster
            .isolated
            .get(&id)
            .map(|_| "<mark>isolated</mark>".to_owned()),
    );
    facts.extend(
        cluster
            .stalled
            .get(&id)
            .map(|_| "<mark>disk stalled</mark>".to_owned()),
    );
    format!(
        "<div class=\"facts {}\"><b class=\"name\">{id}</b> {}</div>{}",
        class(cluster, id),
        facts.join(" · "),
        grid.log_end(replica)
    )
}

fn client(client: &Client) -> String {
    let token = match client.token.newest {
        EntryId::ZERO => "empty".to_owned(),
        _ => joined(client.token.positions(), " and "),
    };
    let latest = &client.exchanges[client.exchanges.len().saturating_sub(EXCHANGES_SHOWN)..];
    let lines = latest.iter().map(|exchange| {
        let class = match exchange.answer {
            Answer::Reply(Reply::Written { .. } | Reply::Value { .. }) => "",
            _ => "failed",
        };
        format!("<div class=\"{class}\">{}</div>", escape(&exchange.to_string()))
    });
    format!(
        "<div class=\"facts\"><b class=\"name\">client</b> session token: <b>{token}</b></div>\
         <div class=\"exchanges\">{}</div>",
        String::from_iter(lines)
    )
}
