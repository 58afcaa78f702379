//! A replica's log, vote and state machine, persisted as records on the suite's simulated disk. The state
//! machine lives in memory, and only its snapshots are durable.
//!
//! The adapter for openraft 0.9 shares this file. Each `store.rs` fits it to the traits of its release.

use crate::store::{Entry, LogId, Membership, Meta, Snapshot, Values, Vote};
use crate::{Limits, Types};
use openraft::{EntryPayload, LogState};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

#[derive(Serialize, Deserialize)]
pub enum Record {
    Vote(Vote),
    Append(Vec<Entry>),
    TruncateFrom(u64),
    Purge(LogId),
    Committed(Option<LogId>),
    Snapshot(Meta, Values),
}

#[derive(Default)]
pub struct State {
    pub vote: Option<Vote>,
    pub log: BTreeMap<u64, Entry>,
    pub purged: Option<LogId>,
    pub committed: Option<LogId>,
    pub snapshot: Option<Snapshot>,
    pub applied: Meta,
    pub values: Values,
}

impl State {
    fn update(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Append(entries) => {
                for entry in entries {
                    self.log.insert(entry.log_id.index, entry);
                }
            }
            Record::TruncateFrom(first) => self.log.retain(|&index, _| index < first),
            Record::Purge(last) => {
                self.log.retain(|&index, _| index > last.index);
                self.purged = Some(last);
            }
            Record::Committed(id) => self.committed = id,
            // The library may finish building a snapshot after it has installed a newer one.
            Record::Snapshot(meta, _) if meta.last_log_id < self.snapshot_id() => {}
            Record::Snapshot(meta, snapshot) => self.snapshot = Some(Snapshot { meta, snapshot }),
        }
    }

    pub fn snapshot_id(&self) -> Option<LogId> {
        self.snapshot.as_ref()?.meta.last_log_id
    }

    pub fn log_state(&self) -> LogState<Types> {
        let last = self.log.values().next_back().map(|entry| entry.log_id);
        LogState {
            last_purged_log_id: self.purged,
            last_log_id: last.or(self.purged),
        }
    }

    /// Applies a committed entry to the state machine.
    pub fn apply(&mut self, entry: Entry) {
        self.applied.last_log_id = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Normal(put) => {
                let (key, value) = put.split_once('=').expect("a put is key=value");
                self.values.insert(key.into(), value.into());
            }
            EntryPayload::Membership(members) => {
                self.applied.last_membership = Membership::new(Some(entry.log_id), members);
            }
        }
    }

    /// Replaces the state machine with the contents of a snapshot.
    pub fn restore(&mut self, meta: Meta, values: Values) {
        self.applied = meta;
        self.values = values;
    }
}

#[derive(Clone)]
pub struct Store {
    pub limits: Limits,
    state: Arc<Mutex<State>>,
}

impl Store {
    pub fn recover(limits: Limits, records: impl Iterator<Item = Record>) -> Store {
        let mut state = State::default();
        records.for_each(|record| state.update(record));
        let state = Arc::new(Mutex::new(state));
        Store { limits, state }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("a panic ends the process")
    }

    pub fn write(&self, record: Record, when_durable: impl FnOnce() + 'static) {
        kit::write(&record, when_durable);
        self.state().update(record);
    }

    pub async fn sync(&self, record: Record) {
        kit::sync(&record).await;
        self.state().update(record);
    }

    /// Appends to the log. Calls `flushed` once the entries are durable, or at once with `early_flush`.
    pub fn append_entries(&self, entries: impl IntoIterator<Item = Entry>, flushed: impl FnOnce() + 'static) {
        let record = Record::Append(entries.into_iter().collect());
        if self.limits.early_flush {
            self.write(record, || ());
            flushed();
        } else {
            self.write(record, flushed);
        }
    }

    /// Takes a snapshot of the state machine, and waits until the snapshot is durable.
    pub async fn take_snapshot(&self) -> Snapshot {
        let meta = self.state().applied.clone();
        let snapshot = self.state().values.clone();
        let record = Record::Snapshot(meta.clone(), snapshot.clone());
        self.sync(record).await;
        Snapshot { meta, snapshot }
    }
}
