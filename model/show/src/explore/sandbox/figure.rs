//! The picture of a lesson: the client and the router above the nodes, and the network below them.
//!
//! All of it is read from a game. Each part has a name, by which a sentence of `lessons.toml` points at it.

use super::machine::{self, Detail, entry, part, value_of};
use super::stage;
use crate::diagram::escape;
use katakv_core::{EntryId, Message, NodeId, Op, Reply, RequestBody};
use katakv_model_lib::process::text::joined;
use katakv_model_lib::{Action, Msg};
use katakv_model_search::play::{Answer, Client, Cluster, Game};

/// Renders the end of `game`. The reader has already seen its first `seen` steps.
pub(super) fn markup(game: &Game, seen: usize, details: &[Detail]) -> String {
    let cluster = &game.cluster;
    let ids = cluster.ids();
    let requests = String::from_iter(ids.iter().map(|&id| request(&cluster.client, id)));
    let machines = String::from_iter(ids.iter().map(|&id| machine::markup(game, seen, id, details)));
    let latest = game.trace.steps[seen..].last();
    let mut links = String::new();
    for (position, &right) in ids.iter().enumerate() {
        links.extend(
            ids[..position]
                .iter()
                .map(|&left| link(cluster, latest, left, right)),
        );
    }
    format!(
        "<div class=\"figure\">{}{}<div class=\"thirds\">{requests}</div>\
         <div class=\"thirds nodes\">{machines}</div><div class=\"links\">{links}</div></div>",
        client(&cluster.client),
        router(cluster).unwrap_or_default()
    )
}

fn client(client: &Client) -> String {
    let writes = client
        .exchanges
        .iter()
        .filter_map(|it| match (&it.request, &it.answer) {
            (
                RequestBody::Write {
                    op: Op::Put { value, .. },
                    ..
                },
                Answer::Reply(Reply::Written { at, .. }),
            ) => Some(entry(*at, "", &value.to_string())),
            _ => None,
        });
    let token = format!("<small>session token</small><b>{}</b>", stage::token(client));
    let writes = format!("<small>acknowledged writes</small>{}", machine::entries(writes));
    format!(
        "<div class=\"tier\"><strong>client</strong>{}{}</div>",
        part("token", "", &token),
        part("acknowledged", "", &writes)
    )
}

fn router(cluster: &Cluster) -> Option<String> {
    let leader = cluster.state.router.as_ref()?.directory.leader();
    let memory = leader.map_or("nothing".to_owned(), |id| format!("{id} leads"));
    let content = format!("<strong>router</strong><small>remembers</small><b>{memory}</b>");
    Some(part("router", "tier router", &content))
}

/// Renders the client's latest request to a node, unless it was answered before the latest command.
fn request(client: &Client, id: NodeId) -> String {
    let name = format!("{id}-request");
    let latest = client.exchanges.iter().rfind(|it| it.node == id);
    let Some(exchange) = latest.filter(|it| it.is_new || matches!(it.answer, Answer::Awaited(_))) else {
        return part(&name, "request", "");
    };
    let asked = match &exchange.request {
        RequestBody::Read { key, seen } if *seen == EntryId::ZERO => format!("get {key}, no token"),
        RequestBody::Read { key, seen } => format!("get {key}, token {seen}"),
        other => other.to_string(),
    };
    let (class, answer) = match &exchange.answer {
        Answer::Reply(Reply::Written { at, .. }) => ("upward", format!("acknowledged as {at}")),
        Answer::Reply(reply @ Reply::Value { .. }) => ("upward", reply.to_string()),
        Answer::Reply(Reply::Lost(_)) => ("upward failed", "LOST".to_owned()),
        Answer::Reply(reply) => ("upward failed", reply.to_string()),
        _ => ("held", "no answer".to_owned()),
    };
    part(
        &name,
        "request",
        &(note("downward", &asked) + &note(class, &answer)),
    )
}

/// Renders the connection between two nodes: the message that the `latest` step has delivered, and those in
/// flight.
fn link(cluster: &Cluster, latest: Option<&Action>, left: NodeId, right: NodeId) -> String {
    let is_connected = cluster.connects(left, right);
    let (mut arrived, mut in_flight) = (String::new(), String::new());
    for (direction, ends) in [("leftward", (right, left)), ("rightward", (left, right))] {
        if let Some(Action::Deliver { from, to, msg }) = latest
            && (*from, *to) == ends
        {
            arrived = note(
                &format!("{direction} arrived"),
                &format!("arrived: {}", label(msg)),
            );
        }
        let queue = cluster
            .state
            .network
            .envelopes()
            .filter(|it| (it.from, it.to) == ends);
        in_flight.extend(queue.map(|it| note(direction, &label(&it.msg))));
    }
    let (class, notes) = if is_connected {
        ("link", arrived + &in_flight)
    } else {
        ("link cut", note("held", "no connection"))
    };
    part(
        &format!("{left}-{right}"),
        class,
        &format!("<span>{notes}</span>"),
    )
}

fn label(message: &Msg) -> String {
    match message {
        Msg::Peer(Message::Append { entries, .. }) if entries.is_empty() => "Heartbeat".to_owned(),
        Msg::Peer(Message::Append { entries, .. }) => {
            let names = entries
                .iter()
                .map(|it| value_of(it).unwrap_or_else(|| it.id.to_string()));
            format!("Append {}", joined(names, ", "))
        }
        other => other.to_string(),
    }
}

fn note(class: &str, text: &str) -> String {
    format!("<i class=\"note {class}\">{}</i>", escape(text))
}
