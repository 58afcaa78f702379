//! Implements openraft's traits for the log and the state machine.

use crate::Types;
use crate::state::{Record, Store};
use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::type_config::alias;
use openraft::{LogIdOptionExt, LogState, RaftLogReader, RaftSnapshotBuilder};
use std::collections::BTreeMap;
use std::io::Result;
use std::ops::RangeBounds;

pub type Values = BTreeMap<String, String>;
pub type Entry = alias::EntryOf<Types>;
pub type LogId = alias::LogIdOf<Types>;
pub type Membership = alias::StoredMembershipOf<Types>;
pub type Meta = alias::SnapshotMetaOf<Types>;
pub type Snapshot = alias::SnapshotOf<Types, Values>;
pub type Vote = alias::VoteOf<Types>;

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> Result<Vec<Entry>> {
        let state = self.state();
        Ok(state.log.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>> {
        Ok(self.state().vote)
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

    async fn save_vote(&mut self, vote: &Vote) -> Result<()> {
        self.sync(Record::Vote(*vote)).await;
        Ok(())
    }

    async fn save_committed(&mut self, id: Option<LogId>) -> Result<()> {
        if self.limits.save_committed {
            self.write(Record::Committed(id), || ());
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>> {
        Ok(self.state().committed)
    }

    async fn append<I: IntoIterator<Item = Entry>>(
        &mut self,
        entries: I,
        flushed: IOFlushed<Types>,
    ) -> Result<()> {
        self.append_entries(entries, || flushed.io_completed(Ok(())));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<()> {
        self.sync(Record::TruncateFrom(last.next_index())).await;
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> Result<()> {
        self.sync(Record::Purge(last)).await;
        Ok(())
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    type SnapshotData = Values;

    async fn build_snapshot(&mut self) -> Result<Snapshot> {
        Ok(self.take_snapshot().await)
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotData = Values;
    type SnapshotBuilder = Store;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Membership)> {
        let applied = self.state().applied.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<()>
    where
        S: Stream<Item = Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            self.state().apply(entry);
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Store {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &Meta, values: Values) -> Result<()> {
        // At startup the library installs the snapshot that is already on the disk.
        if self.state().snapshot_id() != meta.last_log_id {
            self.sync(Record::Snapshot(meta.clone(), values.clone())).await;
        }
        self.state().restore(meta.clone(), values);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>> {
        Ok(self.state().snapshot.clone())
    }
}
