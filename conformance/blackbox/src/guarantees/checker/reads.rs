//! Checks the replies to reads, including the guarantees of sessions.
//!
//! Each write has a value of its own. So along the order of writes, a key has each value for one stretch of
//! indexes, and no value before the first.

use super::{BadAnswer, Checker, FIRST_GET_ID, Fate};
use crate::guarantees::answer::{Outcome, Reply};
use crate::guarantees::offers::Reads;
use crate::guarantees::violation::Guarantee;
use crate::lines::{EntryId, Level, json};
use crate::printed::printable;
use katakv_model_process::text::joined;
use std::collections::BTreeSet;

/// Limits the sessions that read at once. The sessions of this many of the latest acknowledged writes read,
/// and so do this many of the oldest sessions that no replica has answered.
const SESSIONS_MAX: usize = 3;

/// The key that clients read while nothing has been written.
const FIRST_KEY: &str = "k0";

/// The replica that answered a read, and the index at which it did.
#[derive(Clone, Copy)]
pub struct ReadPoint {
    node: u8,
    index: u64,
}

#[derive(Clone)]
pub struct Get {
    key: String,
    session: Session,
}

#[derive(Clone, Copy)]
enum Session {
    New,
    /// The session was told that this write is at this position.
    Wrote(u16, EntryId),
    /// The session has read at this position.
    Read(EntryId),
    /// The session is new, but reads are linearizable, and some client was told of this write at this index.
    After(u16, u64),
}

impl Session {
    fn seen(self) -> EntryId {
        match self {
            Session::New | Session::After(..) => EntryId { epoch: 0, index: 0 },
            Session::Wrote(_, at) | Session::Read(at) => at,
        }
    }
}

/// A value of a key that reads have shown, or the lack of one.
struct Version {
    write: Option<u16>,
    /// The key has this version from this index on, or from an earlier one.
    since: u64,
    /// The reads at the lowest and at the highest index that have returned this version.
    shown: [ReadPoint; 2],
}

fn value(write: Option<u16>) -> String {
    write.map_or("no value".to_owned(), |id| format!("v{id}"))
}

impl Version {
    fn of(fate: &Fate) -> Option<Version> {
        let shown = fate.shown?;
        let acknowledged = fate.acknowledged.map_or(u64::MAX, |(_, at)| at.index);
        Some(Version {
            write: Some(fate.write.id),
            since: shown[0].index.min(acknowledged),
            shown,
        })
    }

    fn describe_read(&self, read: ReadPoint) -> String {
        format!(
            "n{} shows {} at index {}",
            read.node,
            value(self.write),
            read.index
        )
    }
}

impl Checker {
    /// Notes that clients read `only` one key at `node`, or every key. Returns the requests, as the elements
    /// of a JSON list.
    pub fn issue_gets(&mut self, node: u8, only: Option<&str>) -> String {
        self.views[usize::from(node)].behind = None;
        let is_wanted = |fate: &&Fate| only.is_none_or(|key| key == fate.write.key);
        let wanted = || self.writes.values().rev().filter(is_wanted);
        let latest_key = wanted()
            .next()
            .map_or(only.unwrap_or(FIRST_KEY), |fate| &fate.write.key);
        let keys = BTreeSet::from_iter(wanted().map(|fate| fate.write.key.as_str()).chain([latest_key]));
        let mut gets = Vec::from_iter(keys.into_iter().map(|key| (key, self.new_session(key))));
        if self.setup.offers.has_sessions() {
            let acknowledged = Vec::from_iter(wanted().filter_map(|fate| Some((fate, fate.acknowledged?.1))));
            let (latest, older) = acknowledged.split_at(acknowledged.len().min(SESSIONS_MAX));
            let waiting = older
                .iter()
                .rev()
                .filter(|(fate, _)| !fate.is_answered)
                .take(SESSIONS_MAX);
            let writers = latest.iter().chain(waiting);
            gets.extend(
                writers.map(|(fate, at)| (fate.write.key.as_str(), Session::Wrote(fate.write.id, *at))),
            );
            gets.extend(self.read_at.map(|at| (latest_key, Session::Read(at))));
        }
        let gets = Vec::from_iter(gets.into_iter().map(|(key, session)| Get {
            key: key.to_owned(),
            session,
        }));
        let request = |get: Get| {
            let id = self.next_get;
            self.next_get += 1;
            let key = json(&get.key);
            let EntryId { epoch, index } = get.session.seen();
            self.gets.insert(id, get);
            format!(r#"{{"type":"get","id":{id},"key":{key},"seen":{{"epoch":{epoch},"index":{index}}}}}"#)
        };
        joined(gets.into_iter().map(request), ",")
    }

    /// The session for a new client's read of `key`. If reads are linearizable, even a new session must see
    /// the last write that was reported to any client. An acknowledgement at level `leader` does not count.
    fn new_session(&self, key: &str) -> Session {
        if self.setup.offers.reads != Reads::Linearizable {
            return Session::New;
        }
        let told_at = |fate: &Fate| match (fate.acknowledged, fate.shown) {
            (_, Some([lowest, _])) => Some((lowest.index, fate.write.id)),
            (Some((_, at)), None) if fate.write.level != Level::Leader => Some((at.index, fate.write.id)),
            _ => None,
        };
        let of_key = self.writes.values().filter(|fate| fate.write.key == key);
        let last = of_key.filter_map(told_at).max();
        last.map_or(Session::New, |(index, id)| Session::After(id, index))
    }

    /// The key of a get that is not answered yet, and the position that its session has seen.
    pub fn pending_get(&self, id: u64) -> Option<(&str, EntryId)> {
        self.gets
            .get(&id)
            .map(|get| (get.key.as_str(), get.session.seen()))
    }

    pub(super) fn check_get_reply(&mut self, node: u8, reply: &Reply) -> Result<(), BadAnswer> {
        let id = reply.id;
        if !(FIRST_GET_ID..self.next_get).contains(&id) {
            return Err(BadAnswer::Senseless(format!("no request has the id {id}")));
        }
        // A client takes the first reply.
        let Some(get) = self.gets.remove(&id) else {
            return Ok(());
        };
        if let (Session::Wrote(write, _), Outcome::Value | Outcome::Lost) = (get.session, reply.outcome) {
            self.writes
                .entry(write)
                .and_modify(|fate| fate.is_answered = true);
        }
        match (reply.outcome, reply.at) {
            (Outcome::Value, Some(at)) => self.shows(node, &get, reply.value.as_deref(), at),
            (Outcome::Lost, _) => self.check_lost_reply(node, &get, reply),
            (Outcome::NotCaughtUp, _) => {
                let behind = &mut self.views[usize::from(node)].behind;
                *behind = behind
                    .iter()
                    .copied()
                    .chain([get.session.seen()])
                    .min_by_key(|seen| seen.index);
                Ok(())
            }
            (Outcome::Written, _) => Err(BadAnswer::Senseless(format!(
                "request {id} is a get, and its reply is that of a put"
            ))),
            _ => Ok(()),
        }
    }

    fn shows(&mut self, node: u8, get: &Get, found: Option<&str>, at: EntryId) -> Result<(), BadAnswer> {
        let key = &get.key;
        self.unread.remove(key);
        let read = ReadPoint {
            node,
            index: at.index,
        };
        self.checked[Guarantee::Agreement as usize] += 1;
        if at.index > self.read_at.map_or(0, |highest| highest.index) {
            self.read_at = Some(at);
        }
        let view = &mut self.views[usize::from(node)];
        view.at = Some(at);
        let mut write = None;
        if let Some(found) = found {
            let id = found.strip_prefix('v').and_then(|id| id.parse().ok());
            let fate = id.and_then(|id| self.writes.get_mut(&id));
            let Some(fate) = fate.filter(|fate| fate.write.key == *key && value(id) == found) else {
                let why = format!(
                    "n{node} shows {key}={:?}, which no client has written",
                    printable(found)
                );
                return self.report_violation(Guarantee::Agreement, why);
            };
            write = id;
            view.latest_write = view.latest_write.max(fate.write.id);
            let [lowest, highest] = fate.shown.get_or_insert([read; 2]);
            if read.index < lowest.index {
                *lowest = read;
            }
            if read.index >= highest.index {
                *highest = read;
            }
        } else if self
            .absent
            .get(key)
            .is_none_or(|highest| read.index >= highest.index)
        {
            self.absent.insert(key.clone(), read);
        }
        self.check_key(key)?;
        self.check_session(get, write, read)
    }

    fn versions(&self, key: &str) -> Vec<Version> {
        let absent = self.absent.get(key).map(|highest| Version {
            write: None,
            since: 0,
            shown: [ReadPoint { index: 0, ..*highest }, *highest],
        });
        let of_key = self.writes.values().filter(|fate| fate.write.key == key);
        absent.into_iter().chain(of_key.filter_map(Version::of)).collect()
    }

    /// Checks that all replies about `key` fit one order of writes.
    pub(super) fn check_key(&self, key: &str) -> Result<(), BadAnswer> {
        let versions = self.versions(key);
        for fate in self.writes.values().filter(|fate| fate.write.key == key) {
            let Some((_, at)) = fate.acknowledged.filter(|_| self.must_survive(fate)) else {
                continue;
            };
            let outlasts_it = |older: &&Version| {
                older.write != Some(fate.write.id)
                    && older.since < at.index
                    && at.index <= older.shown[1].index
            };
            if let Some(older) = versions.iter().find(outlasts_it) {
                let why = format!(
                    "{}. But for that key, {}",
                    fate.describe(),
                    older.describe_read(older.shown[1])
                );
                self.report_violation(Guarantee::Durability, why)?;
            }
            self.check_lost(fate)?;
        }
        for (place, one) in versions.iter().enumerate() {
            for other in &versions[..place] {
                let mut pair = [one, other];
                pair.sort_by_key(|version| (version.shown[0].index, version.write));
                let [older, newer] = pair;
                if newer.shown[0].index <= older.shown[1].index {
                    let why = format!(
                        "For the key {key}, {}, but {}",
                        newer.describe_read(newer.shown[0]),
                        older.describe_read(older.shown[1])
                    );
                    self.report_violation(Guarantee::Agreement, why)?;
                }
            }
        }
        Ok(())
    }

    /// Checks that a read does not return a version older than what its session has seen.
    fn check_session(&mut self, get: &Get, found: Option<u16>, read: ReadPoint) -> Result<(), BadAnswer> {
        let versions = self.versions(&get.key);
        let version = versions.iter().find(|version| version.write == found);
        let version = version.expect("the read has shown it");
        let missed = match get.session {
            Session::New => return Ok(()),
            Session::After(id, index) => return self.check_freshness(id, index, version, read),
            Session::Wrote(id, at) => (found != Some(id) && version.since < at.index)
                .then(|| format!("{}. Then that session reads the key", self.writes[&id].describe())),
            Session::Read(at) => {
                let is_missed = |newer: &&Version| {
                    newer.write != found
                        && read.index < newer.shown[0].index
                        && newer.shown[0].index <= at.index
                };
                let newer = versions
                    .iter()
                    .find(is_missed)
                    .filter(|newer| newer.since > version.since);
                newer.map(|newer| {
                    let told = newer.describe_read(newer.shown[0]);
                    format!(
                        "For the key {}, {told}. A session that has read at {at} reads the key",
                        get.key
                    )
                })
            }
        };
        self.checked[Guarantee::Sessions as usize] += 1;
        match missed {
            Some(missed) => {
                let why = format!("{missed}, and {}, without LOST", version.describe_read(read));
                self.report_violation(Guarantee::Sessions, why)
            }
            None => Ok(()),
        }
    }

    /// Checks that a linearizable read is not stale. The read returned the version `found`, and was sent
    /// after a client had learned of the write `id` at `index`.
    fn check_freshness(
        &mut self,
        id: u16,
        index: u64,
        found: &Version,
        read: ReadPoint,
    ) -> Result<(), BadAnswer> {
        self.checked[Guarantee::Linearizable as usize] += 1;
        if found.write == Some(id) || found.since >= index {
            return Ok(());
        }
        let fate = &self.writes[&id];
        let told = match Version::of(fate).filter(|version| version.shown[0].index == index) {
            Some(version) => format!(
                "For the key {}, {}",
                fate.write.key,
                version.describe_read(version.shown[0])
            ),
            None => fate.describe(),
        };
        let why = format!(
            "{told}. Then a client reads the key, and {}",
            found.describe_read(read)
        );
        self.report_violation(Guarantee::Linearizable, why)
    }

    fn check_lost_reply(&mut self, node: u8, get: &Get, reply: &Reply) -> Result<(), BadAnswer> {
        self.checked[Guarantee::Sessions as usize] += 1;
        let own = match get.session {
            Session::Wrote(id, _) => id,
            Session::New | Session::After(..) => {
                let why = format!("n{node} says LOST to a session that has seen nothing");
                return self.report_violation(Guarantee::Sessions, why);
            }
            Session::Read(at) => {
                let why = format!(
                    "A read was answered at {at}, so that entry is final. But n{node} says that it is LOST"
                );
                return self.report_violation(Guarantee::Sessions, why);
            }
        };
        let range = reply.first.zip(reply.last).map(|(first, last)| first..=last);
        let is_named = |(_, at): (u8, EntryId)| {
            reply.epoch == Some(at.epoch) && range.as_ref().is_some_and(|range| range.contains(&at.index))
        };
        for fate in self.writes.values_mut() {
            if fate.write.id == own || fate.acknowledged.is_some_and(is_named) {
                fate.lost = Some(node);
            }
        }
        self.writes.values().try_for_each(|fate| self.check_lost(fate))
    }

    fn check_lost(&self, fate: &Fate) -> Result<(), BadAnswer> {
        let Some(node) = fate.lost.filter(|_| self.must_survive(fate)) else {
            return Ok(());
        };
        let said = format!("{}, and n{node} has said that it is LOST", fate.describe());
        match Version::of(fate) {
            Some(version) => self.report_violation(
                Guarantee::Sessions,
                format!("{said}. But {}", version.describe_read(version.shown[1])),
            ),
            None => self.report_violation(
                Guarantee::Durability,
                format!("{said}. No fault so far may lose it: either the write is gone, or that is not true"),
            ),
        }
    }
}
