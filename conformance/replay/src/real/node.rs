//! One real node: the server's driver, log and stores, in a directory of its own.

use super::background::Background;
use super::crash::{CrashPoint, Tail};
use super::mistake::mutant_step_function;
use super::program::{Host, Program};
use super::records::Records;
use katakv_codec as codec;
use katakv_core::{
    Bytes, EntryId, Epoch, Input, Limits, Message, NodeId, PARTITIONS, Partition, PeerClaim, SnapshotData,
    Store, StoreData, Timer,
};
use katakv_model_actors::{DynRules, JOINING, MemNode, Replica, StoreAfterCrash};
use katakv_node::driver::Driver;
use katakv_node::lockstep::{Done, Flushed, LockstepError, Setup};
use katakv_storage::store::Stores;
use katakv_wire::wire::Items;
use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    #[error(transparent)]
    Here(#[from] LockstepError),
    #[error("the node's process: {0}")]
    Process(String),
    #[error("after a crash, the node's log has other records when half a record is left than when zeros are")]
    OtherRecords,
    #[error("the harness cannot change the node's files: {0}")]
    Files(#[from] std::io::Error),
    #[error("{0}")]
    Background(#[from] anyhow::Error),
}

pub struct RealNode {
    setup: Setup,
    host: Host,
    /// Fields drop in order, and this one must precede `open`.
    background: Option<Background>,
    /// `None` only during a crash.
    open: Option<Program>,
    /// The mutant that the node runs. Only bugs within a step of the protocol take effect.
    pub mistake: Option<&'static DynRules>,
    /// How many further partitions get a copy of each input of partition 0, so that their traces can share a
    /// restart: see `cluster/fork.rs`.
    pub siblings: u8,
    /// The WAL records of the partition in which the current trace runs.
    pub records: Records,
    /// The replica as it was last read.
    replica: Option<MemNode>,
    /// The file of each segment of the node's log.
    segments: BTreeMap<u64, PathBuf>,
    /// The armed timer of each partition.
    timers: [Option<Timer>; PARTITIONS as usize],
    /// What each store had on its disk when the log was last compacted.
    flushed: BTreeMap<Partition, Flushed>,
    /// The received snapshots that are on the store's disk, by partition and by the store's name for them.
    staged: BTreeMap<(Partition, u64), (Vec<Bytes>, StoreData)>,
}

/// The name of the snapshot through which a lost store gets its flushed data back.
const FLUSHED_SNAPSHOT_NAME: u64 = 1 << 32;

const OPEN: &str = "a node is open between two steps";

/// Returns the index of `node` in a list of all nodes. The joining nodes come after the three initial
/// members.
pub fn node_index(node: NodeId) -> usize {
    usize::from(node.0 - u8::from(node >= JOINING))
}

impl RealNode {
    /// Starts a node with an empty directory below `data_dir`.
    pub fn new(data_dir: &Path, id: NodeId, limits: Limits, host: Host) -> Result<RealNode, NodeError> {
        let dir = data_dir.join(id.to_string());
        let mut node = RealNode {
            setup: Setup { dir, id, limits },
            host,
            background: None,
            open: None,
            mistake: None,
            siblings: 0,
            records: Records::default(),
            replica: None,
            segments: BTreeMap::new(),
            timers: [None; PARTITIONS as usize],
            flushed: BTreeMap::new(),
            staged: BTreeMap::new(),
        };
        node.start()?;
        Ok(node)
    }

    fn start(&mut self) -> Result<(), NodeError> {
        let (program, done) = if let Host::WithBackground { segment_bytes } = self.host {
            let mut config = self.setup.config();
            config.wal.segment_bytes = segment_bytes;
            let (node, background, done) = Background::open(&self.setup.dir, config)?;
            self.background = Some(background);
            (Program::Here(node.into()), done)
        } else {
            Program::open(self.host.binary(), &self.setup)?
        };
        self.open = Some(program);
        self.timers = [None; PARTITIONS as usize];
        self.note(&done);
        Ok(())
    }

    pub fn program(&mut self) -> &mut Program {
        self.open.as_mut().expect(OPEN)
    }

    pub fn background(&mut self) -> Option<(&mut Background, &Driver)> {
        match (&mut self.background, &self.open) {
            (Some(background), Some(Program::Here(node))) => Some((background, node.driver())),
            _ => None,
        }
    }

    /// Gives the replica of `partition` an input. Returns what the node has done.
    pub fn handle(&mut self, partition: Partition, input: Input) -> Result<Vec<Done>, NodeError> {
        match &input {
            Input::Synced(count) => self.sync(partition, *count)?,
            // As in production, the store is flushed before its log is compacted.
            Input::Compact { .. } if let Some((background, driver)) = self.background() => {
                background.sync_store(driver)?;
            }
            Input::Compact { .. } => {
                let flushed = self.program().flush(partition)?;
                self.flushed.insert(partition, flushed);
            }
            Input::Timeout(fired) => {
                for number in partition.0..=partition.0 + self.siblings {
                    self.timers[usize::from(number)].take_if(|armed| armed == fired);
                }
            }
            _ => {}
        }
        // Give the input to the sibling traces' partitions first. The log must end with a record of the
        // current partition, since `records` tracks only those.
        for sibling in (1..=self.siblings).map(Partition) {
            let mut done = self.program().handle(sibling, input.clone())?;
            done.retain(|done| matches!(done, Done::Armed { .. }));
            self.note(&done);
        }
        let mistake = match self.mistake {
            Some(rules) => Some(mutant_step_function(rules, self.read(partition)?.clone())),
            None => None,
        };
        let done = match (self.program(), mistake) {
            (Program::Here(node), Some(step)) => node.handle_by(partition, input, step)?,
            (program, _) => program.handle(partition, input)?,
        };
        self.note(&done);
        Ok(done)
    }

    fn note(&mut self, done: &[Done]) {
        for done in done {
            match done {
                Done::Appended { at, file, .. } => {
                    self.records.append(Some(*at));
                    self.segments.insert(at.segment, file.clone());
                }
                Done::Submitted { record } => {
                    self.records.append(None);
                    self.background.as_mut().expect("it has the log").submit(record);
                }
                Done::Armed { partition, timer } => {
                    if let Some(armed) = self.timers.get_mut(usize::from(partition.0)) {
                        *armed = Some(*timer);
                    }
                }
                Done::Sent { .. } | Done::Replied { .. } => {}
            }
        }
    }

    /// Marks the oldest `count` unsynced records as durable, so that no crash loses them. Without group
    /// commit, the real log is synced only once all its records are marked.
    fn sync(&mut self, partition: Partition, count: u32) -> Result<(), NodeError> {
        self.records.mark_durable(count as usize);
        if let Some(background) = &mut self.background {
            background.commit(partition, count)?;
        } else if self.records.unsynced() == 0 {
            self.program().sync()?;
        }
        Ok(())
    }

    /// Stores a snapshot page by page. Returns the name that the store has for it.
    pub fn stage(&mut self, partition: Partition, pages: &[Items]) -> Result<u64, NodeError> {
        let pages: Vec<Bytes> = pages.iter().map(|items| codec::encode(items).into()).collect();
        let (name, data) = self.program().stage(partition, pages.clone())?;
        self.staged.insert((partition, name), (pages, data));
        Ok(name)
    }

    /// Returns a received snapshot with its data inline, which is the form that the model uses.
    pub fn inline_snapshot(&self, partition: Partition, snapshot: &SnapshotData) -> SnapshotData {
        let staged = match snapshot {
            SnapshotData::Stored(name) => self.staged.get(&(partition, *name)),
            SnapshotData::Inline(_) => None,
        };
        staged.map_or_else(
            || snapshot.clone(),
            |(_, data)| SnapshotData::Inline(data.clone().into()),
        )
    }

    /// Resets the store to what was on its disk, as a crash does: the flushed data and the received
    /// snapshots.
    fn lose_store(&self) -> Result<(), NodeError> {
        let dir = self.setup.dir.join("store");
        fs::remove_dir_all(&dir)?;
        // If there is nothing to restore, the node creates an empty store when it starts.
        if !self.flushed.is_empty() || !self.staged.is_empty() {
            self.write_store(&dir)?;
        }
        Ok(())
    }

    fn write_store(&self, dir: &Path) -> Result<(), LockstepError> {
        let (stores, mut partitions) = Stores::open(dir, self.setup.config().identity())?;
        let stage = |partition, name, pages: &[Bytes]| -> Result<(), LockstepError> {
            for page in pages {
                stores
                    .staging()
                    .put(partition, name, &codec::decode::<Items>(page)?)?;
            }
            Ok(stores.staging().finish(partition, name)?)
        };
        for ((partition, name), (pages, _)) in &self.staged {
            stage(*partition, *name, pages)?;
        }
        for (partition, flushed) in &self.flushed {
            stage(
                *partition,
                FLUSHED_SNAPSHOT_NAME,
                std::slice::from_ref(&flushed.items),
            )?;
            let store = &mut partitions[usize::from(partition.0)];
            store.install(flushed.applied, &SnapshotData::Stored(FLUSHED_SNAPSHOT_NAME));
            store.quarantine(flushed.quarantine.clone());
        }
        Ok(stores.flush()?)
    }

    /// Crashes the node and starts it again. Of the unsynced records, the oldest `keep` survive.
    ///
    /// A crash may leave different kinds of garbage after the surviving records. For each kind, recovery must
    /// find the same records, and replace the garbage by zeros.
    pub fn crash(
        &mut self,
        partition: Partition,
        keep: usize,
        store: StoreAfterCrash,
    ) -> Result<(), NodeError> {
        if let Some((background, driver)) = self.background() {
            if store == StoreAfterCrash::Kept {
                background.sync_store(driver)?;
            }
            self.sync(partition, keep as u32)?;
            self.records.drop_unsynced();
            self.background.take().map_or(Ok(()), Background::cut_power)?;
            self.open = None;
            return self.start();
        }
        self.open.take().expect(OPEN).flush(partition)?;
        // Recovery syncs whatever it finds.
        self.records.mark_durable(keep);
        let lost = self.records.drop_unsynced();
        let last = self.records.last_synced();
        if store == StoreAfterCrash::Lost {
            self.lose_store()?;
        }
        let Some(record) = lost.first().copied().or(last) else {
            return self.start();
        };
        let segment = self.segments[&record.segment].clone();
        let crash_point = CrashPoint::read(&segment, last, &lost)?;
        let mut recovered = Vec::new();
        for tail in crash_point.partial_tails() {
            crash_point.write_tail(&segment, *tail)?;
            recovered.push(Program::recover(self.host.binary(), &self.setup)?);
            assert!(crash_point.is_erased(&segment)?, "recovery cuts what is torn");
        }
        if recovered.first() != recovered.last() {
            return Err(NodeError::OtherRecords);
        }
        crash_point.write_tail(&segment, Tail::Repeated)?;
        self.start()?;
        assert!(crash_point.is_erased(&segment)?, "recovery cuts what is repeated");
        Ok(())
    }

    /// Forgets what the store has flushed, so that its disk rolls back to before the first compaction.
    pub(super) fn forget_flushed(&mut self, partition: Partition) {
        self.flushed.remove(&partition);
    }

    /// Rolls the node's disk back: crashes the node, and restarts it without its last `records` synced
    /// records. The store keeps only what it had flushed.
    pub fn roll_back_disk(&mut self, records: usize) -> Result<(), NodeError> {
        self.open = None;
        if self.records.loses_rebuild(records) {
            self.records = Records::default();
            self.flushed.clear();
            fs::remove_dir_all(&self.setup.dir)?;
            return self.start();
        }
        let lost = self.records.roll_back(records);
        if let [first, .., last] | [first @ last] = &lost[..] {
            assert_eq!(
                first.segment, last.segment,
                "the records of a trace are in one segment"
            );
            let segment = OpenOptions::new()
                .write(true)
                .open(&self.segments[&first.segment])?;
            segment.write_all_at(&vec![0; (last.end - first.start) as usize], first.start)?;
        }
        self.lose_store()?;
        self.start()
    }

    /// Answers the replica's rollback check in place of its peers. The replica has made no claims in the
    /// unused `partition`, so it need not ask them.
    fn answer_rollback_check(&mut self, partition: Partition) -> Result<(), NodeError> {
        for from in Vec::from_iter(self.read(partition)?.unanswered()) {
            let epoch = Epoch::ZERO;
            let claim = PeerClaim::default();
            let last = EntryId::ZERO;
            let message = Message::Promised { epoch, claim, last };
            self.handle(partition, Input::Receive { from, message })?;
            self.read(partition)?;
        }
        Ok(())
    }

    /// Starts the replica of `partition` for the first time, with the inputs that the model's `unstarted`
    /// replica gets. Syncs the record that a joining replica writes.
    pub fn first_start(&mut self, partition: Partition, unstarted: &Replica) -> Result<(), NodeError> {
        self.answer_rollback_check(partition)?;
        for input in unstarted.first_inputs(self.read(partition)?) {
            self.handle(partition, Input::Start(input))?;
        }
        let records = self.read(partition)?.records_in_flight();
        if records > 0 {
            self.handle(partition, Input::Synced(records))?;
        }
        self.read(partition).map(drop)
    }

    /// Deletes the node's directory, and restarts the node as in a rebuild.
    pub fn lose_disk(&mut self, rebuild_id: u64) -> Result<(), NodeError> {
        self.open = None;
        self.records.rebuild();
        self.flushed.clear();
        fs::remove_dir_all(&self.setup.dir)?;
        Program::rebuild(self.host.binary(), &self.setup, rebuild_id)?;
        self.start()
    }

    /// Syncs all records, so that crashes in the next trace cannot lose them.
    pub fn finish_trace(&mut self) -> Result<(), NodeError> {
        self.records.begin();
        self.program().sync().map(drop)
    }

    /// The armed timer of `partition`.
    pub fn timer(&self, partition: Partition) -> Option<Timer> {
        self.timers[usize::from(partition.0)]
    }

    #[cfg(test)]
    pub fn clear_timer(&mut self, partition: Partition) {
        self.timers[usize::from(partition.0)] = None;
    }

    /// Reads the whole replica of `partition`, in the model's terms.
    pub fn read(&mut self, partition: Partition) -> Result<&MemNode, NodeError> {
        let mut node = self.program().state(partition)?;
        if node.staged().is_some() {
            node = node.to_mem(node.store().clone(), |snapshot| {
                self.inline_snapshot(partition, snapshot)
            });
        }
        Ok(self.replica.insert(node))
    }

    /// Caches `known` as the replica's state, which saves a [`RealNode::read`] if an earlier trace has found
    /// the two equal. Only the harness's bookkeeping uses this copy: every comparison reads the node again.
    pub fn cache_replica(&mut self, known: &MemNode) {
        self.replica = Some(known.clone());
    }

    /// The replica as it was last read.
    pub fn replica(&self) -> &MemNode {
        self.replica.as_ref().expect("it is read before a trace begins")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const P: Partition = Partition(0);

    fn node(data_dir: &Path) -> RealNode {
        RealNode::new(
            data_dir,
            NodeId(0),
            katakv_model_actors::Scope::BASE.limits,
            Host::Here,
        )
        .unwrap()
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
            assert!(matches!(node.program(), Program::Here(node) if node.is_synced() == is_synced));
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
