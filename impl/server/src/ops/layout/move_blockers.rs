//! What a command has seen of the cluster, and why a move cannot be made now.

use super::command::Failure::{self, Refused};
use crate::ops::takeover::Reports;
use katakv_core::{Move, NodeId, Partition};
use katakv_policy::health::HealthFault;
use katakv_wire::placement::{Layout, Plan, PlannedMove};
use katakv_wire::wire::{ClusterStatus, ClusterVersions, HealthReport, Status};

pub(super) struct ObservedCluster {
    /// The layout after the steps so far. In a dry run, it includes the node that would be added.
    pub(super) layout: Layout,
    pub(super) status: ClusterStatus,
    pub(super) health_reports: Vec<HealthReport>,
    pub(super) versions: ClusterVersions,
    /// In a dry run: the node that would be waited for.
    pub(super) awaited: Option<NodeId>,
}

impl ObservedCluster {
    pub(super) fn new(layout: Layout) -> ObservedCluster {
        ObservedCluster {
            layout,
            status: ClusterStatus::default(),
            health_reports: Vec::new(),
            versions: ClusterVersions::of(Vec::new(), Vec::new()),
            awaited: None,
        }
    }

    fn health_fault_of(&self, node: NodeId) -> Option<HealthFault> {
        self.versions
            .nodes
            .get(usize::from(node.0))?
            .as_ref()
            .ok()?
            .health_fault
    }

    pub(super) fn status_of(&self, node: NodeId) -> Option<&Status> {
        self.status.nodes.get(usize::from(node.0))?.as_ref()
    }

    /// Returns an explanation if `partition` has no majority that could commit a move, according to its
    /// nodes' status.
    fn why_no_majority(&self, partition: Partition) -> Option<String> {
        let members = self.layout.members(partition).with_move(None);
        let counts = |node: NodeId| {
            let mut held = self.status_of(node).into_iter().flat_map(|node| &node.partitions);
            held.any(|held| held.partition == partition && held.counts())
        };
        let missing = members.all().filter(|node| !counts(*node));
        (!members.quorum(counts)).then(|| {
            format!(
                "{partition} has no majority, so it cannot decide to move: {} do not answer, have just started, or are being \
                 rebuilt. Bring one of them back. If their disks are lost, use `katakv recover`",
                Vec::from_iter(missing.map(|node| node.to_string())).join(" and ")
            )
        })
    }

    /// Fails unless each partition of `node` has a majority that can commit a move.
    pub(super) fn check_majorities(&self, node: NodeId) -> Result<(), Failure> {
        let mut held = Partition::all().filter(|partition| self.layout.holds(node, *partition));
        let why = held.find_map(|partition| self.why_no_majority(partition));
        why.map_or(Ok(()), |why| Err(Refused(why)))
    }

    /// Returns an explanation if the replicas that remain after the move could not commit together. Returns
    /// `None` if the node `to` has no status, because a node that has not started has no links to check.
    pub(super) fn why_needed(&self, PlannedMove { partition, from, to }: PlannedMove) -> Option<String> {
        self.status_of(to)?;
        let is_joint = true;
        let members = self
            .layout
            .members(partition)
            .with_move(Some(Move { from, to, is_joint }));
        let reports = Reports::new(&self.status, &self.health_reports);
        let missing = reports.missing_after_move(partition, members.finished(), to)?;
        Some(format!(
            "{partition} could not commit without {from}, because {missing}. `katakv status` names bad links"
        ))
    }

    /// Returns the reason why the move cannot be made now, if there is one.
    pub(super) fn why_move_blocked(&self, PlannedMove { partition, to, .. }: PlannedMove) -> Option<String> {
        let is_silent = self.status_of(to).is_none() && self.awaited != Some(to);
        let silent = || {
            format!(
                "{to} does not answer, and {partition} could not spare another replica there. Start it, or remove it"
            )
        };
        let sick = |fault| format!("{to} is sick, and gets no replica: {fault}");
        self.why_no_majority(partition)
            .or_else(|| is_silent.then(silent))
            .or_else(|| self.health_fault_of(to).map(sick))
    }

    pub(super) fn check(&self, plan: &Plan) -> Result<(), Failure> {
        let why = plan
            .moves
            .iter()
            .find_map(|planned| self.why_move_blocked(*planned));
        why.map_or(Ok(()), |why| Err(Refused(why)))
    }

    /// Plans the moves after which `node` holds nothing, and fails if they cannot be made. The plan avoids
    /// nodes that are sick or silent.
    pub(super) fn plan_to_empty(&self, node: NodeId, heir: Option<NodeId>) -> Result<Plan, Failure> {
        let unfit = self
            .layout
            .nodes()
            .filter(|other| self.status_of(*other).is_none() || self.health_fault_of(*other).is_some());
        let mut without = self.layout.clone();
        without.imagine().remarks.marks.nodes.extend(unfit);
        // If no plan avoids the unfit nodes, plan with them, so that the check can name the one that is
        // needed.
        let plan = Plan::to_empty(&without, node, heir).or_else(|_| Plan::to_empty(&self.layout, node, heir));
        let plan = plan.map_err(Refused)?;
        self.check(&plan).map(|()| plan)
    }
}
