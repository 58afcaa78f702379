//! Finds peers whose addresses have changed, and has the cluster's list corrected.

use crate::health::{Health, PeerHealth};
use crate::inbox::Inbox;
use katakv_client::client::Cluster;
use katakv_common::Address;
use katakv_common::placement::{LISTING, Layout};
use katakv_common::wire::LayoutChange;
use katakv_core::NodeId;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const JOIN_ASKED_EVERY: Duration = Duration::from_secs(1);

/// Addresses are compared often after a start, and later seldom: they may differ for good.
const COMPARED_EVERY: Duration = Duration::from_millis(100);
const COMPARED_OFTEN: u32 = 100;
const LATER_COMPARED_EVERY: Duration = Duration::from_secs(5);

/// While a peer is silent, asks the nodes of `join` who they are and what they know. A node that has met another history believes
/// nobody. Never returns.
pub async fn find_peers(cluster: Cluster, health: Arc<Health>) {
    loop {
        if health.peers().any(|(_, peer)| peer == PeerHealth::Silent) && !health.standing.knows_stranger() {
            cluster.ask_join().await;
        }
        sleep(JOIN_ASKED_EVERY).await;
    }
}

/// While this node keeps the list: if a node answers at its `configured` address, and not at its listed one, an operator has
/// corrected `nodes`. Then the list follows. Never returns.
pub async fn correct_list(configured: Vec<Address>, cluster: Cluster, inbox: Inbox) {
    let correct = |found| inbox.change_layout(LISTING, LayoutChange::Correct(found));
    for round in (0..u32::MAX).cycle() {
        cluster
            .known
            .until(|layout| !differences(&configured, layout).is_empty())
            .await;
        if let Ok(Ok(())) = correct(Vec::new()).await {
            let mut found = Vec::new();
            for (node, own, listed) in differences(&configured, &cluster.layout()) {
                // It is asked before and after, because it may stop or start in between.
                let answers = [
                    cluster.node_at(&own).await,
                    cluster.node_at(&listed).await,
                    cluster.node_at(&own).await,
                ];
                if answers.map(|answer| answer == Some(node)) == [true, false, true] {
                    tracing::info!(%node, %listed, configured = %own, "a node answers only at its configured address");
                    found.push((node, own));
                }
            }
            // The next round sees whether it was made.
            let _ = correct(found).await;
        }
        sleep(match round {
            ..COMPARED_OFTEN => COMPARED_EVERY,
            _ => LATER_COMPARED_EVERY,
        })
        .await;
    }
}

/// Each node whose configured address might replace its listed one, with both. It must be of use on other machines, too.
fn differences(configured: &[Address], layout: &Layout) -> Vec<(NodeId, Address, Address)> {
    let difference = |(node, listed): (NodeId, &Address)| {
        let own = configured.get(usize::from(node.0))?;
        let is_private = matches!(own, Address::Ip(own) if own.ip().is_unspecified())
            || own.is_local() && !listed.is_local();
        (own != listed && !is_private && !layout.list().is_former(node, own))
            .then(|| (node, own.clone(), listed.clone()))
    };
    layout.list().present().filter_map(difference).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_common::placement::Nodes;

    #[test]
    fn only_an_address_that_others_can_use_replaces_a_listed_one() {
        for (configured, listed, count) in [
            ("db:1", "db:1", 0),
            ("db:2", "db:1", 1),
            ("0.0.0.0:1", "db:1", 0),
            ("127.0.0.1:1", "db:1", 0),
            ("127.0.0.1:2", "127.0.0.1:1", 1),
        ] {
            let layout = Layout::of(&Nodes::new(vec![listed.parse().unwrap(); 3], None).unwrap());
            assert_eq!(
                differences(&[configured.parse().unwrap()], &layout).len(),
                count,
                "{configured}"
            );
        }
    }
}
