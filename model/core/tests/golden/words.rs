//! Effects and states as text, one a line.

use crate::cluster::{Envelope, FallibleStore, Replica};
use katakv_core::*;

/// `n0 → n1: Vote e1`.
pub fn envelope(envelope: &Envelope) -> String {
    let Envelope { from, to, message } = envelope;
    format!("{from} → {to}: {message}")
}

/// `persist ...`, `send n1: ...`, `reply r1: ...`.
pub fn effect(effect: &Effect) -> String {
    match effect {
        Effect::Persist(wanted) => format!("persist {}", record(wanted)),
        Effect::Send { to, message } => format!("send {to}: {message}"),
        Effect::Reply { request, reply } => format!("reply r{}: {reply}", request.0),
        Effect::Arm(armed) => format!("arm the {} timer", timer(*armed)),
    }
}

/// `election` or `heartbeat`.
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Election => "election",
        Timer::Heartbeat => "heartbeat",
    }
}

/// What one record makes durable.
pub fn record(record: &Record) -> String {
    let hard = record.hard.map(|hard| {
        let epoch = hard.epoch;
        let words = match hard.vote {
            Some(candidate) => format!("epoch {epoch} with a vote for {candidate}"),
            None => format!("epoch {epoch} without a vote"),
        };
        format!("{words}{}", membership(hard.membership))
    });
    let tail = record
        .tail
        .as_ref()
        .map(|Tail { after, entries }| format!("after {after}: {}", listed(entries)));
    let base = record.base.as_ref().map(|base| match base {
        Base::Compacted(epoch_history) => format!("compacted {epoch_history}"),
        Base::Installed(snapshot) => format!("snapshot of {}", snapshot.epoch_history),
    });
    [hard, tail, base]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(", and ")
}

/// `[e1..2] e1:3 put a=1`: the epoch history of the dropped entries, then the entries.
pub fn log(log: &MemLog) -> String {
    let compacted = log.compacted().index;
    match compacted {
        Index::ZERO => listed(log.all()),
        _ => format!("[{}] {}", log.epoch_history(compacted), listed(log.all())),
    }
}

/// `e1:1 barrier, e1:2 put a=1`.
pub fn listed(entries: &[Entry]) -> String {
    if entries.is_empty() {
        return "nothing".to_string();
    }
    entries.iter().map(entry).collect::<Vec<_>>().join(", ")
}

fn entry(entry: &Entry) -> String {
    format!("{} {}", entry.id, entry.payload)
}

/// The part of a replica's state whose changes are shown after each step.
#[derive(PartialEq)]
pub struct Summary {
    role: String,
    durable: Index,
    commit: Index,
    applied: EntryId,
    held_effects: usize,
}

impl Summary {
    pub fn of(node: &Node<MemLog, FallibleStore>) -> Summary {
        Summary {
            role: role(node),
            durable: node.durable(),
            commit: node.commit(),
            applied: node.applied(),
            held_effects: node.held_effects(),
        }
    }

    /// What has changed since `before`, if anything has.
    pub fn since(&self, before: &Summary) -> Option<String> {
        let mut changes = Vec::new();
        if self.role != before.role {
            changes.push(self.role.clone());
        }
        if self.durable != before.durable {
            changes.push(format!("durable {}", self.durable));
        }
        if self.commit != before.commit {
            changes.push(format!("commit {}", self.commit));
        }
        if self.applied != before.applied {
            changes.push(format!("applied {}", self.applied));
        }
        if self.held_effects != before.held_effects {
            changes.push(format!("{} held until synced", self.held_effects));
        }
        (!changes.is_empty()).then(|| format!("=> {}", changes.join(", ")))
    }
}

/// Nothing for a replica that has never lost its disk.
fn membership(membership: Membership) -> String {
    match membership {
        Membership::Original => String::new(),
        Membership::Learner { rebuild_id } => format!(", learner of rebuild {rebuild_id}"),
        Membership::Rebuilt { rebuild_id } => format!(", voter after rebuild {rebuild_id}"),
    }
}

fn role(node: &Node<MemLog, FallibleStore>) -> String {
    let epoch = node.epoch();
    let role = match node.role() {
        Role::Follower { leader: Some(leader) } => format!("follower of {leader} in {epoch}"),
        Role::Follower { leader: None } => format!("follower without a leader in {epoch}"),
        Role::Candidate { .. } => format!("candidate in {epoch}"),
        Role::Leader(_) => match node.transfer_target() {
            Some(to) => format!("leader of {epoch}, transferring leadership to {to}"),
            None if node.serving() => format!("serving leader of {epoch}"),
            None => format!("leader of {epoch}, not serving"),
        },
        Role::PreCandidate { .. } => format!("pre-candidate in {epoch}"),
    };
    let check = if node.checks_rollback() {
        ", asks what it had promised"
    } else {
        ""
    };
    format!("{role}{}{check}", membership(node.membership()))
}

/// The state of a replica, in a few lines.
pub fn status(replica: &Replica) -> String {
    let node = &replica.node;
    let mut lines = vec![
        format!("{}: {}", node.id(), role(node)),
        format!("  log {}", log(node.log())),
        format!(
            "  durable {}, commit {}, applied {}, {} in flight, {} held until synced",
            node.durable(),
            node.commit(),
            node.applied(),
            records(node.records_in_flight()),
            node.held_effects(),
        ),
    ];
    if let Some(Group { at, members, note }) = node.group() {
        let committed = node.committed_group().map_or(Index::ZERO, |group| group.at);
        lines.push(format!(
            "  members {members} from {at} on, committed those of {committed}, a note of {}",
            note.len()
        ));
    }
    if node.start_id().is_some() && node.unanswered().next().is_some() {
        let asked = Vec::from_iter(node.unanswered().map(|peer| peer.to_string()));
        lines.push(format!("  asks {}", asked.join(" ")));
    }
    let data = node.store().intact.data();
    if !data.is_empty() {
        let pairs: Vec<String> = data
            .iter()
            .map(|(key, found)| format!("{key}={}", found.value))
            .collect();
        lines.push(format!("  data {}", pairs.join(" ")));
    }
    let deadlines = node.store().deadlines();
    if !deadlines.is_empty() {
        let deadlines: Vec<String> = deadlines
            .iter()
            .map(|(key, at)| format!("{key} at {at}"))
            .collect();
        lines.push(format!("  deadlines {}", deadlines.join(", ")));
    }
    if node.store().clock_ms() > 0 {
        lines.push(format!("  latest time {}", node.store().clock_ms()));
    }
    if let Some(at) = node.next_expiry() {
        lines.push(format!("  needs the clock at {at}"));
    }
    for (client, known) in node.store().clients().iter() {
        lines.push(format!("  client {client} {}", results(known)));
    }
    let quarantine = node.store().intact.in_quarantine();
    if !quarantine.is_empty() {
        lines.push(format!("  quarantine {}", listed(quarantine)));
    }
    if let Role::Leader(leadership) = node.role() {
        for (peer, progress) in node.followers() {
            lines.push(format!("  {peer} {}", window(progress)));
        }
        for write in &leadership.pending {
            let PendingWrite {
                request,
                index,
                level,
                ..
            } = write;
            lines.push(format!("  r{} at {index} waits for {level}", request.0));
        }
        for WaitingRead {
            request,
            index,
            round,
            ..
        } in &leadership.reads.waiting
        {
            lines.push(format!(
                "  r{} waits for round {round} and index {index}",
                request.0
            ));
        }
    }
    lines.join("\n")
}

/// `last entry 7, done 1, results 2: e1:6 done`.
fn results(client: &ClientRecord) -> String {
    let mut text = format!("last entry {}, done {}", client.active, client.done);
    for (seq, WriteResult { at, outcome }) in &client.executed {
        text.push_str(&format!(", result {seq}: {at} {outcome}"));
    }
    text
}

fn window(progress: &Progress) -> String {
    let in_flight: Vec<String> = progress
        .in_flight
        .iter()
        .map(|last| format!("..{last}"))
        .collect();
    let mode = if progress.probing { "probing" } else { "pipelining" };
    let missed_heartbeats = match progress.missed_heartbeats {
        0 => String::new(),
        heartbeats => format!(", missed heartbeats {heartbeats}"),
    };
    let rebuild = match progress.rebuild_id {
        0 => String::new(),
        rebuild_id => format!(", rebuild {rebuild_id} promoted at {}", progress.promoted_at),
    };
    let state = if progress.was_sent_snapshot {
        ", was sent a snapshot"
    } else {
        ""
    };
    format!(
        "matched {}, next {}, {mode}, in flight [{}]{missed_heartbeats}{rebuild}{state}",
        progress.matched,
        progress.next,
        in_flight.join(" ")
    )
}

/// `1 record`, `2 records`.
pub fn records(count: u32) -> String {
    match count {
        1 => "1 record".to_string(),
        _ => format!("{count} records"),
    }
}
