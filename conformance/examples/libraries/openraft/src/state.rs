//! What a replica stores, as records on the suite's disk. Of the state machine, only snapshots are durable.

use crate::Limits;
use crate::store::{Entry, LogId, Meta, Result, Snapshot, Values, Vote};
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

    pub async fn sync(&self, record: Record) -> Result<()> {
        kit::sync(&record).await;
        self.state().update(record);
        Ok(())
    }
}
