//! The outage's own client. It runs on the second application's machine, and has keys of its own in one partition.

use crate::cluster::Cluster;
use crate::cluster::process::{describe_replica_status, describe_reply};
use crate::workload::key_in;
use anyhow::{Context, bail, ensure};
use katakv_client::client::{self, Client, ClientOptions, Session};
use katakv_core::limits::{SCAN_BYTES_MAX, SCAN_KEYS_MAX};
use katakv_core::{
    AckLevel, Bytes, EntryId, NodeId, Op, Partition, REPLICAS, Reply, RequestBody, Scan, Transaction,
    Versioned,
};
use katakv_machines::STEP;
use katakv_model_process::text::joined;
use katakv_platform::tcp::BoxFuture;
use katakv_wire::wire::{ClientReply, ClientRequest, Wait};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Within this time after a fault, every replica must count again. A snapshot transfer may have to time out first.
pub(super) const RECOVERY_MAX: Duration = Duration::from_secs(45);
/// These keys are written once, so no later write hides their loss. They give a snapshot many pages.
const COLD_KEYS: u32 = 40;
/// Each write adds a key, which is deleted for good this many writes later. These keys are on a snapshot's
/// first pages.
const SHORT_LIVED_KEYS: u32 = 4;

type Job = Box<dyn FnOnce(Client, client::Cluster) -> BoxFuture<'static, ()> + Send>;
pub type Pending<T> = oneshot::Receiver<anyhow::Result<T>>;

pub struct Probe {
    pub partition: Partition,
    jobs: mpsc::UnboundedSender<Job>,
    writes: u32,
    /// The entry that has added each brief key, by its number, if that write was acknowledged.
    added: Arc<Mutex<BTreeMap<u32, EntryId>>>,
}

/// Runs the cluster until a job of the probe has ended.
pub fn finish<T>(cluster: &mut Cluster<'_>, mut pending: Pending<T>) -> anyhow::Result<T> {
    cluster.run_until(RECOVERY_MAX, || !pending.is_empty())?;
    pending.try_recv().context("a request outlasts its timeout")?
}

impl Probe {
    /// Starts the probe's process, which ends when the probe is dropped.
    pub fn start(cluster: &mut Cluster<'_>, partition: Partition) -> Probe {
        let (jobs, mut queue) = mpsc::unbounded_channel::<Job>();
        let nodes = cluster.nodes.clone();
        let main = async move {
            let client = Client::with_nodes(nodes.clone(), ClientOptions::default());
            let nodes = client::Cluster::new(nodes, ClientOptions::default());
            while let Some(job) = queue.recv().await {
                tokio::spawn(job(client.clone(), nodes.clone()));
            }
            Ok(())
        };
        cluster.hosts[cluster.plan.nodes + 2].start(Box::pin(main), None);
        Probe {
            partition,
            jobs,
            writes: 0,
            added: Arc::default(),
        }
    }

    pub fn begin<T: Send + 'static, F: Future<Output = anyhow::Result<T>> + Send + 'static>(
        &self,
        job: impl FnOnce(Client, client::Cluster) -> F + Send + 'static,
    ) -> Pending<T> {
        let (result, pending) = oneshot::channel();
        // If the process has panicked, the cluster reports that.
        let _ = self.jobs.send(Box::new(|client, nodes| {
            Box::pin(async move { drop(result.send(job(client, nodes).await)) })
        }));
        pending
    }

    pub fn key(&self, name: &str, number: u32) -> Bytes {
        key_in(self.partition, &format!("{name}{number}")).into()
    }

    /// Begins a write of about `bytes` bytes, which grows the log but not the partition. Its result is the
    /// leader's number.
    pub fn write(&mut self, bytes: usize, level: AckLevel) -> Pending<usize> {
        let put = |key, bytes| Op::Put {
            key,
            value: format!("{:<bytes$}", self.writes).into(),
        };
        let [new, key] = [SHORT_LIVED_KEYS, 0].map(|ahead| self.key("brief", self.writes + ahead));
        let mut ops = vec![put(self.key("hot", 0), bytes), put(new, 0), Op::Delete { key }];
        if self.writes == 0 {
            ops.extend((0..COLD_KEYS).map(|number| put(self.key("cold", number), 0)));
        }
        let added = Arc::clone(&self.added);
        let number = self.writes + SHORT_LIVED_KEYS;
        self.writes += 1;
        let conditions = Vec::new();
        self.begin(move |client, _| async move {
            let session = &mut Session::default();
            let written = client
                .transact(session, Transaction { conditions, ops }, level)
                .await;
            let written = written.with_context(|| format!("a write at level {level} must succeed"))?;
            added.lock().insert(number, written.at);
            Ok(written.node.0.into())
        })
    }

    /// Waits until every replica has recovered, and compares the partition's replicas. Returns their nodes,
    /// the leader first.
    pub fn await_recovery(&mut self, cluster: &mut Cluster<'_>) -> anyhow::Result<[usize; REPLICAS]> {
        let deadline = cluster.now + RECOVERY_MAX + cluster.plan.settings.election_delay();
        let replicas = loop {
            cluster.run_until(5 * STEP, || false)?;
            match self.replicas(cluster) {
                Ok(replicas) => break replicas,
                Err(error) if cluster.now > deadline => {
                    return Err(error.context("the cluster does not recover"));
                }
                Err(_) => {}
            }
        };
        finish(cluster, self.write(0, AckLevel::All))?;
        self.compare_replicas(cluster, replicas)?;
        Ok(replicas)
    }

    /// Returns the nodes of the probe's partition, the leader first. Fails unless each partition has a
    /// leader, and three replicas that count.
    fn replicas(&self, cluster: &mut Cluster<'_>) -> anyhow::Result<[usize; REPLICAS]> {
        let status = finish(
            cluster,
            self.begin(async |_, nodes| Ok(nodes.cluster_status().await)),
        )?;
        ensure!(status.failures.is_empty(), "{}", status.failures.join("; "));
        let mut own = [0; REPLICAS];
        for partition in Partition::all() {
            let mut all = Vec::from_iter(status.nodes.iter().flatten().filter_map(|node| {
                let replica = node.partitions.iter().find(|it| it.partition == partition)?;
                Some((node.node, replica))
            }));
            all.sort_by_key(|(_, it)| !it.serving);
            let agree = all
                .iter()
                .all(|(_, it)| it.counts() && it.leader == Some(all[0].0));
            ensure!(
                all.len() == REPLICAS && all[0].1.serving && agree,
                "{partition} is not whole: {}",
                joined(
                    all.iter().map(|(node, it)| describe_replica_status(*node, it)),
                    "; "
                )
            );
            if partition == self.partition {
                own = std::array::from_fn(|replica| all[replica].0.0.into());
            }
        }
        Ok(own)
    }

    /// Reads all keys from each replica. They must agree, and the validator compares their replies with the model's.
    fn compare_replicas(&self, cluster: &mut Cluster<'_>, replicas: [usize; REPLICAS]) -> anyhow::Result<()> {
        let seen = EntryId::ZERO;
        let scan = Scan {
            prefix: Bytes::default(),
            after: None,
            keys_max: SCAN_KEYS_MAX,
            bytes_max: SCAN_BYTES_MAX,
        };
        // Also read one key, because a scan bypasses the read cache.
        let key = self.key("hot", 0);
        let reads = [RequestBody::Read { key, seen }, RequestBody::Scan { scan, seen }].into_iter();
        let reads =
            Vec::from_iter(reads.flat_map(|read| replicas.map(|node| (node, self.ask(node, read.clone())))));
        let mut pages = Vec::new();
        for (node, pending) in reads {
            if let Reply::Page { page, at } = finish(cluster, pending)? {
                pages.push((node, at, page.items));
            }
        }
        let cold = key_in(self.partition, "cold");
        for (one, at, items) in &pages {
            for (number, added) in self.added.lock().range(self.writes..) {
                let key = self.key("brief", *number);
                let version = items.iter().find(|it| it.0 == key).map(|it| it.1.version);
                ensure!(
                    added > at || version == Some(*added),
                    "n{one} lacks {key} as of {at}, although its write was acknowledged at {added}"
                );
            }
            for (other, other_at, others) in &pages {
                // An item has existed from its version up to the state of its page. A cold key also exists in
                // every later state.
                let mut due = items.iter().filter(|(key, found)| {
                    found.version <= *other_at && (other_at <= at || key.starts_with(cold.as_bytes()))
                });
                if let Some((key, found)) = due.find(|item| !others.contains(item)) {
                    let actual = others.iter().find(|it| it.0 == *key).map(|it| &it.1);
                    let words = |Versioned { version, value, .. }: &Versioned| {
                        let beginning = Bytes::from(&value[..value.len().min(20)]);
                        format!(
                            "the version {version} with {} bytes from “{beginning}”",
                            value.len()
                        )
                    };
                    bail!(
                        "n{other} has {} for {key} as of {other_at}, but n{one} has {}",
                        actual.map_or("no value".to_owned(), words),
                        words(found)
                    );
                }
            }
        }
        Ok(())
    }

    pub fn ask(&self, node: usize, body: RequestBody) -> Pending<Reply> {
        let request = ClientRequest::Partition {
            partition: self.partition,
            body,
            wait: Wait::NONE,
        };
        self.begin(move |_, nodes| async move {
            match nodes.call(NodeId(node as u8), request).await {
                Ok(ClientReply::Partition(response)) => Ok(response.reply),
                Ok(other) => bail!("n{node} answers a read with {}", describe_reply(&other)),
                Err(error) => bail!("n{node} answers no read: {error}"),
            }
        })
    }
}
