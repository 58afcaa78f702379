//! The list of a cluster's nodes, and the rules by which it changes. One partition keeps it in its log.
//!
//! **No node is removed while it holds a replica.** The list and the members of a partition are in different
//! logs, and the leader of each log may know only an old state of the other log. So a removal has three
//! steps, each of them a committed entry:
//!
//! ```text
//!   the list marks n3 as leaving  -->  each partition notes the mark  -->  the list removes n3, if no partition has it
//! ```
//!
//! A partition that has noted the mark begins no move to n3. So if n3 is no member of that partition at that
//! entry or a later one, it never becomes one. An operator may withdraw a mark. So a partition's note counts
//! only for the version of the marks that it has copied.

use katakv_core::{Members, NodeId, PARTITIONS, Partition, REPLICAS, bounded_list};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeSet;

/// How many nodes a cluster has at most. With more, some would hold nothing.
pub const NODES_MAX: usize = REPLICAS * PARTITIONS as usize;
/// How many node ids a cluster can assign. An id is never assigned twice.
pub const IDS_MAX: usize = u8::MAX as usize;
/// How many former addresses are remembered.
const FORMER_ADDRESSES_MAX: usize = 64;

/// Every node that a cluster has or had, by id. `A` is an address.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound(deserialize = "A: Deserialize<'de>"))]
pub struct NodeList<A> {
    /// How often the list was changed. Version 0 is the list of the configuration file.
    pub version: u64,
    /// The nodes, indexed by id.
    #[serde(deserialize_with = "short_list")]
    pub nodes: Vec<ListedNode<A>>,
    /// The marks and former addresses. They are encoded separately, because the format of the list before
    /// wire version 14 has no room for them.
    #[serde(skip)]
    pub remarks: Remarks<A>,
}

/// A node in a [`NodeList`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ListedNode<A> {
    /// The address at which others reach the node. A removed node has none.
    pub address: Option<A>,
    /// The address at which clients of Redis Cluster reach the node, unless the configuration names one.
    pub redis: Option<A>,
}

/// The parts of a list that exist from wire version 14 on.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound(deserialize = "A: Deserialize<'de>"))]
pub struct Remarks<A> {
    /// The nodes that are leaving, or have left.
    pub marks: Marks,
    /// The addresses that operators have replaced, oldest first. A configuration that still has one is out of date.
    #[serde(deserialize_with = "short_list")]
    pub former: Vec<(NodeId, A)>,
}

/// The nodes to which no replica may move.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Marks {
    /// How often the marks have changed.
    pub version: u64,
    /// The nodes that are leaving, or have left.
    pub nodes: BTreeSet<NodeId>,
}

/// A partition's committed members, and the version of the marks that the partition had noted by then.
pub type Noted = (Members, u64);

impl<A> Default for Remarks<A> {
    fn default() -> Remarks<A> {
        let (marks, former) = Default::default();
        Remarks { marks, former }
    }
}

fn short_list<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Vec<T>, D::Error> {
    bounded_list(from, IDS_MAX)
}

impl Marks {
    /// Whether the marks that a leader has `heard` of are newer than these, which its log has. The leader
    /// then has to note the newer marks in its log.
    pub fn is_behind(&self, heard: &Marks) -> bool {
        self.version < heard.version
    }

    /// Whether a leader may begin a move to `node`, by the newer of the marks in its log and those that it
    /// has `heard` of. A new leader may have heard less than its log says.
    pub fn admit(&self, heard: &Marks, node: NodeId) -> bool {
        let latest = if self.is_behind(heard) { heard } else { self };
        !latest.nodes.contains(&node)
    }

    fn set(&mut self, node: NodeId, is_marked: bool) {
        let has_changed = match is_marked {
            true => self.nodes.insert(node),
            false => self.nodes.remove(&node),
        };
        self.version = self.version.saturating_add(has_changed.into());
    }
}

/// Each change is idempotent, and its error is a text for the operator. Make changes through
/// [`NodeList::next`], which counts the version.
impl<A: Clone + PartialEq> NodeList<A> {
    /// Applies `change` to a copy of the list, and returns the copy under the next version. `None` if
    /// `change` changes nothing.
    pub fn next(&self, change: impl FnOnce(&mut Self) -> Result<(), String>) -> Result<Option<Self>, String> {
        let mut next = self.clone();
        change(&mut next)?;
        let version = self.version.saturating_add(1);
        Ok((next != *self).then_some(NodeList { version, ..next }))
    }

    /// Replaces this list by `other` if `other` has a later version, or the same version with the remarks
    /// that this copy lacks. Returns whether the list was replaced.
    pub fn merge(&mut self, other: &Self) -> bool {
        let rank = |list: &Self| (list.version, list.remarks != Remarks::default());
        let is_news = rank(other) > rank(self);
        if is_news {
            self.clone_from(other);
        }
        is_news
    }

    /// Whether both lists claim the same version and cannot both be right. A copy may lack the remarks. Lists of
    /// version 0 come from configuration files, which may differ.
    pub fn contradicts(&self, other: &Self) -> bool {
        let have_remarks = ![&self.remarks, &other.remarks].contains(&&Remarks::default());
        let differ = self.nodes != other.nodes || (have_remarks && self.remarks != other.remarks);
        differ && self.version == other.version && self.version > 0
    }

    /// Returns this list under a version that outranks a damaged copy. Either that copy has the version
    /// `wrong`, or the partitions have `noted` a later version of the marks than this list has. Returns
    /// `None` if neither is the case.
    ///
    /// A leader calls this on the list in its log. Every undamaged copy was committed, so it is not later
    /// than that list. A deposed leader may have an outdated list, but it cannot commit the result.
    pub fn outranking(&self, wrong: Option<u64>, noted: u64) -> Option<Self> {
        let wrong = wrong.filter(|wrong| *wrong >= self.version);
        let mut next = self.clone();
        if noted > self.remarks.marks.version {
            next.remarks.marks.version = noted.saturating_add(1);
        } else if wrong.is_none() {
            return None;
        }
        next.version = wrong.unwrap_or(self.version).checked_add(1)?;
        Some(next)
    }

    /// The nodes that are not removed, in order, with their addresses.
    pub fn present(&self) -> impl Iterator<Item = (NodeId, &A)> {
        let all = (0..u8::MAX).map(NodeId).zip(&self.nodes);
        all.filter_map(|(id, node)| Some((id, node.address.as_ref()?)))
    }

    /// The node that has this address.
    pub fn node_at(&self, address: &A) -> Option<NodeId> {
        self.present()
            .find_map(|(id, own)| (own == address).then_some(id))
    }

    /// Whether an operator has replaced this address of `node`.
    pub fn is_former(&self, node: NodeId, address: &A) -> bool {
        self.remarks.former.contains(&(node, address.clone()))
    }

    /// Adds a node at `address`, under the next id. If a node already has that address, that node stays, and
    /// is no longer marked as leaving.
    pub fn add(&mut self, address: A, redis: Option<A>) -> Result<(), String> {
        if let Some(node) = self.node_at(&address) {
            self.remarks.marks.set(node, false);
            return self.readdress(node, address, redis);
        } else if self.present().count() >= NODES_MAX {
            return Err(format!(
                "a cluster has at most {NODES_MAX} nodes. Remove one first"
            ));
        } else if self.nodes.len() >= IDS_MAX {
            return Err(format!(
                "all {IDS_MAX} ids have been used. Restore a backup into a new cluster"
            ));
        }
        let address = Some(address);
        self.nodes.push(ListedNode { address, redis });
        Ok(())
    }

    /// Gives `node` new addresses, at an operator's request. If `redis` is `None`, the node keeps its Redis
    /// address.
    pub fn readdress(&mut self, node: NodeId, address: A, redis: Option<A>) -> Result<(), String> {
        let listed = self.present_node_mut(node)?;
        listed.redis = redis.or(listed.redis.take());
        let before = listed.address.clone();
        let former = &mut self.remarks.former;
        former.extend(before.map(|before| (node, before)));
        former.retain(|(of, former)| (*of, former) != (node, &address));
        former.drain(..former.len().saturating_sub(FORMER_ADDRESSES_MAX));
        self.correct(vec![(node, address)])
    }

    /// Records the addresses at which nodes were `found`. Two nodes may have swapped addresses. An address
    /// that an operator has replaced is never brought back.
    pub fn correct(&mut self, found: Vec<(NodeId, A)>) -> Result<(), String> {
        for (node, address) in &found {
            if !self.is_former(*node, address) {
                self.present_node_mut(*node)?.address = Some(address.clone());
            }
        }
        for (node, address) in &found {
            if let Some((other, _)) = self
                .present()
                .find(|(other, own)| other != node && *own == address)
            {
                return Err(format!(
                    "{other} has that address. Give it another one first, or remove it"
                ));
            }
        }
        Ok(())
    }

    /// Marks `node` as leaving.
    pub fn mark(&mut self, node: NodeId) -> Result<(), String> {
        if self.is_removed(node) {
            return Ok(());
        }
        self.present_node_mut(node)?;
        self.remarks.marks.set(node, true);
        let staying = self
            .present()
            .filter(|(id, _)| !self.remarks.marks.nodes.contains(id));
        match staying.count() {
            REPLICAS.. => Ok(()),
            _ => Err(format!(
                "fewer than {REPLICAS} nodes would stay without {node}. Add one first"
            )),
        }
    }

    /// Marks `node` as leaving, and removes it once all `partitions` have noted the mark. Fails if `node` is
    /// a member of a partition.
    pub fn remove(&mut self, node: NodeId, partitions: &[Noted]) -> Result<(), String> {
        check_holds_no_partition(node, partitions)?;
        self.mark(node)?;
        match partitions
            .iter()
            .all(|(_, noted)| *noted == self.remarks.marks.version)
        {
            true => self.remove_unmarked(node, partitions),
            false => Ok(()),
        }
    }

    /// Removes `node` without waiting for marks, which do not exist before wire version 14. If a move to
    /// `node` has begun that `partitions` do not show yet, a replica is then left on a removed node.
    pub fn remove_unmarked(&mut self, node: NodeId, partitions: &[Noted]) -> Result<(), String> {
        check_holds_no_partition(node, partitions)?;
        if !self.is_removed(node) {
            let listed = self.present_node_mut(node)?;
            (listed.address, listed.redis) = (None, None);
            self.remarks.former.retain(|(of, _)| *of != node);
        }
        Ok(())
    }

    /// Whether `node` was in the cluster, and is not any more.
    pub fn is_removed(&self, node: NodeId) -> bool {
        let listed = self.nodes.get(usize::from(node.0));
        listed.is_some_and(|listed| listed.address.is_none())
    }

    fn present_node_mut(&mut self, node: NodeId) -> Result<&mut ListedNode<A>, String> {
        let listed = self.nodes.get_mut(usize::from(node.0));
        (listed.filter(|listed| listed.address.is_some())).ok_or(format!("there is no node {node}"))
    }
}

fn check_holds_no_partition(node: NodeId, partitions: &[Noted]) -> Result<(), String> {
    match Partition::all()
        .zip(partitions)
        .find(|(_, (members, _))| members.contains(node))
    {
        Some((held, _)) => Err(format!("{node} still holds {held}. Run the command again")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
