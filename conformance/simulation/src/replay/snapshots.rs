//! Compactions and snapshots during the trace. The real sender reads the pages, and the real receiver stages them.

use super::{Servers, SkipReason, partition};
use anyhow::{bail, ensure};
use katakv_core::{Index, Input, NodeId};
use katakv_wire::wire::greeting::FIRST;
use katakv_wire::wire::{Items, NodeFrame, SnapshotFrame, SnapshotPart};

/// The `checkpoint_bytes` of a node that compacts in the trace. Such a node keeps no entries for its
/// followers, as in the model. Its next checkpoint is always due, and waits for the flush that the replay
/// holds back.
pub(super) const CHECKPOINT_BYTES: u64 = 1;

/// The segment size of a node that compacts. With it, the padding of one sync outweighs a checkpoint, which
/// would otherwise delay the next checkpoint.
pub(super) const SEGMENT_BYTES: u64 = 256 << 10;

/// What a leader has sent of one snapshot.
#[derive(Default)]
pub(super) struct Transfer {
    pub parts: Vec<SnapshotPart>,
    /// Whether the trace has delivered the snapshot, so that further pages pass.
    pub is_released: bool,
}

impl Servers<'_> {
    /// Lets the store of `node` flush until the node has compacted its log up to `applied`. The log now
    /// begins after `from`.
    pub(super) fn compact(&mut self, node: NodeId, from: Index, applied: Index) -> anyhow::Result<()> {
        let machine = usize::from(node.0);
        // The first flush may end a checkpoint that has begun before the entries were applied.
        for _ in 0..2 {
            // Each status request wakes the workers: first to begin a checkpoint, and then to finish it.
            self.replica_statuses(node)?;
            self.disks[machine].release_flush();
            self.settle(&[machine])?;
            self.replica_statuses(node)?;
            for input in self.disks[machine].take_inputs() {
                match input {
                    Input::Compact { to } if to >= applied => return Ok(()),
                    Input::Compact { to } if to > from => bail!(SkipReason::OwnDecision),
                    _ => {}
                }
            }
        }
        bail!(SkipReason::OwnDecision)
    }

    /// Kills the nodes that have compacted. They recover from their checkpoints, with the usual configuration.
    pub(super) fn end_compactions(&mut self) {
        for (host, config) in self.cluster.hosts.iter_mut().zip(&self.configs) {
            if config.checkpoint_bytes == CHECKPOINT_BYTES {
                host.kill();
            }
        }
    }

    /// Gives the receiver a copy of a transfer that has just begun, but with a page missing. The receiver's
    /// replica must get no snapshot from it. The staged page stays there during the next steps.
    pub(super) fn break_transfer(&mut self, from: NodeId, to: NodeId, id: u64) -> anyhow::Result<()> {
        let mut parts = self.gate.traffic().transfers[&id].parts.clone();
        parts.truncate(2);
        if let Some(SnapshotPart::Page { is_last, .. }) = parts.last_mut() {
            *is_last = false;
        }
        parts.push(SnapshotPart::Page {
            number: 3,
            items: Items::default(),
            is_last: true,
        });
        // With another id, the sender ignores the answers.
        let has_arrived = self.send_parts(from, to, !id, parts)?;
        ensure!(!has_arrived, "{to} accepts a snapshot in which a page is missing");
        Ok(())
    }

    /// Releases the pages that the gate holds. The sender reads the others as the receiver acknowledges these.
    pub(super) fn deliver_snapshot(&mut self, from: NodeId, to: NodeId, id: u64) -> anyhow::Result<()> {
        self.gate.traffic().transfers.entry(id).or_default().is_released = true;
        let parts = self.gate.traffic().transfers[&id].parts.clone();
        let has_arrived = self.send_parts(from, to, id, parts)?;
        let is_last = |part: &SnapshotPart| matches!(part, SnapshotPart::Page { is_last: true, .. });
        let is_whole = self.gate.traffic().transfers[&id].parts.iter().any(is_last);
        ensure!(is_whole, SkipReason::OneTransfer);
        ensure!(
            has_arrived,
            "{to} has all pages, but its replica gets no snapshot"
        );
        Ok(())
    }

    /// Sends the `parts` of a transfer, and returns whether the replica of `to` has got a snapshot.
    fn send_parts(
        &mut self,
        from: NodeId,
        to: NodeId,
        transfer: u64,
        parts: Vec<SnapshotPart>,
    ) -> anyhow::Result<bool> {
        for part in parts {
            let frame = NodeFrame::Snapshot(SnapshotFrame {
                partition: partition(),
                transfer,
                part,
            });
            self.gate.deliver(&self.cluster, from, to, FIRST, &frame)?;
        }
        self.settle(&[])?;
        let inputs = self.disks[usize::from(to.0)].take_inputs();
        Ok(inputs.iter().any(|input| matches!(input, Input::Receive { .. })))
    }
}
