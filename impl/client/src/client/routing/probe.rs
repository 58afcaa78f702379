//! Measures the nodes for reads from the nearest replica.

use super::cluster::Cluster;
use super::nearest::Nearest;
use katakv_core::{EntryId, NodeId, Partition, REPLICAS, Refusal};
use katakv_wire::connection::attempts::AttemptError;
use katakv_wire::wire::{ClientReply, ClientRequest};
use std::sync::Arc;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

/// The measurements in progress. Dropping this lets them go on, because they have timeouts of their own.
struct Measurements(JoinSet<()>);

impl Drop for Measurements {
    fn drop(&mut self) {
        self.0.detach_all();
    }
}

impl Cluster {
    /// The replica to ask first for a read that must include `seen`. The very first read waits until one node
    /// was measured, at most for the catch-up timeout.
    pub(crate) async fn nearest(
        &self,
        nearest: &Arc<Nearest>,
        (partition, replicas): (Partition, [NodeId; REPLICAS]),
        seen: EntryId,
    ) -> Option<NodeId> {
        let mut measuring = self.measure(nearest);
        let known = || nearest.first_to_ask(partition, replicas, seen);
        let first = async { while known().is_none() && measuring.0.join_next().await.is_some() {} };
        // If no node replies in time, the order is as without measurements.
        let _ = timeout(self.options.catch_up_timeout, first).await;
        known()
    }

    /// Measures the nodes that are due.
    fn measure(&self, nearest: &Arc<Nearest>) -> Measurements {
        let mut measuring = Measurements(JoinSet::new());
        for node in nearest.nodes_to_probe() {
            let is_removed = self.known.now().is_removed(node);
            let (Ok(endpoint), false) = (self.endpoint(node), is_removed) else {
                nearest.record_probe(node, None);
                continue;
            };
            let nearest = Arc::clone(nearest);
            let cluster = self.id();
            let nodes = self.clone();
            measuring.0.spawn(async move {
                let began = Instant::now();
                let within = nodes.short_timeout();
                let reply = endpoint.call(cluster, None, ClientRequest::Status, within).await;
                match nodes.check_sender(node, &endpoint, reply) {
                    Ok(ClientReply::Status(status)) if cluster.is_none_or(|own| own == status.cluster) => {
                        nearest.record_probe(node, Some((began.elapsed(), &status)));
                    }
                    _ => nearest.record_probe(node, None),
                }
            });
        }
        measuring
    }

    /// Updates the measurements of `node` with the result of a read, if reads prefer the nearest replica.
    pub(crate) fn observe_read(&self, node: NodeId, partition: Partition, error: Option<&AttemptError>) {
        let Some(nearest) = &self.nearest else {
            return;
        };
        match error {
            None => nearest.record_read(node, partition, None),
            Some(AttemptError::Refused(Refusal::NotCaughtUp { applied })) => {
                nearest.record_read(node, partition, Some(*applied));
            }
            Some(AttemptError::Failed(_)) => nearest.record_failure(node),
            Some(_) => {}
        }
    }
}
