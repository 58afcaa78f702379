//! Learns the results of elections from the nodes, as a router does.

use crate::Said;
use katakv_client::client::Cluster;
use katakv_core::{Directory, Elected, NodeId, PARTITIONS};
use katakv_wire::wire::{ClientReply, ClientRequest, ClusterId};
use std::time::Duration;
use tokio::sync::watch;

/// A node without news answers after ten seconds.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(200);

/// By partition.
pub(crate) type Leaders = [Directory; PARTITIONS as usize];

/// Adds each election that `node` wins to `leaders`, for ever.
pub(crate) async fn watch(cluster: Cluster, id: ClusterId, node: NodeId, leaders: watch::Sender<Leaders>) {
    let mut said = Said::default();
    loop {
        let known = leaders
            .borrow()
            .map(|known| known.elected().map(|elected| elected.epoch).unwrap_or_default());
        let mut is_new = false;
        match cluster
            .call(node, ClientRequest::Watch { known: known.into() })
            .await
        {
            Ok(ClientReply::Elected(elections)) if (elections.cluster, elections.node) == (id, node) => {
                said.say(format_args!("{node} answers"));
                is_new = leaders.send_if_modified(|leaders| {
                    let before = *leaders;
                    for (partition, epoch) in elections.won {
                        if let Some(known) = leaders.get_mut(usize::from(partition.0)) {
                            known.hear(Elected { epoch, leader: node });
                        }
                    }
                    *leaders != before
                });
            }
            Ok(ClientReply::Elected(other)) => said.say(format_args!(
                "at the address of {node} is {} of cluster {}. Correct the configuration",
                other.node, other.cluster
            )),
            Ok(ClientReply::Failed(error)) => said.say(format_args!("{node}: {error}")),
            Ok(_) => said.say(format_args!("{node} does not say who leads")),
            Err(error) => said.say(format_args!("{node}: {error}")),
        }
        if !is_new {
            tokio::time::sleep(PAUSE).await;
        }
    }
}
