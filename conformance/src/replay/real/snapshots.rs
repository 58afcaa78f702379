//! How a snapshot travels: page by page, in frames of its own.

use super::node::NodeError;
use katakv_client::wire::{Items, NodeFrame, SnapshotFrame, SnapshotPart};
use katakv_core::{Epoch, EpochHistory, Partition};
use katakv_storage::store::StoreSnapshot;
use std::sync::Arc;

/// A page has one item, so that even a small snapshot takes several frames.
const PAGE_BYTES: usize = 0;

/// The frames of a snapshot, as a server sends them.
pub fn encode(
    partition: Partition,
    epoch: Epoch,
    epoch_history: &EpochHistory,
    snapshot: &StoreSnapshot,
) -> Result<Vec<NodeFrame>, NodeError> {
    let epoch_history = epoch_history.clone();
    let mut parts = vec![SnapshotPart::Begin { epoch, epoch_history }];
    let (mut after, mut is_last) = (None, false);
    while !is_last {
        let page = snapshot.page(after.as_ref(), PAGE_BYTES).map_err(Arc::new)?;
        after = page.items.last_key().map(Into::into).or(after);
        is_last = page.is_last;
        parts.push(SnapshotPart::Page {
            number: parts.len() as _,
            items: page.items,
            is_last,
        });
    }
    let frame = |part| {
        NodeFrame::Snapshot(SnapshotFrame {
            partition,
            transfer: 1,
            part,
        })
    };
    Ok(parts.into_iter().map(frame).collect())
}

/// What the receiver decodes: the sender's epoch, the epoch history, and the pages.
pub fn decode(frames: Vec<NodeFrame>) -> (Epoch, EpochHistory, Vec<Items>) {
    let (mut begin, mut pages) = (None, Vec::new());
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
