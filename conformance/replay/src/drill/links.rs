//! Checks how fast the cluster recovers from a network cut that is long, or of which neither side is
//! notified.
//!
//! The cluster is idle, so no full queue reveals a dead connection. And a long cut lets the backoff between
//! attempts to connect grow to its limit.

use super::{SECOND_VARIANT_SEVERITY, lasting_fault};
use anyhow::bail;
use katakv_client::client::{Client, ClientOptions, Session, any_key_in};
use katakv_core::{AckLevel, Partition, REPLICAS};
use katakv_simulation::cluster::Cluster;
use katakv_simulation::outage::probe::{Probe, finish};
use katakv_simulation::plan::{Fault, FaultKind};
use std::fmt;
use std::time::Duration;
use tokio::time::timeout;

const LONG_CUT_TIME: Duration = Duration::from_secs(40);
/// Within this time after the cut, each partition must have a write on all its replicas.
const RECOVERED_WITHIN: Duration = Duration::from_secs(5);
/// How long one attempt at those writes may take.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Clone, Copy)]
pub(super) enum Cut {
    ForgottenConnections,
    ForgottenConnectionsOfLeader,
    LongIsolation,
    LongPartition,
    LongAbsence,
}

impl Cut {
    pub(super) const ALL: [Cut; 5] = [
        Cut::ForgottenConnections,
        Cut::ForgottenConnectionsOfLeader,
        Cut::LongIsolation,
        Cut::LongPartition,
        Cut::LongAbsence,
    ];

    /// Runs the drill. The first of `replicas` is the leader.
    pub(super) fn run(
        self,
        cluster: &mut Cluster<'_>,
        probe: &mut Probe,
        replicas: [usize; REPLICAS],
    ) -> anyhow::Result<()> {
        let [leader, follower, _] = replicas;
        let faults = match self {
            Cut::ForgottenConnections => vec![Fault {
                severity: SECOND_VARIANT_SEVERITY,
                ..lasting_fault(FaultKind::DeadConnections, leader)
            }],
            Cut::ForgottenConnectionsOfLeader => vec![lasting_fault(FaultKind::DeadConnections, leader)],
            Cut::LongIsolation => vec![lasting_fault(FaultKind::Isolation, leader)],
            Cut::LongPartition => {
                Vec::from([leader, follower].map(|it| lasting_fault(FaultKind::CutFromPeers, it)))
            }
            Cut::LongAbsence => vec![lasting_fault(FaultKind::Kill, follower)],
        };
        faults.into_iter().for_each(|fault| cluster.add_fault(fault));
        if !matches!(
            self,
            Cut::ForgottenConnections | Cut::ForgottenConnectionsOfLeader
        ) {
            cluster.run_until(LONG_CUT_TIME, || false)?;
            cluster.end_faults(|_| true);
        }
        let ended = cluster.now;
        loop {
            cluster.run_until(ATTEMPT_TIMEOUT / 5, || false)?;
            let began = cluster.now;
            let Some(partition) = first_unwritable_partition(cluster, probe)? else {
                return Ok(());
            };
            if began >= ended + RECOVERED_WITHIN {
                let seconds = (began - ended).as_secs_f64();
                bail!("{partition} still takes no write at level all, {seconds:.1} s after {self}");
            }
        }
    }
}

/// Returns the first partition in which a write at level `all` fails. Uses a new client, whose connections
/// the cut has not broken.
fn first_unwritable_partition(cluster: &mut Cluster<'_>, probe: &Probe) -> anyhow::Result<Option<Partition>> {
    let nodes = cluster.nodes.clone();
    let writes = probe.begin(async move |_, _| {
        let client = Client::with_nodes(nodes, ClientOptions::default());
        for partition in Partition::all() {
            let session = &mut Session::default();
            let put = client.put(session, any_key_in(partition), "", AckLevel::All);
            if !timeout(ATTEMPT_TIMEOUT, put)
                .await
                .is_ok_and(|written| written.is_ok())
            {
                return Ok(Some(partition));
            }
        }
        Ok(None)
    });
    finish(cluster, writes)
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Cut::ForgottenConnections => "a firewall has forgotten all connections",
            Cut::ForgottenConnectionsOfLeader => "a firewall has forgotten the connections of a leader",
            Cut::LongIsolation => "a long isolation of a leader",
            Cut::LongPartition => "a long cut between all nodes",
            Cut::LongAbsence => "a long absence of a follower",
        })
    }
}
