//! Phases about real networks: connections that die silently, and links with little bandwidth.

use super::world::{APPLICATIONS, ConfigFile, INSPECTOR, ROUTER, ResultSlot, RunResult, SECOND, World};
use crate::cluster::process::PORT;
use crate::plan::FaultKind;
use katakv_client::client::{AckLevel, Client, ClientOptions, ClusterStatus, Error, Session, any_key_in};
use katakv_core::{Epoch, NodeId, PARTITIONS, Partition};
use katakv_machines::Fate;
use katakv_server::ops::status::partitions;
use rand::RngExt;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Within this time after new connections work, every partition must accept writes again.
const WRITES_RETURN_WITHIN: Duration = Duration::from_secs(3);
/// The balancer may back off from a node, but is done within this time.
const BALANCED_WITHIN: Duration = Duration::from_secs(100);
/// A large value takes this long over each narrow link, which is more than any election timeout.
const VALUE_TRANSFER_TIME: Duration = Duration::from_millis(1200);
/// A value has to fit into a segment of the simulated log.
const VALUE_BYTES: usize = 12 << 10;

/// The partitions in which the applications have no keys.
pub fn unused_partitions() -> impl Iterator<Item = Partition> {
    (2..PARTITIONS).map(Partition)
}

/// Sets one key of `partition`, and returns the index of that entry.
pub async fn put(client: &Client, partition: Partition, bytes: usize) -> Result<u64, Error> {
    let mut session = Session::default();
    let key = any_key_in(partition);
    let written = client.put(&mut session, key, vec![0; bytes], AckLevel::Quorum);
    Ok(written.await?.at.index.0)
}

async fn put_everywhere(clients: &[Client]) -> Result<(), Error> {
    let mut puts = JoinSet::new();
    for partition in unused_partitions() {
        for client in clients {
            let client = client.clone();
            puts.spawn(async move { put(&client, partition, 1).await.map(drop) });
        }
    }
    puts.join_all().await.into_iter().collect()
}

impl World<'_> {
    /// Returns a client of the nodes and a client of the router, both with a long timeout.
    fn both_clients(&self) -> [Client; 2] {
        self.both_clients_with(&self.file.lock())
    }

    pub(super) fn both_clients_with(&self, file: &ConfigFile) -> [Client; 2] {
        let routed = Client::with_router(self.address(ROUTER, PORT).into(), ClientOptions::default());
        [file.client(), routed].map(|client| client.with_timeout(60 * SECOND))
    }

    fn status(&mut self) -> RunResult<ClusterStatus> {
        let status = self.ask_all_nodes(async |client| client.status().await)?;
        status.map_err(|error| format!("there is no status: {error}"))
    }

    pub(super) fn leaders(&mut self) -> RunResult<Vec<Option<NodeId>>> {
        Ok(partitions(&self.status()?).map(|of| of.leader).collect())
    }

    fn epochs(&mut self) -> RunResult<Vec<Option<Epoch>>> {
        let status = self.status()?;
        let epochs = partitions(&status).map(|of| of.replicas.iter().flatten().map(|own| own.epoch).max());
        Ok(epochs.collect())
    }

    /// Waits until the balancer has nothing left to do, and returns each partition's epoch.
    fn settled_epochs(&mut self) -> RunResult<Vec<Option<Epoch>>> {
        let wanted = self.layout()?.placement().leaders().map(Some);
        let end = self.now + BALANCED_WITHIN;
        while self.plan.balance_after.is_some() && self.leaders()? != wanted {
            if self.now > end {
                return Err("the leaders are never balanced".into());
            }
            self.wait(SECOND)?;
        }
        // Wait until the partitions are idle.
        self.wait(3 * SECOND)?;
        self.epochs()
    }
}

/// A firewall forgets all connections, perhaps after it has dropped all packets for a while. Two clients write meanwhile, on
/// connections that they have opened before.
pub fn connections_die(world: &mut World<'_>) -> RunResult {
    let clients = world.both_clients();
    let cut_for = world.one_of(&[0, 0, 2, 12]) * SECOND;
    let warmed_up = ResultSlot::default();
    let report = Arc::clone(&warmed_up);
    let written = world.begin(INSPECTOR, async move {
        let (connected, ()) = tokio::join!(biased; put_everywhere(&clients), sleep(2 * SECOND));
        *report.lock() = Some(connected);
        // The fault begins during this pause.
        sleep(SECOND / 10).await;
        put_everywhere(&clients).await
    });
    let connected = world.finish(&warmed_up)?;
    connected.map_err(|error| format!("a write fails although all is well: {error}"))?;
    world.add_to_story(format!(
        "all packets are lost for {cut_for:?}, and all connections for good"
    ));
    let node = world.any_member();
    world.with_fault(FaultKind::Isolation, node, |world| {
        world.all_packets = Some(Fate::Lost);
        world.wait(cut_for)?;
        world.all_packets = None;
        world.network.forget_connections();
        let mended = world.now;
        let result = world.finish(&written)?;
        result.map_err(|error| format!("a write fails although the network is back: {error}"))?;
        match world.now - mended {
            took if took > world.with_round_trips(WRITES_RETURN_WITHIN) => {
                Err(format!("writes return {took:?} after the network"))
            }
            _ => Ok(()),
        }
    })
}

/// Every connection carries a large value in about a second. One client writes such a value, and then a small one. No leader may
/// change, and nothing may be written twice.
pub fn large_values_trickle(world: &mut World<'_>) -> RunResult {
    // The links would be too narrow for the applications.
    for machine in APPLICATIONS {
        world.hosts[machine].kill();
    }
    let client = world.both_clients()[world.rng.random_range(0..2)].clone();
    let partition = world.one_of(&Vec::from_iter(unused_partitions()));
    let before = world.settled_epochs()?;
    let bytes_per_second = (VALUE_BYTES as f64 / VALUE_TRANSFER_TIME.as_secs_f64()) as u32;
    world.add_to_story(format!(
        "each connection carries {bytes_per_second} bytes a second"
    ));
    world.all_packets = Some(Fate::Trickles { bytes_per_second });
    let entries = world.ask(async move |_| {
        let first = put(&client, partition, 1).await?;
        put(&client, partition, VALUE_BYTES).await?;
        Ok::<_, Error>(put(&client, partition, 1).await? - first)
    })?;
    world.wait(VALUE_TRANSFER_TIME)?;
    world.all_packets = None;
    let entries = entries.map_err(|error| format!("a write over a narrow link fails: {error}"))?;
    let after = world.epochs()?;
    world.start_clients();
    match () {
        () if after != before => Err(format!(
            "a large value causes elections: {before:?}, then {after:?}"
        )),
        () if entries != 2 => Err(format!("two writes over a narrow link take {entries} entries")),
        () => Ok(()),
    }
}
