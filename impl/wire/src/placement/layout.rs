//! The layout of a running cluster: its nodes, their addresses, and which of them hold each partition.
//!
//! The cluster stores its own layout. Each partition has its members in its own log, and
//! [`LISTING`](super::LISTING) also has the list of nodes. A [`Layout`] is a copy of what is committed there.
//! Each part has a version, so copies can be merged in any order.

mod known;

pub use known::KnownLayout;

use super::{Nodes, Placement};
use crate::Address;
use katakv_core::{Index, Members, Move, NodeId, PARTITIONS, Partition, REPLICAS};
use katakv_policy::node_list;
use katakv_policy::node_list::{ListedNode, NodeList, Noted, Remarks};
use serde::{Deserialize, Serialize};
use std::net::{Ipv4Addr, SocketAddr};

/// How many ids a cluster can give to nodes. An id is never given twice.
pub const IDS_MAX: usize = node_list::IDS_MAX;

/// A copy of a cluster's committed layout: its nodes, their addresses, and the members of each partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layout {
    list: NodeList<Address>,
    partitions: [Held; PARTITIONS as usize],
    /// For each partition, a lower bound on the version of the marks (the set of leaving nodes) that it had
    /// noted when it committed its members.
    #[serde(skip)]
    noted: [u64; PARTITIONS as usize],
}

/// A [`Layout`] as it is sent. The layout's own encoding leaves out the remarks of its list of nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WholeLayout(Layout, Remarks<Address>, [u64; PARTITIONS as usize]);

impl WholeLayout {
    /// Wraps a copy of `layout` for sending in a frame.
    pub fn of(layout: &Layout) -> Box<WholeLayout> {
        Box::new(WholeLayout(
            layout.clone(),
            layout.list.remarks.clone(),
            layout.noted,
        ))
    }

    /// The layout that the frame has carried.
    pub fn into_layout(self) -> Layout {
        let WholeLayout(mut layout, remarks, noted) = self;
        (layout.list.remarks, layout.noted) = (remarks, noted);
        layout
    }
}

/// The nodes that hold a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Held {
    /// The index of the entry that set these members, or 0 if they come from the configuration.
    at: Index,
    /// The replicas. Until they change, they are in the order of the configuration.
    replicas: [NodeId; REPLICAS],
    moving: Option<Move>,
}

impl Held {
    fn members(self) -> Members {
        Members::new(self.replicas).with_move(self.moving)
    }

    /// Adopts `other` if it is newer and valid, and returns whether it did. `other` may come from another
    /// process, so it is validated here.
    fn merge(&mut self, other: Held) -> bool {
        let members = other.members();
        let is_news = other.at > self.at
            && members.is_valid()
            && members.all().all(|node| usize::from(node.0) < IDS_MAX);
        if is_news {
            *self = other;
        }
        is_news
    }
}

/// The placeholder that [`Nodes`] has for the address of a removed node.
fn removed_node_address() -> Address {
    SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)).into()
}

impl Layout {
    /// Returns the initial layout that a configuration describes. Everything that the cluster has decided
    /// since has a later version.
    pub fn of(Nodes { addresses, placement }: &Nodes) -> Layout {
        let listed = |(node, address): (u8, &Address)| {
            let is_removed =
                *address == removed_node_address() && placement.partitions_of(NodeId(node)).next().is_none();
            ListedNode {
                address: (!is_removed).then(|| address.clone()),
                redis: None,
            }
        };
        let nodes = (0..u8::MAX).zip(addresses).map(listed).collect();
        Layout {
            list: NodeList {
                version: 0,
                nodes,
                remarks: Remarks::default(),
            },
            noted: Default::default(),
            partitions: placement.replicas.map(|replicas| Held {
                at: Index::ZERO,
                replicas,
                moving: None,
            }),
        }
    }

    /// Converts the layout to the form of a configuration. A partition that is moving is listed with its old
    /// group.
    pub fn to_nodes(&self) -> Nodes {
        let placement = self.placement();
        let address = |node| self.address(node).cloned().unwrap_or_else(removed_node_address);
        Nodes {
            addresses: placement.nodes().map(address).collect(),
            placement,
        }
    }

    /// The layout's version. It grows with each change, and is 0 until the first.
    pub fn version(&self) -> u64 {
        let indexes = self.partitions.iter().map(|held| held.at.0);
        indexes.fold(self.list.version, u64::saturating_add)
    }

    /// The nodes that are not removed, in order.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.list.present().map(|(node, _)| node)
    }

    /// The address at which others reach `node`. `None` if there is no such node, or if it was removed.
    pub fn address(&self, node: NodeId) -> Option<&Address> {
        self.list.nodes.get(usize::from(node.0))?.address.as_ref()
    }

    /// Where clients of Redis Cluster reach `node`, if it was given such an address.
    pub fn redis_address(&self, node: NodeId) -> Option<&Address> {
        self.list.nodes.get(usize::from(node.0))?.redis.as_ref()
    }

    /// The node that has this address.
    pub fn node_at(&self, address: &Address) -> Option<NodeId> {
        self.list.node_at(address)
    }

    /// Returns this copy's list of nodes for changing, as when making a plan. The cluster does not learn of
    /// the change.
    pub fn imagine(&mut self) -> &mut NodeList<Address> {
        &mut self.list
    }

    /// Makes this copy claim that the members of `partition` were set by the entry `at`, as a damaged copy
    /// might.
    pub fn imagine_changed_at(&mut self, partition: Partition, at: Index) {
        self.partitions[usize::from(partition.0)].at = at;
    }

    /// Whether `node` has been removed from the cluster.
    pub fn is_removed(&self, node: NodeId) -> bool {
        self.list.is_removed(node)
    }

    /// Whether an operator has begun to remove `node`. Nothing moves to it.
    pub fn is_leaving(&self, node: NodeId) -> bool {
        self.list.remarks.marks.nodes.contains(&node) && !self.is_removed(node)
    }

    /// The members of `partition`, and the version of the marks that it has noted. The removal of a node
    /// depends on both.
    pub fn noted(&self, partition: Partition) -> Noted {
        (self.members(partition), self.noted[usize::from(partition.0)])
    }

    /// The members of `partition`, and its move if there is one.
    pub fn members(&self, partition: Partition) -> Members {
        self.partitions[usize::from(partition.0)].members()
    }

    /// The replicas of `partition` in the order of the placement, and then a joining replica.
    pub fn holders(&self, partition: Partition) -> Vec<NodeId> {
        let Held { replicas, moving, .. } = self.partitions[usize::from(partition.0)];
        replicas
            .into_iter()
            .chain(moving.map(|moving| moving.to))
            .collect()
    }

    /// The three replicas of `partition`, in the order of the placement.
    pub fn replicas(&self, partition: Partition) -> [NodeId; REPLICAS] {
        self.partitions[usize::from(partition.0)].replicas
    }

    /// Whether `node` holds `partition`, or is about to.
    pub fn holds(&self, node: NodeId, partition: Partition) -> bool {
        self.members(partition).contains(node)
    }

    /// Whether the members of `partition` are still those of the configuration.
    pub fn is_as_bootstrapped(&self, partition: Partition) -> bool {
        self.changed_at(partition) == Index::ZERO
    }

    /// The index of the entry that set the current members of `partition`.
    pub fn changed_at(&self, partition: Partition) -> Index {
        self.partitions[usize::from(partition.0)].at
    }

    /// The moves in progress.
    pub fn moves(&self) -> impl Iterator<Item = (Partition, Move)> {
        Partition::all().filter_map(|partition| Some((partition, self.members(partition).moving?)))
    }

    /// Which nodes hold which partition. Its nodes include those that were removed.
    pub fn placement(&self) -> Placement {
        let replicas = self.partitions.map(|held| held.replicas);
        // News of a move may come before news of the node that it goes to.
        let named = replicas.iter().flatten().map(|node| node.0.saturating_add(1));
        let nodes = named.fold(self.list.nodes.len() as u8, u8::max);
        Placement { nodes, replicas }
    }

    /// The list of nodes.
    pub fn list(&self) -> &NodeList<Address> {
        &self.list
    }

    /// Adopts the parts of `other` that are newer. Returns whether there were any.
    pub fn merge(&mut self, other: &Layout) -> bool {
        let mut is_news = self.list.merge(&other.list);
        for (place, held) in other.partitions.into_iter().enumerate() {
            is_news |= self.merge_partition(place, held, other.noted[place]);
        }
        is_news
    }

    fn merge_partition(&mut self, place: usize, held: Held, noted: u64) -> bool {
        let has_noted_more = noted > self.noted[place];
        self.noted[place] = noted.max(self.noted[place]);
        self.partitions[place].merge(held) || has_noted_more
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::{LISTING, notes};
    use katakv_core::Group;

    fn address(node: u16) -> Address {
        format!("db:{}", node + 1).parse().unwrap()
    }

    fn bootstrapped() -> KnownLayout {
        let (addresses, placement) = ((0..3).map(address).collect(), Placement::THREE_NODES);
        KnownLayout::new(&Nodes { addresses, placement })
    }

    /// Its list has four nodes, of which n1 is removed.
    fn group(at: u64, replicas: [u8; REPLICAS], version: u64) -> Group {
        let listed = |node| ListedNode {
            address: (node != 1).then(|| address(node)),
            redis: (node == 3).then(|| address(at as u16)),
        };
        let nodes = (0..4).map(listed).collect();
        let note = katakv_codec::encode(&NodeList {
            version,
            nodes,
            remarks: Remarks::default(),
        })
        .into();
        let (at, members) = (Index(at), Members::new(replicas.map(NodeId)));
        Group { at, members, note }
    }

    #[test]
    fn only_later_and_valid_members_are_taken() {
        let (known, partition) = (bootstrapped(), Partition(3));
        for (at, replicas, is_taken) in [
            (5, [0, 1, 3], true),
            (4, [0, 1, 2], false),
            (5, [0, 1, 2], false),
            (6, [0, 1, 1], false),
            (6, [0, 1, 255], false),
            (6, [0, 1, 4], true),
        ] {
            let mut copy = known.now().clone();
            known.committed(partition, &group(at, replicas, 1));
            assert_eq!(copy.merge(&known.now()), is_taken, "{at} {replicas:?}");
            assert_eq!(known.now().holders(partition) == replicas.map(NodeId), is_taken);
        }
        let layout = known.now();
        assert!(!layout.is_as_bootstrapped(partition) && layout.is_as_bootstrapped(LISTING));
        assert!(layout.holds(NodeId(4), partition) && !layout.holds(NodeId(2), partition));
        assert_eq!(
            (layout.nodes().count(), layout.placement().nodes().count()),
            (3, 5)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn who_waits_hears_of_new_members_and_of_a_new_list() {
        let known = bootstrapped();
        for (at, list) in [(5, 0), (5, 1)] {
            let news = async {
                known.until(|layout| layout.version() == at + list).await;
                assert_eq!(known.now().version(), at + list);
            };
            let commit = async { known.committed(LISTING, &group(at, [0, 2, 3], list)) };
            let both = async { tokio::join!(biased; news, commit) };
            tokio::time::timeout(std::time::Duration::from_secs(1), both)
                .await
                .unwrap();
        }
    }

    #[test]
    fn marks_travel_with_a_whole_layout_and_older_programs_read_the_rest() {
        use katakv_codec::{decode, encode};
        let (known, node, other) = (bootstrapped(), NodeId(3), Partition(4));
        let commit = |partition, change| {
            let katakv_core::MembershipChange::Note(note) = change else {
                panic!("{change}")
            };
            known.committed(
                partition,
                &Group {
                    note: note.clone(),
                    ..group(5, [0, 1, 2], 0)
                },
            );
            note
        };
        let added = known
            .now()
            .list()
            .next(|list| list.add(address(3), None))
            .unwrap()
            .unwrap();
        assert_eq!(
            commit(LISTING, notes::keep_list(&added).unwrap())[..],
            encode(&added)
        );
        let mut marked = added.next(|list| list.mark(node)).unwrap().unwrap();
        commit(LISTING, notes::keep_list(&marked).unwrap());
        commit(other, notes::keep_marks(&marked.remarks.marks));
        let whole = decode::<WholeLayout>(&encode(&WholeLayout::of(&known.now())))
            .unwrap()
            .into_layout();
        assert_eq!([0, 4, 5].map(|of| whole.noted(Partition(of)).1), [1, 1, 0]);
        let mut older: Layout = decode(&encode(&whole)).unwrap();
        assert!(whole.is_leaving(node) && !older.is_leaving(node));
        older.list = whole.list.clone();
        assert!(older.merge(&whole) && older == *known.now());
        marked.nodes[0].redis = Some(Address::Name("x".repeat(Group::NOTE_BYTES_MAX), 1));
        assert!(notes::keep_list(&marked).is_err());
    }

    #[test]
    fn a_removed_node_stays_so_and_its_id_is_not_given_again() {
        let known = bootstrapped();
        Partition::all().for_each(|partition| known.committed(partition, &group(5, [0, 2, 3], 2)));
        for (at, not_later) in [(6, 1), (7, 2)] {
            known.committed(LISTING, &group(at, [0, 2, 3], not_later));
            assert_eq!(known.now().redis_address(NodeId(3)), Some(&address(5)));
        }
        let mut merged = bootstrapped().now().clone();
        merged.merge(&known.now());
        for mut layout in [Layout::of(&merged.to_nodes()), merged] {
            let removed = [0, 1, 3, 4].map(|node| layout.is_removed(NodeId(node)));
            assert_eq!(removed, [false, true, false, false]);
            layout.imagine().add(address(1), None).unwrap();
            assert_eq!(layout.node_at(&address(1)), Some(NodeId(4)));
        }
    }

    #[test]
    fn two_copies_that_differ_under_one_version_are_disputed() {
        let (known, other) = (bootstrapped(), bootstrapped());
        let disputed = || (known.disputed().list, known.disputed().partitions[0]);
        known.committed(LISTING, &group(5, [0, 2, 3], 2));
        other.committed(LISTING, &group(4, [0, 1, 2], 1));
        known.merge(&other.now());
        known.committed(LISTING, &group(5, [0, 2, 3], 2));
        assert_eq!(disputed(), (None, None));
        other.committed(LISTING, &group(5, [0, 1, 3], 2));
        known.merge(&other.now());
        assert_eq!(disputed(), (None, Some(Index(5))));
        known.committed(LISTING, &group(6, [0, 2, 3], 2));
        assert_eq!(
            disputed(),
            (Some(2), Some(Index(5))),
            "the address for Redis differs"
        );
    }
}
