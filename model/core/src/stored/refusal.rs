//! The layout of a refusal on the wire, and in event logs and traces.

use crate::{EntryId, NodeId, Refusal};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(rename = "Refusal")]
enum Stored {
    NotLeader { leader: Option<NodeId> },
    NotServing,
    NotCaughtUp { applied: EntryId },
    Busy,
    TransferringLeadership { to: NodeId },
    TooManyInFlight,
    DiskFull,
    TooManyTtlKeys,
    WrongNode { replicas: [NodeId; 3] },
}

stored_as! {
    Refusal;
    [Refusal::NotLeader { leader }]           [Stored::NotLeader { leader }]
    [Refusal::NotServing]                     [Stored::NotServing]
    [Refusal::NotCaughtUp { applied }]        [Stored::NotCaughtUp { applied }]
    [Refusal::Busy]                           [Stored::Busy]
    [Refusal::Damaged]                        [Stored::Busy]
    [Refusal::TransferringLeadership { to }]  [Stored::TransferringLeadership { to }]
    [Refusal::TooManyInFlight]                [Stored::TooManyInFlight]
    [Refusal::DiskFull]                       [Stored::DiskFull]
    [Refusal::TooManyTtlKeys]                 [Stored::TooManyTtlKeys]
    [Refusal::WrongNode { replicas }]         [Stored::WrongNode { replicas }]
}
