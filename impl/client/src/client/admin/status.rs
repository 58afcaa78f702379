//! What each node says of itself.

use crate::client::operations::Client;
use crate::client::routing::cluster::Cluster;
use katakv_common::connection::attempts::AttemptError;
use katakv_common::connection::backoff::SILENCE;
use katakv_common::connection::calls::CallError;
use katakv_common::connection::versions::Answer;
use katakv_common::placement::IDS_MAX;
use katakv_common::wire::{
    ClientReply, ClientRequest, ClusterStatus, Error, Hindrances, Outlook, UpgradeReply, UpgradeRequest,
};
use katakv_core::NodeId;

impl Client {
    /// The status of each node that answers. It fails only if the router does not answer.
    pub async fn status(&self) -> Result<ClusterStatus, Error> {
        match self.send(None, ClientRequest::Status).await? {
            ClientReply::ClusterStatus(status) if status.nodes.len() <= IDS_MAX => Ok(status),
            _ => Err(Client::unexpected_reply()),
        }
    }
}

/// The questions about outlooks, newest first. An older program closes the connection if it does not know one.
const OUTLOOKS: [UpgradeRequest; 2] = [UpgradeRequest::OutlooksWithScrubs, UpgradeRequest::Outlooks];

impl Cluster {
    async fn answer_of(&self, node: NodeId, question: UpgradeRequest) -> Result<Answer, AttemptError> {
        self.ask_once(node, question, self.short_timeout().with_wait(SILENCE))
            .await
    }

    pub(super) async fn hindrances(&self) -> Vec<Hindrances> {
        let ask =
            |cluster: Cluster, node| async move { cluster.answer_of(node, UpgradeRequest::Hindrances).await };
        let own = |(_, answer)| match answer {
            Some(Ok(Answer::Reply(_, UpgradeReply::Hindrances(own)))) => own,
            _ => Vec::new(),
        };
        self.ask_each(ask).await.into_iter().flat_map(own).collect()
    }

    /// Who cannot take over, as far as the programs of the nodes can say.
    #[doc(hidden)]
    pub async fn outlooks(&self) -> Vec<Outlook> {
        let answers = self.ask_each(Cluster::outlook_of).await.into_iter();
        answers.filter_map(|(_, own)| own).flatten().collect()
    }

    /// Whether `node` says that it has damage which no read notices. `None` if it does not answer.
    #[doc(hidden)]
    pub async fn suspects_old_values(&self, node: NodeId) -> Option<bool> {
        match self.answer_of(node, UpgradeRequest::SuspectsOldValues).await {
            Ok(Answer::Reply(_, UpgradeReply::SuspectsOldValues(suspects))) => Some(suspects),
            _ => None,
        }
    }

    async fn outlook_of(self, node: NodeId) -> Vec<Outlook> {
        for question in OUTLOOKS {
            let own = match self.answer_of(node, question).await {
                Ok(Answer::Reply(_, reply)) => reply.into_outlooks(),
                Ok(Answer::Silence) | Err(AttemptError::Failed(CallError::Broken { .. })) => continue,
                _ => None,
            };
            return own.unwrap_or_else(|| vec![Outlook::of_silent(node)]);
        }
        Vec::new()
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

    /// Who cannot take over, as far as the programs of the router and the nodes can say.
    #[doc(hidden)]
    pub async fn outlooks(&self) -> Vec<Outlook> {
        for question in OUTLOOKS {
            if let Ok(reply) = self.ask_operators_question(question).await {
                return reply.into_outlooks().unwrap_or_default();
            }
        }
        Vec::new()
    }
}
