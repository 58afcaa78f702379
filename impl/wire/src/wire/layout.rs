//! The messages and requests about the [`Layout`](crate::placement::Layout).

use super::Error;
use super::health::HealthQuestion;
use crate::Address;
use crate::placement::{LISTING, WholeLayout};
use katakv_core::{InvalidRequest, NodeId, PARTITIONS, Partition};
use katakv_policy::upgrade::WireVersion;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU64;
use std::time::Duration;

/// How long a node waits for a newer layout before it answers with the one that it has.
pub const LAYOUT_WAIT: Duration = Duration::from_secs(10);

/// The byte that precedes a layout on the way back of a peer's connection. The layout is sent because that
/// peer has been removed.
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

/// A change of the layout that an operator asks for. Each change is idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LayoutChange {
    /// Adds a node with the next id, which holds nothing yet. If a node already has this address, that node
    /// gets the address `redis` instead, and is no longer leaving.
    Add {
        /// The address at which others reach the node.
        address: Address,
        /// The address at which clients of Redis Cluster reach the node, if they connect to the nodes.
        redis: Option<Address>,
    },
    /// A node that holds nothing leaves for good. It is first marked, as by [`LayoutChange::Leave`].
    Remove(NodeId),
    /// One replica of a partition is replaced.
    Move {
        /// The partition.
        partition: Partition,
        /// The node that gives the replica up.
        from: NodeId,
        /// The node that gets the replica.
        to: NodeId,
        /// The highest rate at which the leader copies the partition's data.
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
        /// The address at which others reach the node.
        address: Address,
        /// The address at which clients of Redis Cluster reach the node. `None` keeps the current one.
        redis: Option<Address>,
    },
    /// Corrects the listed addresses of these nodes. A replica of [`LISTING`] has found them at the addresses
    /// in its own configuration.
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

    /// The partition whose leader makes this change.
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
