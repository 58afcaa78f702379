//! What each node says of itself.

use crate::client::operations::Client;
use crate::client::routing::cluster::Cluster;
use katakv_common::connection::backoff::SILENCE;
use katakv_common::connection::versions::Answer;
use katakv_common::placement::IDS_MAX;
use katakv_common::wire::{
    ClientReply, ClientRequest, ClusterStatus, Error, Hindrances, UpgradeReply, UpgradeRequest,
};

impl Client {
    /// The status of each node that answers. It fails only if the router does not answer.
    pub async fn status(&self) -> Result<ClusterStatus, Error> {
        match self.send(None, ClientRequest::Status).await? {
            ClientReply::ClusterStatus(status) if status.nodes.len() <= IDS_MAX => Ok(status),
            _ => Err(Client::unexpected_reply()),
        }
    }
}

impl Cluster {
    /// Of each node that answers, and knows the question.
    pub(super) async fn hindrances(&self) -> Vec<Hindrances> {
        let within = self.short_timeout().with_wait(SILENCE);
        let ask = |cluster: Cluster, node| async move {
            match cluster.ask_once(node, UpgradeRequest::Hindrances, within).await {
                Ok(Answer::Reply(_, UpgradeReply::Hindrances(own))) => own,
                _ => Vec::new(),
            }
        };
        let answers = self.ask_each(ask).await.into_iter();
        answers.filter_map(|(_, answer)| answer).flatten().collect()
    }
}

impl Client {
    /// What keeps replicas from counting, as far as the programs of the router and the nodes can say.
    #[doc(hidden)]
    pub async fn hindrances(&self) -> Vec<Hindrances> {
        match self.ask_operators_question(UpgradeRequest::Hindrances).await {
            Ok(UpgradeReply::Hindrances(all)) => all,
            _ => Vec::new(),
        }
    }
}
