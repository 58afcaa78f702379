//! States, steps and messages in words.
//!
//! | file | what it holds |
//! |---|---|
//! | `records.rs` | entries, logs, records and messages as text |
//! | `state_table.rs`, `leadership.rs` | the whole state as text |

pub mod leadership;
pub mod records;
pub mod state_table;

use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::world::client::CLIENT;
use crate::world::mutation::MemNode;
use katakv_core::{Input, Role, Timer};
use katakv_model_process::text::joined;
use records::record_text;

/// The role and the epoch of a replica, and what keeps it from voting, as a phrase that follows the replica's
/// name.
pub fn standing(node: &MemNode) -> String {
    let epoch = node.epoch().0;
    let mut words = match node.role() {
        Role::Follower { .. } if node.is_empty_learner() => return "has no data, and is no voter".to_owned(),
        Role::Follower { leader: Some(leader) } => format!("follows {leader} in epoch {epoch}"),
        Role::Follower { leader: None } => format!("knows no leader in epoch {epoch}"),
        Role::PreCandidate { .. } => format!("asks for pre-votes in epoch {epoch}"),
        Role::Candidate { .. } => format!("is a candidate in epoch {epoch}"),
        Role::Leader(_) if node.serving() => format!("leads epoch {epoch} and serves"),
        Role::Leader(_) => format!("leads epoch {epoch} and awaits its first commit"),
    };
    if !node.membership().is_voter() {
        words += ", as a learner that may not vote";
    }
    if node.checks_rollback() {
        let silent = joined(node.unanswered(), " and ");
        let peers = if silent.is_empty() { "its peers" } else { &silent };
        words += &format!(", and waits to hear from {peers} what it had promised");
    }
    words
}

/// The name of the actor that takes a step: a replica, a client or the router.
pub fn subject(action: &Action) -> String {
    match action {
        Action::NotifyRouter { .. } | Action::ResetRouter => "the router".to_owned(),
        _ if action.is_at_second_client() => "the second client".to_owned(),
        _ if action.node() == CLIENT => "the client".to_owned(),
        _ => action.node().to_string(),
    }
}

impl Action {
    /// The action as a sentence, with details that only the state before it has.
    pub fn describe(&self, before: &State) -> String {
        match self {
            Action::Sync { node } => match before.replica(*node).disk().unsynced().front() {
                Some(record) => format!("{self}: {}", record_text(record)),
                None => self.to_string(),
            },
            Action::Timeout {
                node,
                timer: Timer::Election,
            } if before.replica(*node).node().checks_rollback() => {
                format!("{self} and asks again what it had promised")
            }
            Action::Timeout {
                node,
                timer: Timer::Election,
            } => match before.replica(*node).node().config().limits.pre_vote {
                true => format!("{self} and asks for pre-votes"),
                false => format!("{self} and campaigns"),
            },
            Action::NoOp {
                node,
                input: Input::Requests(requests),
            } if let [request] = &requests[..]
                && !request.body.needs_leader() =>
            {
                format!("a client asks {node}: {}", request.body)
            }
            _ => self.to_string(),
        }
    }
}
