//! Finds the nodes of a cluster from the address of one of them.

use crate::Address;
use crate::connection::backoff::Backoff;
use crate::connection::endpoint::Endpoint;
use crate::connection::versions::Answer;
use crate::options::ClientOptions;
use crate::placement::{Layout, Nodes};
use crate::security::{Credentials, Holder};
use crate::wire::{ClusterId, Error, UpgradeReply, UpgradeRequest};
use katakv_core::NodeId;
use std::time::Duration;

/// How long one address may take to answer.
const TIMEOUT: Duration = Duration::from_secs(1);

impl Nodes {
    /// The nodes of a running cluster, from the first of its nodes at `addresses` that answers. `cluster` is its id, if known.
    ///
    /// # Errors
    /// None has answered within `options.timeout`.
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

/// As [`Nodes::find`], with all that the node has said. An address that has gone to another cluster is passed over.
pub async fn layout(
    addresses: &[Address],
    cluster: Option<ClusterId>,
    credentials: Option<&Credentials>,
    timeout: Duration,
) -> Result<(ClusterId, Layout), Error> {
    let mut backoff = Backoff::new(timeout);
    loop {
        let (mut failures, mut refusals) = (Vec::new(), 0);
        for address in addresses {
            let why = match ask_stranger(
                address,
                cluster,
                credentials,
                UpgradeRequest::Layout { later_than: None },
            )
            .await
            {
                Ok(Answer::Reply(_, UpgradeReply::Layout(cluster, layout))) => return Ok((cluster, *layout)),
                Ok(Answer::Reply(_, UpgradeReply::Failed(error))) => {
                    refusals += 1;
                    if refusals == addresses.len() {
                        return Err(error);
                    }
                    error.to_string()
                }
                Ok(_) => "it does not know such a question. Upgrade it".to_owned(),
                Err(why) => why,
            };
            failures.push(format!("{address}: {why}"));
        }
        backoff.wait().await;
        if backoff.remaining().is_none() {
            return Err(Error::unanswered(failures.join("; "), false));
        }
    }
}

/// Asks a node whose id is not known. With TLS the first attempt shows whose certificate it has, and the second one checks that.
pub async fn ask_stranger(
    address: &Address,
    cluster: Option<ClusterId>,
    credentials: Option<&Credentials>,
    request: UpgradeRequest,
) -> Result<Answer, String> {
    let ask = |node| {
        let security = credentials.map(|credentials| (credentials.clone(), Holder::Node(node)));
        let (endpoint, request) = (Endpoint::new(address.clone(), security), request.clone());
        async move {
            let answer = endpoint
                .ask_about_upgrades((cluster, None), request, TIMEOUT)
                .await;
            answer.map_err(|error| error.to_string())
        }
    };
    match ask(NodeId(0)).await {
        Err(why) => match (1..u8::MAX)
            .map(NodeId)
            .find(|node| why.contains(&Holder::Node(*node).to_string()))
        {
            Some(node) => ask(node).await,
            None => Err(why),
        },
        answer => answer,
    }
}
