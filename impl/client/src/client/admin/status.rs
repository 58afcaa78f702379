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

impl Cluster {
    /// What each node answers. An older program may close the connection instead.
    async fn answers_to(
        &self,
        question: UpgradeRequest,
    ) -> impl Iterator<Item = (NodeId, Result<Answer, AttemptError>)> {
        let within = self.short_timeout().with_wait(SILENCE);
        let ask = |cluster: Cluster, node| {
            let question = question.clone();
            async move { cluster.ask_once(node, question, within).await }
        };
        let answers = self.ask_each(ask).await.into_iter();
        answers.filter_map(|(node, answer)| Some((node, answer?)))
    }

    pub(super) async fn hindrances(&self) -> Vec<Hindrances> {
        let answers = self.answers_to(UpgradeRequest::Hindrances).await;
        let own = |(_, answer)| match answer {
            Ok(Answer::Reply(_, UpgradeReply::Hindrances(own))) => own,
            _ => Vec::new(),
        };
        answers.flat_map(own).collect()
    }

    /// Who cannot take over, as far as the programs of the nodes can say.
    #[doc(hidden)]
    pub async fn outlooks(&self) -> Vec<Outlook> {
        let answers = self.answers_to(UpgradeRequest::Outlooks).await;
        let own = |(node, answer)| match answer {
            Ok(Answer::Reply(_, UpgradeReply::Outlooks(own))) => own,
            Ok(Answer::Silence) | Err(AttemptError::Failed(CallError::Broken { .. })) => Vec::new(),
            _ => vec![Outlook::of_silent(node)],
        };
        answers.flat_map(own).collect()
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
        match self.ask_operators_question(UpgradeRequest::Outlooks).await {
            Ok(UpgradeReply::Outlooks(all)) => all,
            _ => Vec::new(),
        }
    }
}
