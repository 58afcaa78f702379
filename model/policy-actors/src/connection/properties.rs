//! What the users are promised. Each property compares the application's history with the partition's log.

use super::application::Finished;
use super::partition::Partition;
use super::vocabulary::{A, Answer, Command, Who};
use super::{APPLICATION, PARTITION, Process, State};
use katakv_core::{AckLevel, EntryId};
use stateright::Expectation::{self, Always, Sometimes};
use stateright::actor::{ActorModel, ActorModelState};

pub(super) const READS_ITS_WRITES: &str = "a read includes the connection's writes";
pub(super) const MONOTONIC: &str = "reads never go back in time";
pub(super) const NO_LOST_UPDATE: &str = "WATCH loses no update";
pub(super) const LOSS_IS_REPORTED: &str = "no value hides a lost write";
pub(super) const WRITE_FINDS_LOSS: &str = "the second write after a loss fails";
pub(super) const OWN_LOSS: &str = "LOST goes to the writer";
pub(super) const WAIT_COVERS: &str = "WAIT covers every write";

pub(super) type ModelState = ActorModelState<Process>;
type Condition = fn(&ActorModel<Process>, &ModelState) -> bool;

pub(super) const PROPERTIES: [(Expectation, &str, Condition); 15] = [
    // A write at level `leader` counts only for its own key and its own user, and only unless it is lost.
    (Always, READS_ITS_WRITES, |_, state| {
        pairs(state).all(|(write, read)| match (write.written(), read.read()) {
            (Some(written), Some(at)) => {
                let counts = write.call.command != Command::Set(AckLevel::Leader)
                    || write.call.key() == read.call.key()
                    || write.call.who == read.call.who;
                !counts || written <= at || partition(state).is_lost(written)
            }
            _ => true,
        })
    }),
    (Always, MONOTONIC, |_, state| {
        pairs(state).all(|(earlier, later)| {
            earlier
                .read()
                .zip(later.read())
                .is_none_or(|(from, to)| from <= to)
        })
    }),
    // If `EXEC` succeeds, it replaces the very value that was read after `WATCH`.
    (Always, NO_LOST_UPDATE, |_, state| match history(state) {
        [.., watch, get, exec]
            if watch.call.command == Command::Watch && get.call.command == Command::Get(A) =>
        {
            match (watch.read(), &get.answer, exec.written()) {
                (Some(_), Answer::Done(_, read), Some(at)) => {
                    let replaced = partition(state).last_write(at.index.0 as usize - 1);
                    *read == replaced.map(|(_, value)| value)
                }
                _ => true,
            }
        }
        _ => true,
    }),
    // A user gets a value only if each write in the user's session is committed, or was reported as lost. Only a
    // `GETSET` that returns what an earlier command has written in the same entry is not checked.
    (Always, LOSS_IS_REPORTED, |_, state| {
        pairs(state).all(|(write, read)| {
            let before = &history(state)[read.call.number - 2];
            let is_exempt = read.written().is_some() && read.written() == before.written();
            read.read().is_none()
                || is_exempt
                || !read.has_in_session(write)
                || is_settled(state, write, read)
        })
    }),
    // One write may cross into a new epoch before the loss is known, with those that share its entry. The next one fails.
    (Always, WRITE_FINDS_LOSS, |_, state| {
        history(state).iter().all(|last| {
            let is_earlier = |it: &&Finished| last.has_in_session(it) && it.written() != last.written();
            let earlier = || history(state).iter().filter(is_earlier);
            let mut epochs = earlier().filter_map(|it| Some(it.written()?.epoch));
            let has_crossed = epochs
                .next()
                .is_some_and(|first| epochs.any(|epoch| epoch != first));
            let is_silently_lost = |it: &Finished| {
                it.written().is_some_and(|at| partition(state).is_lost(at)) && !is_settled(state, it, last)
            };
            last.written().is_none() || !has_crossed || !earlier().any(is_silently_lost)
        })
    }),
    // `WAIT` speaks for the whole connection, back to the last `RESET`.
    (Always, OWN_LOSS, |_, state| {
        let mut failed = history(state)
            .iter()
            .filter(|it| matches!(it.answer, Answer::Lost(_)));
        failed.all(|it| {
            since_reset(state, it)
                .iter()
                .any(|write| it.reports_loss_of(write))
        })
    }),
    // `WAIT` counts a follower only if each write before it is committed, or was reported as lost. A write from before
    // `RESET` is another user's. It counts only if `WAIT` has no other write to cover, and only unless it is lost.
    (Always, WAIT_COVERS, |_, state| {
        let mut waits = pairs(state).filter(|(_, wait)| matches!(wait.answer, Answer::Followers(1..)));
        waits.all(|(write, wait)| {
            let own = since_reset(state, wait);
            if own.contains(write) {
                return is_settled(state, write, wait);
            }
            own.iter().any(|it| it.written().is_some())
                || write.written().is_none_or(|at| !partition(state).is_pending(at))
        })
    }),
    // The examples show that the properties do not hold merely because nothing happens.
    (Sometimes, "a lagging follower answers", |_, state| {
        history(state).first().is_some_and(|it| it.written().is_some())
            && history(state)
                .iter()
                .any(|it| matches!(it.answer, Answer::Done(at, None) if it.read() == Some(at)))
    }),
    (
        Sometimes,
        "a read does not wait for another user's write",
        |_, state| {
            pairs(state).any(|(write, read)| {
                read.read().is_some() && write.written().is_some_and(|at| partition(state).is_pending(at))
            })
        },
    ),
    (Sometimes, "two users share an entry", |_, state| {
        pairs(state).any(|(one, other)| {
            one.call.who != other.call.who && one.written().is_some() && one.written() == other.written()
        })
    }),
    (Sometimes, "a read reports a lost write", |_, state| {
        pairs(state).any(|(write, read)| read.call.command == Command::Get(A) && read.reports_loss_of(write))
    }),
    (Sometimes, "EXEC succeeds", |_, state| {
        history(state)
            .iter()
            .any(|it| it.call.command == Command::Exec && it.written().is_some())
    }),
    (Sometimes, "EXEC finds the watched key changed", |_, state| {
        history(state)
            .iter()
            .any(|it| it.call.command == Command::Exec && it.answer == Answer::Aborted)
    }),
    (Sometimes, "WAIT counts a follower", |_, state| {
        history(state).iter().any(|it| it.answer == Answer::Followers(1))
    }),
    (Sometimes, "WAIT reports a lost write with a token", |_, state| {
        pairs(state).any(|(write, wait)| {
            write.call.who == Who::Ann && wait.call.command == Command::Wait && wait.reports_loss_of(write)
        })
    }),
];

/// Whether `write` is no write, is committed, or was reported as lost before the call `later`.
fn is_settled(state: &ModelState, write: &Finished, later: &Finished) -> bool {
    let is_committed = |at| !partition(state).is_pending(at) && !partition(state).is_lost(at);
    let mut between = history(state)[write.call.number..later.call.number].iter();
    write.written().is_none_or(is_committed) || between.any(|it| it.reports_loss_of(write))
}

/// The calls between the last `RESET` and `call`.
fn since_reset<'a>(state: &'a ModelState, call: &Finished) -> &'a [Finished] {
    let earlier = &history(state)[..call.call.number - 1];
    let reset = earlier.iter().rposition(|it| it.call.command == Command::Reset);
    &earlier[reset.map_or(0, |place| place + 1)..]
}

impl Finished {
    /// The entry of a write that has succeeded.
    fn written(&self) -> Option<EntryId> {
        self.at().filter(|_| self.call.value().is_some())
    }

    /// The state that a call has read.
    fn read(&self) -> Option<EntryId> {
        self.at().filter(|_| {
            matches!(
                self.call.command,
                Command::Get(_) | Command::GetSet | Command::Watch
            )
        })
    }

    fn at(&self) -> Option<EntryId> {
        match self.answer {
            Answer::Done(at, _) => Some(at),
            _ => None,
        }
    }

    /// Whether this call's session includes `other`. Ann's token covers only the calls whose answers she had.
    fn has_in_session(&self, other: &Finished) -> bool {
        let last = match self.call.who {
            Who::Ann => self.sent_after,
            Who::Bob => self.call.number - 1,
        };
        other.call.who == self.call.who && other.call.number <= last
    }

    /// Whether this answer tells the writer that `write` is lost.
    fn reports_loss_of(&self, write: &Finished) -> bool {
        let is_for_writer = self.call.who == write.call.who || self.call.command == Command::Wait;
        matches!((&self.answer, write.written()), (Answer::Lost(range), Some(at)) if is_for_writer && range.contains(at))
    }
}

/// Each call with each later one.
fn pairs(state: &ModelState) -> impl Iterator<Item = (&Finished, &Finished)> {
    let history = history(state);
    history.iter().flat_map(move |earlier| {
        history[earlier.call.number..]
            .iter()
            .map(move |later| (earlier, later))
    })
}

fn history(state: &ModelState) -> &[Finished] {
    match &*state.actor_states[APPLICATION] {
        State::Application(application) => &application.history,
        _ => unreachable!("this actor is the application"),
    }
}

fn partition(state: &ModelState) -> &Partition {
    match &*state.actor_states[PARTITION] {
        State::Partition(partition) => partition,
        _ => unreachable!("this actor is the partition"),
    }
}
