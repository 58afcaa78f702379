//! The application actor: the pipelines that it sends, and the answers that it has received.

use super::partition::FOREIGN_WRITE;
use super::vocabulary::{Answer, Call, Command, KEY_A, KEY_B, Msg, Pipeline, Seen, Who};
use Command::{Exec, Get, GetSet, Reset, Set, SetElsewhere, Wait, Watch};
use katakv_core::AckLevel::{Leader, Quorum};
use katakv_core::session::Token;
use katakv_core::{EntryId, Epoch, Index};
use std::collections::BTreeSet;

/// The application follows one of these scripts. Either user may send each command, the script may be cut into pipelines
/// anywhere, and each pipeline reads at the leader or at any replica. `GETSET` comes only last, because the port
/// here lacks the server's retries of commands that have failed together. No read follows `RESET`, which ends the
/// promises about reads.
pub(super) const SCRIPTS: [&[Command]; 19] = [
    &[Set(Leader), Get(KEY_A), Get(KEY_B)],
    &[Set(Leader), Get(KEY_B), Get(KEY_A)],
    &[Set(Quorum), Get(KEY_B), Get(KEY_A)],
    &[Set(Leader), GetSet],
    &[Set(Leader), Set(Quorum), GetSet],
    &[Set(Leader), Set(Quorum), Get(KEY_A), Get(KEY_A)],
    &[Set(Leader), Set(Leader), Set(Leader), Wait],
    &[Set(Leader), Set(Leader), Wait, Wait],
    &[SetElsewhere, Set(Leader), Set(Leader), Wait, Wait],
    &[Set(Leader), Set(Leader), Get(KEY_A), Wait],
    &[Set(Leader), Set(Leader), Reset, Wait],
    &[Set(Leader), Reset, Set(Leader), Wait],
    &[Set(Leader), Set(Quorum), Reset, Wait],
    &[Set(Quorum), Reset, Wait],
    &[Watch, Get(KEY_A), Exec],
    &[Watch, Set(Leader), Exec, Get(KEY_B)],
    &[Set(Leader), Watch, Get(KEY_A), Exec],
    &[Set(Leader), Get(KEY_B), Get(KEY_A), Get(KEY_B)],
    &[Set(Leader), Get(KEY_B), Get(KEY_B), Get(KEY_B)],
];

/// The application's state.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct Application {
    pub(super) history: Vec<FinishedCall>,
    /// The pipeline that waits for its answers.
    sent: Option<Pipeline>,
    /// Ann's token.
    pub(super) token: Token,
}

/// A call and its answer.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(super) struct FinishedCall {
    pub call: Call,
    pub answer: Answer,
    /// How many calls had been answered when this one was sent.
    pub sent_after: usize,
    /// Whether the call has asked for the leader's state, and has got a state without [`FOREIGN_WRITE`].
    pub is_stale: bool,
}

impl Application {
    /// Returns the initial state. Ann already has a session: her token contains the partition's first entry.
    pub(super) fn new() -> Application {
        Application {
            history: Vec::new(),
            sent: None,
            token: Token::new(EntryId::new(Epoch(1), Index(1)), None),
        }
    }

    /// Every pipeline that continues a script.
    pub(super) fn next_pipelines(&self) -> BTreeSet<Pipeline> {
        let done = Vec::from_iter(self.history.iter().map(|it| it.call.command));
        let mut pipelines = BTreeSet::new();
        for rest in SCRIPTS.iter().filter_map(|script| script.strip_prefix(&done[..])) {
            let mut beginnings = vec![Vec::new()];
            for (number, &command) in (done.len() + 1..).zip(rest) {
                let users = if matches!(command, SetElsewhere | Wait | Reset) {
                    &[Who::Bob][..]
                } else {
                    &[Who::Ann, Who::Bob]
                };
                let longer = |calls: &Vec<Call>, who| [&calls[..], &[Call { who, command, number }]].concat();
                beginnings = Vec::from_iter(
                    beginnings
                        .iter()
                        .flat_map(|calls| users.iter().map(move |who| longer(calls, *who))),
                );
                pipelines.extend(beginnings.iter().flat_map(|calls| pipelines_for_calls(calls)));
            }
        }
        pipelines
    }

    pub(super) fn send(&mut self, pipeline: &Pipeline) -> Msg {
        self.sent = Some(pipeline.clone());
        Msg::Pipeline(pipeline.clone(), Seen::of(self.token))
    }

    pub(super) fn receive(&mut self, answers: Vec<(Answer, Option<Seen>)>) {
        let tokens = answers.iter().filter_map(|(_, seen)| seen.map(Seen::token));
        let merged = tokens.reduce(|one, other| one.merge(&other).expect("there are two epochs"));
        self.token = merged.unwrap_or(self.token);
        let sent_after = self.history.len();
        let sent = self.sent.take().expect("answers follow a pipeline");
        for (call, (answer, _)) in sent.calls.into_iter().zip(answers) {
            self.history.push(FinishedCall {
                is_stale: sent.reads_at_leader && matches!(answer, Answer::Done(at, _) if at < FOREIGN_WRITE),
                call,
                answer,
                sent_after,
            });
        }
    }
}

/// Returns the pipelines that consist of `calls`, one for each combination of settings that affects them.
/// Returns none if the calls need two levels, because a pipeline has only one.
fn pipelines_for_calls(calls: &[Call]) -> Vec<Pipeline> {
    let has = |command| calls.iter().any(|call| call.command == command);
    let level = match (has(Set(Leader)), has(Set(Quorum))) {
        (true, true) => return Vec::new(),
        (true, false) => Leader,
        (false, _) => Quorum,
    };
    let modes = if has(Get(KEY_A)) || has(Get(KEY_B)) {
        &[false, true][..]
    } else {
        &[false]
    };
    let pipeline = |&reads_at_leader| Pipeline {
        calls: calls.to_vec(),
        level,
        reads_at_leader,
    };
    modes.iter().map(pipeline).collect()
}
