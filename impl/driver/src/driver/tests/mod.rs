//! Tests of one node. Its peers, its clock and its disk are in the hands of the test.

mod checkpoint;
mod golden;
mod inspect;
mod refuse;
mod reopen;

use super::{Driver, DriverConfig, HandleError, OpenError, Output, Replica};
use katakv_core::{
    AckLevel, Entries, EntryId, Epoch, Index, Input, Limits, Log, Message, NodeId, Op, Partition, Reply,
    Request, RequestBody, RequestId, Timer,
};
use katakv_storage::store::Stores;
use katakv_storage::wal::{Wal, WalConfig};
use katakv_wire::placement::Placement;
use katakv_wire::wire::ClusterId;
use std::path::{Path, PathBuf};

const P: Partition = Partition(3);
const PEER: NodeId = NodeId(1);

fn config() -> DriverConfig {
    DriverConfig {
        cluster: ClusterId(7),
        id: NodeId(0),
        placement: Placement::THREE_NODES,
        limits: Limits::default(),
        wal: WalConfig { segment_bytes: 4096 },
    }
}

/// The first segment of the log.
fn segment(dir: &Path) -> PathBuf {
    dir.join("wal/wal-00000001.seg")
}

/// Resets the store to its state before the first flush. On the way, asserts that the node refuses to open
/// while the store is missing.
fn reset_store(dir: &Path) {
    let store = dir.join("store");
    std::fs::remove_dir_all(&store).unwrap();
    assert!(SingleNode::open_error(dir).needs_rebuild() && !store.exists());
    Stores::open(&store, config().identity()).unwrap();
}

/// A node that appends its own records to the log, and keeps all other outputs.
struct SingleNode {
    driver: Driver,
    wal: Wal,
    outputs: Vec<Output>,
}

impl SingleNode {
    fn try_open(dir: &Path, config: DriverConfig) -> Result<SingleNode, OpenError> {
        let mut outputs = Vec::new();
        let (driver, wal) = Driver::open(dir, config, &mut outputs)?;
        assert_eq!(outputs.len(), config.partitions().count());
        Ok(SingleNode {
            driver,
            wal,
            outputs: Vec::new(),
        })
    }

    fn open(dir: &Path) -> SingleNode {
        SingleNode::try_open(dir, config()).unwrap()
    }

    /// Why the node does not open.
    fn open_error(dir: &Path) -> OpenError {
        match SingleNode::try_open(dir, config()) {
            Ok(_) => panic!("it opens"),
            Err(error) => error,
        }
    }

    fn node(&self) -> &Replica {
        self.driver.node(P)
    }

    /// The last entry of the log.
    fn last(&self) -> EntryId {
        self.node().log().last()
    }

    /// Gives the partition an input. Records are appended to the log, not synced.
    fn handle(&mut self, input: Input) -> Result<(), HandleError> {
        let mut outputs = Vec::new();
        self.driver.handle(P, input, &mut outputs)?;
        for output in outputs {
            match output {
                Output::Append { partition, record } => {
                    self.wal.append(partition.0, &record).unwrap();
                }
                other => self.outputs.push(other),
            }
        }
        Ok(())
    }

    fn sync(&mut self) {
        self.wal.sync().unwrap();
        let records = self.node().records_in_flight();
        self.handle(Input::Synced(records)).unwrap();
    }

    fn receive(&mut self, message: Message) -> Result<(), HandleError> {
        self.handle(Input::Receive { from: PEER, message })
    }

    /// Becomes the leader with the votes of the peer, and commits its barrier with the peer's copy.
    fn lead(&mut self) {
        self.handle(Input::Timeout(Timer::Election)).unwrap();
        let epoch = self.node().epoch();
        self.receive(Message::PreVoted { epoch }).unwrap();
        self.sync();
        let epoch = self.node().epoch();
        self.receive(Message::Vote { epoch }).unwrap();
        self.sync();
        self.peer_has_all();
        assert!(self.node().serving());
    }

    /// The peer acknowledges the whole log.
    fn peer_has_all(&mut self) {
        let (epoch, matched) = (self.node().epoch(), self.last().index);
        self.receive(Message::Appended { epoch, matched }).unwrap();
    }

    fn submit(&mut self, request: u64, body: RequestBody) -> Result<(), HandleError> {
        let id = RequestId(request);
        self.handle(Input::Requests(vec![Request { id, body }]))
    }

    /// Writes `key` with itself as the value.
    fn write(&mut self, request: u64, key: &str, level: AckLevel) {
        let (key, value) = (key.into(), key.into());
        let op = Op::Put { key, value };
        self.submit(request, RequestBody::Write { op, level }).unwrap();
    }

    fn read(&mut self, key: &str, seen: EntryId) -> Reply {
        let key = key.into();
        self.submit(u64::MAX, RequestBody::Read { key, seen }).unwrap();
        self.reply_to(u64::MAX).unwrap()
    }

    /// Takes the reply to a request, if there is one.
    fn reply_to(&mut self, id: u64) -> Option<Reply> {
        let is_it = |output: &Output| matches!(output, Output::Reply { request, .. } if request.0 == id);
        let index = self.outputs.iter().position(is_it)?;
        match self.outputs.remove(index) {
            Output::Reply { reply, .. } => Some(reply),
            _ => None,
        }
    }
}

fn heartbeat(epoch: u64, prev: EntryId, commit: Index) -> Message {
    Message::Append {
        epoch: Epoch(epoch),
        prev,
        commit,
        entries: Entries::default(),
        durable: Index::ZERO,
    }
}
