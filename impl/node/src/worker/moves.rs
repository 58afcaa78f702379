//! Moves at a worker: it takes up partitions that come to this node, gives operators' wishes to the leader, and tells the rest of
//! the node what its replicas have committed about their members.

use super::Worker;
use super::held_appends::HeldAppends;
use crate::error::ServeError;
use crate::inbox::ChangeResult;
use katakv_common::placement::{IDS_MAX, KnownLayout, Layout, ListedNode, NODES_MAX, NodeList, PlannedMove};
use katakv_common::wire::{Error, LayoutChange, UpgradeReply};
use katakv_core::{Group, Index, Input, NodeId, PARTITIONS, Partition, Refusal, Regroup};
use katakv_platform::{self as platform, Mechanism};
use rand::Rng;

/// What a worker keeps about moves.
#[derive(Debug)]
pub(super) struct Moves {
    pub(super) layout: KnownLayout,
    /// By partition: the last group that it has put into the layout.
    published: [Index; PARTITIONS as usize],
    /// See `Node::allow_moves`.
    start_id: u64,
    pub(super) held: HeldAppends,
}

impl Moves {
    pub(super) fn new(layout: KnownLayout, held: HeldAppends) -> Moves {
        Moves {
            layout,
            held,
            published: Default::default(),
            start_id: platform::rng().random(),
        }
    }
}

impl Worker {
    /// The first input of each replica.
    pub(super) fn allow_moves(&mut self) -> Result<(), ServeError> {
        let start_id = self.moves.start_id;
        let mut partitions = self.driver.partitions();
        partitions
            .try_for_each(|partition| self.handle(partition, Input::Regroup(Regroup::Allow { start_id })))
    }

    /// Whether there is a replica of `partition` here. It makes one if the layout says that the partition comes to this node.
    pub(super) fn take_up(&mut self, partition: Partition) -> Result<bool, ServeError> {
        if !self.driver.has(partition)
            && self.moves.layout.now().holds(self.driver.id(), partition)
            && self.driver.add(partition, &mut self.outputs)
        {
            Mechanism::TakenUp.reached();
            tracing::info!(%partition, "a partition comes to this node");
            self.recorder.added(partition, self.driver.node(partition));
            let start_id = self.moves.start_id;
            self.handle(partition, Input::Regroup(Regroup::Join { start_id }))?;
        }
        Ok(self.driver.has(partition))
    }

    /// Whether `peer` has no business with `partition`, which has never moved: its configuration has another placement.
    pub(super) fn is_misplaced(&self, peer: NodeId, partition: Partition) -> bool {
        let node = self.driver.node(partition);
        !node.members().contains(peer) && node.group().is_none() && {
            let layout = self.moves.layout.now();
            layout.is_as_founded(partition) && !layout.holds(peer, partition)
        }
    }

    /// Whether the replica is only what is left of one that was dismissed.
    pub(super) fn has_left(&self, partition: Partition) -> bool {
        self.driver.node(partition).is_vacant() && !self.moves.layout.now().holds(self.driver.id(), partition)
    }

    pub(super) fn publish_groups(&mut self) {
        for partition in self.driver.partitions() {
            let published = &mut self.moves.published[usize::from(partition.0)];
            if let Some(group) = self
                .driver
                .node(partition)
                .committed_group()
                .filter(|group| group.at > *published)
            {
                *published = group.at;
                tracing::info!(%partition, members = %group.members, "members committed");
                self.moves.layout.committed(partition, group);
            }
        }
    }

    /// An operator wants `change` of `partition`, and will ask again until it is made.
    pub(super) fn change_layout(
        &mut self,
        partition: Partition,
        change: LayoutChange,
    ) -> Result<ChangeResult, ServeError> {
        let node = self.driver.has(partition).then(|| self.driver.node(partition));
        let Some(node) = node.filter(|node| node.serving()) else {
            let leader = node
                .and_then(|node| node.leader())
                .filter(|leader| *leader != self.driver.id());
            return Ok(Err(UpgradeReply::Refused(Refusal::NotLeader { leader })));
        };
        let layout = self.moves.layout.now().clone();
        let list = node.group().and_then(NodeList::of);
        let list = list.unwrap_or_else(|| layout.list().clone());
        let wish = match change {
            LayoutChange::Add { address, redis } => with_node(
                list,
                ListedNode {
                    address: Some(address),
                    redis,
                },
            ),
            LayoutChange::Remove(removed) => without_node(list, removed, &layout),
            LayoutChange::Move {
                from,
                to,
                bytes_per_second,
                ..
            } => {
                let is_left = PlannedMove { partition, from, to }.is_left_to_do(&layout, node.members());
                if is_left == Ok(true) {
                    self.moves.held.rates.set(partition, to, bytes_per_second);
                }
                is_left.map(|is_left| is_left.then_some(Regroup::Move { from, to }))
            }
            LayoutChange::Undo(_) => Ok(Some(Regroup::Undo)),
            _ => Err("this node does not know such a change".to_owned()),
        };
        match wish {
            Ok(Some(wish)) => self.handle(partition, Input::Regroup(wish)).map(Ok),
            Ok(None) => Ok(Ok(())),
            Err(why) => Ok(Err(UpgradeReply::Failed(Error::Invalid(why)))),
        }
    }
}

/// What makes the list have `new`, unless it has.
fn with_node(mut list: NodeList, new: ListedNode) -> Result<Option<Regroup>, String> {
    if list.nodes.iter().any(|node| node.address == new.address) {
        return Ok(None);
    }
    if new.address.as_ref().is_none_or(|address| address.is_any_port()) {
        return Err("a node needs an address with a port".to_owned());
    }
    if list.nodes.iter().filter(|node| node.address.is_some()).count() >= NODES_MAX {
        return Err(format!(
            "a cluster has at most {NODES_MAX} nodes. Remove one first"
        ));
    }
    if list.nodes.len() >= IDS_MAX {
        return Err(format!(
            "all {IDS_MAX} ids have been used. Restore a backup into a new cluster"
        ));
    }
    list.nodes.push(new);
    note(list)
}

/// What makes the list lack `removed`, unless it does.
fn without_node(mut list: NodeList, removed: NodeId, layout: &Layout) -> Result<Option<Regroup>, String> {
    if let Some(held) = Partition::all().find(|partition| layout.holds(removed, *partition)) {
        return Err(format!("{removed} still holds {held}. Run the command again"));
    }
    match list.nodes.get_mut(usize::from(removed.0)).map(std::mem::take) {
        None => Err(format!("there is no node {removed}")),
        Some(ListedNode { address: None, .. }) => Ok(None),
        Some(_) => note(list),
    }
}

fn note(mut list: NodeList) -> Result<Option<Regroup>, String> {
    list.version = list.version.saturating_add(1);
    match katakv_codec::encode(&list) {
        note if note.len() > Group::NOTE_BYTES_MAX => {
            Err("the addresses of all nodes together are too long".to_owned())
        }
        note => Ok(Some(Regroup::Note(note.into()))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_common::placement::Nodes;

    fn at(port: u16) -> ListedNode {
        let address = Some(std::net::SocketAddr::from(([127, 0, 0, 1], port)).into());
        ListedNode { address, redis: None }
    }

    fn list(running: usize, removed: usize) -> NodeList {
        let nodes = (1..=running as u16)
            .map(at)
            .chain(vec![ListedNode::default(); removed])
            .collect();
        NodeList { version: 4, nodes }
    }

    fn outcome(wish: Result<Option<Regroup>, String>) -> String {
        let Ok(Some(Regroup::Note(note))) = wish else {
            return format!("{wish:?}");
        };
        let NodeList { version, nodes } = katakv_codec::decode(&note).unwrap();
        assert_eq!(version, 5);
        let running = nodes.iter().filter(|node| node.address.is_some());
        format!("{} of {} ids", running.count(), nodes.len())
    }

    #[test]
    fn a_node_is_listed_once_under_a_new_id_and_within_the_limits() {
        for (list, port, expected) in [
            (list(3, 1), 900, "4 of 5 ids"),
            (list(3, 1), 2, "Ok(None)"),
            (list(3, 0), 0, "with a port"),
            (list(NODES_MAX - 1, 1), 900, " ids"),
            (list(NODES_MAX, 0), 900, "Remove one first"),
            (list(3, IDS_MAX - 4), 900, "4 of 255 ids"),
            (list(3, IDS_MAX - 3), 900, "have been used"),
        ] {
            let found = outcome(with_node(list, at(port)));
            assert!(found.contains(expected), "{expected}: {found}");
        }
        assert!(outcome(note(list(Group::NOTE_BYTES_MAX / 4, 0))).contains("too long"));
    }

    #[test]
    fn only_a_node_that_holds_nothing_is_removed_and_the_others_keep_their_ids() {
        let layout = KnownLayout::new(&Nodes::from([std::net::SocketAddr::from(([127, 0, 0, 1], 1)); 3]));
        let (from, to, is_joint) = (NodeId(0), NodeId(4), false);
        let members = layout
            .now()
            .members(Partition(7))
            .with_move(Some(katakv_core::Move { from, to, is_joint }));
        let (at, note) = (Index(2), Default::default());
        layout.committed(Partition(7), &Group { at, members, note });
        for (node, expected) in [
            (2, "holds p0"),
            (3, "4 of 6 ids"),
            (4, "holds p7"),
            (5, "Ok(None)"),
            (6, "no node n6"),
        ] {
            let found = outcome(without_node(list(5, 1), NodeId(node), &layout.now()));
            assert!(found.contains(expected), "{expected}: {found}");
        }
    }
}
