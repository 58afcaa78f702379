//! Reduces a step to its kind and its nodes, so that similar steps of different paths can be matched.

use katakv_core::{MembershipChange, Message, NodeId, StartFact};
use katakv_model_actors::world::digest::digest;
use katakv_model_actors::{Action, ControlInput, Msg};
use std::mem::discriminant;

/// An action's kind, its sender and its receiver. A local action has its node as both.
pub fn outline(action: &Action) -> (u64, NodeId, NodeId) {
    match action {
        Action::Deliver { from, to, .. } => (action_kind_hash(action), *from, *to),
        _ => (action_kind_hash(action), action.node(), action.node()),
    }
}

/// A hash of an action's kind, which ignores nodes, epochs and indexes.
pub(crate) fn action_kind_hash(action: &Action) -> u64 {
    match action {
        Action::Deliver { msg, .. } => kind_of_message(msg),
        Action::Timeout { timer, .. } => digest(&(discriminant(action), timer)),
        Action::Ask { input, .. } => digest(&(discriminant(action), input_kind_number(input))),
        Action::Lose { loss, .. } => digest(&(discriminant(action), loss)),
        _ => digest(&discriminant(action)),
    }
}

/// A fixed number for each kind of input. The weights of a random walk depend on these numbers, so changing
/// them changes the walk that a seed stands for.
fn input_kind_number(input: &ControlInput) -> isize {
    match input {
        ControlInput::ChangeMembers(MembershipChange::Move { .. }) => 0,
        ControlInput::ChangeMembers(MembershipChange::Undo) => 1,
        ControlInput::ChangeMembers(MembershipChange::Note(_)) => 2,
        ControlInput::Start(StartFact::Allow { .. }) => 3,
        ControlInput::Start(StartFact::Join { .. }) => 4,
        ControlInput::Start(StartFact::Seed(_)) => 5,
        ControlInput::Start(StartFact::NameVotes) => 6,
        ControlInput::Start(StartFact::Begun) => 7,
        ControlInput::AskIfRemoved(_) => 8,
        ControlInput::Start(StartFact::BootstrapMember) => 10,
        ControlInput::Start(StartFact::Successor) => 11,
        ControlInput::Start(StartFact::FirstEpoch(_)) => 12,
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
