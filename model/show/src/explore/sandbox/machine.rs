//! One node in the picture of a lesson: its role, its log, and the details that the lesson is about.

use crate::diagram::escape;
use katakv_core::{Effect, Entry, EntryId, Index, Log, MemLog, NodeId, Op, Progress, Role, Store, Timer};
use katakv_model_lib::{Action, MemNode, Replica};
use katakv_model_search::play::{Cluster, Game};
use serde::Deserialize;

/// What a lesson draws of each node, besides its role and its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Detail {
    Disk,
    Window,
    Timer,
    Vote,
    Quarantine,
    Store,
}

/// Renders node `id` at the end of `game`. The reader has already seen the first `seen` steps.
pub(super) fn markup(game: &Game, seen: usize, id: NodeId, details: &[Detail]) -> String {
    let replica = game.cluster.state.replica(id);
    let node = replica.node();
    // The model restarts a node in the step of its crash. Until the game does, only the node's disk exists.
    let is_down = game.cluster.is_down(id);
    let mut rows = match (is_down, details.contains(&Detail::Disk)) {
        (true, true) => row(
            id,
            "log",
            "memory",
            "<span class=\"cells\"><em>lost in the crash</em></span>",
        ),
        (true, false) => row(id, "log", "log on its disk", &disk(replica)),
        (false, true) => row(id, "log", "memory", &memory(replica)),
        (false, false) => row(id, "log", "log", &memory(replica)),
    };
    rows.extend(details.iter().map(|detail| match detail {
        Detail::Disk => row(id, "disk", "disk", &disk(replica)),
        _ if is_down => String::new(),
        Detail::Window => String::from_iter(node.followers().map(|(peer, it)| window(node, peer, it))),
        Detail::Timer => timer(game, seen, id) + &unanswered(node),
        Detail::Vote => vote(replica),
        Detail::Quarantine => row(
            id,
            "quarantine",
            "quarantine",
            &plain(node.store().in_quarantine().iter()),
        ),
        Detail::Store => store(game, node),
    }));
    format!(
        "<div class=\"machine {}\">{}{rows}</div>",
        super::stage::class(&game.cluster, id),
        heading(&game.cluster, node)
    )
}

/// A part of the picture that a sentence can point at. `content` is markup without another part.
pub(super) fn part(name: &str, class: &str, content: &str) -> String {
    format!("<div class=\"{class}\" data-name=\"{name}\">{content}</div>")
}

fn row(id: NodeId, name: &str, title: &str, content: &str) -> String {
    part(
        &format!("{id}-{name}"),
        "detail",
        &format!("<small>{title}</small>{content}"),
    )
}

fn heading(cluster: &Cluster, node: &MemNode) -> String {
    let id = node.id();
    let role = match node.role() {
        _ if cluster.is_down(id) => "<mark>down</mark>".to_owned(),
        Role::Follower { leader: Some(leader) } => format!("follows {leader}"),
        Role::Follower { leader: None } => "follower".to_owned(),
        Role::PreCandidate { .. } => "pre-candidate".to_owned(),
        Role::Candidate { .. } => "candidate".to_owned(),
        Role::Leader(_) => "leader".to_owned(),
    };
    let mut content = format!(
        "<strong>{id}</strong><small>epoch {}</small><b>{role}</b>",
        node.epoch().0
    );
    for (nodes, fault) in [(&cluster.isolated, "cut off"), (&cluster.stalled, "disk stalled")] {
        if nodes.contains(&id) && !cluster.is_down(id) {
            content += &format!("<mark>{fault}</mark>");
        }
    }
    part(&id.to_string(), "standing", &content)
}

/// The value that an entry puts.
pub(super) fn value_of(entry: &Entry) -> Option<String> {
    match entry.payload.ops().first()? {
        Op::Put { value, .. } => Some(value.to_string()),
        _ => None,
    }
}

/// Renders an entry in the colour of its epoch.
pub(super) fn entry(id: EntryId, class: &str, text: &str) -> String {
    format!(
        "<i class=\"cell epoch{} {class}\">{id}<b>{}</b></i>",
        id.epoch.0 % 5,
        escape(text)
    )
}

/// Puts rendered entries in a row.
pub(super) fn entries(cells: impl Iterator<Item = String>) -> String {
    let cells = String::from_iter(cells);
    let content = if cells.is_empty() { "<em>none</em>" } else { &cells };
    format!("<span class=\"cells\">{content}</span>")
}

fn whole(log: &MemLog) -> impl Iterator<Item = &Entry> {
    (1..=log.last().index.0).filter_map(|index| log.entry(Index(index)))
}

fn plain<'a>(all: impl Iterator<Item = &'a Entry>) -> String {
    entries(all.map(|it| entry(it.id, "", &value_of(it).unwrap_or_default())))
}

fn disk(replica: &Replica) -> String {
    plain(whole(replica.disk().log()))
}

fn memory(replica: &Replica) -> String {
    entries(whole(replica.node().log()).map(|it| {
        let is_synced = replica.disk().log().epoch_at(it.id.index) == Some(it.id.epoch);
        let mut text = value_of(it).unwrap_or_default();
        if it.id.index <= replica.node().commit() {
            text += " ✓";
        }
        entry(it.id, if is_synced { "" } else { "unsynced" }, &text)
    }))
}

/// Renders what a leader knows of each of its entries at one follower.
fn window(leader: &MemNode, follower: NodeId, progress: &Progress) -> String {
    let Progress {
        matched,
        next,
        in_flight,
        ..
    } = progress;
    let slots = whole(leader.log()).map(|it| match it.id.index {
        index if index <= *matched => "<i class=\"slot matched\">ack</i>",
        // A leader that probes has sent nothing before `next`.
        index if progress.probing && index < *next => "<i class=\"slot\">?</i>",
        index if Some(&index) <= in_flight.back() => "<i class=\"slot sent\">sent</i>",
        _ => "<i class=\"slot\">not sent</i>",
    });
    let used = if progress.probing {
        "probing".to_owned()
    } else {
        format!("window {} of {}", in_flight.len(), leader.config().limits.window)
    };
    let content = format!(
        "{}<span class=\"indexes\">matched {matched}, next {next}, {used}</span>",
        entries(slots.map(str::to_owned))
    );
    row(
        leader.id(),
        &format!("window-{follower}"),
        &format!("to {follower}"),
        &content,
    )
}

/// Renders the last thing that has happened to a node's timer after the first `seen` steps. The model has no
/// durations.
fn timer(game: &Game, seen: usize, id: NodeId) -> String {
    let armed = game.cluster.state.replica(id).timer();
    let steps = game.states.iter().zip(&game.trace.steps).skip(seen);
    let event = steps
        .rev()
        .filter(|(_, step)| step.node() == id)
        .find_map(|(before, step)| {
            if matches!(step, Action::Timeout { .. }) {
                return Some((before.replica(id).timer(), "fired", "has fired"));
            }
            let effects = game.system.perform(before, step)?.effects;
            let is_reset = effects.contains(&Effect::Arm(armed));
            is_reset.then_some((armed, "reset", "was reset"))
        });
    let (timer, class, words) = event.unwrap_or((armed, "", "is running"));
    let kind = match timer {
        Timer::Election => "election",
        Timer::Heartbeat => "heartbeat",
    };
    let content = format!("<i class=\"dial\"></i><span>{kind} timer <b>{words}</b></span>");
    part(&format!("{id}-timer"), &format!("timer {class}"), &content)
}

/// Renders a leader's counts for check-quorum.
fn unanswered(node: &MemNode) -> String {
    let limit = node.config().limits.quorum_heartbeats;
    let counts = String::from_iter(node.followers().map(|(peer, progress)| {
        let missed = progress.missed_heartbeats;
        format!("<span>{peer} <i style=\"--count:{missed};--limit:{limit}\"></i> {missed} of {limit}</span>")
    }));
    if counts.is_empty() {
        return counts;
    }
    let content = format!("<small>unanswered heartbeats</small>{counts}");
    part(&format!("{}-unanswered", node.id()), "counts", &content)
}

fn vote(replica: &Replica) -> String {
    let node = replica.node();
    let ballot = node.hard().vote.map(|candidate| {
        let (class, words) = if replica.disk().hard() == node.hard() {
            ("", "on disk")
        } else {
            ("unsynced", "not synced")
        };
        format!("<i class=\"cell wide {class}\"><b>for {candidate}</b>{words}</i>")
    });
    let title = format!("vote in epoch {}", node.epoch().0);
    row(node.id(), "vote", &title, &entries(ballot.into_iter()))
}

fn store(game: &Game, node: &MemNode) -> String {
    let key = game.system.key();
    let pair = node.store().get(key).map(|found| {
        let text = escape(&format!("{key} = {}", found.value));
        format!(
            "<i class=\"cell wide\">applied {}<b>{text}</b></i>",
            node.applied()
        )
    });
    row(node.id(), "store", "store", &entries(pair.into_iter()))
}
