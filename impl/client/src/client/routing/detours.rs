//! Routes requests to a leader that this process cannot reach, but that the other replicas can.
//!
//! If a replica names a leader that has just been out of reach, that replica is asked to forward the request.
//! Later operations take the same *detour* until the leader answers directly again, or until the detour
//! fails.

use super::avoided::Responsiveness;
use super::cluster::Cluster;
use katakv_core::{NodeId, Partition, RequestBody};
use katakv_wire::connection::attempts::AttemptError;
use katakv_wire::connection::calls::CallError;
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::{ClientReply, ClientRequest, Error, Response, Wait};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// Maps a partition and its leader to the replica that forwards requests to that leader.
#[derive(Debug, Default)]
pub(super) struct Detours(Mutex<BTreeMap<(Partition, NodeId), NodeId>>);

impl Detours {
    pub(super) fn set(&self, partition: Partition, leader: NodeId, via: NodeId) {
        self.0.lock().insert((partition, leader), via);
    }

    pub(super) fn forget(&self, partition: Partition, leader: NodeId) {
        self.0.lock().remove(&(partition, leader));
    }
}

impl Cluster {
    /// The replica through which `leader` is asked, if it is not asked directly.
    pub(super) fn detour(&self, partition: Partition, leader: NodeId) -> Option<NodeId> {
        let via = *self.detours.0.lock().get(&(partition, leader))?;
        if self.responsiveness(leader) == Responsiveness::Silent {
            return Some(via);
        }
        self.detours.forget(partition, leader);
        None
    }

    /// Asks `leader` through `via`. Also returns whose result that is, since `via` may answer for its own replica.
    pub(super) async fn ask_through(
        &self,
        via: NodeId,
        leader: NodeId,
        partition: Partition,
        body: &RequestBody,
        wait_ms: u16,
        within: Timeout,
    ) -> (NodeId, Result<Response, AttemptError>) {
        let request = ClientRequest::Partition {
            partition,
            body: body.clone(),
            wait: Wait::AtLeader { leader, ms: wait_ms },
        };
        let reply = self.call_within(via, request, within).await;
        let is_forwarded = matches!(&reply, Ok(ClientReply::Partition(response)) if response.node == leader);
        if !is_forwarded {
            self.detours.forget(partition, leader);
        }
        match reply {
            Ok(ClientReply::Failed(Error::OutcomeUnknown { attempts, .. })) => {
                let why = format!("{via} has forwarded the request: {attempts}");
                (
                    leader,
                    Err(AttemptError::Failed(CallError::Broken { sent: true, why })),
                )
            }
            Ok(reply) if is_forwarded => (leader, self.extract_response(body, reply)),
            Ok(reply) => (via, self.extract_response(body, reply)),
            // Blame the leader, although either node may be the one that has failed.
            Err(error) => (leader, Err(error)),
        }
    }
}
