//! Nodes publish the elections that they win, and routers listen.

use super::cluster::Cluster;
use katakv_core::{Elected, Epoch, NodeId, PARTITIONS};
use katakv_wire::wire::{ClientReply, ClientRequest, Elections};
use std::time::Duration;

/// The timeout of a `Watch` request. It is longer than a node waits for an election before it replies.
const WATCH_TIMEOUT: Duration = Duration::from_secs(15);

/// The pause before the next `Watch` request, if the last one has failed or brought no new election.
const WATCH_PAUSE: Duration = Duration::from_millis(200);

impl Cluster {
    /// Listens to the elections that `node` wins, on a connection of its own. Never returns.
    pub async fn watch(&self, node: NodeId) {
        let Ok(endpoint) = self.endpoint(node) else {
            return std::future::pending().await;
        };
        let mut endpoint = endpoint.again();
        let mut known = vec![Epoch::ZERO; usize::from(PARTITIONS)];
        loop {
            let request = ClientRequest::Watch { known: known.clone() };
            let within = self.long_poll_timeout(WATCH_TIMEOUT);
            let reply = endpoint.call(self.id(), None, request, within).await;
            let is_new = match self.check_sender(node, &endpoint, reply) {
                Ok(ClientReply::Elected(elections)) => self.record_elections(node, &mut known, &elections),
                _ => false,
            };
            if !is_new {
                tokio::time::sleep(WATCH_PAUSE).await;
            }
            if let Some(next) = self
                .routes
                .endpoint(node)
                .filter(|next| next.address() != endpoint.address())
            {
                endpoint = next.again();
            }
        }
    }

    /// Records the new results in `elections`, and returns whether there were any.
    fn record_elections(&self, node: NodeId, known: &mut [Epoch], elections: &Elections) -> bool {
        if elections.node != node || self.check_cluster(elections.cluster).is_err() {
            return false;
        }
        let mut is_new = false;
        for (partition, epoch) in &elections.won {
            let Some(known) = known.get_mut(usize::from(partition.0)) else {
                continue;
            };
            if *epoch > *known {
                *known = *epoch;
                is_new = true;
                let epoch = *epoch;
                let leader = node;
                self.leaders
                    .record_election(*partition, Elected { epoch, leader });
            }
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::ClientOptions;
    use katakv_wire::Address;
    use katakv_wire::placement::{Nodes, Placement};
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn a_watcher_pauses_when_a_node_has_no_news() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("socket");
        let listener = tokio::net::UnixListener::bind(&path).unwrap();
        let nodes = Nodes {
            addresses: vec![Address::Unix(path); 3],
            placement: Placement::THREE_NODES,
        };
        let cluster = Cluster::new(nodes, ClientOptions::default());
        let closes_twice = async {
            drop(listener.accept().await);
            let closed = Instant::now();
            drop(listener.accept().await);
            closed.elapsed()
        };
        tokio::select! {
            () = cluster.watch(NodeId(0)) => panic!("it never returns"),
            pause = closes_twice => assert!(pause >= WATCH_PAUSE, "{pause:?} by the clock of the test"),
        }
    }
}
