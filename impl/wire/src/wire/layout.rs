//! What is said about the [`Layout`](crate::placement::Layout).

use super::Error;
use super::health::HealthQuestion;
use crate::Address;
use crate::placement::{LISTING, WholeLayout};
use katakv_core::{InvalidRequest, NodeId, PARTITIONS, Partition};
use katakv_policy::upgrade::WireVersion;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU64;
use std::time::Duration;

/// How long a node waits for news of the layout, before it answers without.
pub const LAYOUT_WAIT: Duration = Duration::from_secs(10);

/// On the way back of a peer's connection: the layout follows, because that peer is removed.
pub const LAYOUT_FOLLOWS: u8 = 3;

/// A frame among the messages to a peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerNote {
    /// The sender asks how the receiver is doing.
    Health(HealthQuestion),
    /// No process sends this.
    Unused(Unused),
    /// Sent when a connection begins and whenever the layout changes, unless it has never changed.
    Layout(Box<WholeLayout>),
}

/// Holds the number of a variant that is never sent, so that the later variants keep theirs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unused {}

/// What an operator wants. To ask twice is the same as to ask once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LayoutChange {
    /// A node with the next id, which holds nothing yet. If there is one at this address, that one gets `redis`, and is no longer
    /// leaving.
    Add {
        /// Where the others reach it.
        address: Address,
        /// Where clients of Redis Cluster reach it, if they ask the nodes.
        redis: Option<Address>,
    },
    /// A node that holds nothing leaves for good. It is first marked, as by [`LayoutChange::Leave`].
    Remove(NodeId),
    /// One replica of a partition is replaced.
    Move {
        /// The partition.
        partition: Partition,
        /// The node that gives it up.
        from: NodeId,
        /// The node that gets it.
        to: NodeId,
        /// How fast the leader copies what the partition has, at most.
        bytes_per_second: Option<NonZeroU64>,
    },
    /// The move of a partition is undone, unless it is finished.
    Undo(Partition),
    /// A node is marked as leaving in every partition, so that nothing moves to it.
    Leave(NodeId),
    /// A node gets other addresses. It listens there from its next start on.
    Readdress {
        /// The node.
        node: NodeId,
        /// Where the others reach it.
        address: Address,
        /// Where clients of Redis Cluster reach it. `None` leaves that as it is.
        redis: Option<Address>,
    },
    /// A replica of the list's partition has found these nodes at the addresses of its configuration.
    Correct(Vec<(NodeId, Address)>),
}

impl LayoutChange {
    /// The first wire version that has this change.
    pub fn since(&self) -> WireVersion {
        match self {
            LayoutChange::Leave(_) | LayoutChange::Readdress { .. } | LayoutChange::Correct(_) => {
                WireVersion(14)
            }
            _ => WireVersion(13),
        }
    }

    /// The partition whose leader makes it.
    pub fn partition(&self) -> Result<Partition, Error> {
        match *self {
            LayoutChange::Add { .. }
            | LayoutChange::Remove(_)
            | LayoutChange::Leave(_)
            | LayoutChange::Readdress { .. }
            | LayoutChange::Correct(_) => Ok(LISTING),
            LayoutChange::Move { partition, .. } | LayoutChange::Undo(partition)
                if partition.0 < PARTITIONS =>
            {
                Ok(partition)
            }
            LayoutChange::Move { partition, .. } | LayoutChange::Undo(partition) => {
                Err(InvalidRequest::NoSuchPartition(partition).into())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_names_a_partition_that_exists() {
        let of = |partition| LayoutChange::Undo(Partition(partition)).partition().ok();
        assert_eq!([of(9), of(10)], [Some(Partition(9)), None]);
    }
}
