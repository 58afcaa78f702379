//! The placement says which nodes hold which partition: three nodes each. It is in the configuration, and the
//! same on all nodes.
//!
//! With three nodes each node holds every partition, and the configuration need not say so. With more nodes
//! it must:
//!
//! ```
//! # use katakv_wire as katakv;
//! use katakv::placement::{Placement, PlacementError};
//! use katakv_core::{NodeId, Partition};
//!
//! let spread = Placement::spread(5)?;
//! assert_eq!(spread.replicas(Partition(9)), [NodeId(4), NodeId(0), NodeId(1)]);
//! assert!(!spread.holds(NodeId(2), Partition(9)));
//! assert_eq!(Placement::spread(3)?, Placement::THREE_NODES);
//!
//! // This names the replicas of four partitions, and there are ten.
//! let incomplete = [[0, 1, 2], [1, 2, 3], [2, 3, 4], [3, 4, 0]].map(Vec::from);
//! assert_eq!(Placement::new(5, Some(&incomplete)), Err(PlacementError::Partitions { found: 4 }));
//! # Ok::<(), PlacementError>(())
//! ```
//!
//! # How it changes
//! The configuration gives only the *initial* placement. From then on, the cluster stores its nodes and
//! placement itself, as its [`Layout`], and changes them by a [`Plan`] of moves. If a node began to hold a
//! partition because a file had changed, it would vote without knowing earlier votes and entries. So a node's
//! log and store belong to the placement under which the node was initialized, and do not open under another
//! one ([`Placement::checksum`]). For the same reason there is no default for more than three nodes: it would
//! change with the number of nodes.

mod layout;
pub mod notes;
mod plan;

pub use layout::{IDS_MAX, Layout};
pub use layout::{KnownLayout, WholeLayout};
pub use notes::LISTING;
pub use plan::{Plan, PlannedMove};

use crate::Address;
use katakv_core::{NodeId, PARTITIONS, Partition, REPLICAS};
use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;

/// The largest number of nodes. With more, some would hold nothing.
pub const NODES_MAX: usize = katakv_policy::node_list::NODES_MAX;

/// Which three nodes hold each partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Placement {
    nodes: u8,
    /// The nodes that hold each partition, in the order of the configuration.
    replicas: [[NodeId; REPLICAS]; PARTITIONS as usize],
}

/// The nodes of a cluster, as a process that connects to them needs to know them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nodes {
    /// The address at which others reach each node, in the order of the nodes' ids.
    pub addresses: Vec<Address>,
    /// Which nodes hold which partition.
    pub placement: Placement,
}

/// Two servers have the same address. Correct one of them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{address} is the address of {first} and of {second}. Correct one of them")]
pub struct SameAddress {
    /// The address.
    pub address: Address,
    /// The name of the first server with the address.
    pub first: String,
    /// The name of the second server with the address.
    pub second: String,
}

/// Why a placement is not valid. Correct the configuration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum PlacementError {
    /// There are too few or too many nodes.
    #[error("{found} nodes are named, but there must be {REPLICAS} to {NODES_MAX}. Correct `nodes`")]
    Nodes { found: usize },
    /// With more than three nodes the configuration must have a placement. `spread` is a good one.
    #[error(
        "with {nodes} nodes the configuration must say which {REPLICAS} of them hold each partition. For a new \
         cluster, this spreads them evenly:\nplacement = {}", AsConfigured(.spread)
    )]
    Missing { nodes: usize, spread: Placement },
    /// The placement does not have one item for each partition.
    #[error(
        "`placement` has {found} partitions, but there are {PARTITIONS}. Name the nodes of each, in order"
    )]
    Partitions { found: usize },
    /// A partition does not have three replicas.
    #[error("`placement` gives {partition} {found} replicas, but it must have {REPLICAS}. Correct it")]
    Replicas { partition: Partition, found: usize },
    /// A partition is on a node that does not exist.
    #[error("`placement` puts {partition} on {node}, but there are only {nodes} nodes, n0 first. Correct it")]
    NoSuchNode {
        partition: Partition,
        node: NodeId,
        nodes: usize,
    },
    /// Two replicas of a partition are on one node.
    #[error("`placement` puts {partition} on {node} twice: one lost disk would take two copies. Correct it")]
    DuplicateNode { partition: Partition, node: NodeId },
    /// A node holds nothing.
    #[error("`placement` puts nothing on {node}. Give it some partitions, or remove it from `nodes`")]
    UnusedNode { node: NodeId },
}

impl Placement {
    /// Three nodes, which all hold every partition.
    pub const THREE_NODES: Placement = Placement {
        nodes: REPLICAS as u8,
        replicas: [[NodeId(0), NodeId(1), NodeId(2)]; PARTITIONS as usize],
    };

    /// Validates the `configured` placement, which lists the replicas of each partition, for a cluster of
    /// `nodes` nodes.
    ///
    /// # Errors
    /// [`PlacementError`]
    pub fn new(nodes: usize, configured: Option<&[Vec<u8>]>) -> Result<Placement, PlacementError> {
        let mut placement = Placement::spread(nodes)?;
        let Some(configured) = configured else {
            return match placement {
                Placement::THREE_NODES => Ok(placement),
                spread => Err(PlacementError::Missing { nodes, spread }),
            };
        };
        let found = configured.len();
        if found != usize::from(PARTITIONS) {
            return Err(PlacementError::Partitions { found });
        }
        for (partition, configured) in Partition::all().zip(configured) {
            placement.replicas[usize::from(partition.0)] = check_replicas(nodes, partition, configured)?;
        }
        let mut unused = placement
            .nodes()
            .filter(|node| placement.partitions_of(*node).next().is_none());
        match unused.next() {
            Some(node) => Err(PlacementError::UnusedNode { node }),
            None => Ok(placement),
        }
    }

    /// Spreads the partitions evenly: each is on three consecutive nodes.
    ///
    /// # Errors
    /// [`PlacementError::Nodes`]
    pub fn spread(nodes: usize) -> Result<Placement, PlacementError> {
        if !(REPLICAS..=NODES_MAX).contains(&nodes) {
            return Err(PlacementError::Nodes { found: nodes });
        }
        if nodes == REPLICAS {
            return Ok(Placement::THREE_NODES);
        }
        let first = |partition: usize| partition * nodes / usize::from(PARTITIONS);
        let node = |index: usize| NodeId((index % nodes) as u8);
        let replicas = |partition| std::array::from_fn(|replica| node(first(partition) + replica));
        Ok(Placement {
            nodes: nodes as u8,
            replicas: std::array::from_fn(replicas),
        })
    }

    /// The nodes, in order.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes).map(NodeId)
    }

    /// The nodes that hold `partition`.
    pub fn replicas(&self, partition: Partition) -> [NodeId; REPLICAS] {
        self.replicas[usize::from(partition.0)]
    }

    /// Whether `node` holds `partition`.
    pub fn holds(&self, node: NodeId, partition: Partition) -> bool {
        self.replicas(partition).contains(&node)
    }

    /// The partitions that `node` holds, in order.
    pub fn partitions_of(&self, node: NodeId) -> impl Iterator<Item = Partition> + use<> {
        let placement = *self;
        Partition::all().filter(move |partition| placement.holds(node, *partition))
    }

    /// Returns a placement that puts all partitions on these three nodes. The cluster may have other nodes.
    pub fn all_on(replicas: [NodeId; REPLICAS]) -> Placement {
        Placement {
            nodes: replicas
                .iter()
                .fold(0, |nodes, node| node.0.saturating_add(1).max(nodes)),
            replicas: [replicas; PARTITIONS as usize],
        }
    }

    /// The preferred leader of each partition, chosen so that all nodes lead about the same number of
    /// partitions.
    pub fn leaders(&self) -> [NodeId; PARTITIONS as usize] {
        let mut led = [0; IDS_MAX + 1];
        self.replicas.map(|replicas| {
            let least = replicas.into_iter().min_by_key(|node| led[usize::from(node.0)]);
            let leader = least.expect("each partition has replicas");
            led[usize::from(leader.0)] += 1;
            leader
        })
    }

    /// The other nodes that hold a partition of `node`, in order.
    pub fn peers_of(&self, node: NodeId) -> impl Iterator<Item = NodeId> + use<> {
        let placement = *self;
        let is_peer = move |peer: &NodeId| {
            let mut partitions = placement.partitions_of(node);
            *peer != node && partitions.any(|partition| placement.holds(*peer, partition))
        };
        self.nodes().filter(is_peer)
    }

    /// A checksum of the placement, for the identity in a node's log and store. It is 0 for
    /// [`Placement::THREE_NODES`], and does not depend on the order of a partition's replicas.
    pub fn checksum(&self) -> u32 {
        if *self == Placement::THREE_NODES {
            return 0;
        }
        let mut bytes = vec![self.nodes];
        for replicas in &self.replicas {
            let mut ids = replicas.map(|node| node.0);
            ids.sort_unstable();
            bytes.extend(ids);
        }
        crc32c::crc32c(&bytes)
    }
}

/// Checks the replicas of one partition.
fn check_replicas(
    nodes: usize,
    partition: Partition,
    configured: &[u8],
) -> Result<[NodeId; REPLICAS], PlacementError> {
    let found = configured.len();
    let ids = <[u8; REPLICAS]>::try_from(configured);
    let replicas = ids
        .map_err(|_| PlacementError::Replicas { partition, found })?
        .map(NodeId);
    for (index, node) in replicas.into_iter().enumerate() {
        if usize::from(node.0) >= nodes {
            return Err(PlacementError::NoSuchNode {
                partition,
                node,
                nodes,
            });
        }
        if replicas[..index].contains(&node) {
            return Err(PlacementError::DuplicateNode { partition, node });
        }
    }
    Ok(replicas)
}

impl From<[SocketAddr; REPLICAS]> for Nodes {
    fn from(addresses: [SocketAddr; REPLICAS]) -> Nodes {
        Nodes {
            addresses: addresses.map(Address::Ip).into(),
            placement: Placement::THREE_NODES,
        }
    }
}

impl Nodes {
    /// Checks that no two servers have the same address. The servers are the other nodes, and the named
    /// `listeners` of this process. `own` is this process's id, if it is a node.
    pub fn check_addresses<'a>(
        &'a self,
        own: Option<NodeId>,
        listeners: impl IntoIterator<Item = (&'a str, &'a Address)>,
    ) -> Result<(), SameAddress> {
        let nodes = (0..=u8::MAX).map(NodeId).zip(&self.addresses);
        let other_nodes = nodes.filter(|(node, _)| Some(*node) != own);
        let other_nodes = other_nodes.map(|(node, address)| (node.to_string(), address));
        let listeners = listeners
            .into_iter()
            .map(|(name, address)| (name.to_owned(), address));
        let mut servers = BTreeMap::new();
        for (name, address) in other_nodes.chain(listeners) {
            if !address.is_any_port()
                && let Some(first) = servers.insert(address, name.clone())
            {
                return Err(SameAddress {
                    address: address.clone(),
                    first,
                    second: name,
                });
            }
        }
        Ok(())
    }

    /// Creates the nodes at `addresses`, with the `configured` placement: see [`Placement::new`].
    ///
    /// # Errors
    /// [`PlacementError`]
    pub fn new(addresses: Vec<Address>, configured: Option<&[Vec<u8>]>) -> Result<Nodes, PlacementError> {
        let placement = Placement::new(addresses.len(), configured)?;
        Ok(Nodes { addresses, placement })
    }
}

/// Shows a placement as a configuration file has it.
struct AsConfigured<'a>(&'a Placement);

impl fmt::Display for AsConfigured<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids = self.0.replicas.map(|replicas| replicas.map(|node| node.0));
        write!(f, "{ids:?}")
    }
}

#[cfg(test)]
mod tests;
