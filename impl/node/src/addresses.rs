//! Finds peers whose addresses have changed, and has the cluster's list corrected.
//!
//! A process tries the addresses from `nodes`, from the cluster's list, and from `join`. An old address may
//! belong to another cluster's node. That node executes nothing, because each request names its cluster. No
//! correction undoes an address that an operator has set with `katakv node address`.

use crate::health::{Health, PeerHealth};
use crate::inbox::Inbox;
use katakv_client::client::Cluster;
use katakv_core::{Epoch, NodeId, Refusal};
use katakv_wire::Address;
use katakv_wire::placement::{LISTING, Layout};
use katakv_wire::wire::{LayoutChange, UpgradeReply};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const JOIN_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Addresses are compared often after a start, and seldom later, because a difference may be permanent.
const EARLY_COMPARE_INTERVAL: Duration = Duration::from_millis(100);
const EARLY_COMPARISONS: u32 = 100;
const LATE_COMPARE_INTERVAL: Duration = Duration::from_secs(5);

/// Asks the nodes of `join` for their ids and layouts while a peer is silent. A node that has met another
/// history does not ask, because it can trust no answer. Never returns.
pub async fn find_peers(cluster: Cluster, health: Arc<Health>) {
    loop {
        if health.peers().any(|(_, peer)| peer == PeerHealth::Silent) && !health.bootstrap.knows_stranger() {
            cluster.ask_join().await;
        }
        sleep(JOIN_POLL_INTERVAL).await;
    }
}

/// Keeps the cluster's list of nodes in step with the `configured` addresses. If a node answers at its
/// configured address and not at its listed one, an operator has corrected `nodes`, and the list follows.
/// Never returns.
///
/// The leader of the list's partition probes the other nodes, and its followers probe the leader. No node
/// probes itself: without hairpin NAT, an address that works for all others fails for its owner.
pub async fn correct_list(own: NodeId, configured: Vec<Address>, cluster: Cluster, inbox: Inbox) {
    let correct = |found| inbox.change_layout(LISTING, LayoutChange::Correct(found));
    // A follower corrects the leader's address at most once in each epoch. Otherwise two followers with
    // different configurations could undo each other's corrections forever.
    let mut corrected_in = None;
    for round in (0..u32::MAX).cycle() {
        cluster
            .known
            .until(|layout| !differences(&configured, layout).is_empty())
            .await;
        let layout = cluster.layout();
        let differences = differences(&configured, &layout);
        // An empty correction only finds out who leads. The next round repeats a correction that has failed.
        match correct(Vec::new()).await {
            Ok(Ok(())) => {
                let mut found = Vec::new();
                for other in differences.iter().filter(|difference| difference.node != own) {
                    found.extend(probe(&cluster, other).await);
                }
                found.extend(own_correction(own, &differences, &found));
                let _ = correct(without_conflicts(found, &layout)).await;
            }
            Ok(Err(UpgradeReply::Refused(Refusal::NotLeader { leader: Some(leader) }))) => {
                if let Some(difference) = differences.iter().find(|difference| difference.node == leader)
                    && let Some(epoch) = listing_epoch(&inbox).await
                    && corrected_in != Some(epoch)
                    && let Some(found) = probe(&cluster, difference).await
                    && let Ok(_) = cluster.change_layout(LayoutChange::Correct(vec![found])).await
                {
                    corrected_in = Some(epoch);
                }
            }
            _ => {}
        }
        sleep(match round {
            ..EARLY_COMPARISONS => EARLY_COMPARE_INTERVAL,
            _ => LATE_COMPARE_INTERVAL,
        })
        .await;
    }
}

/// A node whose configured address might replace its listed one.
struct AddressMismatch {
    node: NodeId,
    configured: Address,
    listed: Address,
}

/// Compares the configuration with the list. Leaves out addresses that are of no use on other machines.
fn differences(configured: &[Address], layout: &Layout) -> Vec<AddressMismatch> {
    let difference = |(node, listed): (NodeId, &Address)| {
        let own = configured.get(usize::from(node.0))?;
        let is_private = matches!(own, Address::Ip(own) if own.ip().is_unspecified())
            || own.is_local() && !listed.is_local();
        (own != listed && !is_private && !layout.list().is_former(node, own)).then(|| AddressMismatch {
            node,
            configured: own.clone(),
            listed: listed.clone(),
        })
    };
    layout.list().present().filter_map(difference).collect()
}

/// The epoch of this node's replica of the list's partition.
async fn listing_epoch(inbox: &Inbox) -> Option<Epoch> {
    let reports = inbox.reports().await?;
    let own = reports.iter().find(|report| report.status.partition == LISTING)?;
    Some(own.status.epoch)
}

/// Returns the node and its configured address, if the node answers only there.
async fn probe(cluster: &Cluster, difference: &AddressMismatch) -> Option<(NodeId, Address)> {
    let AddressMismatch {
        node,
        configured,
        listed,
    } = difference;
    // The configured address is asked before and after, because the node may stop or start in between.
    for (address, must_answer) in [(configured, true), (listed, false), (configured, true)] {
        let answers = cluster.node_at(address).await == Some(*node);
        if answers != must_answer {
            return None;
        }
    }
    tracing::info!(%node, %listed, %configured, "a node answers only at its configured address");
    Some((*node, configured.clone()))
}

/// The leader's own correction, if another node was `found` at the leader's listed address, as after a swap.
/// Both must then change in one step, because the list refuses two nodes at one address.
fn own_correction(
    leader: NodeId,
    differences: &[AddressMismatch],
    found: &[(NodeId, Address)],
) -> Option<(NodeId, Address)> {
    let own = differences.iter().find(|difference| difference.node == leader)?;
    let is_taken = found.iter().any(|(_, address)| *address == own.listed);
    is_taken.then(|| (leader, own.configured.clone()))
}

/// Leaves out each correction whose address stays listed for another node, such as one that is down. Otherwise the
/// list would refuse all corrections together.
fn without_conflicts(mut found: Vec<(NodeId, Address)>, layout: &Layout) -> Vec<(NodeId, Address)> {
    loop {
        let stays = |owner| found.iter().all(|(node, _)| *node != owner);
        let is_taken = |(_, address): &(NodeId, Address)| layout.node_at(address).is_some_and(stays);
        let Some(conflict) = found.iter().position(is_taken) else {
            return found;
        };
        let (node, address) = found.remove(conflict);
        tracing::warn!(%node, %address, "another node is listed at this address: see `katakv node address`");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_wire::placement::{Nodes, Placement};

    #[test]
    fn the_leader_corrects_its_own_address_only_if_another_node_has_taken_it() {
        let at = |port| Address::Name("db".into(), port);
        let layout = Layout::of(&Nodes::new([1, 2, 3].map(at).into(), None).unwrap());
        let differences = differences(&[2, 1, 4].map(at), &layout);
        let after_finding = |node, port| own_correction(NodeId(0), &differences, &[(NodeId(node), at(port))]);
        assert_eq!(after_finding(1, 1), Some((NodeId(0), at(2))));
        assert_eq!(after_finding(2, 4), None);
    }

    #[test]
    fn an_address_that_is_still_taken_holds_up_only_the_corrections_that_depend_on_it() {
        let at = |port| Address::Name("db".into(), port);
        let layout = Layout::of(&Nodes {
            addresses: (10..16).map(at).collect(),
            placement: Placement::spread(6).unwrap(),
        });
        // n0 and n1 swap, and n2 gets a new address. n3 wants that of n4, which wants that of the absent n5.
        let found =
            [(0, 11), (1, 10), (2, 20), (3, 14), (4, 15)].map(|(node, port)| (NodeId(node), at(port)));
        assert_eq!(without_conflicts(found.to_vec(), &layout), found[..3]);
    }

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
