//! Describes whether a replica grants a peer's request, and if not, why. A denial often sends nothing and
//! changes nothing, so a reader would otherwise miss it.

use crate::denial;
use katakv_core::{Effect, Message, NodeId, Timer};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::{Action, Cluster, MemNode};

/// The decision of `step`, in words that follow the replica's name.
pub(crate) fn decision_phrase(cluster: &Cluster, step: &Step<'_>) -> Option<String> {
    let (before, after) = step
        .replica()
        .filter(|(before, after)| before.refused() == after.refused())?;
    let node = after.node();
    if loses_quorum(step) {
        return Some("stops leading: no majority has answered its heartbeats".to_owned());
    }
    let (from, _, message) = step.delivered()?;
    let answers = |is_it: fn(&Message) -> bool| {
        let mut all = sent_messages(step).chain(newly_held_messages(before.node(), node));
        all.any(|(to, answer)| to == from && is_it(answer))
    };
    let reason = || String::from_iter(denial::reason(cluster, step).map(|why| format!(": {why}")));
    match *message {
        Message::RequestVote { .. }
            if answers(|it| matches!(it, Message::Vote { .. } | Message::VoteFor { .. })) =>
        {
            Some(format!("votes for {from}"))
        }
        Message::RequestVote { .. } => Some(format!("does not vote for {from}{}", reason())),
        Message::PreVote { .. } if answers(|it| matches!(it, Message::PreVoted { .. })) => {
            Some(format!("grants {from} a pre-vote"))
        }
        Message::PreVote { .. } => Some(format!("does not grant {from} a pre-vote{}", reason())),
        _ => answers(|it| matches!(it, Message::Rejected { .. } | Message::LearnerRejected { .. }))
            .then(|| "rejects the append".to_owned()),
    }
}

/// Whether a leader steps down at its heartbeat timer, which is check-quorum.
pub(crate) fn loses_quorum(step: &Step<'_>) -> bool {
    let leads = |node: &MemNode| node.leader() == Some(node.id());
    matches!(
        step.action,
        Action::Timeout {
            timer: Timer::Heartbeat,
            ..
        }
    ) && step
        .replica()
        .is_some_and(|(before, after)| leads(before.node()) && !leads(after.node()))
}

/// The messages that leave in `step`, each with its receiver.
pub(crate) fn sent_messages<'a>(step: &'a Step<'_>) -> impl Iterator<Item = (NodeId, &'a Message)> {
    step.effects().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some((*to, message)),
        _ => None,
    })
}

/// The messages that a step from `old` to `new` has begun to hold until the next sync.
pub(crate) fn newly_held_messages<'a>(
    old: &'a MemNode,
    new: &'a MemNode,
) -> impl Iterator<Item = (NodeId, &'a Message)> {
    let copies = |node: &'a MemNode, message| node.held_messages().filter(|it| *it == message).count();
    new.held_messages()
        .filter(move |it| copies(new, *it) > copies(old, *it))
}
