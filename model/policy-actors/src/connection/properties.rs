//! The properties of a connection. Each compares the application's history with the partition's log.

use super::application::FinishedCall;
use super::partition::Partition;
use super::vocabulary::{Answer, Command, KEY_A, Who};
use super::{APPLICATION, PARTITION, Process, State};
use katakv_core::{AckLevel, EntryId};
use stateright::actor::{ActorModel, ActorModelState};

pub(super) const READS_ITS_WRITES: &str = "a read includes the connection's writes";
pub(super) const MONOTONIC: &str = "reads never go back in time";
pub(super) const LEADER_READS: &str = "a read at the leader includes the writes of other connections";
pub(super) const NO_LOST_UPDATE: &str = "WATCH loses no update";
pub(super) const LOSS_IS_REPORTED: &str = "no value hides a lost write";
pub(super) const WRITE_FINDS_LOSS: &str = "the second write after a loss fails";
pub(super) const OWN_LOSS: &str = "LOST goes to the writer";
pub(super) const WAIT_COVERS: &str = "WAIT covers every write";

pub(super) type ModelState = ActorModelState<Process>;
type Condition = fn(&ActorModel<Process>, &ModelState) -> bool;

pub(super) const ALWAYS: [(&str, Condition); 8] = [
    (READS_ITS_WRITES, |_, state| missed_write(state).is_none()),
    (MONOTONIC, |_, state| older_read(state).is_none()),
    (LEADER_READS, |_, state| stale_read(state).is_none()),
    (NO_LOST_UPDATE, |_, state| lost_update(state).is_none()),
    (LOSS_IS_REPORTED, |_, state| hidden_loss(state).is_none()),
    (WRITE_FINDS_LOSS, |_, state| write_ignoring_loss(state).is_none()),
    (OWN_LOSS, |_, state| foreign_loss(state).is_none()),
    (WAIT_COVERS, |_, state| uncovered_write(state).is_none()),
];

/// The two calls that together break a promise, the earlier one first.
type ViolatingCalls<'a> = Option<(&'a FinishedCall, &'a FinishedCall)>;

/// Finds a read that misses an earlier write which is not lost. A write at level `leader` need only be
/// visible to reads of its key, and to reads by its user.
pub(super) fn missed_write(state: &ModelState) -> ViolatingCalls<'_> {
    call_pairs(state).find(|(write, read)| {
        let counts = write.call.command != Command::Set(AckLevel::Leader)
            || write.call.key() == read.call.key()
            || write.call.who == read.call.who;
        let misses = |(written, at)| written > at && !partition(state).is_lost(written);
        counts
            && write
                .written_entry()
                .zip(read.read_position())
                .is_some_and(misses)
    })
}

pub(super) fn older_read(state: &ModelState) -> ViolatingCalls<'_> {
    call_pairs(state).find(|(earlier, later)| {
        earlier
            .read_position()
            .zip(later.read_position())
            .is_some_and(|(from, to)| from > to)
    })
}

pub(super) fn stale_read(state: &ModelState) -> Option<&FinishedCall> {
    history(state).iter().find(|it| it.is_stale)
}

/// Finds a successful `EXEC` that has replaced another value than the one that was read after `WATCH`.
pub(super) fn lost_update(state: &ModelState) -> ViolatingCalls<'_> {
    let [.., watch, get, exec] = history(state) else {
        return None;
    };
    let (Command::Watch, Command::Get(KEY_A), Answer::Done(_, read)) =
        (watch.call.command, get.call.command, &get.answer)
    else {
        return None;
    };
    let at = watch.read_position().and(exec.written_entry())?;
    let replaced = partition(state).last_write(at.index.0 as usize - 1);
    (*read != replaced.map(|(_, value)| value)).then_some((get, exec))
}

/// Finds a read that has returned a value although a write in the user's session is neither committed nor
/// reported as lost. The only exemption is a `GETSET` that returns what an earlier command has written in the
/// same entry.
pub(super) fn hidden_loss(state: &ModelState) -> ViolatingCalls<'_> {
    call_pairs(state).find(|(write, read)| {
        let before = &history(state)[read.call.number - 2];
        let is_exempt = read.written_entry().is_some() && read.written_entry() == before.written_entry();
        read.read_position().is_some()
            && !is_exempt
            && read.has_in_session(write)
            && !is_settled(state, write, read)
    })
}

/// Finds a write that has succeeded although it should have reported an earlier loss. A session's first write
/// in a new epoch may succeed before the loss is known, and so may the writes that share its entry. The next
/// write must fail.
pub(super) fn write_ignoring_loss(state: &ModelState) -> ViolatingCalls<'_> {
    history(state).iter().find_map(|last| {
        let is_earlier =
            |it: &&FinishedCall| last.has_in_session(it) && it.written_entry() != last.written_entry();
        let earlier = || history(state).iter().filter(is_earlier);
        let mut epochs = earlier().filter_map(|it| Some(it.written_entry()?.epoch));
        let first = last.written_entry().and(epochs.next())?;
        let is_silently_lost = |it: &&FinishedCall| {
            it.written_entry().is_some_and(|at| partition(state).is_lost(at)) && !is_settled(state, it, last)
        };
        let has_crossed = epochs.any(|epoch| epoch != first);
        Some((earlier().find(is_silently_lost).filter(|_| has_crossed)?, last))
    })
}

/// Finds a call that has failed with `LOST` although its user has lost nothing. `WAIT` may report any write
/// on the connection since the last `RESET`.
pub(super) fn foreign_loss(state: &ModelState) -> Option<&FinishedCall> {
    let mut failed = history(state)
        .iter()
        .filter(|it| matches!(it.answer, Answer::Lost(_)));
    failed.find(|it| {
        !calls_since_reset(state, it)
            .iter()
            .any(|write| it.reports_loss_of(write))
    })
}

/// Finds a `WAIT` that has counted a follower although an earlier write is neither committed nor reported as
/// lost. A write from before `RESET` is another user's. `WAIT` must cover such a write only if it is not lost
/// and there is no other write to cover.
pub(super) fn uncovered_write(state: &ModelState) -> ViolatingCalls<'_> {
    let mut waits = call_pairs(state).filter(|(_, wait)| matches!(wait.answer, Answer::Followers(1..)));
    waits.find(|(write, wait)| {
        let own = calls_since_reset(state, wait);
        if own.contains(write) {
            return !is_settled(state, write, wait);
        }
        own.iter().all(|it| it.written_entry().is_none())
            && write
                .written_entry()
                .is_some_and(|at| partition(state).is_pending(at))
    })
}

/// The examples show that the properties do not hold merely because nothing happens.
pub(super) const EXAMPLES: [(&str, Condition); 8] = [
    ("a lagging follower answers", |_, state| {
        history(state)
            .first()
            .is_some_and(|it| it.written_entry().is_some())
            && history(state)
                .iter()
                .any(|it| matches!(it.answer, Answer::Done(at, None) if it.read_position() == Some(at)))
    }),
    ("a read does not wait for another user's write", |_, state| {
        call_pairs(state).any(|(write, read)| {
            read.read_position().is_some()
                && write
                    .written_entry()
                    .is_some_and(|at| partition(state).is_pending(at))
        })
    }),
    ("two users share an entry", |_, state| {
        call_pairs(state).any(|(one, other)| {
            one.call.who != other.call.who
                && one.written_entry().is_some()
                && one.written_entry() == other.written_entry()
        })
    }),
    ("a read reports a lost write", |_, state| {
        call_pairs(state)
            .any(|(write, read)| read.call.command == Command::Get(KEY_A) && read.reports_loss_of(write))
    }),
    ("EXEC succeeds", |_, state| {
        history(state)
            .iter()
            .any(|it| it.call.command == Command::Exec && it.written_entry().is_some())
    }),
    ("EXEC finds the watched key changed", |_, state| {
        history(state)
            .iter()
            .any(|it| it.call.command == Command::Exec && it.answer == Answer::Aborted)
    }),
    ("WAIT counts a follower", |_, state| {
        history(state).iter().any(|it| it.answer == Answer::Followers(1))
    }),
    ("WAIT reports a lost write with a token", |_, state| {
        call_pairs(state).any(|(write, wait)| {
            write.call.who == Who::Ann && wait.call.command == Command::Wait && wait.reports_loss_of(write)
        })
    }),
];

/// Whether `write` is no write, is committed, or was reported as lost before the call `later`.
fn is_settled(state: &ModelState, write: &FinishedCall, later: &FinishedCall) -> bool {
    let is_committed = |at| !partition(state).is_pending(at) && !partition(state).is_lost(at);
    let mut between = history(state)[write.call.number..later.call.number].iter();
    write.written_entry().is_none_or(is_committed) || between.any(|it| it.reports_loss_of(write))
}

/// The calls between the last `RESET` and `call`.
fn calls_since_reset<'a>(state: &'a ModelState, call: &FinishedCall) -> &'a [FinishedCall] {
    let earlier = &history(state)[..call.call.number - 1];
    let reset = earlier.iter().rposition(|it| it.call.command == Command::Reset);
    &earlier[reset.map_or(0, |place| place + 1)..]
}

impl FinishedCall {
    /// The entry of a write that has succeeded.
    fn written_entry(&self) -> Option<EntryId> {
        self.at().filter(|_| self.call.value().is_some())
    }

    /// The position of the state that the call has read, if it is a successful read.
    fn read_position(&self) -> Option<EntryId> {
        self.at().filter(|_| {
            matches!(
                self.call.command,
                Command::Get(_) | Command::GetSet | Command::Watch
            )
        })
    }

    pub(super) fn at(&self) -> Option<EntryId> {
        match self.answer {
            Answer::Done(at, _) => Some(at),
            _ => None,
        }
    }

    /// Whether this call's session includes `other`. Ann's token covers only the calls that were answered
    /// before she sent this one.
    fn has_in_session(&self, other: &FinishedCall) -> bool {
        let last = match self.call.who {
            Who::Ann => self.sent_after,
            Who::Bob => self.call.number - 1,
        };
        other.call.who == self.call.who && other.call.number <= last
    }

    /// Whether this answer tells the writer that `write` is lost.
    fn reports_loss_of(&self, write: &FinishedCall) -> bool {
        let is_for_writer = self.call.who == write.call.who || self.call.command == Command::Wait;
        matches!((&self.answer, write.written_entry()),
            (Answer::Lost(range), Some(at)) if is_for_writer && range.contains(at))
    }
}

/// Every pair of calls in the history, the earlier call first.
fn call_pairs(state: &ModelState) -> impl Iterator<Item = (&FinishedCall, &FinishedCall)> {
    let history = history(state);
    history.iter().flat_map(move |earlier| {
        history[earlier.call.number..]
            .iter()
            .map(move |later| (earlier, later))
    })
}

pub(super) fn history(state: &ModelState) -> &[FinishedCall] {
    match &*state.actor_states[APPLICATION] {
        State::Application(application) => &application.history,
        _ => unreachable!("this actor is the application"),
    }
}

pub(super) fn partition(state: &ModelState) -> &Partition {
    match &*state.actor_states[PARTITION] {
        State::Partition(partition) => partition,
        _ => unreachable!("this actor is the partition"),
    }
}
