//! A request about upgrades to this node.

use super::client::{deny, wrong_cluster};
use super::connection::Shared;
use katakv_client::security::Holder;
use katakv_client::wire::greeting::{Release, SPOKEN};
use katakv_client::wire::{Error, NodeVersions, Role, UpgradeFrame, UpgradeRequest};
use std::sync::atomic::Ordering;

/// Executes the request, and returns the node's versions after it.
pub(super) async fn execute(
    shared: &Shared,
    holder: Option<Holder>,
    frame: UpgradeFrame,
) -> Result<NodeVersions, Error> {
    wrong_cluster(shared, frame.cluster).map_or(Ok(()), Err)?;
    match frame.request {
        UpgradeRequest::Versions => {}
        UpgradeRequest::Promise(version) => {
            deny(shared, holder, frame.token, Role::Admin).map_or(Ok(()), Err)?;
            if version > SPOKEN.newest {
                let why = format!("katakv {} speaks version {SPOKEN}, not {version}", Release::OWN);
                return Err(Error::Invalid(why));
            }
            let promised = shared.upgrade.change(move |state| state.promise(version)).await;
            promised.map_err(|error| Error::unanswered(error, true))?;
        }
        UpgradeRequest::Finish => {
            let why = "this is a node, not a router: name all nodes, or a router";
            return Err(Error::Invalid(why.to_owned()));
        }
    }
    let config = &shared.config;
    Ok(NodeVersions::own(
        config.cluster,
        config.id,
        shared.upgrade.state(),
        shared.health.ailment(),
        shared
            .health
            .ttl_keys
            .each_ref()
            .map(|count| count.load(Ordering::Relaxed)),
    ))
}
