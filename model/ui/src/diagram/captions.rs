//! The labels that [`Stage`](super::Stage) puts on messages, worded for a reader who knows only Raft.

use super::figure;
use super::sent_messages::SentMessage;
use katakv_core::{EntryId, Message, Reply, RequestBody};
use katakv_model_actors::Msg;
use katakv_model_actors::words::records::without_ids;
use katakv_model_process::text::joined;

/// The label of `sent`. If one of the `others` is a different message with the same label, returns all fields
/// instead.
pub(super) fn distinct_label(sent: &SentMessage, others: &[&SentMessage]) -> String {
    let is_confused = |it: &&SentMessage| it.messages != sent.messages && label(it) == label(sent);
    match others.iter().any(is_confused) {
        true => without_ids(&sent.content()),
        false => label(sent),
    }
}

/// Spells out each range of entries in `text`, such as `e1:2..=3`, and each end of an epoch, such as `e1..3`.
pub(super) fn spell_out_ranges(text: &str) -> String {
    String::from_iter(text.split_inclusive([' ', '“', '”', ',']).map(|piece| {
        let Some((first, rest)) = piece.split_once("..=") else {
            return match piece.strip_prefix('e').and_then(|it| it.split_once("..")) {
                Some((epoch, rest)) => format!("epoch {epoch} up to index {}", rest.replace(' ', ", ")),
                None => piece.to_owned(),
            };
        };
        let after = rest.trim_start_matches(|it: char| it.is_ascii_digit());
        match first.ends_with(&format!(":{}", &rest[..rest.len() - after.len()])) {
            true => [first, after].concat(),
            false => format!("{first} up to index {rest}"),
        }
    }))
}

pub(super) fn label(sent: &SentMessage) -> String {
    joined(sent.messages.iter().map(short_label), " and ")
}

/// A short label for `message`, without most of its fields.
pub(super) fn short_label(message: &Msg) -> String {
    match message {
        Msg::Peer(peer) => match peer {
            Message::Append { .. } => figure::label(message),
            Message::Appended { matched, .. } => format!("Ack up to index {matched}"),
            Message::LearnerAppended { reached, .. } => format!("Learner has index {reached}"),
            Message::Rejected { .. } | Message::LearnerRejected { .. } => "Append rejected".to_owned(),
            Message::PreVoted { .. } => "PreVote granted".to_owned(),
            Message::Confirm { .. } => "Do I still lead?".to_owned(),
            Message::Confirmed { .. } => "You still lead".to_owned(),
            Message::Restarted { .. } => "What did I promise?".to_owned(),
            Message::Promised { .. } | Message::PromisedAmong { .. } => "What you promised".to_owned(),
            _ => String::from_iter(peer.to_string().split(' ').next()),
        },
        Msg::Request(request) => match &request.body {
            RequestBody::Read { key, seen } if *seen != EntryId::ZERO => format!("get {key}, token {seen}"),
            body => body.to_string(),
        },
        Msg::Reply(_, Reply::Lost(_)) => spell_out_ranges(&message.to_string()),
        Msg::Reply(..) => {
            let text = message.to_string();
            String::from_iter(text.split(", durable on").next()).replace("written at", "acknowledged as")
        }
    }
}
