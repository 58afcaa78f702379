//! The replies that a client gets.

use super::Items;
use super::{BootstrapId, ClusterId, ClusterStatus, Error, HistoryId, Status};
use katakv_core::{Entry, EntryId, Epoch, EpochHistory, NodeId, Partition, Refusal, Reply};
use serde::{Deserialize, Serialize};

/// What a node or a router sends back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerFrame {
    /// The number of the request.
    pub id: u64,
    /// The reply.
    pub reply: ClientReply,
}

/// The reply to a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientReply {
    /// A replica's answer, or why the node refuses any request now.
    Partition(Response),
    /// The node's status.
    Status(Status),
    /// The status of each node that has answered the router.
    ClusterStatus(ClusterStatus),
    /// The request failed for good, or the router could not get an answer in time.
    Failed(Error),
    /// Some rolled-back operations.
    Quarantine(QuarantinePage),
    /// A page of a snapshot.
    SnapshotPage {
        /// The node's number for the snapshot. The node drops it when no page was read for half a minute.
        snapshot: u64,
        /// With the first page: the epoch history up to the snapshot's last entry.
        epoch_history: Option<EpochHistory>,
        /// Keys, with what the engine keeps under them.
        items: Items,
        /// Whether it is the last page.
        is_last: bool,
    },
    /// The elections that a node has won.
    Elected(Elections),
    /// The node is about to close the connection. It has not executed any request that it has not answered by
    /// now, and will not. Ask another node. The frame's id means nothing.
    GoAway,
    /// The responses that follow on this connection are of this bootstrap. Only a client that [asks](super::progress) gets this.
    Bootstrap(Option<BootstrapId>),
}

impl ClientReply {
    /// How many bytes of keys, values and partition states the reply carries. The rest of a reply is small.
    pub fn bytes(&self) -> usize {
        match self {
            ClientReply::Partition(response) => response.reply.bytes(),
            ClientReply::Quarantine(page) => page.entries.iter().map(Entry::bytes).sum(),
            ClientReply::SnapshotPage { items, .. } => items.bytes(),
            ClientReply::Status(status) => status.bytes(),
            ClientReply::ClusterStatus(cluster) => cluster.nodes.iter().flatten().map(Status::bytes).sum(),
            _ => 0,
        }
    }
}

/// A replica's answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Response {
    /// The cluster. It becomes part of the session's token.
    pub cluster: ClusterId,
    /// The cluster's bootstrap, which also becomes part of the session's token. It travels in a frame of its
    /// own: see [`ClientReply::Bootstrap`].
    #[serde(skip)]
    pub bootstrap: Option<BootstrapId>,
    /// The node that answered.
    pub node: NodeId,
    /// The answer.
    pub reply: Reply,
}

impl Response {
    /// The history to which the positions in the answer belong.
    pub fn history(&self) -> HistoryId {
        let cluster = self.cluster;
        let bootstrap = self.bootstrap;
        HistoryId { cluster, bootstrap }
    }

    /// Why the replica refused the request, if it did.
    pub fn refused(&self) -> Option<Refusal> {
        match self.reply {
            Reply::Refused(refusal) => Some(refusal),
            _ => None,
        }
    }
}

/// The elections that a node has won, and in whose epochs it serves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Elections {
    /// The node's cluster.
    pub cluster: ClusterId,
    /// The node.
    pub node: NodeId,
    /// Each partition that the node leads, with the epoch of that leadership.
    pub won: Vec<(Partition, Epoch)>,
}

/// Some rolled-back operations that a node keeps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuarantinePage {
    /// The node's cluster.
    pub cluster: ClusterId,
    /// The node.
    pub node: NodeId,
    /// Entries that are lost for good, in order.
    pub entries: Vec<Entry>,
    /// Where to continue, if there may be more.
    pub next: Option<EntryId>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{ClusterId, DiskUsage, FollowerLag, PartitionStatus};
    use katakv_core::{Epoch, NodeId, Op, Partition, Payload};

    #[test]
    fn what_takes_memory_in_a_reply_is_counted() {
        let items = Items::from_iter(vec![(vec![0; 10].into(), vec![0; 100].into()); 2]);
        let page = ClientReply::SnapshotPage {
            snapshot: 1,
            epoch_history: None,
            items,
            is_last: true,
        };
        assert_eq!(page.bytes(), 220);
        let with_followers = |count: usize| {
            let mut status = PartitionStatus::example(Partition(0), Epoch(1));
            let (node, entries, bytes) = (NodeId(1), 0, 0);
            status.followers = vec![FollowerLag { node, entries, bytes }; count];
            Status {
                cluster: ClusterId(7),
                node: NodeId(0),
                disk_usage: DiskUsage::default(),
                partitions: vec![status],
            }
        };
        let of_nodes = |nodes| {
            let failures = Vec::new();
            ClientReply::ClusterStatus(ClusterStatus { nodes, failures }).bytes()
        };
        let [none, one, three] = [0, 1, 3].map(|count| ClientReply::Status(with_followers(count)).bytes());
        assert_eq!(three - one, 2 * size_of::<FollowerLag>());
        assert!(none > 0);
        let nodes = vec![Some(with_followers(1)), None, Some(with_followers(3))];
        assert_eq!(of_nodes(nodes), one + three);
        let value = ClientReply::Partition(Response {
            cluster: ClusterId(7),
            bootstrap: None,
            node: NodeId(0),
            reply: Reply::Value {
                value: Some(vec![0; 100].into()),
                version: None,
                expires_ms: None,
                at: EntryId::ZERO,
            },
        });
        assert_eq!(value.bytes(), 100);
        let (key, value) = ("k".into(), vec![0; 100].into());
        let entry = Entry {
            id: EntryId::ZERO,
            payload: Payload::Op(Op::Put { key, value }),
        };
        let bytes = 2 * entry.bytes();
        let quarantine = ClientReply::Quarantine(QuarantinePage {
            cluster: ClusterId(7),
            node: NodeId(0),
            entries: vec![entry; 2],
            next: None,
        });
        assert!(bytes > 200 && quarantine.bytes() == bytes);
    }
}
