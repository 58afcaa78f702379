//! Finds the nodes of a cluster from the address of one of them.

use crate::Address;
use crate::connection::backoff::Backoff;
use crate::connection::endpoint::Endpoint;
use crate::options::ClientOptions;
use crate::placement::{Layout, Nodes};
use crate::security::{Credentials, Holder};
use crate::side_by_side::first_success;
use crate::timeout::Timeout;
use crate::wire::{ClusterId, Error, UpgradeReply, UpgradeRequest};
use katakv_core::NodeId;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::time::Duration;

/// Stands for a node whose id is not known.
const UNKNOWN_NODE: NodeId = NodeId(0);

impl Nodes {
    /// Returns the nodes of a running cluster, as listed by the first node at `addresses` that answers.
    /// `cluster` is the cluster's id, if known.
    ///
    /// # Errors
    /// Fails if no node has answered within `options.timeout`.
    pub async fn find(
        addresses: &[Address],
        cluster: Option<ClusterId>,
        credentials: Option<Credentials>,
        options: ClientOptions,
    ) -> Result<Nodes, Error> {
        let (_, layout) = layout(addresses, cluster, credentials.as_ref(), options.timeout).await?;
        Ok(layout.to_nodes())
    }
}

/// Like [`Nodes::find`], but returns the cluster's id and its whole layout. Skips an address that now belongs
/// to another cluster.
pub async fn layout(
    addresses: &[Address],
    cluster: Option<ClusterId>,
    credentials: Option<&Credentials>,
    timeout: Duration,
) -> Result<(ClusterId, Layout), Error> {
    let refusals = Mutex::new(BTreeSet::new());
    // Asks at one address until it answers, all addresses have refused, or the time is up.
    let ask = |address| {
        let mut backoff = Backoff::new(timeout);
        let refusals = &refusals;
        async move {
            loop {
                let request = UpgradeRequest::Layout { later_than: None };
                let attempt = backoff.attempt(UNKNOWN_NODE);
                let why = match ask_stranger(address, cluster, credentials, request, attempt).await {
                    Ok(UpgradeReply::Layout(cluster, layout)) => {
                        return Ok(Ok((cluster, *layout)));
                    }
                    Ok(UpgradeReply::Failed(error)) => {
                        let mut refusals = refusals.lock();
                        refusals.insert(address);
                        if addresses.iter().all(|address| refusals.contains(address)) {
                            return Ok(Err(error));
                        }
                        error.to_string()
                    }
                    Ok(_) => "it sent a wrong reply".to_owned(),
                    Err(why) => why,
                };
                backoff.note_failure(UNKNOWN_NODE, attempt);
                backoff.wait().await;
                if backoff.remaining().is_none() {
                    return Err(format!("{address}: {why}"));
                }
            }
        }
    };
    let found = first_success(addresses.iter().map(ask)).await;
    found.unwrap_or_else(|failures| Err(Error::unanswered(failures.join("; "), false)))
}

/// Sends `request` to the node at `address`, whose id is not known.
pub async fn ask_stranger(
    address: &Address,
    cluster: Option<ClusterId>,
    credentials: Option<&Credentials>,
    request: UpgradeRequest,
    within: Timeout,
) -> Result<UpgradeReply, String> {
    let security = credentials.map(|credentials| (credentials.clone(), Holder::AnyNode));
    let endpoint = Endpoint::new(address.clone(), security);
    let answer = endpoint
        .ask_about_upgrades((cluster, None), request, within)
        .await;
    answer.map_err(|error| error.to_string())
}
