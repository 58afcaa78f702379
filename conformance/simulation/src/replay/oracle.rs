//! Checks what the sessions were told against the committed log.
//!
//! The log is read from the wire, and a replica of the model applies it. Every put has a value of its own, so each answer
//! names a position in that log. The oracle never looks at a token.

use super::gate::SentEntries;
use super::sessions::{Answer, FinishedOperation, Operation, SESSIONS, describe, unpadded_value};
use anyhow::{Context, anyhow, bail, ensure};
use katakv_core::{
    AckLevel, Bytes, Config, Correct, EntryId, Index, Input, Limits, MemLog, MemStore, Message, Partition,
    Payload, Store, recover, step,
};
use katakv_model_actors::MEMBERS;
use std::collections::BTreeSet;

/// The store of a partition after each committed entry, by index.
pub(super) struct CommittedStates {
    partition: Partition,
    pub stores: Vec<MemStore>,
}

/// What a session must observe in one partition.
#[derive(Clone, Copy, Default)]
struct SessionExpectation {
    /// The index of the newest entry that the session has written or read.
    seen: usize,
    /// How many of the session's acknowledged writes are lost.
    losses: usize,
    /// How many of the session's puts and gets have reported a loss.
    reports: usize,
    /// Whether the session's last operation was an acknowledged write that is lost.
    has_just_lost: bool,
    /// Whether the session's next read must report a loss.
    has_unreported_loss: bool,
}

impl CommittedStates {
    /// Applies the log that ends with `last`.
    pub fn new(
        entries: &SentEntries,
        partition: Partition,
        last: EntryId,
    ) -> anyhow::Result<CommittedStates> {
        let mut log = Vec::new();
        let mut at = last;
        while at != EntryId::ZERO {
            let sent = entries.get(&(partition, at));
            let (prev, entry) =
                sent.with_context(|| format!("{at} of {partition} is committed, but was never replicated"))?;
            log.push((*prev, entry.clone()));
            at = *prev;
        }
        let [from, own, _] = MEMBERS;
        let effects = &mut Vec::new();
        let config = Config::new(own, MEMBERS, Limits::default());
        let mut replica = recover(config, [], MemLog::default(), MemStore::default(), effects)?;
        let mut stores = vec![MemStore::default()];
        for (prev, mut entry) in log.into_iter().rev() {
            // This replica applies the whole log, wherever the partition has moved.
            if matches!(entry.payload, Payload::Group(_)) {
                entry.payload = Payload::Barrier;
            }
            let message = Message::Append {
                epoch: last.epoch,
                prev,
                commit: entry.id.index,
                entries: vec![entry].into(),
                durable: Index::ZERO,
            };
            replica.validate(from, &message)?;
            step(&Correct, &mut replica, Input::Receive { from, message }, effects);
            step(&Correct, &mut replica, Input::Synced(1), effects);
            stores.push(replica.store().clone());
        }
        Ok(CommittedStates { partition, stores })
    }

    pub fn has(&self, entry: EntryId) -> bool {
        self.stores.iter().any(|store| store.applied() == entry)
    }

    pub fn value(&self, index: usize, key: &Bytes) -> Option<Bytes> {
        Some(self.stores[index].get(key)?.value)
    }

    /// Checks the operations on this partition's keys.
    pub fn check(&self, history: &[FinishedOperation]) -> anyhow::Result<()> {
        let mut sessions = [SessionExpectation::default(); SESSIONS];
        // After each operation: the newest entry that a later linearizable read must include.
        let mut acknowledged = vec![0];
        for (number, finished) in history.iter().enumerate() {
            let durable = self
                .check_operation(
                    finished,
                    &mut sessions[finished.session],
                    acknowledged[finished.began],
                )
                .map_err(|why| {
                    anyhow!(
                        "{finished}, but {why}\n{}",
                        describe(&history[..=number], finished.session)
                    )
                })?;
            acknowledged.push(durable.unwrap_or(0).max(acknowledged[number]));
        }
        Ok(())
    }

    /// Checks one operation. Returns the index of its entry, if the answer says that a quorum has it.
    fn check_operation(
        &self,
        finished: &FinishedOperation,
        session: &mut SessionExpectation,
        acknowledged: usize,
    ) -> anyhow::Result<Option<usize>> {
        let is_wait = matches!(finished.operation, Operation::Wait);
        if std::mem::take(&mut session.has_just_lost) && is_wait {
            ensure!(
                finished.answer != Answer::Done,
                "the committed log lacks that write"
            );
        }
        if finished.answer == Answer::Lost(self.partition) {
            // A wait may name a loss that the session already knows of.
            session.reports += usize::from(!is_wait);
            ensure!(
                session.losses >= session.reports.max(1),
                "this session has lost no write"
            );
            session.has_unreported_loss = false;
        }
        let (Operation::Put { key, .. } | Operation::Get { key, .. }) = &finished.operation else {
            return Ok(None);
        };
        if Partition::of_key(key) != self.partition {
            return Ok(None);
        }
        match (&finished.operation, &finished.answer) {
            (Operation::Put { value, level, .. }, answer) => match (answer, self.index_of(key, value)?) {
                (Answer::Done, Some(index)) => {
                    ensure!(
                        index >= session.seen,
                        "the write is ordered before what the session had seen"
                    );
                    session.seen = index;
                    return Ok((*level != AckLevel::Leader).then_some(index));
                }
                (Answer::Done, None) => {
                    ensure!(*level == AckLevel::Leader, "the committed log lacks this write");
                    session.losses += 1;
                    session.has_just_lost = true;
                    session.has_unreported_loss = true;
                }
                // One part of a command for two partitions may have been acknowledged.
                (Answer::Unknown(_), None) if *level == AckLevel::Leader => session.losses += 1,
                (Answer::Lost(_) | Answer::Failed(_), Some(index)) => {
                    bail!("the write is committed at index {index}")
                }
                _ => {}
            },
            (Operation::Get { is_linearizable, .. }, Answer::Value(value)) => {
                ensure!(
                    !session.has_unreported_loss,
                    "this session has lost a write, and must get LOST"
                );
                let oldest = session.seen.max(if *is_linearizable { acknowledged } else { 0 });
                let index = (oldest..self.stores.len()).find(|index| self.value(*index, key) == *value);
                let expected = unpadded_value(self.value(oldest, key).as_ref());
                session.seen =
                    index.with_context(|| format!("the read must return {expected} or a later value"))?;
            }
            _ => {}
        }
        Ok(None)
    }

    /// The index of the entry that has written `value`, if one has.
    fn index_of(&self, key: &Bytes, value: &Bytes) -> anyhow::Result<Option<usize>> {
        let found = self
            .stores
            .iter()
            .filter_map(|store| store.get(key))
            .filter(|found| found.value == *value);
        let indexes = BTreeSet::from_iter(found.map(|found| found.version.index.0 as usize));
        ensure!(
            indexes.len() <= 1,
            "the write was executed at each of the indexes {indexes:?}"
        );
        Ok(indexes.first().copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replay::{KEY, partition};
    use katakv_core::{Entry, Epoch, Op};

    /// A log in which each entry puts one of `values`.
    fn committed(values: &str) -> CommittedStates {
        let mut entries = SentEntries::new();
        let mut last = EntryId::ZERO;
        for value in values.split(' ') {
            let id = EntryId::new(Epoch(1), last.index.next());
            let payload = Payload::Op(Op::Put {
                key: KEY.into(),
                value: value.into(),
            });
            entries.insert((partition(), id), (last, Entry { id, payload }));
            last = id;
        }
        CommittedStates::new(&entries, partition(), last).unwrap()
    }

    /// `text` has a session, a level or a kind of read, and a value.
    fn finished((began, text): (usize, &str)) -> FinishedOperation {
        let [session, what, value] = Vec::from_iter(text.split(' '))[..] else {
            panic!("{text}")
        };
        let put = |level| Operation::Put {
            key: KEY.into(),
            value: value.into(),
            level,
            form: 0,
        };
        let get = Operation::Get {
            key: KEY.into(),
            is_linearizable: what == "newest",
            form: 0,
        };
        let (operation, answer) = match (what, value) {
            ("leader", _) => (put(AckLevel::Leader), Answer::Done),
            ("quorum", _) => (put(AckLevel::Quorum), Answer::Done),
            ("refused", _) => (put(AckLevel::Quorum), Answer::Failed(String::new())),
            ("wait", "OK") => (Operation::Wait, Answer::Done),
            ("wait", _) => (Operation::Wait, Answer::Lost(partition())),
            (_, "LOST") => (get, Answer::Lost(partition())),
            _ => (get, Answer::Value(Some(value.into()))),
        };
        FinishedOperation {
            session: session.parse().unwrap(),
            operation,
            answer,
            began,
        }
    }

    #[test]
    fn each_rule_rejects_its_history() {
        let log = committed("a b twice twice");
        for (history, expected) in [
            ("0 quorum b, 1 get a, 0 get b, 1 newest b", None),
            ("0 leader b, 1 newest a", None),
            ("0 leader x, 1 get a, 0 quorum b, 0 get LOST, 0 get b", None),
            ("0 refused x", None),
            ("0 leader x, 0 get LOST, 0 wait LOST, 0 leader a, 0 wait OK", None),
            ("0 leader x, 0 wait OK", Some("lacks that write")),
            ("0 leader a, 0 wait LOST", Some("has lost no write")),
            ("0 leader b, 0 get a", Some("must return b or a later")),
            ("0 get b, 0 get a", Some("must return b or a later")),
            (
                "0 quorum b, 2 get a, 1 newest a",
                Some("must return b or a later"),
            ),
            ("0 get x", Some("must return nothing or a later")),
            ("0 quorum b, 0 quorum a", Some("is ordered before")),
            ("0 quorum x", Some("lacks this write")),
            ("0 refused a", Some("is committed at index 1")),
            ("0 quorum twice", Some("each of the indexes {3, 4}")),
            ("0 leader x, 0 quorum b, 0 get b", Some("must get LOST")),
            ("0 leader x, 1 get LOST", Some("has lost no write")),
            ("0 leader x, 0 get LOST, 0 get LOST", Some("has lost no write")),
        ] {
            let operations = Vec::from_iter(history.split(", ").enumerate().map(finished));
            match (log.check(&operations), expected) {
                (Ok(()), None) => {}
                (Err(error), Some(words)) if error.to_string().contains(words) => {}
                (found, _) => panic!("{history}: {found:?}"),
            }
        }
        assert_eq!(
            [1, 2].map(|epoch| log.has(EntryId::new(Epoch(epoch), Index(2)))),
            [true, false]
        );
    }
}
