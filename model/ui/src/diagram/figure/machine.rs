//! One node in the picture of a cluster: its role, its log, and the details that were asked for.

use super::{Fault, Figure};
use crate::diagram::escape;
use crate::explain::sentence_words;
use katakv_core::{
    Effect, Entry, EntryId, Index, Log, MemLog, Membership, NodeId, Op, Payload, Progress, Role, Timer,
};
use katakv_model_actors::{Ack, Action, MemNode, Replica, State};
use katakv_model_process::text::joined;
use serde::Deserialize;

/// What is drawn of each node, besides its role and its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Detail {
    Disk,
    Window,
    Timer,
    Vote,
    Quarantine,
    Store,
    Members,
    Clock,
    Rebuild,
}

impl Figure<'_> {
    /// The CSS classes of a node: one for its role or for being down, and one for the colour of its epoch.
    pub(crate) fn class(&self, id: NodeId) -> String {
        let node = self.state.replica(id).node();
        let role = match node.role() {
            _ if self.has_fault(id, Fault::Down) => "down",
            Role::Leader(_) => "leader",
            Role::Follower { .. } => "follower",
            Role::PreCandidate { .. } | Role::Candidate { .. } => "candidate",
        };
        format!("{role} epoch{}", node.epoch().0 % 5)
    }

    /// Renders only the log that a node has in memory.
    pub(crate) fn log(&self, id: NodeId) -> String {
        format!(
            "<div class=\"figure listed\">{}</div>",
            self.render_log_cells(self.state.replica(id))
        )
    }

    pub(super) fn machine(&self, id: NodeId) -> String {
        let rows_in = |state: &State| self.rows(state.replica(id));
        let before = self.before.map(rows_in);
        let correct = self.correct.map(rows_in);
        let marked = |row: &str, class: &str| row.replacen("class=\"", &format!("class=\"{class} "), 1);
        // A row of the correct protocol is styled by its own role and epoch, and has no marks of a violation.
        let right = |row: &str| {
            let class = self
                .correct
                .map(|state| Figure::of(self.cluster, state).class(id));
            marked(row, &format!("right {}", class.unwrap_or_default())).replace("named\">", "\">")
        };
        let rows = rows_in(self.state).into_iter().enumerate().map(|(index, row)| {
            match [&correct, &before].map(|other| Some(&other.as_ref()?[index]).filter(|it| **it != row)) {
                [Some(correct), _] => marked(&row, "wrong") + &right(correct),
                [None, Some(_)] => marked(&row, "changed"),
                [None, None] => row,
            }
        });
        format!(
            "<div class=\"machine {}\">{}</div>",
            self.class(id),
            String::from_iter(rows)
        )
    }

    /// Renders the rows of a node: the heading, the log, and each detail.
    fn rows(&self, replica: &Replica) -> Vec<String> {
        let node = replica.node();
        let id = replica.node().id();
        // The model restarts a node in the same step as its crash. A game restarts it later, and until then
        // only the node's disk exists.
        let is_down = self.has_fault(id, Fault::Down);
        let disk = self.cells(replica.disk().log(), |_| ("", ""));
        let memory = self.render_log_cells(replica);
        let log = match (is_down, self.details.contains(&Detail::Disk)) {
            (true, true) => row(id, "log", "memory", &remark("lost in the crash")),
            (true, false) => row(id, "log", "log on its disk", &disk),
            (false, true) => row(id, "log", "memory", &memory),
            (false, false) => row(id, "log", "log", &memory),
        };
        let details = self.details.iter().map(|detail| match detail {
            Detail::Disk if replica.disk().damaged() => row(id, "disk", "damaged disk", &disk),
            Detail::Disk => row(id, "disk", "disk", &disk),
            _ if is_down => String::new(),
            Detail::Window => String::from_iter(
                node.followers()
                    .map(|(peer, it)| render_follower_progress(node, peer, it)),
            ),
            Detail::Timer => self.timer(id) + &render_check_quorum(node),
            Detail::Vote => render_vote(replica),
            Detail::Quarantine => {
                let kept = node.store().in_quarantine().iter();
                let kept =
                    entries(kept.map(|it| entry(it.id, self.violation_class(it.id), &entry_summary(it))));
                row(id, "quarantine", "quarantine", &kept)
            }
            Detail::Store => render_store(node),
            Detail::Members if node.is_empty_learner() => row(id, "members", "members", &remark("none")),
            Detail::Members => row(id, "members", "members", &self.members(node)),
            Detail::Rebuild => {
                let drawn = rebuild_id(node).map_or(remark("none"), |it| format!("<b>id {it}</b>"));
                row(id, "rebuild", "rebuild", &drawn)
            }
            Detail::Clock => row(id, "clock", "clock", &format!("<b>{}</b>", replica.clock_ms())),
        });
        [self.heading(replica), log].into_iter().chain(details).collect()
    }

    fn heading(&self, replica: &Replica) -> String {
        let node = replica.node();
        let id = replica.node().id();
        let is_down = self.has_fault(id, Fault::Down);
        // The first clause of a violation is about every node that it names. Later clauses also name nodes
        // that are merely voters or members.
        let first_clauses = self
            .violations
            .iter()
            .flat_map(|why| why.split([',', ':']).next());
        let is_named = first_clauses
            .flat_map(sentence_words)
            .any(|word| word == id.to_string())
            || self.violation_clause_about(id).is_some();
        let mut content = format!(
            "<strong class=\"{}\">{id}</strong><small>epoch {}</small><b>{}</b>",
            if is_named { "named" } else { "" },
            node.epoch().0,
            if is_down {
                "<mark>down</mark>".to_owned()
            } else {
                role(node)
            }
        );
        for (is_so, fault) in [
            (self.has_fault(id, Fault::CutOff), "cut off"),
            (self.has_fault(id, Fault::Stalled), "disk stalled"),
            (self.has_fault(id, Fault::Away), "stays down"),
            // The model keeps the memory that a replica had before it failed.
            (replica.refused(), "has failed"),
        ] {
            content.extend((is_so && !is_down).then(|| format!("<mark>{fault}</mark>")));
        }
        part(&id.to_string(), "standing", &content)
    }

    /// Finds a later clause of a violation whose subject is the node. Returns the rest of the violation from
    /// there.
    fn violation_clause_about(&self, id: NodeId) -> Option<&str> {
        let leads = [", and", ", but", ";", "is violated:"].map(|lead| format!("{lead} {id} "));
        let rest = |lead| self.violations.iter().find_map(|why| why.split_once(lead));
        Some(leads.iter().map(String::as_str).find_map(rest)?.1)
    }

    /// Renders the members of the group as `node` knows them. They are marked if a violation says that the
    /// node can win a majority of them.
    fn members(&self, node: &MemNode) -> String {
        let members = node.members();
        let joint = if members.is_joint() { "joint: " } else { "" };
        let clause = self.violation_clause_about(node.id()).unwrap_or_default();
        let is_named = clause.ends_with(&format!("a majority of {members}"));
        let class = if is_named { "named" } else { "" };
        format!("<span class=\"{class}\">{joint}{members}</span>")
    }

    /// Renders the last entries of `log`, and all entries from the first one that a violation names. `marks`
    /// gives an entry's CSS class, and a suffix for its content.
    fn cells(&self, log: &MemLog, marks: impl Fn(EntryId) -> (&'static str, &'static str)) -> String {
        let indexes = (1..=log.last().index.0).map(Index);
        let ids = Vec::from_iter(indexes.filter_map(|it| Some(EntryId::new(log.epoch_at(it)?, it))));
        let earlier = &ids[..ids.len().saturating_sub(self.entries_max)];
        let hidden = earlier
            .iter()
            .take_while(|id| self.violation_class(**id).is_empty())
            .count();
        let cells = ids[hidden..].iter().map(|&id| {
            let (class, suffix) = marks(id);
            let text = log.entry(id.index).map_or("snap".to_owned(), entry_summary) + suffix;
            entry(id, &format!("{class} {}", self.violation_class(id)), &text)
        });
        let earlier = (hidden > 0).then(|| format!("<em>{hidden} earlier</em>"));
        entries(earlier.into_iter().chain(cells))
    }

    fn render_log_cells(&self, replica: &Replica) -> String {
        let node = replica.node();
        let disk = replica.disk();
        self.cells(node.log(), |id| {
            // The disk's log lacks the synced records that recovery refuses.
            let is_synced = disk.log().epoch_at(id.index) == Some(id.epoch)
                || disk.damaged() && id.index <= node.durable();
            let check = if id.index <= node.commit() { " ✓" } else { "" };
            (if is_synced { "" } else { "unsynced" }, check)
        })
    }

    /// Renders the last thing that has happened to a node's timer in the new steps. The model has no durations.
    fn timer(&self, id: NodeId) -> String {
        let armed = self.state.replica(id).timer();
        let mut steps = self.news.iter().filter(|(_, step)| step.node() == id).rev();
        let event = steps.find_map(|(before, step)| {
            if matches!(step, Action::Timeout { .. }) {
                return Some((before.replica(id).timer(), "fired", "has fired"));
            }
            let effects = self.cluster.perform(before, step)?.effects;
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
}

/// Renders a named part of the picture, which a sentence can point at. `content` is markup that contains no
/// other part.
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

fn remark(text: &str) -> String {
    format!("<span class=\"cells\"><em>{text}</em></span>")
}

/// Describes the role of a node, and anything that keeps it from voting.
pub(crate) fn role(node: &MemNode) -> String {
    let role = match node.role() {
        Role::Follower { .. } if node.is_empty_learner() => return "no data".to_owned(),
        Role::Follower { leader: Some(leader) } => &format!("follows {leader}"),
        Role::Follower { leader: None } => "follower",
        Role::PreCandidate { .. } => "pre-candidate",
        Role::Candidate { .. } => "candidate",
        Role::Leader(_) if node.transfer_target().is_some() => "leader, hands over",
        Role::Leader(_) => "leader",
    };
    let learner = if node.membership().is_voter() {
        ""
    } else {
        ", learner"
    };
    let checks = if node.checks_rollback() {
        ", asks its peers"
    } else {
        ""
    };
    [role, learner, checks].concat()
}

/// The id of the rebuild that a learner is in.
pub(crate) fn rebuild_id(node: &MemNode) -> Option<String> {
    match node.membership() {
        Membership::Learner { rebuild_id } => Some(rebuild_id.to_string()),
        Membership::Original | Membership::Rebuilt { .. } => None,
    }
}

/// The value that an entry puts.
pub(crate) fn put_value(entry: &Entry) -> Option<String> {
    match entry.payload.ops().first()? {
        Op::Put { value, .. } | Op::PutWithTtl { value, .. } => Some(value.to_string()),
        _ => None,
    }
}

/// A word for the acknowledged write, such as `delete`. `None` if the write puts a value.
pub(crate) fn operation_name(ack: &Ack, states: &[State]) -> Option<String> {
    let mut logs = states.iter().map(|state| state.replica(ack.node).node().log());
    let entry = logs.find_map(|log| log.entry(ack.at.index).filter(|it| it.id == ack.at))?;
    (put_value(entry).is_none() && !entry.payload.ops().is_empty()).then(|| entry_summary(entry))
}

/// Names each write in `text` that puts no value by its operation, as in `the delete (e1:3)`. The model names
/// every write after a value, as in `v1 (e1:3)`.
pub(crate) fn name_writes_by_operation(text: &str, states: &[State]) -> String {
    // Only a whole word is the name of a write. In `k=v1`, it is a value.
    let mut text = format!(" {text}");
    for ack in states.last().iter().flat_map(|state| &state.history.acks) {
        if let Some(verb) = operation_name(ack, states) {
            let [old, new] =
                [format!("v{}", ack.write), format!("the {verb}")].map(|it| format!(" {it} ({})", ack.at));
            text = text
                .replace(&format!(" the write{old}"), &new)
                .replace(&old, &new);
        }
    }
    text.split_off(1)
}

/// Describes an entry in one word. The word for a barrier is empty.
fn entry_summary(entry: &Entry) -> String {
    let first_word = |text: String| String::from_iter(text.split(' ').next());
    put_value(entry).unwrap_or_else(|| match (&entry.payload, entry.payload.ops().first()) {
        (Payload::Barrier, _) => String::new(),
        (Payload::Group(group), _) => match group.members.moving {
            Some(moving) if !moving.is_joint => format!("+{}", moving.to),
            Some(_) => "joint".to_owned(),
            None => "group".to_owned(),
        },
        (_, Some(op)) => first_word(op.to_string()),
        (payload, None) => first_word(payload.to_string()),
    })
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
    if cells.is_empty() {
        return remark("none");
    }
    format!("<span class=\"cells\">{cells}</span>")
}

/// Renders what a leader knows of each of its entries at one follower.
fn render_follower_progress(leader: &MemNode, follower: NodeId, progress: &Progress) -> String {
    let Progress {
        matched,
        next,
        in_flight,
        ..
    } = progress;
    let slots = leader.log().all().iter().map(|it| match it.id.index {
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

/// Renders a leader's counts for check-quorum.
fn render_check_quorum(node: &MemNode) -> String {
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

fn render_vote(replica: &Replica) -> String {
    let node = replica.node();
    let ballot = node.hard().vote.map(|candidate| {
        let (class, words) = if replica.disk().hard() == node.hard() {
            ("", "on disk")
        } else {
            ("unsynced", "not synced")
        };
        format!("<i class=\"cell wide {class}\"><b>for {candidate}</b>{words}</i>")
    });
    let title = format!("vote<span> in epoch {}</span>", node.epoch().0);
    row(node.id(), "vote", &title, &entries(ballot.into_iter()))
}

fn render_store(node: &MemNode) -> String {
    let pairs = node.store().data().iter();
    let pairs = joined(pairs.map(|(key, found)| format!("{key} = {}", found.value)), ", ");
    let applied = (node.applied() != EntryId::ZERO).then(|| {
        let text = escape(if pairs.is_empty() { "no value" } else { &pairs });
        format!(
            "<i class=\"cell wide epoch{}\">applied {}<b>{text}</b></i>",
            node.applied().epoch.0 % 5,
            node.applied()
        )
    });
    row(node.id(), "store", "store", &entries(applied.into_iter()))
}
