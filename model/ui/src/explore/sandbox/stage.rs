//! What changes with each step of a game: the nodes, their buttons, the client, and the messages in flight.
//!
//! `page/sandbox.css` places the nodes, and moves a message from its sender to its receiver.

use crate::diagram::figure::{self, Fault, Figure, token_text};
use crate::diagram::{escape, message_label};
use katakv_core::{AckLevel, Input, NodeId, Op, Progress, Reply, RequestBody, RequestId, Role, Store, Timer};
use katakv_model_actors::words::records::node_name;
use katakv_model_actors::{Action, CLIENT, Disks, MemNode, Msg};
use katakv_model_process::text::joined;
use katakv_model_search::play::{Answer, Client, Game, GameState, Verb};

/// How many of its latest requests the client shows.
const EXCHANGES_SHOWN: usize = 3;

/// How many entries at the end of its log a node shows.
const ENTRIES_SHOWN: usize = 6;

/// The markup of the network, of each node and its buttons, of the client and its buttons, and of the
/// internals. `step` is the number of a step to animate, and `caption` is markup.
pub(super) fn parts(game: &Game, current: &GameState, step: Option<usize>, caption: &str) -> Vec<String> {
    let ids = current.ids();
    let mut parts = vec![format!(
        "<div class=\"ring of{}\" aria-hidden=\"true\">{}{}</div><p class=\"caption\">{caption}</p>",
        ids.len(),
        render_network(game, current),
        messages(game, current, step),
    )];
    parts.extend(
        ids.into_iter()
            .flat_map(|id| [node(game, current, id), buttons(game, current, id)]),
    );
    parts.extend([
        client(&current.client),
        put_buttons(game, current),
        internals(game, current),
    ]);
    parts
}

/// The picture of a cluster, with its faults.
pub(super) fn figure<'a>(game: &'a Game, current: &'a GameState) -> Figure<'a> {
    let mut figure = Figure::of(&game.cluster, &current.state);
    figure.entries_max = ENTRIES_SHOWN;
    let down = current.ids().into_iter().filter(|id| current.is_down(*id));
    figure.faults.extend(down.map(|id| (id, Fault::Down)));
    figure
        .faults
        .extend(current.isolated.iter().map(|id| (*id, Fault::CutOff)));
    figure
        .faults
        .extend(current.stalled.iter().map(|id| (*id, Fault::Stalled)));
    figure
}

/// The attribute that puts an element between two nodes.
fn position_attribute(from: NodeId, to: NodeId) -> String {
    let [from, to] = [from, to].map(node_name);
    format!("style=\"--x0:var(--{from}x);--y0:var(--{from}y);--x1:var(--{to}x);--y1:var(--{to}y)\"")
}

fn render_network(game: &Game, current: &GameState) -> String {
    let ids = current.ids();
    let mut markup = format!(
        "<b class=\"disc user\" {}>client</b>",
        position_attribute(CLIENT, CLIENT)
    );
    for (place, &id) in ids.iter().enumerate() {
        for &peer in &ids[..place] {
            let cut = if current.connects(id, peer) { "" } else { " cut" };
            markup += &format!("<i class=\"wire{cut}\" {}></i>", position_attribute(id, peer));
        }
        let epoch = current.state.replica(id).node().epoch();
        markup += &format!(
            "<b class=\"disc {}\" {}>{id}<small>{epoch}</small></b>",
            figure(game, current).class(id),
            position_attribute(id, id)
        );
    }
    markup
}

/// Renders a packet on each connection with messages in flight, and one for the message delivered in `step`.
fn messages(game: &Game, current: &GameState, step: Option<usize>) -> String {
    let mark = |class: &str, from, to, label: &str| {
        format!(
            "<i class=\"packet {class}\" {}>{}</i>",
            position_attribute(from, to),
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
    let before = step.map_or(&current.state, |step| &game.states[step - 1]);
    let mut envelopes = Vec::from_iter(current.state.network().envelopes());
    envelopes.retain(|it| !current.is_down(it.from) && !current.is_down(it.to));
    let mut markup = String::new();
    for queue in envelopes.chunk_by(|one, next| (one.from, one.to) == (next.from, next.to)) {
        let last = queue[queue.len() - 1];
        let is_new = before.network().envelopes().all(|old| old != last);
        markup += &if current.connects(last.from, last.to) {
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
        Action::Write { .. } | Action::Idempotent { .. } | Action::NoOp { .. } | Action::Read { .. } => {
            let input = game.cluster.perform(before, step).and_then(|it| it.input);
            let kind = input.as_deref().and_then(request_kind);
            String::from_iter(kind.map(|kind| mark("travels", CLIENT, node, kind)))
        }
        Action::Sync { .. } => mark("local", node, node, "sync"),
        Action::Timeout { .. } => mark("local", node, node, "timer"),
        _ => String::new(),
    };
    // An acknowledgement for a client actor is among the messages in flight.
    let mut direct = current.state.history.acks.iter().filter(|ack| {
        game.cluster
            .scope
            .sender_of(RequestId(ack.write.into()))
            .is_none()
    });
    if direct.any(|ack| {
        before
            .history
            .acks
            .iter()
            .all(|old| (old.at, old.node) != (ack.at, ack.node))
    }) {
        markup += &mark("travels", node, CLIENT, "ok");
    }
    markup
}

/// A word for the request in `input`, if a client has sent one.
fn request_kind(input: &Input) -> Option<&'static str> {
    let Input::Requests(requests) = input else {
        return None;
    };
    Some(match &requests.first()?.body {
        RequestBody::Write {
            op: Op::Put { .. }, ..
        } => "put",
        RequestBody::Write { .. } | RequestBody::Transact { .. } | RequestBody::Idempotent { .. } => "write",
        RequestBody::Read { .. } | RequestBody::LinearizableRead { .. } | RequestBody::StaleRead { .. } => {
            "get"
        }
        _ => "request",
    })
}

fn node(game: &Game, current: &GameState, id: NodeId) -> String {
    let node = current.state.replica(id).node();
    let figure = figure(game, current);
    let role = match node.serving() {
        _ if current.is_down(id) => "<mark>down</mark>".to_owned(),
        true => format!("<b>{}</b>, serves", figure::role(node)),
        false => figure::role(node),
    };
    let value = node
        .store()
        .get(game.cluster.key())
        .map(|found| found.value.to_string());
    let mut facts = vec![role, format!("epoch {}", node.epoch().0)];
    facts.extend(value.map(|value| format!("k = {}", escape(&value))));
    for (nodes, fault) in [
        (&current.isolated, "isolated"),
        (&current.stalled, "disk stalled"),
    ] {
        facts.extend(nodes.contains(&id).then(|| format!("<mark>{fault}</mark>")));
    }
    format!(
        "<div class=\"facts {}\"><b class=\"name\">{id}</b> {}</div>{}",
        figure.class(id),
        facts.join(" · "),
        figure.log(id)
    )
}

/// Renders what the logs do not show: each leader's view of its followers, the latest votes, and the router.
fn internals(game: &Game, current: &GameState) -> String {
    let nodes = Vec::from_iter(current.state.all().map(|replica| replica.node()));
    let window = game.cluster.scope.limits.window;
    let mut markup = String::new();
    for leader in nodes
        .iter()
        .filter(|it| !current.is_down(it.id()) && matches!(it.role(), Role::Leader(_)))
    {
        let rows = leader.followers().map(|(id, progress)| {
            let Progress { matched, next, .. } = progress;
            let used = if progress.probing {
                "probing".to_owned()
            } else {
                format!("{} of {window}", progress.in_flight.len())
            };
            format!("<tr><th>{id}</th><td>{matched}</td><td>{next}</td><td>{used}</td></tr>")
        });
        markup += &format!(
            "<table><tr><th>{} tracks</th><th>matched</th><th>next</th><th>window</th></tr>{}</table>",
            leader.id(),
            String::from_iter(rows)
        );
    }
    let epoch = nodes.iter().map(|node| node.epoch()).max().unwrap_or_default();
    let voters = nodes.iter().filter(|node| node.epoch() == epoch);
    let votes = joined(
        voters.filter_map(|it| Some(format!("{} for {}", it.id(), it.hard().vote?))),
        ", ",
    );
    if !votes.is_empty() {
        markup += &format!("<p><b>Votes in {epoch}:</b> {votes}</p>");
    }
    if let Some(router) = current.state.router() {
        let known = router
            .directory
            .leader()
            .map_or("no leader".to_owned(), |id| format!("“{id} leads”"));
        markup += &format!("<p><b>The router knows:</b> {known}, and no client</p>");
    }
    markup
}

fn buttons(game: &Game, current: &GameState, id: NodeId) -> String {
    let replica = current.state.replica(id);
    let toggle = |is_on, begin, end| if is_on { end } else { begin };
    let mut all = vec![
        (Verb::Get, "get"),
        toggle(
            current.is_down(id),
            (Verb::Kill, "kill"),
            (Verb::Restart, "restart"),
        ),
        toggle(
            current.isolated.contains(&id),
            (Verb::Isolate, "isolate"),
            (Verb::Reconnect, "reconnect"),
        ),
        toggle(
            current.stalled.contains(&id),
            (Verb::Stall, "stall disk"),
            (Verb::Resume, "resume disk"),
        ),
        toggle(
            replica.timer() == Timer::Heartbeat,
            (Verb::Timeout, "time out"),
            (Verb::Timeout, "heartbeat"),
        ),
    ];
    if game.cluster.scope.disks == Disks::Immediate {
        all.retain(|(verb, _)| *verb != Verb::Stall);
    }
    // Give a deposed leader that still serves its own put button. The client's buttons reach only the latest
    // leader.
    if replica.node().serving() && current.leader().map(MemNode::id) != Some(id) {
        all.push((Verb::Put(AckLevel::Quorum), "put here"));
    }
    all.extend(
        current
            .further_verbs(&game.cluster, id)
            .into_iter()
            .map(|verb| (verb, verb.word())),
    );
    // A button keeps its id when it toggles, and so keeps the keyboard's focus.
    String::from_iter(all.into_iter().enumerate().map(|(place, (verb, label))| {
        let command = verb.at(id);
        let title = command.title();
        format!("<button id=\"{id}-{place}\" data-do=\"{command}\" title=\"{title}\">{label}</button>")
    }))
}

/// Renders the client's put buttons. A button is disabled if the scope allows no further put at its level.
fn put_buttons(game: &Game, current: &GameState) -> String {
    let levels = [
        (AckLevel::Quorum, "two nodes have"),
        (AckLevel::Leader, "the leader has"),
        (AckLevel::All, "all nodes have"),
    ];
    String::from_iter(levels.map(|(level, who)| {
        let is_refused = |it: &MemNode| {
            current
                .step_for(&game.cluster, Verb::Put(level), it.id())
                .is_none()
        };
        let attributes = if current.leader().is_some_and(is_refused) {
            "title=\"The scope allows no such put now\" disabled".to_owned()
        } else {
            format!("title=\"Acknowledged once {who} synced it\"")
        };
        format!("<button id=\"put-{level}\" data-do=\"put-{level}\" {attributes}>put ({level})</button>")
    }))
}

fn client(client: &Client) -> String {
    let token = token_text(&client.token);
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
