//! Decodes a snapshot, which arrives page by page, in frames of its own.

use katakv_core::{Epoch, EpochHistory};
use katakv_wire::wire::{Items, NodeFrame, SnapshotFrame, SnapshotPart};

/// Decodes `frames` as the receiver does. Returns the sender's epoch, the epoch history, and the pages.
pub fn decode(frames: Vec<NodeFrame>) -> (Epoch, EpochHistory, Vec<Items>) {
    let mut begin = None;
    let mut pages = Vec::new();
    for frame in frames {
        match frame {
            NodeFrame::Snapshot(SnapshotFrame { part, .. }) => match part {
                SnapshotPart::Begin { epoch, epoch_history } => begin = Some((epoch, epoch_history)),
                SnapshotPart::Page { items, .. } => pages.push(items),
                SnapshotPart::Stored { .. } | SnapshotPart::Rejected => {
                    unreachable!("only a receiver sends this")
                }
            },
            NodeFrame::Message(_) => unreachable!("a snapshot has frames of its own"),
        }
    }
    let (epoch, epoch_history) = begin.expect("a snapshot begins with its first frame");
    (epoch, epoch_history, pages)
}
