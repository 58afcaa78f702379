//! Plans the moves that lead to a wanted layout. A plan is computed from the current layout alone, so a
//! command that was interrupted finds what is left to do.

use super::layout::Layout;
use katakv_core::{Members, NodeId, Partition, REPLICAS};
use std::fmt;

/// One replica of a partition goes to another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlannedMove {
    /// The partition.
    pub partition: Partition,
    /// The node that gives the replica up.
    pub from: NodeId,
    /// The node that gets the replica.
    pub to: NodeId,
}

/// The moves to make, in order, and the moves in progress that are undone before them.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The partitions whose move is undone first.
    pub undone: Vec<Partition>,
    /// The moves. Those that are in progress come first.
    pub moves: Vec<PlannedMove>,
    nodes: Vec<NodeId>,
    /// The members of each partition after all the moves.
    members: Vec<Members>,
}

impl Plan {
    /// Creates a plan that finishes the moves in progress, but undoes those that go to `leaving`.
    fn new(layout: &Layout, leaving: Option<NodeId>) -> Plan {
        let mut plan = Plan {
            undone: Vec::new(),
            moves: Vec::new(),
            nodes: layout
                .nodes()
                .filter(|node| Some(*node) != leaving && !layout.is_leaving(*node))
                .collect(),
            members: Partition::all()
                .map(|partition| layout.members(partition).with_move(None))
                .collect(),
        };
        for (partition, moving) in layout.moves() {
            match Some(moving.to) == leaving {
                true => plan.undone.push(partition),
                false => plan.add_move(partition, moving.from, moving.to),
            }
        }
        plan
    }

    /// Plans moves until no node has two partitions more than another.
    pub fn to_balance(layout: &Layout) -> Plan {
        let mut plan = Plan::new(layout, None);
        while let Some((partition, from, to)) = plan.next_balancing_move() {
            plan.add_move(partition, from, to);
        }
        plan
    }

    /// Plans the moves after which `node` holds nothing. Each partition goes to `heir`, or else to the node
    /// that has the fewest partitions.
    ///
    /// # Errors
    /// Fails with the reason if no node can take one of the partitions.
    pub fn to_empty(layout: &Layout, node: NodeId, heir: Option<NodeId>) -> Result<Plan, String> {
        let mut plan = Plan::new(layout, Some(node));
        for partition in plan.partitions_held_by(node) {
            let others = plan.nodes.iter().copied().chain(heir);
            let others = others.filter(|other| !plan.members[usize::from(partition.0)].contains(*other));
            let to = others.min_by_key(|other| (Some(*other) != heir, plan.partitions_held_by(*other).len()));
            let no_place = || {
                format!(
                    "{partition} needs {REPLICAS} nodes, and only two would be left. Use `katakv node replace`"
                )
            };
            plan.add_move(partition, node, to.ok_or_else(no_place)?);
        }
        Ok(plan)
    }

    /// Plans the single move `wanted`, or no move if that one is finished.
    ///
    /// # Errors
    /// Fails with the reason if the move is not possible.
    pub fn to_move(layout: &Layout, wanted: PlannedMove) -> Result<Plan, String> {
        let is_left = wanted.is_left_to_do(layout, layout.members(wanted.partition))?;
        let moves = Vec::from_iter(is_left.then_some(wanted));
        Ok(Plan {
            moves,
            ..Plan::new(layout, None)
        })
    }

    fn partitions_held_by(&self, node: NodeId) -> Vec<Partition> {
        let holds = |partition: &Partition| self.members[usize::from(partition.0)].contains(node);
        Partition::all().filter(holds).collect()
    }

    fn next_balancing_move(&self) -> Option<(Partition, NodeId, NodeId)> {
        let nodes = || self.nodes.iter().copied();
        let from = nodes().max_by_key(|node| self.partitions_held_by(*node).len())?;
        let to = nodes().min_by_key(|node| self.partitions_held_by(*node).len())?;
        let many = self.partitions_held_by(from);
        let few = self.partitions_held_by(to);
        let moved = |partition: &Partition| {
            self.moves
                .iter()
                .filter(|earlier| earlier.partition == *partition)
                .count()
        };
        let partition = many
            .iter()
            .filter(|partition| !few.contains(partition))
            .min_by_key(|partition| moved(partition))?;
        (many.len() > few.len() + 1).then_some((*partition, from, to))
    }

    fn add_move(&mut self, partition: Partition, from: NodeId, to: NodeId) {
        let members = &mut self.members[usize::from(partition.0)];
        *members = Members::new(members.replicas.map(|node| if node == from { to } else { node }));
        self.moves.push(PlannedMove { partition, from, to });
    }
}

impl PlannedMove {
    /// Whether this move has yet to begin or to end, in a partition that has these `members`.
    ///
    /// # Errors
    /// Fails with the reason if the move is not possible.
    pub fn is_left_to_do(self, layout: &Layout, members: Members) -> Result<bool, String> {
        let PlannedMove { partition, from, to } = self;
        if layout.address(to).is_none() {
            return Err(format!("there is no node {to}. `katakv node add` adds one"));
        }
        match (members.moving, members.contains(from), members.contains(to)) {
            (Some(moving), ..) if (moving.from, moving.to) == (from, to) => Ok(true),
            (Some(moving), ..) => Err(format!(
                "{partition} is on its way from {} to {}. Wait for that, or use `katakv move {partition} --undo`",
                moving.from, moving.to
            )),
            (None, true, false) if layout.is_leaving(to) => Err(format!(
                "{to} is leaving. `katakv node add` with its address lets it stay"
            )),
            (None, true, false) => Ok(true),
            (None, false, true) => Ok(false),
            (None, true, true) => Err(format!("{to} holds {partition} already: it is on {members}")),
            (None, false, false) => Err(format!("{from} does not hold {partition}: it is on {members}")),
        }
    }
}

/// Formats the move like `p3 from n1 to n4`.
impl fmt::Display for PlannedMove {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} from {} to {}", self.partition, self.from, self.to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::{KnownLayout, Nodes, Placement};
    use katakv_core::{Group, Index, Move};

    /// Three bootstrap members, and more nodes that hold nothing.
    fn layout(nodes: u16) -> KnownLayout {
        let address = |port: u16| format!("db:{}", port + 1).parse().unwrap();
        KnownLayout::new(&Nodes {
            addresses: (0..nodes).map(address).collect(),
            placement: Placement::THREE_NODES,
        })
    }

    fn begin_move(layout: &KnownLayout, partition: u8, from: u8, to: u8) {
        let moving = Move {
            from: NodeId(from),
            to: NodeId(to),
            is_joint: false,
        };
        let members = layout.now().members(Partition(partition)).with_move(Some(moving));
        let group = Group {
            at: Index(2),
            members,
            note: Default::default(),
        };
        layout.committed(Partition(partition), &group);
    }

    #[test]
    fn balancing_takes_as_few_moves_as_the_new_nodes_need() {
        for nodes in 3..=30 {
            let plan = Plan::to_balance(&layout(nodes).now());
            let counts = Vec::from_iter(plan.nodes.iter().map(|node| plan.partitions_held_by(*node).len()));
            assert!(
                counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1,
                "{counts:?}"
            );
            assert_eq!(plan.moves.len(), counts[3..].iter().sum::<usize>());
            assert!(plan.members.iter().all(|members| members.is_valid()));
        }
    }

    #[test]
    fn a_node_that_leaves_needs_a_place_for_each_partition() {
        assert!(Plan::to_empty(&layout(3).now(), NodeId(2), None).is_err());
        let to = |heir| {
            let plan = Plan::to_empty(&layout(5).now(), NodeId(2), heir).unwrap();
            Vec::from_iter(plan.moves.iter().map(|planned| planned.to.0))
        };
        assert_eq!(to(None), [3, 4].repeat(5));
        assert_eq!(to(Some(NodeId(4))), [4; 10]);
    }

    #[test]
    fn a_move_in_progress_is_finished_first_unless_its_joining_replica_leaves() {
        let layout = layout(5);
        begin_move(&layout, 7, 0, 4);
        assert_eq!(
            Plan::to_balance(&layout.now()).moves[0].to_string(),
            "p7 from n0 to n4"
        );
        let plan = Plan::to_empty(&layout.now(), NodeId(4), None).unwrap();
        assert_eq!((plan.undone, plan.moves), (vec![Partition(7)], vec![]));
    }

    #[test]
    fn layouts_merge_in_any_order() {
        let (one, other) = (layout(5), layout(5));
        begin_move(&one, 1, 0, 3);
        begin_move(&other, 2, 1, 4);
        let before = one.now().clone();
        one.merge(&other.now());
        other.merge(&before);
        assert_eq!(*one.now(), *other.now());
        assert_eq!((one.now().moves().count(), one.now().version()), (2, 4));
    }

    #[test]
    fn a_move_is_left_to_do_or_finished_or_impossible() {
        let layout = layout(5);
        begin_move(&layout, 7, 0, 4);
        for (partition, from, to, expected) in [
            (1, 0, 3, "Ok(1)"),
            (1, 3, 0, "Ok(0)"),
            (1, 0, 1, "n1 holds p1 already"),
            (1, 3, 4, "n3 does not hold p1"),
            (1, 0, 5, "no node n5"),
            (7, 0, 4, "Ok(1)"),
            (7, 1, 4, "on its way"),
            (7, 0, 3, "on its way"),
        ] {
            let (partition, from, to) = (Partition(partition), NodeId(from), NodeId(to));
            let plan = Plan::to_move(&layout.now(), PlannedMove { partition, from, to });
            let found = format!("{:?}", plan.map(|plan| plan.moves.len()));
            assert!(found.contains(expected), "{expected}: {found}");
        }
    }

    #[test]
    fn balancing_moves_no_partition_twice_before_each_has_moved() {
        let moves = Plan::to_balance(&layout(5).now()).moves;
        assert!(Partition::all().all(|partition| moves[..10].iter().any(|one| one.partition == partition)));
    }
}
