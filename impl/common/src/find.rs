//! Finds the nodes of a cluster from the address of one of them.

use crate::Address;
use crate::connection::backoff::Backoff;
use crate::connection::endpoint::Endpoint;
use crate::connection::versions::Answer;
use crate::options::ClientOptions;
use crate::placement::Nodes;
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
        let mut backoff = Backoff::new(options.timeout);
        loop {
            let mut failures = Vec::new();
            for address in addresses {
                match ask_stranger(address, cluster, credentials.as_ref()).await {
                    Ok(Answer::Reply(_, UpgradeReply::Layout(_, layout))) => return Ok(layout.to_nodes()),
                    Ok(Answer::Reply(_, UpgradeReply::Failed(error))) => return Err(error),
                    Ok(_) => {
                        failures.push(format!("{address}: it does not know such a question. Upgrade it"))
                    }
                    Err(why) => failures.push(format!("{address}: {why}")),
                }
            }
            backoff.wait().await;
            if backoff.remaining().is_none() {
                return Err(Error::unanswered(failures.join("; "), false));
            }
        }
    }
}

/// Asks a node whose id is not known for the layout. With TLS the first attempt shows whose certificate it has, and the second
/// one checks that.
async fn ask_stranger(
    address: &Address,
    cluster: Option<ClusterId>,
    credentials: Option<&Credentials>,
) -> Result<Answer, String> {
    let ask = async |node| {
        let security = credentials.map(|credentials| (credentials.clone(), Holder::Node(node)));
        let (endpoint, request) = (
            Endpoint::new(address.clone(), security),
            UpgradeRequest::Layout { later_than: None },
        );
        let answer = endpoint
            .ask_about_upgrades((cluster, None), request, TIMEOUT)
            .await;
        answer.map_err(|error| error.to_string())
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
