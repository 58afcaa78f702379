//! What each node says of itself.

use crate::client::operations::Client;
use crate::placement::IDS_MAX;
use crate::wire::{ClientReply, ClientRequest, ClusterStatus, Error};

impl Client {
    /// The status of each node that answers. It fails only if the router does not answer.
    pub async fn status(&self) -> Result<ClusterStatus, Error> {
        match self.send(None, ClientRequest::Status).await? {
            ClientReply::ClusterStatus(status) if status.nodes.len() <= IDS_MAX => Ok(status),
            _ => Err(Client::unexpected_reply()),
        }
    }
}
