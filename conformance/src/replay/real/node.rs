//! One real node: the driver of production, its log and its stores, in a directory of its own.

use super::crash::{CrashPoint, Tail};
use super::mistake::with_mistake;
use super::records::Records;
use katakv_client::placement::Placement;
use katakv_client::wire::ClusterId;
use katakv_client::wire::Items;
use katakv_core::{
    Entry, EntryId, Epoch, Input, Limits, MemLog, MemStore, Message, Node, NodeId, PARTITIONS, Partition,
    Promise, SnapshotData, Store, StoreData, Timer,
};
use katakv_model::{DynRules, StoreAfterCrash};
use katakv_node::driver::{Driver, DriverConfig, HandleError, OpenError, Output};
use katakv_storage::store::{StoreError, Stores};
use katakv_storage::wal::{Lsn, Wal, WalConfig, WalError};
use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Small segments, so that three nodes do not fill a disk. Large enough that a trace stays in one.
const SEGMENT_BYTES: u64 = 1 << 17;

#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    #[error("the node does not open: {0}")]
    Open(#[from] OpenError),
    #[error("the node refuses the input: {0}")]
    Handle(#[from] HandleError),
    #[error("the node's log fails: {0}")]
    Wal(#[from] WalError),
    #[error("the node's store fails: {0}")]
    Store(#[from] Arc<StoreError>),
    #[error("after a crash, the node's log has other records when half a record is left than when zeros are")]
    OtherRecords,
    #[error("the harness cannot change the node's files: {0}")]
    Files(#[from] std::io::Error),
}

pub struct RealNode {
    dir: PathBuf,
    config: DriverConfig,
    /// `None` only during a crash.
    open: Option<(Driver, Wal)>,
    /// The mutant whose mistake it makes, as far as that is in a step of the protocol.
    pub mistake: Option<&'static DynRules>,
    /// Those of the current partition.
    pub records: Records,
    /// The armed timer of each partition.
    timers: [Option<Timer>; PARTITIONS as usize],
    /// What each store holds, as of its last applied entry. Read again only when that has changed.
    cached: BTreeMap<Partition, (EntryId, StoreData)>,
    /// What each store had on its disk when the log was last compacted.
    flushed: BTreeMap<Partition, Flushed>,
    /// The snapshots that were received, by the names that the store has for them. They are on its disk.
    staged: BTreeMap<(Partition, u64), (Vec<Items>, StoreData)>,
}

struct Flushed {
    applied: EntryId,
    items: Items,
    quarantine: Vec<Entry>,
}

/// The name under which a store that was lost gets the flushed data back.
const FLUSHED: u64 = 1 << 32;

const OPEN: &str = "a node is open between two steps";

impl RealNode {
    /// A node with an empty directory below `data_dir`.
    pub fn new(data_dir: &Path, id: NodeId, limits: Limits) -> Result<RealNode, NodeError> {
        let mut node = RealNode {
            dir: data_dir.join(id.to_string()),
            config: DriverConfig {
                cluster: ClusterId(1),
                id,
                placement: Placement::THREE_NODES,
                limits,
                wal: WalConfig {
                    segment_bytes: SEGMENT_BYTES,
                },
            },
            open: None,
            mistake: None,
            records: Records::default(),
            timers: [None; PARTITIONS as usize],
            cached: BTreeMap::new(),
            flushed: BTreeMap::new(),
            staged: BTreeMap::new(),
        };
        node.start()?;
        Ok(node)
    }

    fn start(&mut self) -> Result<(), NodeError> {
        let mut outputs = Vec::new();
        self.open = Some(Driver::open(&self.dir, self.config, &mut outputs)?);
        self.timers = [None; PARTITIONS as usize];
        self.cached.clear();
        for output in outputs {
            if let Output::Arm { partition, timer } = output {
                self.timers[usize::from(partition.0)] = Some(timer);
            }
        }
        Ok(())
    }

    /// Gives the replica of `partition` an input, appends its records to the log, and returns all outputs.
    pub fn handle(&mut self, partition: Partition, input: Input) -> Result<Vec<Output>, NodeError> {
        match &input {
            Input::Synced(count) => self.sync(*count as usize)?,
            // As in production, the store is flushed before its log is compacted.
            Input::Compact { .. } => self.flush(partition)?,
            Input::Timeout(fired) => {
                self.timers[usize::from(partition.0)].take_if(|armed| armed == fired);
            }
            _ => {}
        }
        let mistake = self
            .mistake
            .map(|rules| self.state(partition).map(|before| (rules, before)));
        let (driver, wal) = self.open.as_mut().expect(OPEN);
        let mut outputs = Vec::new();
        match mistake.transpose()? {
            Some((rules, before)) => {
                driver.handle_by(partition, input, &mut outputs, with_mistake(rules, before))?
            }
            None => driver.handle(partition, input, &mut outputs)?,
        }
        for output in &outputs {
            match output {
                Output::Append { partition, record } => self.records.append(wal.append(partition.0, record)?),
                Output::Arm { partition, timer } => self.timers[usize::from(partition.0)] = Some(*timer),
                _ => {}
            }
        }
        // The records are in the file, where a crash may leave them.
        wal.flush()?;
        Ok(outputs)
    }

    /// No crash takes the oldest `count` records any more. The log is synced once all are.
    fn sync(&mut self, count: usize) -> Result<(), NodeError> {
        self.records.mark_durable(count);
        if self.records.unsynced() == 0 {
            self.open.as_mut().expect(OPEN).1.sync()?;
        }
        Ok(())
    }

    fn flush(&mut self, partition: Partition) -> Result<(), NodeError> {
        let driver = self.driver();
        driver.stores().flush()?;
        let snapshot = driver.stores().snapshot(partition);
        let flushed = Flushed {
            applied: snapshot.applied(),
            items: snapshot.page(None, usize::MAX).map_err(Arc::new)?.items,
            quarantine: all_quarantined(driver.node(partition).store()),
        };
        self.flushed.insert(partition, flushed);
        Ok(())
    }

    /// Stores a snapshot page by page. Returns the name that the store has for it.
    pub fn stage(&mut self, partition: Partition, pages: Vec<Items>) -> Result<u64, NodeError> {
        let staging = self.driver().stores().staging();
        let name = staging.begin();
        for items in &pages {
            staging.put(partition, name, items).map_err(Arc::new)?;
        }
        staging.finish(partition, name).map_err(Arc::new)?;
        let data = self.driver().stores().dump_staged(partition, name)?;
        self.staged.insert((partition, name), (pages, data));
        Ok(name)
    }

    /// A received snapshot with its data, as the model has it.
    pub fn inline(&self, partition: Partition, snapshot: &SnapshotData) -> SnapshotData {
        match snapshot {
            SnapshotData::Stored(name) => {
                SnapshotData::Inline(self.staged[&(partition, *name)].1.clone().into())
            }
            SnapshotData::Inline(_) => snapshot.clone(),
        }
    }

    /// A crash takes the store back to what was on its disk: the flushed data and the received snapshots.
    fn lose_store(&self) -> Result<(), NodeError> {
        let dir = self.dir.join("store");
        fs::remove_dir_all(&dir)?;
        if self.flushed.is_empty() && self.staged.is_empty() {
            // The node makes an empty one when it starts.
            return Ok(());
        }
        let (stores, mut partitions) = Stores::open(&dir, self.config.identity()).map_err(Arc::new)?;
        let staging = stores.staging();
        for ((partition, name), (pages, _)) in &self.staged {
            for items in pages {
                staging.put(*partition, *name, items).map_err(Arc::new)?;
            }
            staging.finish(*partition, *name).map_err(Arc::new)?;
        }
        for (partition, flushed) in &self.flushed {
            staging
                .put(*partition, FLUSHED, &flushed.items)
                .map_err(Arc::new)?;
            staging.finish(*partition, FLUSHED).map_err(Arc::new)?;
            let store = &mut partitions[usize::from(partition.0)];
            store.install(flushed.applied, &SnapshotData::Stored(FLUSHED));
            store.quarantine(flushed.quarantine.clone());
        }
        Ok(stores.flush()?)
    }

    /// Crashes the node and starts it again. Of the unsynced records, the oldest `keep` survive.
    ///
    /// A crash may leave different remains behind the surviving records. Recovery must find the same records each
    /// time, cut the remains and leave zeros.
    pub fn crash(&mut self, keep: usize, store: StoreAfterCrash) -> Result<(), NodeError> {
        let (driver, wal) = self.open.take().expect(OPEN);
        driver.stores().flush()?;
        // Recovery syncs whatever it finds.
        self.records.mark_durable(keep);
        let lost = self.records.drop_unsynced();
        let last = self.records.last_synced();
        let segment = lost.first().copied().or(last);
        let segment = segment.map(|record| wal.segment_path(record.segment));
        drop((driver, wal));
        if store == StoreAfterCrash::Lost {
            self.lose_store()?;
        }
        let Some(segment) = segment else {
            return self.start();
        };
        let crash_point = CrashPoint::read(&segment, last, &lost)?;
        let mut recovered = Vec::new();
        for tail in crash_point.partial_tails() {
            crash_point.leave(&segment, *tail)?;
            recovered.push(self.recover_log()?);
            assert!(crash_point.is_erased(&segment)?, "recovery cuts what is torn");
        }
        if recovered.first() != recovered.last() {
            return Err(NodeError::OtherRecords);
        }
        crash_point.leave(&segment, Tail::Repeated)?;
        self.start()?;
        assert!(crash_point.is_erased(&segment)?, "recovery cuts what is repeated");
        Ok(())
    }

    /// Recovers the log alone, and returns its records.
    fn recover_log(&self) -> Result<Vec<(Lsn, u8, Vec<u8>)>, NodeError> {
        let mut records = Vec::new();
        let replay = |lsn, tag, payload: &[u8]| {
            records.push((lsn, tag, payload.to_vec()));
            Ok(())
        };
        Wal::open(
            &self.dir.join("wal"),
            self.config.identity(),
            self.config.wal,
            replay,
        )?;
        Ok(records)
    }

    /// Crashes the node and starts it again without the last `records` synced records, and with an empty store.
    pub fn go_back(&mut self, records: usize) -> Result<(), NodeError> {
        let (driver, wal) = self.open.take().expect(OPEN);
        let lost = self.records.go_back(records);
        if let [first, .., last] | [first @ last] = &lost[..] {
            assert_eq!(
                first.segment, last.segment,
                "the records of a trace are in one segment"
            );
            let segment = OpenOptions::new()
                .write(true)
                .open(wal.segment_path(first.segment))?;
            segment.write_all_at(&vec![0; (last.end - first.start) as usize], first.start)?;
        }
        drop((driver, wal));
        self.lose_store()?;
        self.start()
    }

    /// Nobody has promised anything yet in `partition`: its replica need not ask.
    pub fn answer_questions(&mut self, partition: Partition) -> Result<(), NodeError> {
        let node = self.driver().node(partition);
        let asks = node.config().peers.into_iter().filter(|peer| node.asks(*peer));
        for from in asks.collect::<Vec<_>>() {
            let (epoch, promise, last) = (Epoch::ZERO, Promise::default(), EntryId::ZERO);
            let message = Message::Promised { epoch, promise, last };
            self.handle(partition, Input::Receive { from, message })?;
        }
        Ok(())
    }

    /// The node loses its directory, and is rebuilt.
    pub fn lose_disk(&mut self, rebuild_id: u64) -> Result<(), NodeError> {
        self.open = None;
        self.records.rebuild();
        self.flushed.clear();
        fs::remove_dir_all(&self.dir)?;
        Driver::rebuild(&self.dir, self.config, rebuild_id)?;
        self.start()
    }

    /// Syncs everything, so that crashes of the next trace do not touch it.
    pub fn finish_trace(&mut self) -> Result<(), NodeError> {
        self.records.begin();
        self.open.as_mut().expect(OPEN).1.sync()?;
        Ok(())
    }

    /// The armed timer of `partition`.
    pub fn timer(&self, partition: Partition) -> Option<Timer> {
        self.timers[usize::from(partition.0)]
    }

    #[cfg(test)]
    pub fn clear_timer(&mut self, partition: Partition) {
        self.timers[usize::from(partition.0)] = None;
    }

    pub fn driver(&self) -> &Driver {
        &self.open.as_ref().expect(OPEN).0
    }

    /// The whole replica of `partition`, in the model's terms.
    pub fn state(&mut self, partition: Partition) -> Result<Node<MemLog, MemStore>, NodeError> {
        let applied = self.driver().node(partition).applied();
        // The first time it is read even if nothing is applied: a lost store has to be empty.
        if self.cached.get(&partition).is_none_or(|(at, _)| *at != applied) {
            let data = self.driver().stores().dump(partition)?;
            self.cached.insert(partition, (applied, data));
        }
        let node = self.driver().node(partition);
        let data = self.cached[&partition].1.clone();
        let store = MemStore::new(applied, data, all_quarantined(node.store()));
        Ok(node.to_mem(store, |snapshot| self.inline(partition, snapshot)))
    }
}

fn all_quarantined(store: &impl Store) -> Vec<Entry> {
    store.quarantined(EntryId::ZERO, usize::MAX, usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const P: Partition = Partition(0);

    fn node(data_dir: &Path) -> RealNode {
        RealNode::new(data_dir, NodeId(0), katakv_model::Scope::BASE.limits).unwrap()
    }

    /// A later record says which ones were synced before it. Recovery would take a crash among those for damage.
    #[test]
    fn the_log_is_synced_only_when_the_model_has_synced_all_records() {
        let data_dir = tempfile::tempdir().unwrap();
        let mut node = node(data_dir.path());
        for _ in 0..2 {
            node.handle(P, Input::Timeout(Timer::Election)).unwrap();
        }
        for is_synced in [false, true] {
            node.handle(P, Input::Synced(1)).unwrap();
            let (_, wal) = node.open.as_ref().unwrap();
            assert_eq!(wal.synced_through() == wal.appended_through(), is_synced);
        }
    }

    /// So a node that does not arm it again differs from the model.
    #[test]
    fn a_timer_that_has_fired_is_not_armed() {
        let data_dir = tempfile::tempdir().unwrap();
        let mut node = node(data_dir.path());
        for (armed, left) in [(Timer::Election, Some(Timer::Election)), (Timer::Heartbeat, None)] {
            node.timers[0] = Some(armed);
            node.handle(P, Input::Timeout(Timer::Heartbeat)).unwrap();
            assert_eq!(node.timer(P), left);
        }
    }
}
