//! Keeps ZooKeeper's entries current.
//!
//! If ZooKeeper has lost an entry, a publisher with outdated knowledge may write an old leader there, until
//! one that knows better replaces it. An entry stays while its partition has no leader.

use crate::Said;
use crate::elections::Leaders;
use anyhow::Context;
use katakv_client::client::Cluster;
use katakv_core::{Elected, PARTITIONS, Partition};
use katakv_wire::wire::ClusterId;
use serde_json::{Value, json};
use std::cmp::Ordering;
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use zookeeper_client::{Acls, Client, CreateMode, Error};

/// How often the entries are compared although nothing has changed: ZooKeeper may have lost them.
const COMPARED_EVERY: Duration = Duration::from_secs(1);
/// After this a new session begins. An emptied server never answers an old one, which has seen more than it has.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct Registry {
    pub(crate) servers: String,
    pub(crate) root: String,
    /// Epochs say nothing across clusters, so each has entries of its own.
    pub(crate) cluster: ClusterId,
    /// It knows the addresses.
    pub(crate) nodes: Cluster,
}

impl Registry {
    pub(crate) async fn keep_current(&self, mut leaders: watch::Receiver<Leaders>) -> Infallible {
        let mut said = Said::default();
        loop {
            let Err(error) = self.session(&mut leaders, &mut said).await;
            said.say(format_args!(
                "ZooKeeper at {}: {error:#}. Trying again",
                self.servers
            ));
            sleep(COMPARED_EVERY).await;
        }
    }

    async fn session(
        &self,
        leaders: &mut watch::Receiver<Leaders>,
        said: &mut Said,
    ) -> anyhow::Result<Infallible> {
        let client = timeout(ANSWER_TIMEOUT, Client::connect(&self.servers))
            .await
            .context("no answer")??;
        let folder = format!("{}/{}", self.root, self.cluster);
        let mut fenced: [Said; PARTITIONS as usize] = Default::default();
        loop {
            let known = *leaders.borrow_and_update();
            for (partition, known) in Partition::all().zip(known) {
                let Some(elected) = known.elected() else { continue };
                let published =
                    timeout(ANSWER_TIMEOUT, self.publish(&client, &folder, partition, elected)).await;
                let (Elected { leader, epoch }, path) = (elected, format!("{folder}/{partition}"));
                match published.context("no answer")?.with_context(|| path.clone())? {
                    Ordering::Less => said.say(format_args!("{path}: {leader} leads in {epoch}")),
                    Ordering::Equal => {}
                    Ordering::Greater => fenced[usize::from(partition.0)].say(format_args!(
                        "{path} is not written: it has a later epoch than {epoch}, in which {leader} leads. Another publisher may be \
                         ahead. If the entry is of an earlier cluster with the same id, delete it"
                    )),
                }
            }
            let _ = timeout(COMPARED_EVERY, leaders.changed()).await;
        }
    }

    /// Writes the entry, unless it has this epoch or a later one. Returns how the epoch that it had compares with this one.
    async fn publish(
        &self,
        client: &Client,
        folder: &str,
        partition: Partition,
        elected: Elected,
    ) -> Result<Ordering, Error> {
        let (Elected { epoch, leader }, path) = (elected, format!("{folder}/{partition}"));
        let address = self.nodes.address_of(leader).map(|address| address.to_string());
        let entry = json!({"address": address, "epoch": epoch.0, "leader": leader.0}).to_string();
        let epoch_of = |entry: &[u8]| {
            serde_json::from_slice::<Value>(entry)
                .ok()?
                .get("epoch")?
                .as_u64()
        };
        let lasting = CreateMode::Persistent.with_acls(Acls::anyone_all());
        loop {
            let written = match client.get_data(&path).await {
                Ok((found, _)) if epoch_of(&found) >= Some(epoch.0) => {
                    return Ok(epoch_of(&found).cmp(&Some(epoch.0)));
                }
                Ok((_, read)) => client
                    .set_data(&path, entry.as_bytes(), Some(read.version))
                    .await
                    .map(drop),
                Err(Error::NoNode) => {
                    // To make a folder takes rights on its parent, even if it is there.
                    if client.check_stat(folder).await?.is_none() {
                        client.mkdir(folder, &lasting).await?;
                    }
                    client.create(&path, entry.as_bytes(), &lasting).await.map(drop)
                }
                Err(error) => return Err(error),
            };
            // Otherwise somebody has changed it since it was read, perhaps to a later epoch.
            if !matches!(
                written,
                Err(Error::BadVersion | Error::NodeExists | Error::NoNode)
            ) {
                return written.map(|()| Ordering::Less);
            }
        }
    }
}
