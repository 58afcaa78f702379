//! Which messages were sent. A network may lose, repeat and reorder messages, but it cannot invent them.

use super::reader::{EventReader, Next};
use katakv_core::{NodeId, Partition};
use katakv_node::event_log::{Checksum, Event, EventLogError};
use std::collections::HashSet;
use std::path::Path;

/// A message as both ends see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Envelope {
    pub from: NodeId,
    pub to: NodeId,
    pub partition: Partition,
    pub message: Checksum,
}

/// Every message that was sent so far.
#[derive(Default)]
pub struct RecordedNetwork {
    sent: HashSet<Envelope>,
}

impl RecordedNetwork {
    /// Adds the message that `from` sends in this event, if any.
    pub fn add(&mut self, from: NodeId, event: &Event) {
        let (partition, to, message) = match event {
            Event::Sent {
                partition,
                to,
                message,
            } => (*partition, *to, *message),
            Event::SnapshotSent { partition, to, state } => (*partition, *to, *state),
            _ => return,
        };
        self.sent.insert(Envelope {
            from,
            to,
            partition,
            message,
        });
    }

    pub fn has(&self, envelope: &Envelope) -> bool {
        self.sent.contains(envelope)
    }
}

/// Every message that the first `nodes` nodes have recorded in `dir`, from the beginning to the end.
pub fn read_all(dir: &Path, nodes: usize) -> Result<RecordedNetwork, EventLogError> {
    let mut network = RecordedNetwork::default();
    for from in (0..nodes as u8).map(NodeId) {
        let mut reader = EventReader::open(dir, from)?;
        loop {
            match reader.advance()? {
                Next::End => break,
                Next::Gap => reader.close(),
                Next::Event => reader.take().iter().for_each(|event| network.add(from, event)),
            }
        }
    }
    Ok(network)
}
