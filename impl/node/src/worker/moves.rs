//! A worker's part in moves. It adds replicas of partitions that move to this node, passes operators'
//! membership changes to the leader, and publishes the members that its replicas have committed.

use super::Worker;
use super::held_appends::HeldAppends;
use crate::error::ServeError;
use crate::health::PeerHealth;
use crate::inbox::ChangeResult;
use katakv_core::{Index, Input, MembershipChange, NodeId, PARTITIONS, Partition, Refusal};
use katakv_platform::Mechanism;
use katakv_policy::node_list::NodeList;
use katakv_wire::Address;
use katakv_wire::placement::{KnownLayout, LISTING, Layout, PlannedMove, notes};
use katakv_wire::wire::{Error, LayoutChange, UpgradeReply};

/// What a worker keeps about moves.
#[derive(Debug)]
pub(super) struct Moves {
    pub(super) layout: KnownLayout,
    /// By partition: the index of the last group that the worker has published to the layout.
    published: [Index; PARTITIONS as usize],
    pub(super) held: HeldAppends,
}

impl Moves {
    pub(super) fn new(layout: KnownLayout, held: HeldAppends) -> Moves {
        Moves {
            layout,
            held,
            published: Default::default(),
        }
    }
}

impl Worker {
    /// Whether this node has a replica of `partition`. Adds one if the layout moves the partition here.
    pub(super) fn ensure_replica(&mut self, partition: Partition) -> Result<bool, ServeError> {
        if !self.driver.has(partition)
            && self.moves.layout.now().holds(self.driver.id(), partition)
            && self.driver.add(partition, &mut self.outputs)
        {
            Mechanism::TakenUp.reached();
            tracing::info!(%partition, "a partition comes to this node");
            self.recorder.added(partition, self.driver.node(partition));
            self.start_replica(partition, true)?;
        }
        Ok(self.driver.has(partition))
    }

    /// Whether `peer` is no member of `partition`, which has never moved, and so has another placement.
    pub(super) fn is_misplaced(&self, peer: NodeId, partition: Partition) -> bool {
        let node = self.driver.node(partition);
        !node.members().contains(peer) && node.group().is_none() && {
            let layout = self.moves.layout.now();
            layout.is_as_bootstrapped(partition) && !layout.holds(peer, partition)
        }
    }

    /// Whether the replica is only the empty remnant of one that was removed from its group.
    pub(super) fn has_left(&self, partition: Partition) -> bool {
        self.driver.node(partition).is_empty_learner()
            && !self.moves.layout.now().holds(self.driver.id(), partition)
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
        let membership_change = match change {
            LayoutChange::Move {
                from,
                to,
                bytes_per_second,
                ..
            } => {
                let is_left = PlannedMove { partition, from, to }.is_left_to_do(&layout, node.members());
                if is_left == Ok(true) {
                    self.moves.held.rates.set(partition, to, bytes_per_second);
                    if let (None, PeerHealth::Sick(fault)) = (node.members().moving, self.health.of(to)) {
                        let attempts = format!("{to} is sick: {fault}");
                        return Ok(Err(UpgradeReply::Failed(Error::unanswered(attempts, false))));
                    }
                }
                // If only the leader's log marks `to` as leaving, wait. Refuse once the layout does too.
                let is_admitted =
                    notes::marks_of(partition, node.group()).admit(&layout.list().remarks.marks, to);
                is_left.map(|is_left| (is_left && is_admitted).then_some(MembershipChange::Move { from, to }))
            }
            LayoutChange::Undo(_) => Ok(Some(MembershipChange::Undo)),
            change => {
                let own = node.group().and_then(notes::list_of);
                let next = own
                    .as_ref()
                    .unwrap_or(layout.list())
                    .next(|list| change_list(list, change, &layout));
                next.and_then(|next| next.as_ref().map(notes::keep_list).transpose())
            }
        };
        match membership_change {
            Ok(Some(change)) => self.handle(partition, Input::ChangeMembers(change)).map(Ok),
            Ok(None) => Ok(Ok(())),
            Err(why) => Ok(Err(UpgradeReply::Failed(Error::Invalid(why)))),
        }
    }

    /// Makes each leader note in its log which nodes are leaving. Their removal waits for these notes.
    pub(super) fn log_leaving_nodes(&mut self) -> Result<(), ServeError> {
        for partition in self.driver.partitions().filter(|partition| *partition != LISTING) {
            let node = self.driver.node(partition);
            let note = node
                .serving()
                .then(|| self.moves.layout.now())
                .and_then(|layout| {
                    let (heard, (_, noted)) = (&layout.list().remarks.marks, layout.noted(partition));
                    // The first comparison only saves reading the note.
                    (noted != heard.version && notes::marks_of(partition, node.group()).is_behind(heard))
                        .then(|| notes::keep_marks(heard))
                });
            note.map_or(Ok(()), |note| self.handle(partition, Input::ChangeMembers(note)))?;
        }
        Ok(())
    }

    /// A replica that is no member by the layout asks the members whether it was removed. Its own log may
    /// name none of them.
    pub(super) fn ask_if_removed(&mut self, partition: Partition) -> Result<(), ServeError> {
        let (members, node) = (
            self.moves.layout.now().members(partition),
            self.driver.node(partition),
        );
        let asks = !members.contains(node.id()) && !node.is_empty_learner();
        let mut questions = members.all().filter(|_| asks).map(Input::AskIfRemoved);
        questions.try_for_each(|question| self.handle(partition, question))
    }
}

/// Applies `change` to the list of nodes, by the rules of the core.
fn change_list(list: &mut NodeList<Address>, change: LayoutChange, layout: &Layout) -> Result<(), String> {
    let partitions = Vec::from_iter(Partition::all().map(|partition| layout.noted(partition)));
    match change {
        LayoutChange::Add { address, .. } | LayoutChange::Readdress { address, .. }
            if address.is_any_port() =>
        {
            Err("a node needs an address with a port".to_owned())
        }
        LayoutChange::Add { address, redis } => list.add(address, redis),
        LayoutChange::Correct(found) => list.correct(found),
        LayoutChange::Remove(node) => list.remove(node, &partitions),
        LayoutChange::Leave(node) => list.mark(node),
        LayoutChange::Readdress { node, address, redis } => list.readdress(node, address, redis),
        _ => Err("this node does not know such a change".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::SocketAddr;

    #[test]
    fn each_change_has_its_effect_on_the_list() {
        let (at, node) = (|port| SocketAddr::from(([127, 0, 0, 1], port)), NodeId(3));
        let readdress = |port| LayoutChange::Readdress {
            node,
            address: at(port).into(),
            redis: None,
        };
        for (change, expected) in [
            (LayoutChange::Remove(node), ":4)) true"),
            (LayoutChange::Leave(node), ":4)) true"),
            (readdress(5), ":5)) false"),
            (readdress(0), "with a port"),
            (LayoutChange::Correct(vec![(node, at(6).into())]), ":6)) false"),
        ] {
            let mut layout = Layout::of(&[1, 2, 3].map(at).into());
            let known = layout.clone();
            layout.imagine().add(at(4).into(), None).unwrap();
            let result = change_list(layout.imagine(), change.clone(), &known);
            let found = format!(
                "{result:?} {:?} {}",
                layout.address(node),
                layout.is_leaving(node)
            );
            assert!(found.contains(expected), "{change:?}: {found}");
        }
    }
}
