//! A follower with a real driver, log and store. The test acts as the leader, so the contents of the files do
//! not depend on timing.

use katakv_core::{
    Bytes, Change, Entry, EntryId, Epoch, Index, Input, Log, Members, Membership, Message, NodeId, Op,
    Partition, Payload, Snapshot, SnapshotData, StartFact, Store,
};
use katakv_node::driver::{Driver, DriverConfig, OpenError, Output};
use katakv_storage::store::Stores;
use katakv_storage::wal::{Identity, Wal};
use std::collections::BTreeMap;
use std::path::Path;

/// The value of each key in each partition.
pub type Keys = BTreeMap<(Partition, Bytes), Bytes>;

pub struct Follower {
    pub driver: Driver,
    wal: Wal,
    /// What the leader has committed. The test keeps this itself, and never reads it from the node.
    pub keys: Keys,
}

impl Follower {
    /// Opens the directory as `katakv serve` does.
    pub fn start(dir: &Path, config: DriverConfig) -> Result<Follower, OpenError> {
        Driver::check_directory(dir)?;
        let (driver, wal, _) = Driver::start(dir, config, &mut Vec::new())?;
        let keys = Keys::new();
        let mut node = Follower { driver, wal, keys };
        for partition in node.driver.partitions() {
            node.handle(partition, Input::Start(StartFact::Allow { start_id: 7 }));
        }
        Ok(node)
    }

    /// Stops the node in good order.
    pub fn stop(mut self) -> Keys {
        self.wal.seal().unwrap();
        self.keys
    }

    /// Gives `input` to the replica and syncs the resulting log record, without telling the replica of the
    /// sync.
    fn persist(&mut self, partition: Partition, input: Input) {
        let mut outputs = Vec::new();
        let handled = self.driver.handle(partition, input, &mut outputs);
        // A step may fail only because the store has failed, which `oracle.rs` checks for afterwards.
        assert!(
            handled.is_ok() || self.driver.stores().failure().is_some(),
            "{handled:?}"
        );
        for output in outputs {
            if let Output::Append { partition, record } = output {
                self.wal.append(partition.0, &record).unwrap();
            }
        }
        self.wal.sync().unwrap();
    }

    fn handle(&mut self, partition: Partition, input: Input) {
        self.persist(partition, input);
        while let records @ 1.. = self.driver.node(partition).records_in_flight() {
            self.persist(partition, Input::Synced(records));
        }
    }

    fn sent_by_leader(&self, partition: Partition, message: Message) -> Input {
        let from = self.driver.node(partition).peers().next().unwrap();
        Input::Receive { from, message }
    }

    /// A peer asks for the replica's vote, and leads the next epoch. Returns that epoch.
    pub fn elect(&mut self, partition: Partition) -> Epoch {
        let node = self.driver.node(partition);
        let epoch = Epoch(node.epoch().0 + 1);
        let last = node.log().last();
        self.handle(
            partition,
            self.sent_by_leader(partition, Message::RequestVote { epoch, last }),
        );
        epoch
    }

    /// The leader of `epoch` appends an entry, and commits the whole log.
    pub fn append(&mut self, partition: Partition, epoch: Epoch, payload: Payload) {
        let prev = self.driver.node(partition).log().last();
        let id = EntryId::new(epoch, prev.index.next());
        let append = Message::Append {
            epoch,
            prev,
            commit: id.index,
            entries: vec![Entry { id, payload }].into(),
            durable: Index::ZERO,
        };
        self.handle(partition, self.sent_by_leader(partition, append));
    }

    fn new_key(&mut self, partition: Partition) -> (Bytes, Bytes) {
        let name = format!("key {}", self.keys.len());
        let key = Bytes::from(name.as_str());
        let value = Bytes::from(name.repeat(20).as_str());
        self.keys.insert((partition, key.clone()), value.clone());
        (key, value)
    }

    /// Writes `count` new keys to each partition. Learners are promoted first.
    pub fn write(&mut self, count: usize) {
        for partition in self.driver.partitions() {
            let node = self.driver.node(partition);
            if !node.members().contains(node.id()) {
                continue;
            }
            let epoch = self.elect(partition);
            if let Membership::Learner { rebuild_id } = self.driver.node(partition).membership() {
                self.append(partition, epoch, Payload::Promote { rebuild_id });
            }
            for _ in 0..count {
                let (key, value) = self.new_key(partition);
                self.append(partition, epoch, Payload::Op(Op::Put { key, value }));
            }
        }
    }

    /// A snapshot with `count` keys replaces the data of a partition. Its record is synced, but the store
    /// installs it only at the next start.
    pub fn receive_snapshot(&mut self, partition: Partition, count: usize) {
        let epoch = self.elect(partition);
        let log = self.driver.node(partition).log();
        let mut epoch_history = log.epoch_history(log.last().index);
        let last = EntryId::new(epoch, log.last().index.next());
        epoch_history.append(last);

        self.keys.retain(|(of, _), _| *of != partition);
        let changes = Vec::from_iter((0..count).map(|_| {
            let (key, value) = self.new_key(partition);
            Change {
                key,
                value: Some(value),
                deadline_ms: None,
            }
        }));
        let leader = tempfile::tempdir().unwrap();
        let (stores, mut partitions) = Stores::open(leader.path(), Identity([0; 16])).unwrap();
        if last.index > Index(1) {
            partitions[0].install(
                EntryId::new(epoch, last.index.previous()),
                &SnapshotData::Stored(1),
            );
        }
        partitions[0].apply(last, &changes, None, 0);
        let page = stores.snapshot(Partition(0)).page(None, usize::MAX).unwrap();

        let staging = self.driver.stores().staging();
        let name = staging.begin();
        staging.put(partition, name, &page.items).unwrap();
        staging.finish(partition, name).unwrap();
        let state = SnapshotData::Stored(name);
        let snapshot = Snapshot { epoch_history, state };
        self.persist(
            partition,
            self.sent_by_leader(partition, Message::Snapshot { epoch, snapshot }),
        );
    }

    /// A partition moves to this node.
    pub fn join(&mut self, partition: Partition) {
        assert!(self.driver.add(partition, &mut Vec::new()));
        self.handle(partition, Input::Start(StartFact::Join { start_id: 7 }));
    }

    /// A partition moves away from this node.
    pub fn remove_replica(&mut self, partition: Partition) {
        let node = self.driver.node(partition);
        let removal = Message::Dismissed {
            epoch: node.epoch(),
            at: EntryId::new(node.epoch(), node.log().last().index.next()),
            members: Members::new([0, 1, 9].map(NodeId)),
        };
        self.handle(partition, self.sent_by_leader(partition, removal));
        self.keys.retain(|(of, _), _| *of != partition);
    }

    /// Compacts all logs, appends a checkpoint, and purges the segments before it.
    pub fn checkpoint(&mut self) {
        let compaction = self.driver.begin_compaction();
        self.driver.stores().flush().unwrap();
        for (partition, to) in self.driver.compactable(&compaction, 300, |_| None).unwrap() {
            self.handle(partition, Input::Compact { to });
        }
        let records = self.driver.checkpoint(compaction).unwrap();
        let appended = records
            .iter()
            .map(|(tag, record)| self.wal.append(*tag, record).unwrap());
        let first = appended.map(|at| at.segment).min().unwrap();
        self.wal.sync().unwrap();
        self.wal.purge_before(first).unwrap();
    }
}
