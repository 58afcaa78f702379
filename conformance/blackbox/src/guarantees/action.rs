//! The steps of a path. Each gives one replica one input. A message that no step delivers is lost.
//!
//! A saved path lists these steps as JSON. `path.rs` has the other keys of that file.

use super::payload::Payload;
use crate::lines::Level;
use katakv_model_process::text::joined;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub enum Action {
    /// The most similar message of the same kind on that link arrives. A message's kind is its `type`,
    /// `kind`, `msg_type` or `t`, the first word of a list, or else the keys of an object.
    Deliver {
        from: u8,
        to: u8,
        message: Arc<Payload>,
        /// Whether the message has arrived before.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        again: bool,
    },
    /// A running timer fires.
    Timeout { node: u8, timer: String },
    /// The replica's oldest unsynced records become durable: those of up to `answers` answers.
    Sync { node: u8, answers: usize },
    /// The replica restarts. Of its unsynced records, those of the oldest `keep` answers have reached the
    /// disk.
    Crash { node: u8, keep: usize },
    /// Clients send these writes. Their ids must grow along the path.
    Put { node: u8, writes: Vec<Write> },
    /// New sessions read `key`, or every key if it is `None`. So do the sessions that wrote it last.
    Read { node: u8, key: Option<String> },
    /// One of the actions that the node offers.
    #[serde(rename = "action")]
    Named { node: u8, name: String },
    /// A new replica starts with an empty disk, and is no member yet.
    Join { node: u8 },
    /// The replica is asked to make these the voting members.
    Members { node: u8, members: BTreeSet<u8> },
    /// The replica learns that its connection to `peer` is lost.
    Disconnect { node: u8, peer: u8 },
}

/// A client's write. The value written is `v` followed by the id, so a value identifies its write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Write {
    pub id: u16,
    pub key: String,
    pub level: Level,
}

impl Action {
    /// The replica that gets the input.
    pub fn node(&self) -> u8 {
        match *self {
            Action::Deliver { to: node, .. }
            | Action::Timeout { node, .. }
            | Action::Sync { node, .. }
            | Action::Crash { node, .. }
            | Action::Put { node, .. }
            | Action::Read { node, .. }
            | Action::Join { node }
            | Action::Members { node, .. }
            | Action::Disconnect { node, .. }
            | Action::Named { node, .. } => node,
        }
    }
}

impl fmt::Display for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}=v{} at level {}", self.key, self.id, self.level.name())
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node();
        match self {
            Action::Deliver {
                from, message, again, ..
            } => {
                let again = if *again { ", again" } else { "" };
                write!(f, "n{from} → n{node}{again}: {}", message.caption().text)
            }
            Action::Timeout { timer, .. } => write!(f, "the timer `{timer}` of n{node} fires"),
            Action::Sync { answers: 1, .. } => write!(f, "n{node} syncs its oldest unsynced records"),
            Action::Sync { answers, .. } => write!(f, "n{node} syncs the records of {answers} answers"),
            Action::Crash { keep: 0, .. } => write!(f, "n{node} crashes and restarts"),
            Action::Crash { keep, .. } => {
                write!(
                    f,
                    "n{node} crashes and restarts; the unsynced records of {keep} of its answers survive"
                )
            }
            Action::Named { name, .. } => write!(f, "n{node} is told to `{name}`"),
            Action::Join { .. } => write!(f, "n{node} starts with an empty disk, and is no member"),
            Action::Members { members, .. } => write!(f, "n{node} is asked for the members {members:?}"),
            Action::Disconnect { peer, .. } => write!(f, "n{node} loses its connection to n{peer}"),
            Action::Put { writes, .. } => write!(f, "clients ask n{node} to put {}", joined(writes, " and ")),
            Action::Read { key, .. } => {
                write!(
                    f,
                    "clients read {} at n{node}",
                    key.as_deref().unwrap_or("every key")
                )
            }
        }
    }
}
