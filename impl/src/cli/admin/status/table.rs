//! The state of a cluster as text.

use katakv_core::{Move, NodeId, Partition};
use katakv_server::ops::status::{partitions, size};
use katakv_wire::placement::Layout;
use katakv_wire::wire::{ClusterStatus, DiskUsage, FollowerLag, PartitionStatus, Status};
use std::fmt::Write;
use tabular::{Row, Table, row};

pub(super) fn render_status(status: &ClusterStatus, layout: Option<&Layout>) -> String {
    let is_shown = |place: usize| !layout.is_some_and(|layout| layout.is_removed(NodeId(place as u8)));
    let mut text = String::new();
    if let Some(node) = status.nodes.iter().flatten().next() {
        let columns = "last in the log, durable, committed, applied";
        let _ = writeln!(text, "cluster {}; of each node: {columns}\n", node.cluster);
    }
    let mut heads = row!("partition", "leader", "epoch");
    for (node, state) in status
        .nodes
        .iter()
        .enumerate()
        .filter(|(node, _)| is_shown(*node))
    {
        heads.add_cell(format!("n{node} {}", if state.is_some() { "up" } else { "DOWN" }));
    }
    let mut table = Table::new(&vec!["{:<}"; heads.len()].join("   ")).with_row(heads);
    for of in partitions(status) {
        let leader = of.leader.map_or("none".to_owned(), |leader| leader.to_string());
        let replicas = of
            .replicas
            .into_iter()
            .enumerate()
            .filter(|(node, _)| is_shown(*node));
        let replicas = replicas.map(|(_, replica)| describe_positions(replica));
        table.add_row(replicas.fold(row!(of.partition, leader, of.epoch), Row::with_cell));
    }
    let _ = write!(text, "{table}\n{}", disk_use_table(status));
    // List the nodes only once the layout has changed. Until then, the configuration file lists them.
    for layout in layout.iter().filter(|layout| layout.version() > 0) {
        let _ = write!(text, "\n{}", node_table(layout));
    }
    let moves = layout.into_iter().flat_map(Layout::moves).map(describe_move);
    for (number, warning) in moves
        .chain(layout.into_iter().flat_map(leaving_node_lines))
        .chain(warnings(status))
        .enumerate()
    {
        let before = if number == 0 { "\n" } else { "" };
        let _ = writeln!(text, "{before}{warning}");
    }
    text
}

fn node_table(layout: &Layout) -> Table {
    let mut table = Table::new("{:<}  {:<}  {:<}").with_row(row!("node", "address", "holds"));
    for (node, address) in layout
        .nodes()
        .filter_map(|node| Some((node, layout.address(node)?)))
    {
        let held = Partition::all().filter(|partition| layout.members(*partition).replicas.contains(&node));
        table.add_row(row!(
            node,
            address,
            Vec::from_iter(held.map(|held| held.to_string())).join(" ")
        ));
    }
    table
}

fn leaving_node_lines(layout: &Layout) -> impl Iterator<Item = String> {
    let leaving = layout
        .list()
        .present()
        .filter(|(node, _)| layout.is_leaving(*node));
    leaving.map(|(node @ NodeId(id), address)| {
        format!("leaving: {node} gets no replicas. `katakv node remove {id}` goes on; `katakv node add {address}` lets it stay")
    })
}

fn describe_move((partition, Move { from, to, is_joint }): (Partition, Move)) -> String {
    match is_joint {
        true => format!("moving: {partition} from {from} to {to}, both groups decide"),
        false => format!("moving: {partition} from {from} to {to}, which catches up"),
    }
}

fn describe_positions(replica: Option<&PartitionStatus>) -> String {
    match replica {
        Some(of) => format!("{} {} {} {}", of.last, of.durable, of.commit, of.applied),
        None => "-".to_owned(),
    }
}

fn disk_use_table(status: &ClusterStatus) -> Table {
    let mut table = Table::new("{:<}  {:>}  {:>}  {:>}").with_row(row!("disk use", "wal", "store", "free"));
    for node in status.nodes.iter().flatten() {
        let DiskUsage { wal, store, free } = node.disk_usage;
        let free = free.map_or("unknown".to_owned(), size);
        table.add_row(row!(node.node, size(wal), size(store), free));
    }
    table
}

/// Warnings about anything that keeps the cluster from having three copies of every entry, or makes the table
/// wrong.
fn warnings(status: &ClusterStatus) -> Vec<String> {
    let mut warnings = Vec::new();
    for (place, state) in (0..=u8::MAX).map(NodeId).zip(&status.nodes) {
        if let Some(Status { node, .. }) = state.as_ref().filter(|state| state.node != place) {
            warnings.push(format!(
                "wrong order: the address given for {place} is that of {node}, so the columns are mixed up. \
                 Give the addresses in order of the nodes' ids"
            ));
        }
    }
    for (of, led) in partitions(status).filter_map(|of| of.led.map(|led| (of, led))) {
        let partition = led.partition;
        for lag @ FollowerLag { node, entries, bytes } in led.followers.iter().filter(|lag| lag.entries > 0) {
            let bound = if of.may_lack_less(lag) { "at most " } else { "" };
            let size = size(*bytes);
            warnings.push(format!(
                "behind: {node} lacks {bound}{entries} entries of {partition}, about {size}"
            ));
        }
        if let entries @ 1.. = led.unreplicated {
            let what = "are on its leader alone, and may be acknowledged";
            warnings.push(format!("unreplicated: {entries} entries of {partition} {what}"));
        }
    }
    for Status { node, partitions, .. } in status.nodes.iter().flatten() {
        let is_learner = |of: &&PartitionStatus| !of.membership.is_voter();
        if let learners @ 1.. = partitions.iter().filter(is_learner).count() {
            let all = partitions.len();
            warnings.push(format!(
                "rebuilding: {node} is a learner in {learners} of {all} partitions"
            ));
        }
        if let checking @ 1.. = partitions.iter().filter(|of| of.checks_rollback).count() {
            let all = partitions.len();
            warnings.push(format!(
                "restarted: {node} asks its peers what it had promised in {checking} of {all} partitions"
            ));
        }
    }
    if let stuck @ 1.. = partitions(status)
        .filter(|of| of.learners() > 1 && of.leader.is_none())
        .count()
    {
        warnings.push(format!(
            "stuck: in {stuck} partitions two replicas have lost their data, and the third may lack acknowledged writes. If a \
             node has the wrong directory, start it with the right one. Otherwise keep the third one's, and restore a backup"
        ));
    }
    warnings.extend(status.failures.iter().map(|failure| format!("down: {failure}")));
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Epoch, Membership, Partition};
    use katakv_wire::wire::ClusterId;

    fn node(id: u8, epoch: u64, serving: bool) -> Option<Status> {
        let state = |partition| {
            let mut state = PartitionStatus::example(partition, Epoch(epoch));
            state.serving = serving;
            state
        };
        Some(Status {
            cluster: ClusterId(0xa7),
            node: NodeId(id),
            disk_usage: DiskUsage::default(),
            partitions: Partition::all().map(state).collect(),
        })
    }

    #[test]
    fn shows_leaders_positions_learners_and_failures() {
        let (deposed, mut rebuilt) = (node(0, 2, true), node(2, 3, true));
        let rebuilt_node = rebuilt.as_mut().unwrap();
        rebuilt_node.disk_usage = DiskUsage {
            wal: 1 << 20,
            store: 3 << 10,
            free: None,
        };
        let partitions = &mut rebuilt_node.partitions;
        partitions[3].membership = Membership::Learner { rebuild_id: 7 };
        partitions[4].membership = Membership::Rebuilt { rebuild_id: 7 };
        partitions[5].checks_rollback = true;
        // A node can report fewer partitions than there are.
        partitions.remove(0);
        let text = render_status(
            &ClusterStatus {
                nodes: vec![deposed, None, rebuilt],
                failures: vec!["n1: cannot connect: refused".to_owned()],
            },
            None,
        );
        for expected in [
            "cluster 00000000000000a7; ",
            "n0 up               n1 DOWN   n2 up\n",
            "p0          n0       e2      e2:12 12 11 e2:10   -         -\n",
            "p9          n2       e3      e2:12 12 11 e2:10   -",
            " e3:12 12 11 e3:10\n",
            "\nn2        1.0 MiB  3.0 KiB  unknown\n",
            "\n\nrebuilding: n2 is a learner in 1 of 9 partitions\n\
             restarted: n2 asks its peers what it had promised in 1 of 9 partitions\ndown: n1: cannot connect: refused\n",
        ] {
            assert!(text.contains(expected), "{expected}:\n{text}");
        }
    }

    #[test]
    fn warns_if_addresses_are_in_the_wrong_order() {
        let text = |nodes| {
            render_status(
                &ClusterStatus {
                    nodes,
                    failures: Vec::new(),
                },
                None,
            )
        };
        let right = text(vec![node(0, 1, true), node(1, 1, false), node(2, 1, false)]);
        assert!(!right.contains("wrong order"), "{right}");
        let swapped = text(vec![node(1, 1, false), node(0, 1, true), node(2, 1, false)]);
        assert!(
            swapped.contains("the address given for n0 is that of n1"),
            "{swapped}"
        );
    }

    #[test]
    fn sizes_are_short() {
        let sizes = [0, 1023, 1536, 16 << 20, u64::MAX].map(size);
        assert_eq!(sizes, ["0 B", "1023 B", "1.5 KiB", "16.0 MiB", "16.0 EiB"]);
    }
}
