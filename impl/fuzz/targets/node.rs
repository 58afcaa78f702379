//! Frames of clients and peers at the replicas of one node. The node is the driver with its log and its store;
//! the input decides what happens when, so every finding can be repeated.
//!
//! The input is a sequence of turns. The first byte says whose turn it is:
//!
//! | byte | then follows |
//! |---|---|
//! | 0 | a client's frame |
//! | 1, 2 | a frame of that peer |
//! | 3 | a partition, in one byte: its timer fires |
//! | 4 | the time in seconds, in four bytes, little-endian |

use katakv::placement::Placement;
use katakv_core::{
    Epoch, EpochHistory, Input, Limits, Message, NodeId, PARTITIONS, Partition, Request, RequestId, Snapshot,
    SnapshotData, Timer,
};
use katakv_node::driver::{Driver, DriverConfig, HandleError, OpenError, Output};
use katakv_storage::wal::{Wal, WalConfig, WalError};
use katakv_wire::wire::{ClientFrame, ClientRequest, ClusterId, NodeFrame, SnapshotPart, frame};
use std::collections::BTreeMap;
use std::path::Path;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

/// The node `n0` of three.
pub fn config() -> DriverConfig {
    DriverConfig {
        cluster: ClusterId(7),
        id: NodeId(0),
        placement: Placement::THREE_NODES,
        limits: Limits::default(),
        wal: WalConfig {
            segment_bytes: 256 << 10,
        },
    }
}

/// Takes all turns of the input, and starts the node again.
pub fn node(input: &[u8]) {
    let dir = super::data_dir();
    take_turns(dir.path(), input);
    FuzzedNode::open(dir.path());
}

/// Takes the turns of the input at a new node in `dir`. `None` if a frame among them was refused: it ends its
/// connection.
pub fn take_turns(dir: &Path, mut input: &[u8]) -> Option<FuzzedNode> {
    let mut node = FuzzedNode::open(dir);
    while let Some(turn) = input.split_off_first() {
        match turn {
            0 => node.take_request(read(&mut input)?),
            1 | 2 => node.take_frame(NodeId(*turn), read(&mut input)?)?,
            3 => {
                let partition = Partition(*input.split_off_first()? % PARTITIONS);
                let timer = node.timers[&partition];
                node.handle(partition, Input::Timeout(timer))?;
            }
            4 => {
                let seconds = input.split_off(..4)?.try_into().expect("these are four bytes");
                let now_ms = u64::from(u32::from_le_bytes(seconds)) * 1000;
                for partition in Partition::all() {
                    node.handle(partition, Input::Clock { now_ms })?;
                }
            }
            _ => return None,
        }
    }
    Some(node)
}

/// Reads the next frame.
fn read<T: serde::de::DeserializeOwned>(input: &mut &[u8]) -> Option<T> {
    match pin!(frame::read(input)).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(frame) => frame.ok().flatten(),
        Poll::Pending => unreachable!("bytes in memory are always ready"),
    }
}

/// A node that appends to its log and syncs at once.
pub struct FuzzedNode {
    pub driver: Driver,
    wal: Wal,
    timers: BTreeMap<Partition, Timer>,
    /// Snapshots that are coming in, by sender.
    transfers: BTreeMap<(NodeId, Partition), (Epoch, EpochHistory, u64)>,
    requests: u64,
}

impl FuzzedNode {
    fn open(dir: &Path) -> FuzzedNode {
        let mut outputs = Vec::new();
        let (driver, wal) = loop {
            match Driver::open(dir, config(), &mut outputs) {
                // Another thread starts a program at this moment: until it runs, it holds the lock of the former node.
                Err(OpenError::Wal(WalError::InUse { .. })) => std::thread::yield_now(),
                opened => break opened.expect("a node recovers from what it has written"),
            }
        };
        let mut node = FuzzedNode {
            driver,
            wal,
            timers: BTreeMap::new(),
            transfers: BTreeMap::new(),
            requests: 0,
        };
        node.execute(outputs);
        node
    }

    fn take_request(&mut self, ClientFrame { request, .. }: ClientFrame) {
        if request.check().is_err() {
            return;
        }
        match request {
            ClientRequest::Partition { partition, body, .. } => {
                self.requests += 1;
                let id = RequestId(self.requests);
                self.handle(partition, Input::Requests(vec![Request { id, body }]));
            }
            ClientRequest::Quarantine { partition, from, .. } => {
                self.driver.quarantine(partition, from);
            }
            ClientRequest::SnapshotPage { partition, after, .. } => {
                let snapshot = self.driver.stores().snapshot(partition);
                snapshot.page(after.as_ref(), 1 << 10).expect("the store works");
            }
            ClientRequest::TransferLeadership { partition, .. } => {
                self.handle(partition, Input::Transfer { to: None });
            }
            ClientRequest::Status | ClientRequest::Watch { .. } => {
                self.driver.status();
            }
        }
    }

    /// `None` if the frame ends the connection.
    fn take_frame(&mut self, from: NodeId, frame: NodeFrame) -> Option<()> {
        let partition = match &frame {
            NodeFrame::Message(frame) => frame.partition,
            NodeFrame::Snapshot(frame) => frame.partition,
        };
        if partition.0 >= PARTITIONS {
            return None;
        }
        let part = match frame {
            // Snapshots come in parts.
            NodeFrame::Message(frame) if matches!(frame.message, Message::Snapshot { .. }) => return None,
            NodeFrame::Message(frame) => {
                let message = frame.message;
                return self.handle(partition, Input::Receive { from, message });
            }
            NodeFrame::Snapshot(frame) => frame.part,
        };
        let staging = self.driver.stores().staging();
        match part {
            SnapshotPart::Begin { epoch, epoch_history } => {
                let transfer = (epoch, epoch_history, staging.begin());
                self.transfers.insert((from, partition), transfer);
            }
            SnapshotPart::Page { items, is_last, .. } => {
                let (_, _, name) = self.transfers.get(&(from, partition))?;
                staging.put(partition, *name, &items).ok()?;
                if is_last {
                    staging.finish(partition, *name).expect("the store works");
                    let (epoch, epoch_history, name) = self.transfers.remove(&(from, partition))?;
                    let state = SnapshotData::Stored(name);
                    let snapshot = Snapshot { epoch_history, state };
                    let message = Message::Snapshot { epoch, snapshot };
                    return self.handle(partition, Input::Receive { from, message });
                }
            }
            SnapshotPart::Stored { .. } | SnapshotPart::Rejected => {}
        }
        Some(())
    }

    /// Gives a replica an input, and syncs what it appends. `None` if the replica refuses it.
    fn handle(&mut self, partition: Partition, input: Input) -> Option<()> {
        let mut outputs = Vec::new();
        match self.driver.handle(partition, input, &mut outputs) {
            Ok(()) => {}
            Err(HandleError::Store(error)) => panic!("the store has failed: {error}"),
            Err(HandleError::Violation(_) | HandleError::Limit(_)) => return None,
        }
        self.execute(outputs);
        match self.driver.node(partition).records_in_flight() {
            0 => Some(()),
            records => {
                self.wal.sync().expect("the disk works");
                self.handle(partition, Input::Synced(records))
            }
        }
    }

    fn execute(&mut self, outputs: Vec<Output>) {
        let mut buffer = Vec::new();
        for output in outputs {
            match output {
                Output::Append { partition, record } => {
                    self.wal
                        .append(partition.0, &record)
                        .expect("a record fits into the log");
                }
                Output::Arm { partition, timer } => {
                    self.timers.insert(partition, timer);
                }
                Output::Page { view, .. } => {
                    view.read().expect("the store works");
                }
                Output::SendSnapshot(outgoing) => {
                    outgoing.snapshot.page(None, 1 << 10).expect("the store works");
                }
                Output::Send { frame, .. } => frame::encode(&mut buffer, &NodeFrame::Message(frame)),
                Output::Reply { reply, .. } => frame::encode(&mut buffer, &reply),
            }
        }
    }
}
