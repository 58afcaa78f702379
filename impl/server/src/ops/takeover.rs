//! Whether the cluster can do without a node: the core's check, applied to what the nodes report.

use super::status::{PartitionView, partitions};
use katakv_core::{Members, NodeId, Partition};
use katakv_policy::takeover::{Awaited, TransferBlocker, awaited};
use katakv_wire::placement::Layout;
use katakv_wire::wire::{ClusterStatus, HealthReport};
use serde_json::{Value, json};

/// What the nodes have reported.
#[derive(Clone, Copy)]
pub struct Reports<'a> {
    status: &'a ClusterStatus,
    health_reports: &'a [HealthReport],
}

impl<'a> Reports<'a> {
    /// Combines the status and the health reports of the nodes that have answered.
    pub fn new(status: &'a ClusterStatus, health_reports: &'a [HealthReport]) -> Reports<'a> {
        Reports {
            status,
            health_reports,
        }
    }

    /// Returns an explanation if some partition would pause without `node`.
    pub fn why_needed(self, node: NodeId, layout: &Layout) -> Option<String> {
        let mut held = partitions(self.status).filter(|of| layout.holds(node, of.partition));
        held.find_map(|mut of| {
            // Ignore the epoch of `node` unless it leads: a later epoch that only `node` has stops mattering
            // when it leaves, and may even belong to another history.
            let others = (0..)
                .zip(&of.replicas)
                .filter(|(id, _)| *id != usize::from(node.0));
            let counted = others.filter_map(|(_, replica)| *replica).chain(of.led);
            of.epoch = counted.map(|replica| replica.epoch).max().unwrap_or_default();
            let partition = of.partition;
            let is_out_of_sight = |member| self.is_behind_cut_link(&of, node, member);
            // The leader reports which followers cannot take over. If its report is missing because it is cut
            // off from `node`, it already commits without `node`, so assume that no follower is unfit.
            let unfit = self.unfit_followers(&of).or_else(|| {
                let current = of
                    .replicas
                    .iter()
                    .flatten()
                    .filter(|replica| replica.epoch == of.epoch);
                let mut leaders = current.filter_map(|replica| replica.leader);
                leaders.any(is_out_of_sight).then(Vec::new)
            });
            let of_replica = |member| {
                own_blocker(&of, member)
                    .or_else(|| self.link_blocker(member, member))
                    .filter(|_| !is_out_of_sight(member))
                    .or_else(|| {
                        self.health_report(member)?
                            .is_damaged()
                            .then_some(TransferBlocker::Damaged)
                    })
                    .or_else(|| self.sickness(member))
                    .or_else(|| value_for_key(unfit.as_ref()?, member))
            };
            let of_link = |from, to| self.link_blocker(from, to).filter(|_| from != to);
            match awaited(layout.members(partition), Some(node), of_replica, of_link) {
                Some(awaited) => Some(format!("{partition} needs {node}, because {awaited}")),
                // Only a leader knows who has caught up.
                None => unfit.is_none().then(|| format!("{partition} has no leader")),
            }
        })
    }

    /// How many more nodes may fail while every partition stays available: 0 or 1.
    pub fn failure_tolerance(self, layout: &Layout) -> u8 {
        self.why_no_tolerance(layout).is_none().into()
    }

    /// Returns an explanation if the cluster might pause when one more node fails. With three replicas, a
    /// cluster never tolerates every pair of failures.
    pub fn why_no_tolerance(self, layout: &Layout) -> Option<String> {
        layout.nodes().find_map(|node| self.why_needed(node, layout))
    }

    /// Returns the replica that `partition` would wait for in vain once it has these `members`, if any. The
    /// `joining` replica gets the log before then. Lag does not count, because every committed entry is on
    /// one of the two replicas that stay.
    pub(super) fn missing_after_move(
        self,
        partition: Partition,
        members: Members,
        joining: NodeId,
    ) -> Option<Awaited> {
        let of = partitions(self.status).nth(partition.0.into())?;
        let of_replica = |member| own_blocker(&of, member).filter(|_| member != joining);
        let of_link = |from, to| self.link_blocker(from, to).filter(|blocker| blocker.rules_out());
        awaited(members, None, of_replica, of_link)
    }

    /// Returns the bad links between running nodes.
    pub fn bad_links(self) -> Vec<Awaited> {
        let mut links = Vec::new();
        for report in self.health_reports {
            for &(node, blocker) in &report.peers {
                let is_up = self
                    .status
                    .nodes
                    .get(usize::from(node.0))
                    .is_some_and(Option::is_some);
                if is_up && node != report.node && !matches!(blocker, TransferBlocker::Sick(_)) {
                    let says = Some(report.node);
                    links.push(Awaited { says, blocker, node });
                }
            }
        }
        links
    }

    /// Adds the failure tolerance, the bad links and the results of the scrubs to the JSON of a status.
    pub fn add_json(self, status: &mut Value, layout: Option<&Layout>) {
        let tolerance = layout.map(|layout| self.failure_tolerance(layout));
        status["failure_tolerance"] = tolerance.into();
        let of_link = |link: Awaited| {
            let from = link.says.map(|node| node.to_string());
            json!({ "from": from, "to": link.node.to_string(), "why": link.blocker.to_string() })
        };
        status["bad_links"] = self.bad_links().into_iter().map(of_link).collect();
        for (id, node) in (0..=u8::MAX).zip(status["nodes"].as_array_mut().into_iter().flatten()) {
            let scrub = self
                .health_report(NodeId(id))
                .and_then(|report| report.scrub.as_ref());
            node["scrub_pass_age_ms"] = scrub.and_then(|scrub| scrub.pass_age_ms).into();
            node["damaged_files"] = scrub.map(|scrub| scrub.damaged.clone()).into();
        }
    }

    fn health_report(&self, node: NodeId) -> Option<&HealthReport> {
        self.health_reports.iter().find(|report| report.node == node)
    }

    fn link_blocker(self, from: NodeId, to: NodeId) -> Option<TransferBlocker> {
        value_for_key(&self.health_report(from)?.peers, to)
    }

    /// Returns the sickness of `node`, if any peer reports one. One report is enough, because peers only
    /// relay the diagnosis that `node` has made of itself.
    fn sickness(self, node: NodeId) -> Option<TransferBlocker> {
        let mut reported = self
            .health_reports
            .iter()
            .filter_map(|report| value_for_key(&report.peers, node));
        reported.find(|blocker| matches!(blocker, TransferBlocker::Sick(_)))
    }

    /// Whether the report of `member` is missing only because its link to `asker` is cut, while another
    /// replica of the partition still hears it. If so, the caller checks `member` by its peers' reports.
    fn is_behind_cut_link(self, of: &PartitionView<'_>, asker: NodeId, member: NodeId) -> bool {
        let is_silent = |from, to| self.link_blocker(from, to) == Some(TransferBlocker::Silent);
        let is_witness = |witness| {
            own_blocker(of, witness).is_none() && !is_silent(witness, witness) && !is_silent(witness, member)
        };
        matches!(self.status.nodes.get(usize::from(member.0)), Some(None))
            && is_silent(asker, member)
            && self.health_reports.iter().any(|report| is_witness(report.node))
    }

    /// Returns the followers that cannot take over, according to the leader. Returns `None` if there is no
    /// report from a leader of the latest epoch.
    fn unfit_followers(self, of: &PartitionView<'_>) -> Option<Vec<(NodeId, TransferBlocker)>> {
        of.led.filter(|led| led.epoch == of.epoch)?;
        value_for_key(&self.health_report(of.leader?)?.followers, of.partition)
    }
}

/// Returns the reason why the replica at `node` cannot take over, judging only by its own status.
fn own_blocker(of: &PartitionView<'_>, node: NodeId) -> Option<TransferBlocker> {
    match of.replicas.get(usize::from(node.0)).copied().flatten() {
        None => Some(TransferBlocker::Silent),
        Some(replica) if !replica.membership.is_voter() => Some(TransferBlocker::Learner),
        Some(replica) => replica.checks_rollback.then_some(TransferBlocker::ChecksRollback),
    }
}

fn value_for_key<K: PartialEq, V: Clone>(pairs: &[(K, V)], wanted: K) -> Option<V> {
    pairs
        .iter()
        .find(|(key, _)| *key == wanted)
        .map(|(_, value)| value.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Epoch, Membership};
    use katakv_policy::health::HealthFault;
    use katakv_wire::wire::{ClusterId, PartitionStatus, Status};

    /// n0 leads everything.
    struct Cluster {
        status: ClusterStatus,
        health_reports: Vec<HealthReport>,
    }

    impl Cluster {
        fn new() -> Cluster {
            let nodes = [0, 1, 2].map(NodeId);
            let status = |node| {
                let replica = |partition| PartitionStatus {
                    serving: node == NodeId(0),
                    ..PartitionStatus::example(partition, Epoch(1))
                };
                Some(Status {
                    cluster: ClusterId(1),
                    node,
                    disk_usage: Default::default(),
                    partitions: Partition::all().map(replica).collect(),
                })
            };
            let report = |node| HealthReport {
                node,
                peers: Vec::new(),
                followers: Partition::all()
                    .map(|partition| (partition, Vec::new()))
                    .collect(),
                scrub: Some(Default::default()),
            };
            Cluster {
                status: ClusterStatus {
                    nodes: nodes.map(status).into(),
                    failures: Vec::new(),
                },
                health_reports: nodes.map(report).into(),
            }
        }

        fn p3(&mut self, node: usize) -> &mut PartitionStatus {
            &mut self.status.nodes[node].as_mut().unwrap().partitions[3]
        }

        fn n1_reports(&mut self, blocker: TransferBlocker) {
            self.health_reports[1].peers.push((NodeId(2), blocker));
        }

        /// Cuts the link between n1 and n2, and leaves the reports that n1 can still collect.
        fn n1_cannot_reach_n2(&mut self) -> &mut Cluster {
            self.n1_reports(TransferBlocker::Silent);
            self.status.nodes[2] = None;
            self.health_reports[2] = HealthReport::of_silent(NodeId(2));
            self
        }
    }

    #[test]
    fn a_node_is_needed_unless_the_two_others_have_caught_up_and_hear_each_other() {
        const BEHIND: (NodeId, TransferBlocker) = (NodeId(2), TransferBlocker::Behind { bytes: 0 });
        const LEARNER: Membership = Membership::Learner { rebuild_id: 1 };
        let check = |change: fn(&mut Cluster), needed: &[u8], bad_links: usize, why: &str| {
            let mut cluster = Cluster::new();
            change(&mut cluster);
            let reports = Reports::new(&cluster.status, &cluster.health_reports);
            let layout = Layout::of(&[std::net::SocketAddr::from(([127, 0, 0, 1], 1)); 3].into());
            let found = (0..3).filter(|node| reports.why_needed(NodeId(*node), &layout).is_some());
            assert_eq!(Vec::from_iter(found), needed, "{why}");
            let reason = reports.why_no_tolerance(&layout).unwrap_or_default();
            assert!(reason.contains(why), "{reason}");
            let mut json = json!({});
            reports.add_json(&mut json, Some(&layout));
            assert_eq!(json["failure_tolerance"], u8::from(needed.is_empty()));
            assert_eq!(json["bad_links"].as_array().unwrap().len(), bad_links, "{why}");
        };
        check(|_| {}, &[], 0, "");
        check(
            |it| it.health_reports[2] = HealthReport::of_silent(NodeId(2)),
            &[0, 1],
            0,
            "because n2 does not answer",
        );
        check(
            |it| it.status.nodes[2] = None,
            &[0, 1],
            0,
            "p0 needs n0, because n2 does not answer",
        );
        check(
            |it| {
                it.health_reports[1]
                    .scrub
                    .as_mut()
                    .unwrap()
                    .damaged
                    .push("file".to_owned())
            },
            &[0, 2],
            0,
            "n1 has a damaged or unreadable file",
        );
        check(
            |it| it.p3(1).checks_rollback = true,
            &[0, 2],
            0,
            "n1 has restarted",
        );
        check(
            |it| it.p3(1).membership = LEARNER,
            &[0, 2],
            0,
            "n1 is being rebuilt",
        );
        check(
            |it| it.health_reports[0].followers[3].1.push(BEHIND),
            &[0, 1],
            0,
            "n2 has not caught up",
        );
        check(
            |it| it.n1_reports(TransferBlocker::Lossy),
            &[0],
            1,
            "n1 says that n2 often",
        );
        check(
            |it| it.n1_reports(TransferBlocker::Sick(HealthFault::LogHangs)),
            &[0, 1],
            0,
            "n2 is sick",
        );
        check(|it| _ = it.n1_cannot_reach_n2(), &[0], 0, "n2 does not answer");
        check(|it| it.p3(1).epoch = Epoch(2), &[0, 2], 0, "p3 has no leader");
    }
}
