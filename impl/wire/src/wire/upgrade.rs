//! The requests and replies about upgrades and about the layout. After its greetings, a connection carries
//! one such request and its reply.

use super::greeting::Greeting;
use super::{AccessToken, ClusterId, Error, LayoutChange};
use crate::placement::{Layout, WholeLayout};
use katakv_core::{NodeId, PARTITIONS, Partition, Refusal};
use katakv_policy::health::HealthFault;
use katakv_policy::takeover::TransferBlocker;
use katakv_policy::upgrade::{UpgradeState, WireVersion};
use serde::{Deserialize, Serialize};

/// An operator's request, which follows a greeting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeFrame {
    /// The cluster that the request is for, if the client knows.
    pub cluster: Option<ClusterId>,
    /// The operator's access token, if the cluster needs one.
    pub token: Option<AccessToken>,
    /// The request.
    pub request: UpgradeRequest,
}

/// What an operator asks about versions, the layout and health.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpgradeRequest {
    /// Asks which versions are in use. A node answers for itself, a router for all nodes.
    Versions,
    /// Never run a program without this version again. Nodes only; it needs the role `admin`.
    Promise(WireVersion),
    /// Finish the upgrade. Routers only.
    Finish,
    /// Like `Finish`, but does not need an answer from this node.
    FinishWithout(NodeId),
    /// Use a version that every node has promised, except one that is about to leave. Nodes only; it needs the role `admin`.
    Use(WireVersion),
    /// Asks for the layout.
    Layout {
        /// A node waits until the layout's version is later than this one, but not for long.
        later_than: Option<u64>,
    },
    /// Changes the layout. The request goes to the leader that makes the change, or to a router. It needs the
    /// role `admin`.
    Change(LayoutChange),
    /// Asks what keeps replicas from counting towards quorums. A node answers for itself, a router for all
    /// nodes.
    Hindrances,
    /// Asks which replicas cannot take over the leadership. A node answers for itself, a router for all
    /// nodes. Release 0.9.0 asks this when `HealthReportsWithScrubs` has failed.
    HealthReports,
    /// As `HealthReports`, with what each node's scrub has found.
    HealthReportsWithScrubs,
    /// Asks whether the node refuses to serve, because it has damage that no read notices. Nodes only.
    SuspectsOldValues,
    /// Asks whether the node has damage that no read notices, even if it serves, or a damaged table that may
    /// hide such damage. Nodes only; a node of 0.9.0 closes the connection.
    MayHoldOldValues,
}

/// The answer to an [`UpgradeRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpgradeReply {
    /// The versions of one node.
    Node(NodeVersions),
    /// The versions of all nodes, from a router.
    Cluster(ClusterVersions),
    /// The request has failed.
    Failed(Error),
    /// The layout of this cluster.
    Layout(ClusterId, Box<Layout>),
    /// Ask another node.
    Refused(Refusal),
    /// The answer to `Hindrances`, by node.
    Hindrances(Vec<Hindrances>),
    /// The form in which a `Layout` reply is sent. The receiver converts it back.
    WholeLayout(ClusterId, Box<WholeLayout>),
    /// The answer to `HealthReports`, by node.
    HealthReports(Vec<HealthReport>),
    /// The answer to `HealthReportsWithScrubs`, by node.
    HealthReportsWithScrubs(Vec<(HealthReport, Option<ScrubReport>)>),
    /// The answer to `SuspectsOldValues` and `MayHoldOldValues`.
    SuspectsOldValues(bool),
}

impl UpgradeReply {
    /// The reply to [`UpgradeRequest::HealthReportsWithScrubs`].
    pub fn with_scrubs(reports: Vec<HealthReport>) -> UpgradeReply {
        let split = |mut report: HealthReport| {
            let scrub = report.scrub.take();
            (report, scrub)
        };
        UpgradeReply::HealthReportsWithScrubs(reports.into_iter().map(split).collect())
    }

    /// The health reports in either kind of reply that has them.
    pub fn into_health_reports(self) -> Option<Vec<HealthReport>> {
        let join = |(report, scrub)| HealthReport { scrub, ..report };
        match self {
            UpgradeReply::HealthReports(reports) => Some(reports),
            UpgradeReply::HealthReportsWithScrubs(pairs) => Some(pairs.into_iter().map(join).collect()),
            _ => None,
        }
    }
}

/// What the background verification of a node's files has found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScrubReport {
    /// How long ago the last complete pass ended, if there was one.
    pub pass_age_ms: Option<u64>,
    /// The paths of the damaged files, within the data directory.
    pub damaged: Vec<String>,
}

/// One node's view of which peers and followers cannot take over the leadership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthReport {
    /// The node that reports.
    pub node: NodeId,
    /// The peers that are sick or silent, or to which the link is bad.
    pub peers: Vec<(NodeId, TransferBlocker)>,
    /// Each partition that the node serves, with the followers whose replicas have a transfer blocker.
    pub followers: Vec<(Partition, Vec<(NodeId, TransferBlocker)>)>,
    /// The findings of the node's scrub, or `None` if the node does not scrub or does not say. The field is
    /// not serialized, because the released encoding of a health report has no room for it.
    #[serde(skip)]
    pub scrub: Option<ScrubReport>,
}

impl HealthReport {
    /// Whether the node's scrub has found a damaged file.
    pub fn is_damaged(&self) -> bool {
        self.scrub.as_ref().is_some_and(|scrub| !scrub.damaged.is_empty())
    }

    /// Returns the report that stands for a node that has not answered. Such a node must not look like one
    /// with nothing to report.
    pub fn of_silent(node: NodeId) -> HealthReport {
        HealthReport {
            node,
            peers: vec![(node, TransferBlocker::Silent)],
            followers: Vec::new(),
            scrub: None,
        }
    }
}

/// The reasons why a node's replicas do not count towards quorums. Each text names the other nodes, and says
/// what the operator can do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hindrances {
    /// The node that reports.
    pub node: NodeId,
    /// Set if the node's replicas wait for an answer from other nodes.
    pub waits: Option<String>,
    /// Set if the node's replicas have stopped because they have met another history.
    pub stopped: Option<String>,
}

/// The program that a node runs, and the wire version that it uses. Also carries the node's health fault, its
/// clock and its numbers of keys with a TTL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeVersions {
    /// The node's cluster.
    pub cluster: ClusterId,
    /// The node.
    pub node: NodeId,
    /// The release and wire versions of the node's program.
    pub program: Greeting,
    /// The version that the node has promised, and the version that it uses.
    pub state: UpgradeState,
    /// The fault that keeps the node from leading, if any.
    pub health_fault: Option<HealthFault>,
    /// The time on the node's machine, in milliseconds since the Unix epoch.
    pub unix_ms: Option<u64>,
    /// How many keys with a TTL the node has in each partition.
    pub ttl_keys: Option<[u32; PARTITIONS as usize]>,
}

impl NodeVersions {
    /// Returns the versions of a node that runs this program.
    pub fn own(
        cluster: ClusterId,
        node: NodeId,
        state: UpgradeState,
        health_fault: Option<HealthFault>,
        ttl_keys: [u32; PARTITIONS as usize],
    ) -> NodeVersions {
        let program = Greeting::OWN;
        NodeVersions {
            cluster,
            node,
            program,
            state,
            health_fault,
            unix_ms: Some(katakv_platform::unix_ms()),
            ttl_keys: Some(ttl_keys),
        }
    }
}

/// The versions in a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClusterVersions {
    /// The program of the router, if one was asked.
    pub router: Option<Greeting>,
    /// By node id: what the node has said, or why it did not answer.
    pub nodes: Vec<Result<NodeVersions, String>>,
    /// The nodes that were removed. They were not asked, and nothing waits for them.
    pub removed: Vec<NodeId>,
}

/// What an upgrade waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum UpgradeStep {
    /// Nothing: every node that answers uses this version, and none speaks a later one.
    Done(WireVersion),
    /// These nodes do not speak the version, or do not answer.
    Nodes(WireVersion, Vec<NodeId>),
    /// Every node speaks the version. The operator has to confirm it.
    Operator(WireVersion),
}

impl ClusterVersions {
    /// Collects the answers that the nodes have given directly, without a router.
    pub fn of(nodes: Vec<Result<NodeVersions, String>>, removed: Vec<NodeId>) -> ClusterVersions {
        ClusterVersions {
            router: None,
            nodes,
            removed,
        }
    }

    /// The nodes that are not removed, each with its answer.
    pub fn asked(&self) -> impl Iterator<Item = (NodeId, &Result<NodeVersions, String>)> {
        let nodes = (0..u8::MAX).map(NodeId).zip(&self.nodes);
        nodes.filter(|(id, _)| !self.removed.contains(id))
    }

    /// Returns the next step towards every node using the newest version that any of them speaks. Returns
    /// `None` if no node has answered.
    pub fn next_step(&self) -> Option<UpgradeStep> {
        let mut known = self.nodes.iter().flatten();
        let newest = known.clone().map(|node| node.program.speaks.newest).max()?;
        if known.all(|node| node.state.active == newest) {
            return Some(UpgradeStep::Done(newest));
        }
        let speaks_it = |node: &NodeVersions| node.program.speaks.newest == newest;
        let missing = self
            .asked()
            .filter(|(_, node)| !node.as_ref().is_ok_and(speaks_it));
        let missing: Vec<NodeId> = missing.map(|(id, _)| id).collect();
        Some(match missing.is_empty() {
            true => UpgradeStep::Operator(newest),
            false => UpgradeStep::Nodes(newest, missing),
        })
    }

    /// Describes the `nodes` that an upgrade waits for, like this:
    /// `n1, which runs 0.9.0 (version 12 to 15), and for n2, which does not answer`.
    pub fn describe(&self, nodes: &[NodeId]) -> String {
        let one = |id: &NodeId| match &self.nodes[usize::from(id.0)] {
            Ok(NodeVersions { program, .. }) => {
                format!(
                    "{id}, which runs {} (version {})",
                    program.release, program.speaks
                )
            }
            Err(why) => format!("{id}, which does not answer ({why})"),
        };
        nodes.iter().map(one).collect::<Vec<_>>().join(", and for ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::greeting::{FIRST, Release, SPOKEN};
    use katakv_policy::upgrade::WireVersions;

    #[test]
    fn the_bytes_of_a_health_report_never_change() {
        use TransferBlocker::*;
        let sick = Sick(HealthFault::DiskIsFull);
        let all = [
            NoMember,
            Learner,
            ChecksRollback,
            sick,
            MissesHeartbeats,
            Silent,
            Behind { bytes: 99 },
            Congested,
            Lossy,
        ];
        assert_eq!(katakv_codec::encode(&all), [0, 1, 2, 3, 2, 4, 5, 6, 99, 7, 8]);
        let reply = UpgradeReply::HealthReports(vec![HealthReport {
            node: NodeId(10),
            peers: vec![(NodeId(11), Silent)],
            followers: vec![(Partition(9), vec![(NodeId(12), Learner)])],
            scrub: Some(ScrubReport {
                pass_age_ms: Some(13),
                damaged: vec!["a".to_owned()],
            }),
        }]);
        assert_eq!(katakv_codec::encode(&UpgradeRequest::HealthReports), [8]);
        assert_eq!(katakv_codec::encode(&reply), [7, 1, 10, 1, 11, 5, 1, 9, 1, 12, 1]);

        let reports = reply.into_health_reports().unwrap();
        let bytes = katakv_codec::encode(&UpgradeReply::with_scrubs(reports.clone()));
        assert_eq!(
            katakv_codec::encode(&UpgradeRequest::HealthReportsWithScrubs),
            [9]
        );
        assert_eq!(bytes, [8, 1, 10, 1, 11, 5, 1, 9, 1, 12, 1, 1, 1, 13, 1, 1, b'a']);
        let received: UpgradeReply = katakv_codec::decode(&bytes).unwrap();
        assert_eq!(received.into_health_reports(), Some(reports));
    }

    #[test]
    fn an_upgrade_waits_for_old_and_silent_nodes_and_not_for_removed_ones() {
        let (cluster, node, newest) = (ClusterId(1), NodeId(0), SPOKEN.newest);
        let new = |state| Ok(NodeVersions::own(cluster, node, state, None, Default::default()));
        let (ready, done) = (new(UpgradeState::at(FIRST)), new(UpgradeState::at(newest)));
        let promised = new(UpgradeState::at(FIRST).promise(newest));
        let old = new(UpgradeState::at(FIRST)).map(|mut old| {
            old.program.speaks = WireVersions::only(FIRST);
            old.program.release = Release([0, 1, 0]);
            old
        });
        let away = Err("refused".to_owned());
        let operator = || Some(UpgradeStep::Operator(newest));
        for (nodes, removed, step) in [
            ([&away; 3], None, None),
            ([&old; 3], None, Some(UpgradeStep::Done(FIRST))),
            (
                [&old, &ready, &away],
                None,
                Some(UpgradeStep::Nodes(newest, vec![NodeId(0), NodeId(2)])),
            ),
            ([&ready, &ready, &away], Some(NodeId(2)), operator()),
            ([&done, &promised, &done], None, operator()),
            ([&done, &done, &away], None, Some(UpgradeStep::Done(newest))),
        ] {
            let versions = ClusterVersions::of(nodes.map(Clone::clone).into(), Vec::from_iter(removed));
            assert_eq!(versions.next_step(), step, "{versions:?}");
        }
        let text = ClusterVersions::of(vec![away, old], Vec::new()).describe(&[NodeId(1)]);
        assert_eq!(text, "n1, which runs 0.1.0 (version 12)");
    }
}
