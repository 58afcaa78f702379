//! Leadership transfer on an operator's request.
//!
//! The client finds the leader as for a write, and asks it to transfer its leadership. Then the target is asked
//! whether it leads, until it does. A leader that has not heard the target for a while refuses. If the target is
//! behind, or does not take over in time, the leader serves on, and is asked again until the deadline.

use crate::client::operations::Client;
use crate::client::routing::cluster::Cluster;
use crate::client::routing::leader_cache::LeaderSearch;
use katakv_core::{Epoch, NodeId, Partition, Refusal};
use katakv_wire::connection::attempts::{AttemptError, Attempts};
use katakv_wire::connection::backoff::Backoff;
use katakv_wire::wire::{ClientReply, ClientRequest, Elections, Error};

impl Cluster {
    /// Makes `to` the leader of `partition`. Returns once `to` serves.
    pub(crate) async fn transfer_leadership(
        &self,
        partition: Partition,
        to: NodeId,
    ) -> Result<Elections, Error> {
        if !self.known.now().holds(to, partition) {
            // If no node answers, go on with the cached layout.
            drop(Box::pin(self.refresh_layout()).await);
        }
        let replicas = self.known.now().replicas(partition);
        if !replicas.contains(&to) {
            let [first, second, third] = replicas;
            return Err(Error::Invalid(format!(
                "{to} does not hold {partition}: {first}, {second} and {third} do"
            )));
        }
        let mut backoff = Backoff::new(self.options.timeout);
        let mut search = LeaderSearch::new(replicas, self.leaders.get(partition));
        let mut attempts = Attempts::default();
        let mut transferring = None;
        while backoff.remaining().is_some() {
            let Some(node) = search.next() else {
                if !self.is_heard() {
                    self.ask_others_for_layout(partition).await;
                }
                backoff.wait().await;
                transferring = None;
                search.next_round();
                continue;
            };
            let request = ClientRequest::TransferLeadership { partition, to };
            let attempt = backoff.attempt(node);
            let error = match self.call_within(node, request, attempt).await {
                Ok(ClientReply::Failed(error)) => return Err(error),
                Ok(ClientReply::Elected(elections)) if leader_epoch(&elections, partition, to).is_some() => {
                    match self.check_cluster(elections.cluster) {
                        Ok(()) => return Ok(elections),
                        Err(error) => error,
                    }
                }
                Ok(ClientReply::Partition(response)) => match response.refused() {
                    // This refusal comes from the leader, but it is the target that has not caught up.
                    Some(refusal @ Refusal::NotCaughtUp { .. }) if node != to && replicas.contains(&node) => {
                        search.restart_round_at(node);
                        attempts.record(to, AttemptError::Refused(refusal));
                        continue;
                    }
                    Some(refusal) => {
                        search.note_refusal(node, &refusal);
                        // Return to the transferring leader next. It gives up unless it is asked again soon,
                        // and the third replica may be silent.
                        if let Some(leader) = transferring.take() {
                            search.restart_round_at(leader);
                        } else if refusal == (Refusal::TransferringLeadership { to }) {
                            transferring = Some(node);
                        }
                        AttemptError::Refused(refusal)
                    }
                    None => AttemptError::UnexpectedReply,
                },
                Ok(_) => AttemptError::UnexpectedReply,
                Err(error) => error,
            };
            backoff.note_failure(node, attempt);
            self.refresh_after_refusal(node, partition, &error).await;
            search.update_replicas(self.known.now().holders(partition));
            attempts.record(node, error);
        }
        Err(attempts.error(false))
    }
}

/// Returns the epoch in which `to` leads `partition`, if `elections` is a report by `to` that says so.
fn leader_epoch(elections: &Elections, partition: Partition, to: NodeId) -> Option<Epoch> {
    let mut won = elections.won.iter().filter(|_| elections.node == to);
    won.find(|(of, _)| *of == partition).map(|(_, epoch)| *epoch)
}

impl Client {
    /// Makes `to` the leader of `partition`, waits until it serves, and returns its epoch. If the transfer
    /// fails, the old leader keeps leading.
    pub async fn transfer_leadership(&self, partition: Partition, to: NodeId) -> Result<Epoch, Error> {
        let request = ClientRequest::TransferLeadership { partition, to };
        let epoch = match self.send(None, request).await? {
            ClientReply::Elected(elections) => leader_epoch(&elections, partition, to),
            _ => None,
        };
        epoch.ok_or_else(Client::unexpected_reply)
    }
}
