//! Implements openraft's traits for the log and the state machine.

use crate::Types;
use crate::state::{Record, Store};
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{LogState, RaftLogReader, RaftSnapshotBuilder};
use std::collections::BTreeMap;
use std::ops::RangeBounds;

pub type Data = BTreeMap<String, String>;
pub type Values = Box<Data>;
pub type Entry = openraft::Entry<Types>;
pub type LogId = openraft::LogId<u64>;
pub type Membership = openraft::StoredMembership<u64, openraft::EmptyNode>;
pub type Meta = openraft::SnapshotMeta<u64, openraft::EmptyNode>;
pub type Snapshot = openraft::Snapshot<Types>;
pub type Vote = openraft::Vote<u64>;
type Result<T> = std::result::Result<T, openraft::StorageError<u64>>;

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> Result<Vec<Entry>> {
        let state = self.state();
        Ok(state.log.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Store;

    async fn get_log_state(&mut self) -> Result<LogState<Types>> {
        Ok(self.state().log_state())
    }

    async fn get_log_reader(&mut self) -> Store {
        self.clone()
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>> {
        Ok(self.state().vote)
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<()> {
        self.sync(Record::Vote(*vote)).await;
        Ok(())
    }

    async fn save_committed(&mut self, id: Option<LogId>) -> Result<()> {
        // A restarted leader serves reads at once, so its commit index must be durable.
        self.sync(Record::Committed(id)).await;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>> {
        Ok(self.state().committed)
    }

    async fn append<I: IntoIterator<Item = Entry>>(
        &mut self,
        entries: I,
        flushed: LogFlushed<Types>,
    ) -> Result<()> {
        self.append_entries(entries, || flushed.log_io_completed(Ok(())));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId) -> Result<()> {
        self.sync(Record::TruncateFrom(first.index)).await;
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> Result<()> {
        self.sync(Record::Purge(last)).await;
        Ok(())
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> Result<Snapshot> {
        Ok(self.take_snapshot().await)
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Store;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Membership)> {
        let applied = self.state().applied.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<I: IntoIterator<Item = Entry>>(&mut self, entries: I) -> Result<Vec<()>> {
        let mut results = Vec::new();
        for entry in entries {
            self.state().apply(entry);
            results.push(());
        }
        Ok(results)
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Values> {
        Ok(Box::default())
    }

    async fn get_snapshot_builder(&mut self) -> Store {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &Meta, values: Values) -> Result<()> {
        self.sync(Record::Snapshot(meta.clone(), values.clone())).await;
        self.state().restore(meta.clone(), values);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>> {
        Ok(self.state().snapshot.clone())
    }
}
