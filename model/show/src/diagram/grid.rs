//! The cluster at a glance, as in figure 8 of the Raft paper: a row for each replica, and a cell for each entry of its log.

use super::text::escape;
use crate::explain::words_of;
use katakv_core::{Entry, EntryId, Epoch, Index, Log, NodeId, Op, Payload, Progress, Role};
use katakv_model_lib::words::records::without_ids;
use katakv_model_lib::{MemNode, Replica, State};
use std::collections::BTreeSet;

pub(crate) const STYLE: &str = include_str!("grid.css");

/// In a longer log a cell has only its epoch.
const WITH_CONTENT_MAX: u64 = 6;

/// How many entries at the end of the logs the sandbox shows.
const LOG_END: u64 = 6;

pub(crate) const LEGEND: &str = "<p class=\"legend\">A colour per epoch. \
    <i class=\"entry epoch1\">synced</i> \
    <i class=\"entry epoch1 unsynced\">not synced</i> <i class=\"entry epoch1 committed\">committed</i> \
    <i class=\"entry epoch1 committed applied\">applied</i> <i class=\"entry epoch1 compacted\">compacted</i> \
    <i class=\"entry absent sent\">sent, not acknowledged</i></p>";

/// What to draw, and what to point at.
pub(crate) struct Grid<'a> {
    pub(crate) state: &'a State,
    /// The replica at which the last step has happened.
    pub(crate) stepped: Option<NodeId>,
    pub(crate) away: Option<NodeId>,
    /// Why properties are violated here. The replicas and the entries that these sentences name are marked.
    pub(crate) violations: &'a [String],
}

impl Grid<'_> {
    /// The markup, for a page that has [`STYLE`].
    pub(crate) fn html(&self) -> String {
        let length = self.length();
        let indexes =
            String::from_iter((1..=length).map(|index| format!("<th class=\"index\">{index}</th>")));
        let leader = self.leader();
        let window = leader.map_or("no leader".to_owned(), |leader| {
            format!("window of {}", leader.id())
        });
        let rows = String::from_iter(self.state.all().map(|replica| self.row(replica, length)));
        format!(
            "<div class=\"grid\"><table><tr><th>node</th><th>role</th><th>epoch</th><th>vote</th>\
             {indexes}<th>{window}</th></tr>{rows}</table>{LEGEND}{}</div>",
            self.notation()
        )
    }

    /// Explains the entries in the logs whose text is easily misread.
    fn notation(&self) -> String {
        let entries = self.state.all().flat_map(|replica| replica.node().log().all());
        let notes = BTreeSet::from_iter(entries.filter_map(|entry| match &entry.payload {
            Payload::Group(group) if group.members.is_joint() => Some(format!(
                "“{}” is joint consensus: a decision needs a majority of each group.",
                group.members
            )),
            Payload::Expire { keys_max, .. } => {
                Some(format!("“Expire {keys_max} keys” removes at most that many."))
            }
            _ => None,
        }));
        String::from_iter(notes.iter().map(|note| format!("<p class=\"legend\">{note}</p>")))
    }

    /// Renders the tail of a replica's log as HTML. All replicas show the same indexes: the last of the
    /// longest log.
    pub(crate) fn log_end(&self, replica: &Replica) -> String {
        let hidden = self.length().saturating_sub(LOG_END);
        let cells = (hidden + 1..=self.length()).map(|index| self.cell(replica, Index(index), true));
        let more = if hidden == 0 {
            String::new()
        } else {
            format!("<th>{hidden} earlier</th>")
        };
        format!(
            "<div class=\"grid\"><table><tr style=\"counter-reset:index {hidden}\">\
             {more}{}</tr></table></div>",
            String::from_iter(cells)
        )
    }

    /// The last index of the longest log.
    fn length(&self) -> u64 {
        let lengths = self
            .state
            .all()
            .map(|replica| replica.node().log().last().index.0);
        lengths.max().unwrap_or_default()
    }

    /// The leader of the latest epoch.
    fn leader(&self) -> Option<&MemNode> {
        let nodes = self.state.all().map(|replica| replica.node());
        nodes
            .filter(|node| matches!(node.role(), Role::Leader(_)))
            .max_by_key(|node| node.epoch())
    }

    /// The replication progress of follower `id`, as tracked by the leader of the latest epoch.
    fn window(&self, id: NodeId) -> Option<&Progress> {
        Some(self.leader()?.followers().find(|(peer, _)| *peer == id)?.1)
    }

    fn row(&self, replica: &Replica, length: u64) -> String {
        let (node, id) = (replica.node(), replica.node().id());
        let cells = String::from_iter(
            (1..=length).map(|index| self.cell(replica, Index(index), length <= WITH_CONTENT_MAX)),
        );
        let window = String::from_iter(self.window(id).map(|it| {
            let probing = if it.probing { ", probing" } else { "" };
            format!("matched {}, next {}{probing}", it.matched, it.next)
        }));
        let marks = classes([
            ("stepped", self.stepped == Some(id)),
            ("named", self.names(&id.to_string())),
            ("away", self.away == Some(id)),
        ]);
        // The model keeps the memory that a replica had before it failed.
        let failed = if replica.refused() {
            "<b>has failed</b>; its last state: "
        } else {
            ""
        };
        let vote = node.hard().vote.map_or("–".to_owned(), |vote| vote.to_string());
        format!(
            "<tr class=\"{marks}\"><th>{id}</th><td>{failed}{}</td><td>{}</td><td>{vote}</td>\
             {cells}<td class=\"window\">{window}</td></tr>",
            self.role(node),
            node.epoch().0
        )
    }

    pub(crate) fn role(&self, node: &MemNode) -> String {
        let is_idle = node.is_vacant() && matches!(node.role(), Role::Follower { .. });
        let role = match node.role() {
            _ if is_idle => "no data".to_owned(),
            Role::Follower { leader: Some(leader) } => format!("follows {leader}"),
            Role::Follower { leader: None } => "follower".to_owned(),
            Role::PreCandidate { .. } => "pre-candidate".to_owned(),
            Role::Candidate { .. } => "candidate".to_owned(),
            Role::Leader(_) if node.transfer_target().is_some() => "<b>leader</b>, hands over".to_owned(),
            Role::Leader(_) if node.serving() => "<b>leader</b>, serves".to_owned(),
            Role::Leader(_) => "<b>leader</b>".to_owned(),
        };
        let more = [
            (", learner", !node.membership().is_voter() && !is_idle),
            (", asks its peers", node.is_recalling()),
            (", stays away", self.away == Some(node.id())),
        ];
        role + &String::from_iter(
            more.into_iter()
                .filter_map(|(words, is_so)| is_so.then_some(words)),
        )
    }

    fn cell(&self, replica: &Replica, index: Index, has_room: bool) -> String {
        let (node, log) = (replica.node(), replica.node().log());
        let window = self.leader().zip(self.window(node.id()));
        let sent = window.and_then(|(leader, window)| sent_epoch(leader, window, index));
        let other = sent.filter(|_| sent != log.epoch_at(index));
        let other =
            String::from_iter(other.map(|epoch| format!("<i class=\"entry absent sent\">{epoch}</i>")));
        let Some(epoch) = log.epoch_at(index) else {
            return format!("<td>{other}</td>");
        };
        let (id, entry) = (EntryId::new(epoch, index), log.entry(index));
        // The disk's log lacks the synced records that recovery refuses.
        let is_synced = replica.disk().log().epoch_at(index) == Some(epoch)
            || replica.disk().damaged() && index <= node.durable();
        let marks = classes([
            ("unsynced", !is_synced),
            ("committed", index <= node.commit()),
            ("applied", index <= node.applied().index),
            ("compacted", entry.is_none()),
            ("sent", sent == Some(epoch)),
            ("named", self.names(&id.to_string())),
        ]);
        let whole = escape(&without_ids(&entry.map_or(id.to_string(), Entry::to_string)));
        let short = escape(&String::from_iter(
            entry.filter(|_| has_room).map(|entry| content(&entry.payload)),
        ));
        format!(
            "<td><i class=\"entry epoch{} {marks}\" title=\"{whole}\">\
             <span>{epoch}</span> {short}</i>{other}</td>",
            epoch.0 % 5
        )
    }

    /// Whether a violation has this name of a replica or an entry.
    fn names(&self, name: &str) -> bool {
        let mut words = self.violations.iter().flat_map(|why| words_of(why));
        words.any(|word| word == name)
    }
}

/// The epoch of the entry at `index`, if the leader has sent it and waits for the acknowledgement.
fn sent_epoch(leader: &MemNode, window: &Progress, index: Index) -> Option<Epoch> {
    // A leader that probes has sent nothing before `next`.
    let first = if window.probing {
        window.next
    } else {
        window.matched.next()
    };
    let is_sent = first <= index && Some(&index) <= window.in_flight.back();
    leader.log().epoch_at(index).filter(|_| is_sent)
}

fn classes<const N: usize>(all: [(&str, bool); N]) -> String {
    Vec::from_iter(
        all.into_iter()
            .filter_map(|(class, is_so)| is_so.then_some(class)),
    )
    .join(" ")
}

/// An entry in a word. A barrier has none.
fn content(payload: &Payload) -> String {
    match (payload, payload.ops().first()) {
        (Payload::Barrier, _) => String::new(),
        (_, Some(Op::Put { value, .. } | Op::PutWithTtl { value, .. })) => value.to_string(),
        (_, Some(op)) => first_word(op),
        (payload, None) => first_word(payload),
    }
}

fn first_word(of: impl ToString) -> String {
    of.to_string().split(' ').next().unwrap_or_default().to_owned()
}
