//! Reduces a step to its kind and its nodes, so that similar steps of different paths can be matched.

use katakv_core::{MembershipChange, Message, NodeId, StartFact};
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
        Action::Ask { wish, .. } => digest(&(discriminant(action), number(wish))),
        Action::Lose { loss, .. } => digest(&(discriminant(action), loss)),
        _ => digest(&discriminant(action)),
    }
}

/// The weights of a random walk depend on these numbers, so a seed stands for the same walk only as long as they stay.
fn number(wish: &Wish) -> isize {
    match wish {
        Wish::ChangeMembers(MembershipChange::Move { .. }) => 0,
        Wish::ChangeMembers(MembershipChange::Undo) => 1,
        Wish::ChangeMembers(MembershipChange::Note(_)) => 2,
        Wish::Start(StartFact::Allow { .. }) => 3,
        Wish::Start(StartFact::Join { .. }) => 4,
        Wish::Start(StartFact::Seed(_)) => 5,
        Wish::Start(StartFact::NameVotes) => 6,
        Wish::Start(StartFact::Begun) => 7,
        Wish::AskIfDismissed(_) => 8,
        Wish::Start(StartFact::Founder) => 10,
        Wish::Start(StartFact::Successor) => 11,
        Wish::Start(StartFact::FirstEpoch(_)) => 12,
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
