//! What a step changed at its replica, in the words of the protocol: appended, synced, committed, applied.

use super::recorded::{RecordedStep, truncated_text};
use katakv_core::{Effect, Entry, Input, Log, MemLog, MemStore, Node, Role};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::words::records::record_text;
use katakv_model_actors::{Action, Loss, Replica, StoreAfterCrash};

/// Something that a step changed.
pub(super) struct Change {
    pub(super) kind: Kind,
    /// The short text that is always drawn.
    pub(super) label: String,
    /// The text that follows the label where there is room.
    pub(super) details: String,
}

/// Where a change is drawn, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A change in memory: of the log, the epoch, the vote or the commit index.
    Memory,
    /// The replica has a new role.
    Role,
    /// A crash or a refusal.
    Fault,
    /// What a mutant does wrong.
    Mistake,
    /// A record was appended, and is not synced yet.
    Appended,
    /// A record was synced.
    Synced,
    /// A record was lost.
    Lost,
}

impl Kind {
    /// Whether the change is drawn beside the disk.
    pub(super) fn is_on_disk(self) -> bool {
        matches!(self, Kind::Appended | Kind::Synced | Kind::Lost)
    }
}

/// Ends a label that stops in the middle of a record. The details have the rest.
pub(super) const ELLIPSIS: &str = " …";

const REFUSES: &str = "refuses";

impl Change {
    /// Whether the replica crashes or loses its disk.
    pub(super) fn is_crash(&self) -> bool {
        self.kind == Kind::Fault && self.label != REFUSES
    }

    /// The change in full.
    pub(super) fn text(&self) -> String {
        let verb = match self.kind {
            Kind::Memory | Kind::Role | Kind::Fault | Kind::Mistake => "",
            Kind::Appended => "appended, not synced: ",
            Kind::Synced => "synced: ",
            Kind::Lost => "lost: ",
        };
        let label = self.label.strip_suffix(ELLIPSIS).unwrap_or(&self.label);
        format!("{verb}{label}{}", self.details)
    }
}

#[derive(Default)]
struct Changes(Vec<Change>);

impl Changes {
    fn add(&mut self, kind: Kind, label: impl ToString, details: impl ToString) {
        let label = label.to_string();
        let details = details.to_string();
        self.0.push(Change { kind, label, details });
    }
}

/// Everything that `step` changed. The client and the router are drawn by their messages alone.
pub(super) fn model_step_changes(step: &Step<'_>) -> Vec<Change> {
    let mut changes = Changes::default();
    if let Some((before, after)) = step.replica() {
        add_fault_changes(&mut changes, step.action, before, after);
        add_memory_changes(&mut changes, before.node(), after.node());
        add_record_changes(&mut changes, step, before, after);
    }
    changes.0
}

/// The changes in a step of a real node. Such a step may have hundreds of entries, so only the first few are
/// named.
pub(super) fn recorded_step_changes(step: &RecordedStep) -> Vec<Change> {
    const ENTRIES_MAX: usize = 4;
    let mut changes = Changes::default();
    match (&step.before, &step.input) {
        (Some(before), Some(_)) => add_memory_changes(&mut changes, before, &step.after),
        _ => changes.add(
            Kind::Fault,
            "start",
            format!(" with a log up to {}", step.after.log().last()),
        ),
    }
    let mut entries = 0;
    changes.0.retain(|change| {
        let is_entry = change.label.starts_with(['+', '-']);
        entries += usize::from(is_entry);
        !is_entry || entries <= ENTRIES_MAX
    });
    if entries > ENTRIES_MAX {
        changes.add(
            Kind::Memory,
            format!("{} more", entries - ENTRIES_MAX),
            " entries",
        );
    }
    if let Some(Input::Synced(_)) = step.input {
        changes.add(Kind::Synced, format!("to {}", step.after.durable()), "");
    }
    for effect in &step.effects {
        if let Effect::Persist(record) = effect {
            changes.add(Kind::Appended, truncated_text(&record_text(record)), "");
        }
    }
    for change in &mut changes.0 {
        change.details = truncated_text(&change.details);
    }
    changes.0
}

/// Marks a step in which a mutant departs from the correct protocol, and which the violation needs.
pub(super) fn mistake_marker() -> Change {
    Change {
        kind: Kind::Mistake,
        label: "the mistake".to_owned(),
        details: String::new(),
    }
}

fn add_fault_changes(changes: &mut Changes, action: &Action, before: &Replica, after: &Replica) {
    let mut fault = |label, details| changes.add(Kind::Fault, label, details);
    match action {
        Action::Crash { store, .. } => {
            fault("crash", if after.refused() { "" } else { " and restart" });
            if *store == StoreAfterCrash::Lost {
                fault("store lost", ": it is as old as its own disk has it");
            }
        }
        Action::Lose { loss, .. } => match loss {
            Loss::Disk | &Loss::ALL_RECORDS => fault("disk lost", ""),
            Loss::Record => fault("disk damaged", ""),
            Loss::Latest(_) => fault("disk went back", " to an earlier state, and restart"),
        },
        _ => {}
    }
    if after.refused() && !before.refused() {
        fault(REFUSES, " its input or its disk, or fails an assertion");
    }
}

fn add_memory_changes(changes: &mut Changes, old: &Node<MemLog, MemStore>, new: &Node<MemLog, MemStore>) {
    if old.epoch() != new.epoch() {
        changes.add(Kind::Memory, format!("epoch {}", new.epoch().0), "");
    }
    if let Some(vote) = new
        .hard()
        .vote
        .filter(|vote| (old.epoch(), old.hard().vote) != (new.epoch(), Some(*vote)))
    {
        changes.add(Kind::Memory, format!("vote {vote}"), "");
    }
    if let Some(role) = describe_role_change(old, new) {
        changes.add(Kind::Role, role, "");
    }
    if new.serving() && !old.serving() {
        changes.add(Kind::Role, "serves", "");
    }
    for Entry { id, payload } in missing_entries(old.log(), new.log()) {
        changes.add(Kind::Memory, format!("-{id}"), format!(" {payload}"));
    }
    for Entry { id, payload } in missing_entries(new.log(), old.log()) {
        changes.add(Kind::Memory, format!("+{id}"), format!(" {payload}"));
    }
    let compacted = new.log().compacted();
    if compacted != old.log().compacted() {
        let details = ": the log begins after this entry";
        changes.add(Kind::Memory, format!("from {compacted}"), details);
    }
    if old.commit() != new.commit() {
        changes.add(Kind::Memory, format!("commit {}", new.commit()), "");
    }
    if old.applied() != new.applied() {
        changes.add(Kind::Memory, format!("applied {}", new.applied().index), "");
    }
    if let Some(staged) = new.staged().filter(|_| old.staged().is_none()) {
        let details = format!(" to {} waits for the disk", staged.last());
        changes.add(Kind::Memory, "snapshot", details);
    }
}

/// Describes the replica's role if that has changed, or if the replica follows a new leader.
fn describe_role_change(old: &Node<MemLog, MemStore>, new: &Node<MemLog, MemStore>) -> Option<String> {
    let text = |node: &Node<MemLog, MemStore>| match node.role() {
        Role::Follower { leader: None } => "follower".into(),
        Role::Follower { leader: Some(leader) } => format!("follows {leader}"),
        Role::PreCandidate { .. } => "pre-candidate".into(),
        Role::Candidate { .. } => "candidate".into(),
        Role::Leader(_) => format!("leads {}", node.epoch()),
    };
    let both_follow = [old, new]
        .iter()
        .all(|node| matches!(node.role(), Role::Follower { .. }));
    let is_news = text(old) != text(new) && !(both_follow && new.leader().is_none());
    is_news.then(|| text(new))
}

/// The entries of `log` that `other` does not have.
fn missing_entries<'a>(log: &'a MemLog, other: &'a MemLog) -> impl Iterator<Item = &'a Entry> {
    let entries = log.all().iter();
    entries.filter(|entry| other.epoch_at(entry.id.index) != Some(entry.id.epoch))
}

fn add_record_changes(changes: &mut Changes, step: &Step<'_>, before: &Replica, after: &Replica) {
    let unsynced = before.disk().unsynced();
    let left = after.disk().unsynced();
    let synced = match step.action {
        Action::Sync { .. } => 1,
        Action::Crash { keep, .. } => usize::from(*keep),
        _ => 0,
    };
    for record in unsynced.iter().take(synced) {
        changes.add(Kind::Synced, record_text(record), "");
    }
    if let Action::Crash { .. } = step.action {
        for record in unsynced.iter().skip(synced) {
            changes.add(Kind::Lost, record_text(record), "");
        }
    }
    for effect in step.effects() {
        if let Effect::Persist(record) = effect {
            let kind = if left.contains(record) {
                Kind::Appended
            } else {
                Kind::Synced
            };
            changes.add(kind, record_text(record), "");
        }
    }
}
