//! An abstract partition: one log, whose committed part never changes.
//!
//! The port learns of the partition only through replies. So the partition takes its steps only while a request waits,
//! which loses no behaviour.

use super::vocabulary::{KEY_A, list};
use katakv_core::{
    AckLevel, Bytes, EntryId, Epoch, Found, Index, LostRange, Op, Outcome, Reply, RequestBody, Transaction,
};
use std::fmt;

/// What can happen while a request waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Event {
    /// A follower gets the next entry, which commits it.
    Commit,
    /// The leader is cut off. The next one truncates the uncommitted entries, and commits an entry of its own.
    Failover,
    /// The leader answers the request.
    LeaderAnswers,
    /// A follower that has applied only this number of entries answers the request.
    FollowerAnswersAt(usize),
    /// The leader that was cut off acknowledges a write at level `leader`, which will never be committed.
    DeposedLeaderAnswers,
}

/// The partition's state.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct Partition {
    /// The leader's log. An entry with a value writes it to `a`. Only [`FOREIGN_WRITE`] writes the other key too.
    log: Vec<(EntryId, Option<Bytes>)>,
    /// How many entries are committed.
    committed: usize,
    /// The last entry of the deposed leader. `None` before the failover.
    deposed: Option<EntryId>,
    request: Option<RequestBody>,
}

/// The entry in which another connection has just set both keys to 0. It is committed, but a follower may
/// still lack it.
pub(super) const FOREIGN_WRITE: EntryId = EntryId {
    epoch: Epoch(1),
    index: Index(2),
};

impl Partition {
    pub(super) fn new() -> Partition {
        let first = EntryId::new(Epoch(1), Index(1));
        Partition {
            log: vec![(first, None), (FOREIGN_WRITE, Some("0".into()))],
            committed: 2,
            deposed: None,
            request: None,
        }
    }

    pub(super) fn receive(&mut self, request: RequestBody) {
        self.request = Some(request);
    }

    pub(super) fn events(&self) -> Vec<Event> {
        let Some(request) = &self.request else {
            return Vec::new();
        };
        let mut events = Vec::new();
        events.extend((self.committed < self.log.len()).then_some(Event::Commit));
        events.extend(self.deposed.is_none().then_some(Event::Failover));
        match *request {
            RequestBody::Read { seen: at, .. }
            | RequestBody::ReadKeys { seen: at, .. }
            | RequestBody::AwaitLevel {
                at,
                level: AckLevel::Quorum,
            } if self.is_pending(at) => {}
            RequestBody::Read { seen, .. } | RequestBody::ReadKeys { seen, .. } if !self.is_lost(seen) => {
                let applied = (seen.index.0 as usize).max(1)..self.committed;
                events.extend(applied.map(Event::FollowerAnswersAt));
                events.push(Event::LeaderAnswers);
            }
            _ if self.deposed.is_some() && !needs_commit(request) => {
                events.extend([Event::LeaderAnswers, Event::DeposedLeaderAnswers]);
            }
            _ => events.push(Event::LeaderAnswers),
        }
        events
    }

    /// Performs `event`. Returns the reply if the event answers the pending request.
    pub(super) fn step(&mut self, event: Event) -> Option<Reply> {
        match event {
            Event::Commit => self.committed += 1,
            Event::Failover => {
                self.deposed = Some(self.last());
                self.log.truncate(self.committed);
                self.log
                    .push((EntryId::new(Epoch(2), self.last().index.next()), None));
                self.committed += 1;
            }
            Event::LeaderAnswers => return self.answer(self.committed),
            Event::FollowerAnswersAt(applied) => return self.answer(applied),
            Event::DeposedLeaderAnswers => {
                self.request = None;
                let last = self.deposed.as_mut()?;
                last.index = last.index.next();
                return Some(written_reply(*last, 1, Outcome::Done));
            }
        }
        None
    }

    /// Answers the pending request as a replica that has applied the first `applied` entries.
    fn answer(&mut self, applied: usize) -> Option<Reply> {
        let request = self.request.take()?;
        Some(match &request {
            RequestBody::AwaitLevel { at, .. } if at.epoch == self.last().epoch && *at > self.last() => {
                Reply::NotYet { at: *at, copies: 0 }
            }
            RequestBody::Read { seen: at, .. }
            | RequestBody::ReadKeys { seen: at, .. }
            | RequestBody::AwaitLevel { at, .. }
                if self.is_lost(*at) =>
            {
                let survivors = self.log.iter().filter(|(it, _)| it.epoch == at.epoch).count();
                let first = Index(survivors as u64 + 1);
                Reply::Lost(LostRange {
                    epoch: at.epoch,
                    first,
                    last: at.index,
                })
            }
            RequestBody::AwaitLevel { at, .. } if self.is_pending(*at) => {
                written_reply(*at, 1, Outcome::Done)
            }
            RequestBody::AwaitLevel { at, .. } => written_reply(*at, 2, Outcome::Done),
            RequestBody::Transact { transaction, .. } => self.append(transaction, needs_commit(&request)),
            RequestBody::ReadKeys { keys, .. } => {
                let found = |key| {
                    self.read(key, applied).map(|(version, value)| Found {
                        value,
                        version,
                        expires_ms: None,
                    })
                };
                Reply::Values {
                    found: keys.iter().map(found).collect(),
                    at: self.log[applied - 1].0,
                }
            }
            _ => {
                let (version, value) = self.read(request.keys().next()?, applied).unzip();
                let at = self.log[applied - 1].0;
                Reply::Value {
                    value,
                    version,
                    expires_ms: None,
                    at,
                }
            }
        })
    }

    fn append(&mut self, transaction: &Transaction, commits: bool) -> Reply {
        let version = self.last_write(self.log.len()).map(|(at, _)| at);
        let (outcome, value) = match &transaction.ops[..] {
            _ if transaction.conditions.iter().any(|it| it.version != version) => (
                Outcome::Conflict {
                    condition: 0,
                    version,
                },
                None,
            ),
            [Op::Put { value, .. }] => (Outcome::Done, Some(value.clone())),
            _ => unreachable!("each entry of the port has one put"),
        };
        let at = EntryId::new(self.last().epoch, self.last().index.next());
        self.log.push((at, value));
        if commits {
            self.committed = self.log.len();
        }
        written_reply(at, if commits { 2 } else { 1 }, outcome)
    }

    fn last(&self) -> EntryId {
        self.log[self.log.len() - 1].0
    }

    /// The version and the value of `key` after the first `entries` of the log.
    fn read(&self, key: &Bytes, entries: usize) -> Option<(EntryId, Bytes)> {
        let last = if **key == *KEY_A.as_bytes() {
            entries
        } else {
            FOREIGN_WRITE.index.0 as usize
        };
        self.last_write(entries.min(last))
    }

    /// The version and the value of `a` after the first `entries` of the log.
    pub(super) fn last_write(&self, entries: usize) -> Option<(EntryId, Bytes)> {
        self.log[..entries]
            .iter()
            .rev()
            .find_map(|(at, value)| Some((*at, value.clone()?)))
    }

    /// The last committed entry.
    pub(super) fn last_committed(&self) -> EntryId {
        self.log[self.committed - 1].0
    }

    /// Whether the entry `at` is in the log, and not committed yet.
    pub(super) fn is_pending(&self, at: EntryId) -> bool {
        self.log[self.committed..].iter().any(|(it, _)| *it == at)
    }

    pub(super) fn is_lost(&self, at: EntryId) -> bool {
        at != EntryId::ZERO && self.log.iter().all(|(it, _)| *it != at)
    }
}

/// Whether the leader answers `request` only after a commit. Only an unconditional write at level `leader` is
/// answered earlier.
fn needs_commit(request: &RequestBody) -> bool {
    !matches!(request, RequestBody::Transact { transaction, level: AckLevel::Leader } if transaction.conditions.is_empty())
}

fn written_reply(at: EntryId, copies: u8, outcome: Outcome) -> Reply {
    Reply::Written { at, copies, outcome }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.log.iter().map(|(at, value)| match value {
            Some(value) if *at == FOREIGN_WRITE => format!("{at} a=b={value}"),
            Some(value) => format!("{at} a={value}"),
            None => at.to_string(),
        });
        write!(
            f,
            "has the log {}, committed up to {}",
            list(entries),
            self.last_committed()
        )
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Commit => f.write_str("the next entry is committed"),
            Event::Failover => f.write_str("a failover drops the uncommitted entries"),
            Event::LeaderAnswers => f.write_str("the leader answers"),
            Event::FollowerAnswersAt(index) => {
                write!(f, "a follower answers that has applied only index {index}")
            }
            Event::DeposedLeaderAnswers => {
                f.write_str("the deposed leader acknowledges the write, and loses it")
            }
        }
    }
}
