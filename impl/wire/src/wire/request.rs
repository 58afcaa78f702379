//! The requests that a client sends.

use super::{AccessToken, ClusterId, Role, Wait};
use crate::span::ParentSpan;
use katakv_core::{Bytes, EntryId, Epoch, InvalidRequest, NodeId, PARTITIONS, Partition, RequestBody};
use serde::{Deserialize, Serialize};

/// What a client sends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientFrame {
    /// The client's number for the request. The reply carries the same number.
    pub id: u64,
    /// The cluster that the request is for, if the client knows: a session names it. Any other cluster
    /// refuses it.
    pub cluster: Option<ClusterId>,
    /// The client's access token, if it has one. A router passes it on, and the node decides.
    pub token: Option<AccessToken>,
    /// The request.
    pub request: ClientRequest,
    /// The span that the request belongs to.
    pub span: Option<ParentSpan>,
}

/// What a client can ask of a node or a router.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientRequest {
    /// Have a replica of `partition` answer. The reply is `ClientReply::Partition`.
    Partition {
        /// The partition. All keys of the request belong to it.
        partition: Partition,
        /// The request.
        body: RequestBody,
        /// What the replica does if it cannot answer at once.
        wait: Wait,
    },
    /// Ask how a node is. The reply is `Status`; a router asks every node, and answers `ClusterStatus`.
    Status,
    /// Read the rolled-back operations that `node` keeps. The reply is `Quarantine`. A router passes it on.
    Quarantine {
        /// The node.
        node: NodeId,
        /// The partition.
        partition: Partition,
        /// The first entry to return.
        from: EntryId,
    },
    /// Read a page of a node's snapshot of a partition, for a backup. The reply is `SnapshotPage`. A router
    /// answers only if `after` is given and `snapshot` is not: it asks the leader, and closes the snapshot.
    SnapshotPage {
        /// The partition.
        partition: Partition,
        /// The number that the node gave the snapshot, or `None` for a new one.
        snapshot: Option<u64>,
        /// The last key of the page before.
        after: Option<Bytes>,
    },
    /// Wait for elections that the node wins. The reply is `Elected`: at once if it serves in a later epoch
    /// than the client knows, or after a while, with none. Sent again and again, it is a subscription. Nodes
    /// only.
    Watch {
        /// The last epoch in which the client knows that this node leads, by partition; 0 for none.
        known: Vec<Epoch>,
    },
    /// Transfer the leadership of a partition. The leader begins the transfer and refuses with
    /// `TransferringLeadership`. `to` itself answers `Elected`, once it serves.
    TransferLeadership {
        /// The partition.
        partition: Partition,
        /// The next leader.
        to: NodeId,
    },
}

impl ClientRequest {
    /// A request to the partition of `key`. The replica answers at once.
    pub fn for_key(key: &[u8], body: RequestBody) -> ClientRequest {
        ClientRequest::Partition {
            partition: Partition::of_key(key),
            body,
            wait: Wait::NONE,
        }
    }

    /// The leader to which this request is to be forwarded, if any.
    pub fn forward_to(&self) -> Option<NodeId> {
        match self {
            ClientRequest::Partition {
                body,
                wait: Wait::AtLeader { leader, .. },
                ..
            } if body.needs_leader() => Some(*leader),
            _ => None,
        }
    }

    /// Like [`ClientRequest::forward_to`], but also removes the leader from the request, so that the request
    /// is forwarded only once.
    pub fn take_forward_to(&mut self) -> Option<NodeId> {
        let leader = self.forward_to()?;
        if let ClientRequest::Partition { wait, .. } = self {
            *wait = Wait::UpTo(wait.ms());
        }
        Some(leader)
    }

    /// The partition that the request concerns, if any.
    pub fn partition(&self) -> Option<Partition> {
        match self {
            ClientRequest::Partition { partition, .. }
            | ClientRequest::Quarantine { partition, .. }
            | ClientRequest::SnapshotPage { partition, .. }
            | ClientRequest::TransferLeadership { partition, .. } => Some(*partition),
            ClientRequest::Status | ClientRequest::Watch { .. } => None,
        }
    }

    /// The role that the request needs, or `None` if any certificate of the cluster is enough. Only nodes
    /// check the role.
    pub fn role_needed(&self) -> Option<Role> {
        match self {
            // Routers send these requests themselves, and have no role.
            ClientRequest::Status | ClientRequest::Watch { .. } => None,
            ClientRequest::Partition { body, .. } => Some(match body {
                RequestBody::Read { .. }
                | RequestBody::ReadKeys { .. }
                | RequestBody::LinearizableRead { .. }
                | RequestBody::StaleRead { .. }
                | RequestBody::Scan { .. }
                | RequestBody::Fate { .. }
                | RequestBody::AwaitLevel { .. } => Role::Read,
                RequestBody::Write { .. }
                | RequestBody::Transact { .. }
                | RequestBody::Idempotent { .. }
                | RequestBody::Register => Role::Write,
            }),
            // These requests concern all keys of a partition, or its leadership.
            ClientRequest::Quarantine { .. }
            | ClientRequest::SnapshotPage { .. }
            | ClientRequest::TransferLeadership { .. } => Some(Role::Admin),
        }
    }

    /// Checks that the request can ever be executed. Nodes and routers check every request.
    pub fn check(&self) -> Result<(), InvalidRequest> {
        match self {
            ClientRequest::Partition { partition, body, .. } => body.check(*partition),
            ClientRequest::Watch { known } if known.len() > usize::from(PARTITIONS) => {
                Err(InvalidRequest::NoSuchPartition(Partition(PARTITIONS)))
            }
            _ => match self.partition() {
                Some(partition) if partition.0 >= PARTITIONS => {
                    Err(InvalidRequest::NoSuchPartition(partition))
                }
                _ => Ok(()),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_codec as codec;
    use katakv_core::limits::TRANSACTION_PARTS_MAX;
    use katakv_core::{Condition, NodeId, Op, Transaction};

    /// Each takes two bytes on the way, and much more in memory.
    #[test]
    fn a_transaction_with_very_many_parts_is_not_read_to_its_end() {
        let is_read = |conditions: usize, ops: usize| {
            let (key, version) = (Bytes::default(), None);
            let delete = Op::Delete { key: key.clone() };
            let transaction = Transaction {
                conditions: vec![Condition { key, version }; conditions],
                ops: vec![delete; ops],
            };
            codec::decode::<Transaction>(&codec::encode(&transaction)).is_ok()
        };
        let (few, many) = (TRANSACTION_PARTS_MAX + 1, 100 * TRANSACTION_PARTS_MAX);
        assert!(is_read(few, few), "its client learns the limit");
        assert!(!is_read(many, 0) && !is_read(0, many));
    }

    #[test]
    fn only_a_request_for_a_leader_is_forwarded_and_only_once() {
        let request = |body, wait| ClientRequest::Partition {
            partition: Partition(0),
            body,
            wait,
        };
        let leader = NodeId(7);
        let at_leader = Wait::AtLeader { leader, ms: 200 };
        let mut write = request(RequestBody::Register, at_leader);
        assert_eq!(write.take_forward_to(), Some(leader));
        assert_eq!(write, request(RequestBody::Register, Wait::UpTo(200)));
        assert_eq!(
            request(RequestBody::Fate { at: EntryId::ZERO }, at_leader).forward_to(),
            None
        );
    }

    #[test]
    fn a_request_names_partitions_that_exist() {
        let transfer = |partition| ClientRequest::TransferLeadership {
            partition: Partition(partition),
            to: NodeId(0),
        };
        let watch = |partitions: u8| ClientRequest::Watch {
            known: vec![Epoch::ZERO; partitions.into()],
        };
        let read = |partition: Partition| ClientRequest::Partition {
            partition,
            body: RequestBody::LinearizableRead { key: "k".into() },
            wait: Wait::NONE,
        };
        let (own, other) = (Partition::of_key(b"k"), Partition(PARTITIONS - 1));
        assert_eq!(read(own).check(), Ok(()));
        assert!(own != other && read(other).check().is_err());
        let none = Err(InvalidRequest::NoSuchPartition(Partition(PARTITIONS)));
        assert_eq!(transfer(PARTITIONS - 1).check(), Ok(()));
        assert_eq!(transfer(PARTITIONS).check(), none);
        assert_eq!(watch(PARTITIONS).check(), Ok(()));
        assert_eq!(watch(PARTITIONS + 1).check(), none);
    }

    #[test]
    fn only_an_admin_may_read_whole_partitions_and_decide_who_leads() {
        let (node, partition) = (NodeId(1), Partition(3));
        for request in [
            ClientRequest::Quarantine {
                node,
                partition,
                from: EntryId::ZERO,
            },
            ClientRequest::SnapshotPage {
                partition,
                snapshot: None,
                after: None,
            },
            ClientRequest::TransferLeadership { partition, to: node },
        ] {
            assert_eq!(request.role_needed(), Some(Role::Admin), "{request:?}");
        }
    }
}
