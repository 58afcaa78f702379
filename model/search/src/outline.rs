//! Reduces a step to its kind and its nodes, so that similar steps of different paths can be matched.

use katakv_core::{Message, NodeId};
use katakv_model_actors::world::digest::digest;
use katakv_model_actors::{Action, Msg, Wish};
use std::mem::discriminant;

/// An action's kind, its sender and its receiver. A local action has its node as both.
pub fn outline(action: &Action) -> (u64, NodeId, NodeId) {
    match action {
        Action::Deliver { from, to, .. } => (kind(action), *from, *to),
        _ => (kind(action), action.node(), action.node()),
    }
}

/// A hash of an action's kind, which ignores nodes, epochs and indexes.
pub(crate) fn kind(action: &Action) -> u64 {
    match action {
        Action::Deliver { msg, .. } => kind_of_message(msg),
        Action::Timeout { timer, .. } => digest(&(discriminant(action), timer)),
        Action::Ask { wish, .. } => match wish {
            Wish::ChangeMembers(change) => digest(&("change", discriminant(change))),
            Wish::Start(fact) => digest(&("start", discriminant(fact))),
            Wish::AskIfDismissed(_) => digest(&discriminant(action)),
        },
        Action::Lose { loss, .. } => digest(&(discriminant(action), loss)),
        _ => digest(&discriminant(action)),
    }
}

pub(crate) fn kind_of_message(msg: &Msg) -> u64 {
    match msg {
        // The scope decides which of these two messages carries a vote.
        Msg::Peer(Message::Vote { .. } | Message::VoteFor { .. }) => digest(&"vote"),
        Msg::Peer(message) => digest(&("peer", discriminant(message))),
        Msg::Request(_) | Msg::Reply(..) => digest(&"client"),
    }
}
