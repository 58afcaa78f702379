//! Entries, logs, records and messages as text.

use crate::world::client::{CLIENT, SECOND_CLIENT, TOKEN};
use crate::world::network::{Envelope, Msg};
use katakv_core::{Base, Entry, Index, Log, MemLog, Membership, Message, NodeId, Record, Reply};
use katakv_model_process::text::joined;
use std::fmt;

/// A log as text: the epoch history of its compacted part, and then one entry a line. For example `(e1..2)`,
/// and then `e2:3 put k=v0`.
pub(super) fn log_text(log: &MemLog) -> String {
    let compacted = log.compacted().index;
    let history = (compacted > Index::ZERO).then(|| format!("({})", log.epoch_history(compacted)));
    joined(
        history.into_iter().chain(log.all().iter().map(Entry::to_string)),
        "\n",
    )
}

/// What a record makes durable: `e2:2 barrier, epoch 2, vote n1`.
pub fn record_text(record: &Record) -> String {
    let Record { hard, tail, base } = record;
    let mut parts = Vec::new();
    if let Some(tail) = tail {
        parts.push(match tail.entries.is_empty() {
            true => format!("truncated after {}", tail.after),
            false => joined(tail.entries.iter(), ", "),
        });
    }
    if let Some(hard) = hard {
        parts.push(match hard.vote {
            Some(vote) => format!("vote {vote} in {}", hard.epoch),
            None => format!("epoch {}", hard.epoch.0),
        });
        parts.extend(membership_text(hard.membership));
    }
    match base {
        Some(Base::Compacted(epoch_history)) => parts.push(format!("compacted to {}", epoch_history.last())),
        Some(Base::Installed(snapshot)) if snapshot.last().index == Index::ZERO => {
            parts.push("no data".to_owned())
        }
        Some(Base::Installed(snapshot)) => parts.push(format!("snapshot to {}", snapshot.last())),
        None => {}
    }
    joined(parts, ", ")
}

/// A membership as text, such as `learner of rebuild 1`. `None` for a replica that has never been a learner.
pub fn membership_text(membership: Membership) -> Option<String> {
    match membership {
        Membership::Original => None,
        Membership::Learner { rebuild_id } => Some(format!("learner of rebuild {rebuild_id}")),
        Membership::Rebuilt { rebuild_id } => Some(format!("voter again since rebuild {rebuild_id}")),
    }
}

/// `text` without the ids of rebuilds, which are arbitrary numbers. "Voter again" becomes "voter", because a
/// replica that has joined was never a voter before.
pub fn without_ids(text: &str) -> String {
    let mut pieces = text.split(" rebuild ");
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let rest = piece.trim_start_matches(|letter: char| letter.is_ascii_digit());
        if rest.len() == piece.len() {
            plain += " rebuild ";
        } else if let Some(shorter) = plain.strip_suffix(" of").or(plain.strip_suffix(" again since")) {
            plain.truncate(shorter.len());
        }
        plain += rest;
    }
    plain
}

/// The name of a replica or of the client.
pub fn node_name(node: NodeId) -> String {
    match node {
        CLIENT => "client".into(),
        SECOND_CLIENT => "client2".into(),
        _ => node.to_string(),
    }
}

/// `Append e1 prev e1:1 commit 1 entries [e1:2]: put k=v0`.
impl fmt::Display for Msg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Msg::Peer(message @ Message::Append { entries, .. }) if !entries.is_empty() => {
                let payloads = entries.iter().map(|entry| &entry.payload);
                write!(f, "{message}: {}", joined(payloads, ", "))
            }
            Msg::Peer(message) => write!(f, "{message}"),
            Msg::Request(request) => write!(f, "{}", request.body),
            Msg::Reply(TOKEN, Reply::Written { at, .. } | Reply::Value { at, .. }) => write!(f, "Token {at}"),
            Msg::Reply(_, reply) => write!(f, "{reply}"),
        }
    }
}

/// `n0 → n1: Vote e1`.
impl fmt::Display for Envelope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} → {}: {}",
            node_name(self.from),
            node_name(self.to),
            self.msg
        )
    }
}
