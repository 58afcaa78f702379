//! Checks that a follower counts again after a restart has cured its fault. Its peers must forget the fault
//! that its previous process has reported.

use super::{SECOND_VARIANT, lasting};
use anyhow::Context;
use katakv_core::{AckLevel, NodeId, REPLICAS, RequestBody};
use katakv_simulation::cluster::Cluster;
use katakv_simulation::outage::probe::{Probe, finish};
use katakv_simulation::plan::{Fault, FaultKind};
use std::fmt;
use std::time::Duration;

/// Within this time the follower notices its fault, and tells its peers.
const NOTICED_WITHIN: Duration = Duration::from_secs(3);
const RESTART: Duration = Duration::from_millis(200);

/// The kind and severity of the follower's fault.
#[derive(Clone, Copy)]
pub(super) struct Cure(FaultKind, f64);

impl Cure {
    pub(super) const ALL: [Cure; 4] = [
        Cure(FaultKind::FullDisk, 0.9),
        Cure(FaultKind::HungDisk, 0.0),
        Cure(FaultKind::CrawlingSyncs, SECOND_VARIANT),
        Cure(FaultKind::UnreadableTable, SECOND_VARIANT),
    ];

    /// Runs the drill. The array lists the leader, the follower that gets the fault, and the other follower.
    pub(super) fn run(
        self,
        cluster: &mut Cluster<'_>,
        probe: &mut Probe,
        [leader, cured, other]: [usize; REPLICAS],
    ) -> anyhow::Result<()> {
        let Cure(kind, severity) = self;
        cluster.add_fault(Fault {
            severity,
            ..lasting(kind, cured)
        });
        for _ in 0..10 {
            finish(cluster, probe.write(0, AckLevel::Quorum))?;
            // This read makes the follower use its tables. The follower may refuse it.
            let key = probe.key("unknown", cluster.now.as_millis() as u32);
            drop(probe.ask(cured, RequestBody::StaleRead { key }));
            cluster.run_until(NOTICED_WITHIN / 10, || false)?;
        }
        cluster.add_fault(lasting(FaultKind::Kill, cured));
        cluster.run_until(RESTART, || false)?;
        cluster.end_faults(|_| true);
        probe.await_recovery(cluster)?;

        let partition = probe.partition;
        for to in [cured, leader].map(|node| NodeId(node as u8)) {
            let transfer =
                probe.begin(async move |client, _| Ok(client.transfer_leadership(partition, to).await?));
            finish(cluster, transfer)
                .with_context(|| format!("{to} cannot become the leader after {self}"))?;
        }
        cluster.add_fault(lasting(FaultKind::Kill, other));
        cluster.run_until(RESTART, || false)?;
        let written = finish(cluster, probe.write(0, AckLevel::Quorum));
        written
            .map(drop)
            .with_context(|| format!("n{cured} and its leader make no quorum after {self}"))
    }
}

impl fmt::Display for Cure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a restart without its {}", self.0.name().replace('-', " "))
    }
}
