//! Describes the model's states and violations in words.

use super::application::FinishedCall;
use super::partition::FOREIGN_WRITE;
use super::properties::*;
use super::vocabulary::{Answer, Call, Command, Msg, Seen};
use super::{APPLICATION, Choice, PARTITION, PORT, Process, State};
use crate::tour::{Describe, Note, Promise};
use katakv_core::{AckLevel, RequestBody};
use stateright::actor::{ActorModel, ActorModelAction};

pub(crate) const PROMISES: &[Promise] = &[
    Promise {
        name: READS_ITS_WRITES,
        says: "A read includes the earlier writes on its connection. Even an uncommitted write is visible to later reads of \
               its key, and to all later reads by its user.",
        notice: "A client writes, reads on the same connection, and gets a state from before its write.",
    },
    Promise {
        name: MONOTONIC,
        says: "A read on a connection never returns an older state than an earlier read has.",
        notice: "A client sees the data go back in time.",
    },
    Promise {
        name: LEADER_READS,
        says: "With reads at the leader, which are the default, a read includes a write that another connection has committed before.",
        notice: "One client's write is acknowledged, and another client then reads the value from before it.",
    },
    Promise {
        name: NO_LOST_UPDATE,
        says: "If EXEC succeeds, it replaces the very value that was read after WATCH.",
        notice: "A transaction overwrites a value that its client has never seen.",
    },
    Promise {
        name: LOSS_IS_REPORTED,
        says: "A user gets a value only once each write in that user's session is committed, or was reported as lost.",
        notice: "A failover can drop an acknowledged write, and its user gets values as if nothing had happened.",
    },
    Promise {
        name: WRITE_FINDS_LOSS,
        says: "If a user has written in two epochs, and a failover has dropped one of those writes, the user's next write fails with LOST.",
        notice: "A user who only writes never learns that an acknowledged write is gone.",
    },
    Promise {
        name: OWN_LOSS,
        says: "Only the writer gets LOST for a write. WAIT speaks for all users of the connection since its last RESET.",
        notice: "A user gets an error about somebody else's write.",
    },
    Promise {
        name: WAIT_COVERS,
        says: "WAIT counts a follower only if each write before it is committed, or was reported as lost.",
        notice: "A client takes a write for replicated that a failover can drop, or has dropped.",
    },
];

impl Describe for ActorModel<Process> {
    const PROMISES: &[Promise] = PROMISES;

    fn choice(action: &Self::Action) -> Option<String> {
        let ActorModelAction::SelectRandom { random, .. } = action else {
            return None;
        };
        Some(match random {
            Choice::Send(pipeline) => {
                let calls = Vec::from_iter(
                    pipeline
                        .calls
                        .iter()
                        .map(|call| insert_level_word(format!("{call:?}"))),
                );
                let reads = if pipeline.reads_at_leader {
                    ", with reads at the leader"
                } else {
                    ""
                };
                format!("the application sends “{}”{reads}", calls.join("; "))
            }
            Choice::Partition(event) => event.to_string(),
        })
    }

    fn lanes(&self, state: &ModelState) -> Vec<String> {
        Vec::from([APPLICATION, PORT, PARTITION].map(|lane| describe_actor(state, lane).join(", ")))
    }

    fn notes(&self, before: &ModelState, after: &ModelState) -> Vec<Note> {
        let note = |lane, text| Note {
            lane,
            text,
            is_minor: false,
        };
        let answered = history(after)[history(before).len()..].iter();
        let mut notes = Vec::from_iter(answered.map(|it| {
            note(
                APPLICATION,
                format!("gets “{}” for {}", answer_text(it), call_text(&it.call)),
            )
        }));
        for lane in [APPLICATION, PORT, PARTITION] {
            let old = describe_actor(before, lane);
            let new = describe_actor(after, lane)
                .into_iter()
                .filter(|it| !old.contains(it));
            notes.extend(new.map(|text| note(lane, text)));
        }
        // Only one message is in flight at a time, and the last step has sent it.
        notes.extend(
            after
                .network
                .iter_deliverable()
                .filter_map(|sent| match sent.msg {
                    Msg::Pipeline(..) => None,
                    Msg::Request(request) => Some(note(PORT, request_text(request))),
                    Msg::Reply(reply) => Some(note(PARTITION, format!("replies “{reply}”"))),
                    Msg::Answers(answers, _) => {
                        let tokens = answers.iter().filter_map(|(_, token)| *token).next_back();
                        let token = String::from_iter(tokens.map(|it| format!(", and the token {it:?}")));
                        Some(Note {
                            is_minor: true,
                            ..note(PORT, format!("returns {:?}{token}", sent.msg))
                        })
                    }
                }),
        );
        notes
    }

    fn why(&self, property: &str, state: &ModelState) -> String {
        let fate = |write: &FinishedCall| match write.at().is_some_and(|at| partition(state).is_lost(at)) {
            true => "is lost, and nobody was told",
            false => "is not committed",
        };
        let (breach, verb) = match property {
            READS_ITS_WRITES => (missed_write(state), "misses an earlier write,"),
            MONOTONIC => (older_read(state), "is older than an earlier read,"),
            NO_LOST_UPDATE => (lost_update(state), "replaces another value than that of"),
            LOSS_IS_REPORTED => (hidden_loss(state), ""),
            WRITE_FINDS_LOSS => (write_ignoring_loss(state), ""),
            WAIT_COVERS => (uncovered_write(state), ""),
            LEADER_READS => {
                let read = String::from_iter(stale_read(state).map(quoted_call));
                return format!(
                    "{read} misses {FOREIGN_WRITE}, in which another connection has set both keys to 0"
                );
            }
            _ => {
                let failed = String::from_iter(foreign_loss(state).map(quoted_call));
                return format!("{failed} reports the loss of somebody else's write");
            }
        };
        String::from_iter(breach.map(|(earlier, later)| match verb {
            "" => format!(
                "{} succeeds, although {} {}",
                quoted_call(later),
                quoted_call(earlier),
                fate(earlier)
            ),
            _ => format!("{} {verb} {}", quoted_call(later), quoted_call(earlier)),
        }))
    }
}

fn request_text(request: &RequestBody) -> String {
    match request {
        RequestBody::AwaitLevel {
            at,
            level: AckLevel::Leader,
        } => format!("asks how many disks have {at}, if the log has it"),
        RequestBody::AwaitLevel { at, .. } => format!("waits until {at} is committed or lost"),
        _ => format!("asks “{}”", request.to_string().replace("{k}", "")),
    }
}

/// Describes the state of the actor at index `lane`, as clauses without a subject.
fn describe_actor(state: &ModelState, lane: usize) -> Vec<String> {
    match &*state.actor_states[lane] {
        State::Application(it) => vec![format!("has {:?} in Ann's token", Seen::of(it.token))],
        State::Port(port) => port.describe_memory().into(),
        State::Partition(partition) => vec![partition.to_string()],
    }
}

fn answer_text(FinishedCall { call, answer, .. }: &FinishedCall) -> String {
    match (answer, call.command) {
        (Answer::Done(at, None), Command::Set(_) | Command::Exec) => format!("written at {at}"),
        (Answer::Done(at, None), Command::Watch) => format!("watched as of {at}"),
        (Answer::Done(at, None), _) => format!("no value, as of {at}"),
        (Answer::Done(at, Some(value)), _) => format!("{value}, as of {at}"),
        (Answer::Followers(count), _) => format!("a count of {count}"),
        _ => format!("{answer:?}"),
    }
}

fn quoted_call(finished: &FinishedCall) -> String {
    format!("{} (“{}”)", call_text(&finished.call), answer_text(finished))
}

fn call_text(Call { who, command, .. }: &Call) -> String {
    insert_level_word(format!("{who:?}'s {command:?}"))
}

/// Adds the word "level" to the text of a `SET`. The `Debug` text lacks it, because the names of generated
/// tests use that short form.
fn insert_level_word(command: String) -> String {
    command.replace("SET a at ", "SET a at level ")
}
