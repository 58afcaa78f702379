//! Checks that a follower counts again after a restart has cured its fault. Its peers must forget the fault
//! that its previous process has reported.

use super::{SECOND_VARIANT_SEVERITY, lasting_fault};
use anyhow::Context;
use katakv_core::{AckLevel, NodeId, REPLICAS, RequestBody};
use katakv_simulation::cluster::Cluster;
use katakv_simulation::outage::probe::{Probe, finish};
use katakv_simulation::plan::{Fault, FaultKind};
use std::fmt;
use std::time::Duration;

/// Within this time the follower notices its fault, and tells its peers.
const NOTICED_WITHIN: Duration = Duration::from_secs(3);
const RESTART_TIME: Duration = Duration::from_millis(200);

/// The kind and severity of the follower's fault.
#[derive(Clone, Copy)]
pub(super) struct CurableFault(FaultKind, f64);

impl CurableFault {
    pub(super) const ALL: [CurableFault; 4] = [
        CurableFault(FaultKind::FullDisk, 0.9),
        CurableFault(FaultKind::HungDisk, 0.0),
        CurableFault(FaultKind::CrawlingSyncs, SECOND_VARIANT_SEVERITY),
        CurableFault(FaultKind::UnreadableTable, SECOND_VARIANT_SEVERITY),
    ];

    /// Runs the drill. The array lists the leader, the follower that gets the fault, and the other follower.
    pub(super) fn run(
        self,
        cluster: &mut Cluster<'_>,
        probe: &mut Probe,
        [leader, cured, other]: [usize; REPLICAS],
    ) -> anyhow::Result<()> {
        let CurableFault(kind, severity) = self;
        cluster.add_fault(Fault {
            severity,
            ..lasting_fault(kind, cured)
        });
        for _ in 0..10 {
            finish(cluster, probe.write(0, AckLevel::Quorum))?;
            // This read makes the follower use its tables. The follower may refuse it.
            let key = probe.key("unknown", cluster.now.as_millis() as u32);
            drop(probe.ask(cured, RequestBody::StaleRead { key }));
            cluster.run_until(NOTICED_WITHIN / 10, || false)?;
        }
        cluster.add_fault(lasting_fault(FaultKind::Kill, cured));
        cluster.run_until(RESTART_TIME, || false)?;
        cluster.end_faults(|_| true);
        probe.await_recovery(cluster)?;

        let partition = probe.partition;
        for to in [cured, leader].map(|node| NodeId(node as u8)) {
            let transfer =
                probe.begin(async move |client, _| Ok(client.transfer_leadership(partition, to).await?));
            finish(cluster, transfer)
                .with_context(|| format!("{to} cannot become the leader after {self}"))?;
        }
        cluster.add_fault(lasting_fault(FaultKind::Kill, other));
        cluster.run_until(RESTART_TIME, || false)?;
        let written = finish(cluster, probe.write(0, AckLevel::Quorum));
        written
            .map(drop)
            .with_context(|| format!("n{cured} and its leader make no quorum after {self}"))
    }
}

impl fmt::Display for CurableFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a restart without its {}", self.0.name().replace('-', " "))
    }
}
