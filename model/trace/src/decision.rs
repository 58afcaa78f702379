//! Whether a replica grants what a peer asks for, and why not. A denial often sends nothing and changes
//! nothing, so without these words a reader would miss it.

use katakv_core::{Effect, EntryId, Epoch, Log, Message, NodeId, Timer};
use katakv_model_lib::system::step::Step;
use katakv_model_lib::{Action, MemNode, System};

/// The decision of `step`, in words that follow the replica's name.
pub(crate) fn of(system: &System, step: &Step<'_>) -> Option<String> {
    let (before, after) = step
        .replica()
        .filter(|(before, after)| before.refused() == after.refused())?;
    let node = after.node();
    if loses_quorum(step) {
        return Some("stops leading: no majority has answered its heartbeats".to_owned());
    }
    let (from, _, message) = step.delivered()?;
    let answers = |is_it: fn(&Message) -> bool| {
        let mut all = sent(step).chain(held(before.node(), node));
        all.any(|(to, answer)| to == from && is_it(answer))
    };
    let rules = system.rules.rules();
    match *message {
        Message::RequestVote { .. }
            if answers(|it| matches!(it, Message::Vote { .. } | Message::VoteFor { .. })) =>
        {
            Some(format!("votes for {from}"))
        }
        Message::RequestVote { epoch, last } => {
            let rival = node.hard().vote.filter(|vote| !rules.may_vote(Some(*vote), from));
            let rival = rival.map(|vote| format!(": it has already voted for {vote} in this epoch"));
            Some(format!(
                "does not vote for {from}{}",
                reason(node, epoch, last, rival)
            ))
        }
        Message::PreVote { .. } if answers(|it| matches!(it, Message::PreVoted { .. })) => {
            Some(format!("grants {from} a pre-vote"))
        }
        Message::PreVote { epoch, last } => {
            let rival = node
                .leader()
                .filter(|leader| !rules.may_pre_vote(Some(*leader), from));
            let rival = rival.map(|leader| format!(": it still takes {leader} for the leader"));
            Some(format!(
                "does not grant {from} a pre-vote{}",
                reason(node, epoch, last, rival)
            ))
        }
        _ => answers(|it| matches!(it, Message::Rejected { .. } | Message::LearnerRejected { .. }))
            .then(|| "rejects the append".to_owned()),
    }
}

/// Why `node` denies a candidate whose log ends with `last`. Empty if no rule of elections is the reason, as
/// under some mutants. `rival` is the reason if the node is bound to another one.
fn reason(node: &MemNode, epoch: Epoch, last: EntryId, rival: Option<String>) -> String {
    let own = node.log().last();
    if epoch < node.epoch() {
        ": the request is from an earlier epoch".to_owned()
    } else if !node.membership().is_voter() {
        ": a learner has no vote".to_owned()
    } else if node.is_recalling() {
        ": it still waits to hear what it had promised before its restart".to_owned()
    } else {
        let fresher = (own > last).then(|| format!(": its log is fresher ({own} against {last})"));
        rival
            .filter(|_| epoch == node.epoch())
            .or(fresher)
            .unwrap_or_default()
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
pub(crate) fn sent<'a>(step: &'a Step<'_>) -> impl Iterator<Item = (NodeId, &'a Message)> {
    step.effects().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some((*to, message)),
        _ => None,
    })
}

/// The messages that a step from `old` to `new` has added to those that wait for the disk.
pub(crate) fn held<'a>(old: &'a MemNode, new: &'a MemNode) -> impl Iterator<Item = (NodeId, &'a Message)> {
    let copies = |node: &'a MemNode, message| node.held_messages().filter(|it| *it == message).count();
    new.held_messages()
        .filter(move |it| copies(new, *it) > copies(old, *it))
}
