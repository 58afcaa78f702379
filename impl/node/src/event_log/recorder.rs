//! The recorder encodes the events of one partition worker, iteration by iteration.

use super::event::{Checksum, Event};
use super::shared::SharedLog;
use crate::driver::{OutgoingSnapshot, Replica};
use katakv_codec as codec;
use katakv_core::{Input, MemStore, Message, NodeId, Partition, Reply, RequestId, SnapshotData, Timer};
use katakv_wire::wire::PeerFrame;
use std::path::PathBuf;
use std::sync::Arc;

/// Where and how much to record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventLogConfig {
    /// The directory. The nodes of a cluster may share it.
    pub dir: PathBuf,
    /// How many bytes this node's files in `dir` may take together. Recording ends at this limit.
    pub bytes_max: u64,
}

/// Records one node, or one of its workers after [`Recorder::split`]. The default one records nothing.
#[derive(Debug, Default)]
pub struct Recorder {
    /// The events of this iteration.
    buffer: Vec<u8>,
    /// A reused buffer for encoding the values whose checksums are recorded.
    scratch: Vec<u8>,
    /// The checksums of this iteration's messages with entries. Another follower usually gets the same.
    recent_sums: Vec<(PeerFrame, Checksum)>,
    /// `None` if recording is off or has ended.
    shared: Option<Arc<SharedLog>>,
}

impl Recorder {
    pub(crate) fn new(shared: Option<Arc<SharedLog>>) -> Recorder {
        Recorder {
            buffer: Vec::new(),
            scratch: Vec::new(),
            recent_sums: Vec::new(),
            shared,
        }
    }

    /// The driver has added a replica, which has nothing yet.
    pub(crate) fn added(&mut self, partition: Partition, replica: &Replica) {
        let replica = Box::new(replica.to_mem(MemStore::default(), SnapshotData::clone));
        self.put(&Event::Recovered { partition, replica });
    }

    /// The driver is about to get an input.
    pub fn input(&mut self, partition: Partition, input: &Input) {
        if self.shared.is_some() {
            let input = input.clone();
            self.put(&Event::Input { partition, input });
        }
    }

    /// The driver has refused the input.
    pub fn refused(&mut self) {
        self.put(&Event::Refused);
    }

    /// Records are about to go to the WAL, in this order.
    pub fn appended(&mut self, records: &[(u8, Vec<u8>)]) {
        if self.shared.is_none() {
            return;
        }
        for (partition, record) in records {
            self.put(&Event::Appended {
                partition: Partition(*partition),
                record: Checksum::of_bytes(record),
            });
        }
    }

    /// Messages are about to go to the connection to `to`, in this order.
    pub fn sent(&mut self, to: NodeId, frames: &[PeerFrame]) {
        if self.shared.is_none() {
            return;
        }
        for frame in frames {
            let message = self.frame_checksum(frame);
            self.put(&Event::Sent {
                partition: frame.partition,
                to,
                message,
            });
        }
    }

    /// The checksum of a message. Followers share entries in memory, so comparing is cheaper than encoding
    /// again.
    fn frame_checksum(&mut self, frame: &PeerFrame) -> Checksum {
        let has_entries = matches!(&frame.message, Message::Append { entries, .. } if !entries.is_empty());
        let known = || self.recent_sums.iter().find(|(other, _)| other == frame);
        if let Some((_, sum)) = has_entries.then(known).flatten() {
            return *sum;
        }
        let sum = Checksum::of(&frame.message, &mut self.scratch);
        if has_entries {
            self.recent_sums.push((frame.clone(), sum));
        }
        sum
    }

    /// A snapshot is about to go to the task that sends it.
    pub fn snapshot_sent(&mut self, outgoing: &OutgoingSnapshot) {
        let state = Checksum::of_state(outgoing.epoch, &outgoing.epoch_history, &mut self.scratch);
        let (partition, to) = (outgoing.partition, outgoing.to);
        self.put(&Event::SnapshotSent { partition, to, state });
    }

    /// A client is about to get a reply.
    pub fn replied(&mut self, request: RequestId, reply: &Reply) {
        if self.shared.is_some() {
            let reply = Checksum::of(reply, &mut self.scratch);
            self.put(&Event::Replied { request, reply });
        }
    }

    /// Records that a request was deferred.
    pub fn deferred(&mut self, request: RequestId) {
        self.put(&Event::Deferred { request });
    }

    /// A timer was restarted.
    pub fn armed(&mut self, partition: Partition, timer: Timer) {
        self.put(&Event::Armed { partition, timer });
    }

    /// Records that all effects so far are executed. Call this before the messages leave: the iteration must
    /// be in the event log before a peer can react to them.
    pub fn effects_executed(&mut self) {
        self.put(&Event::EffectsExecuted);
        self.recent_sums.clear();
        self.end_iteration();
    }

    /// Makes one recorder for each of `count` workers of the node.
    pub fn split(mut self, count: usize) -> Vec<Recorder> {
        self.end_iteration();
        let shared = self.shared.take();
        (0..count).map(|_| Recorder::new(shared.clone())).collect()
    }

    /// The node stops in good order, after a whole iteration. The last recorder ends the log.
    pub fn stopped(mut self) {
        self.end_iteration();
        if let Some(shared) = self.shared.take().and_then(Arc::into_inner) {
            shared.stop();
        }
    }

    pub(crate) fn put(&mut self, event: &Event) {
        if self.shared.is_some() {
            codec::encode_into(&mut self.buffer, event);
        }
    }

    /// Adds the events of this iteration to the node's log, all of them or none. An iteration without effects
    /// calls this directly.
    pub(crate) fn end_iteration(&mut self) {
        self.shared.take_if(|shared| !shared.push(&self.buffer));
        self.buffer.clear();
    }
}

impl Drop for Recorder {
    /// The node has failed: the file ends with the events that led to that.
    fn drop(&mut self) {
        if let Some(shared) = &self.shared {
            shared.fail(&self.buffer);
        }
    }
}
