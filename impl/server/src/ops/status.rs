//! The state of a cluster, partition by partition, and as JSON: for `katakv status` and the status page.

use bytesize::ByteSize;
use katakv_core::{Epoch, Move, NodeId, Partition};
use katakv_wire::placement::Layout;
use katakv_wire::wire::{ClusterStatus, FollowerLag, PartitionStatus, Status};
use serde_json::{Value, json};

/// What the nodes report about one partition.
pub struct PartitionView<'a> {
    /// The partition.
    pub partition: Partition,
    /// The status of each replica, indexed by node id. `None` if the node is down or does not hold the
    /// partition.
    pub replicas: Vec<Option<&'a PartitionStatus>>,
    /// The highest epoch that a replica reports.
    pub epoch: Epoch,
    /// The leader, if there is one.
    pub leader: Option<NodeId>,
    /// The leader's status: it knows how far its followers are behind.
    pub led: Option<&'a PartitionStatus>,
}

impl PartitionView<'_> {
    /// Whether `lag` is only an upper bound: the follower is down or has acknowledged nothing to this leader,
    /// so it may have more entries than the leader knows.
    pub fn may_lack_less(&self, lag: &FollowerLag) -> bool {
        let is_up = self
            .replicas
            .get(usize::from(lag.node.0))
            .is_some_and(Option::is_some);
        lag.entries > 0 && (!is_up || self.led.is_some_and(|led| lag.entries == led.last.index.0))
    }

    /// How many of the partition's replicas are being rebuilt.
    pub fn learners(&self) -> usize {
        let replicas = self.replicas.iter().flatten();
        replicas.filter(|replica| !replica.membership.is_voter()).count()
    }
}

/// Returns a view of each partition, in order.
pub fn partitions(status: &ClusterStatus) -> impl Iterator<Item = PartitionView<'_>> {
    Partition::all().map(|partition| {
        let replicas = status.nodes.iter().map(|node| {
            let mut held = node.as_ref()?.partitions.iter();
            held.find(|state| state.partition == partition)
        });
        let replicas: Vec<Option<&PartitionStatus>> = replicas.collect();
        let epoch = replicas.iter().flatten().map(|state| state.epoch).max();
        // A deposed leader may not know that yet, so take the serving replica with the highest epoch.
        let leaders = (0..=u8::MAX).map(NodeId).zip(&replicas);
        let leaders = leaders.filter_map(|(node, state)| Some((node, state.filter(|state| state.serving)?)));
        let (leader, led) = leaders.max_by_key(|(_, state)| state.epoch).unzip();
        PartitionView {
            partition,
            epoch: epoch.unwrap_or_default(),
            leader,
            led,
            replicas,
        }
    })
}

/// Converts `status` to JSON. Ids are strings, as everywhere in the output.
pub fn json(status: &ClusterStatus) -> Value {
    let cluster = status.nodes.iter().flatten().next().map(|node| node.cluster);
    let nodes = (0..=u8::MAX).map(NodeId).zip(&status.nodes);
    json!({
        "cluster": cluster.map(|cluster| cluster.to_string()),
        "nodes": nodes.map(|(node, status)| node_json(node, status.as_ref())).collect::<Vec<_>>(),
        "partitions": partitions(status).map(partition_json).collect::<Vec<_>>(),
        "failures": status.failures,
    })
}

/// Adds the layout to the JSON of a status: each node's address, whether it is leaving or removed, and the
/// moves in progress. Unknown values are `null`.
pub fn add_layout(status: &mut Value, layout: Option<&Layout>) {
    for (node, json) in (0..=u8::MAX)
        .map(NodeId)
        .zip(status["nodes"].as_array_mut().into_iter().flatten())
    {
        json["address"] = layout
            .and_then(|layout| layout.address(node))
            .map(ToString::to_string)
            .into();
        json["removed"] = layout.map(|layout| layout.is_removed(node)).into();
        json["leaving"] = layout.map(|layout| layout.is_leaving(node)).into();
    }
    let of_move = |(partition, Move { from, to, is_joint }): (Partition, Move)| json!({ "partition": partition.to_string(), "from": from.to_string(), "to": to.to_string(), "joint": is_joint });
    status["moves"] = layout
        .map(|layout| layout.moves().map(of_move).collect::<Value>())
        .into();
}

/// Formats a number of bytes, such as `1536` as `1.5 KiB`.
pub fn size(bytes: u64) -> String {
    ByteSize(bytes).display().iec().to_string()
}

fn node_json(node: NodeId, status: Option<&Status>) -> Value {
    let disk_usage = status.map(|status| status.disk_usage);
    json!({
        "node": node.to_string(),
        "up": status.is_some(),
        "wal_bytes": disk_usage.map(|usage| usage.wal),
        "store_bytes": disk_usage.map(|usage| usage.store),
        "free_bytes": disk_usage.and_then(|usage| usage.free),
    })
}

fn partition_json(of: PartitionView<'_>) -> Value {
    let replicas = (0..=u8::MAX)
        .map(NodeId)
        .zip(&of.replicas)
        .filter_map(|(node, state)| {
            let state = (*state)?;
            Some(json!({
                "node": node.to_string(),
                "last": state.last.to_string(),
                "durable": state.durable.0,
                "commit": state.commit.0,
                "applied": state.applied.to_string(),
                "voter": state.counts(),
            }))
        });
    let behind = of.led.map(|led| {
        let followers = led.followers.iter();
        let json = followers
            .map(|lag| json!({ "node": lag.node.to_string(), "entries": lag.entries, "bytes": lag.bytes, "at_most": of.may_lack_less(lag) }));
        json.collect::<Vec<_>>()
    });
    json!({
        "partition": of.partition.to_string(),
        "leader": of.leader.map(|leader| leader.to_string()),
        "epoch": of.epoch.0,
        "leader_for_ms": of.led.map(|led| led.leader_for_ms),
        "unreplicated": of.led.map(|led| led.unreplicated),
        "behind": behind,
        "replicas": replicas.collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{EntryId, Index};
    use katakv_wire::wire::{ClusterId, DiskUsage};

    #[test]
    fn the_last_id_is_shown_like_any_other() {
        let (nodes, failures) = (vec![None; katakv_wire::placement::IDS_MAX], Vec::new());
        let mut shown = json(&ClusterStatus { nodes, failures });
        add_layout(&mut shown, None);
        assert_eq!(shown["nodes"][254]["node"], "n254");
    }

    #[test]
    fn each_number_is_under_its_own_name() {
        let mut leader = PartitionStatus::example(Partition(3), Epoch(2));
        leader.last = EntryId::new(Epoch(2), Index(13));
        (leader.serving, leader.checks_rollback) = (true, true);
        (leader.leader_for_ms, leader.unreplicated) = (700, 5);
        leader.followers = vec![FollowerLag {
            node: NodeId(2),
            entries: 6,
            bytes: 800,
        }];
        let node = Status {
            cluster: ClusterId(7),
            node: NodeId(1),
            disk_usage: DiskUsage {
                wal: 20,
                store: 30,
                free: Some(40),
            },
            partitions: vec![leader],
        };
        let shown = json(&ClusterStatus {
            nodes: vec![None, Some(node)],
            failures: vec!["n0: it is down".to_owned()],
        });
        let of_node = json!({
            "node": "n1",
            "up": true,
            "wal_bytes": 20,
            "store_bytes": 30,
            "free_bytes": 40,
        });
        assert_eq!(shown["nodes"][1], of_node);
        let of_partition = json!({
            "partition": "p3",
            "leader": "n1",
            "epoch": 2,
            "leader_for_ms": 700,
            "unreplicated": 5,
            "behind": [{ "node": "n2", "entries": 6, "bytes": 800, "at_most": true }],
            "replicas": [{
                "node": "n1",
                "last": "e2:13",
                "durable": 12,
                "commit": 11,
                "applied": "e2:10",
                "voter": false,
            }],
        });
        assert_eq!(shown["partitions"][3], of_partition);
    }
}
