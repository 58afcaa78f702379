//! Collects the status and health reports of the nodes.

use crate::client::operations::Client;
use crate::client::routing::cluster::Cluster;
use katakv_core::NodeId;
use katakv_wire::connection::attempts::AttemptError;
use katakv_wire::connection::backoff::SILENCE;
use katakv_wire::placement::IDS_MAX;
use katakv_wire::wire::{
    ClientReply, ClientRequest, ClusterStatus, Error, HealthReport, Hindrances, UpgradeReply, UpgradeRequest,
};

impl Client {
    /// Returns the status of each node that answers. Fails only if the router does not answer.
    pub async fn status(&self) -> Result<ClusterStatus, Error> {
        match self.send(None, ClientRequest::Status).await? {
            ClientReply::ClusterStatus(status) if status.nodes.len() <= IDS_MAX => Ok(status),
            _ => Err(Client::unexpected_reply()),
        }
    }
}

impl Cluster {
    async fn ask_admin_question(
        &self,
        node: NodeId,
        question: UpgradeRequest,
    ) -> Result<UpgradeReply, AttemptError> {
        self.ask_once(node, question, self.short_timeout().with_wait(SILENCE))
            .await
    }

    pub(super) async fn hindrances(&self) -> Vec<Hindrances> {
        let ask = |cluster: Cluster, node| async move {
            cluster.ask_admin_question(node, UpgradeRequest::Hindrances).await
        };
        let own = |(_, answer)| match answer {
            Some(Ok(UpgradeReply::Hindrances(own))) => own,
            _ => Vec::new(),
        };
        self.ask_each(ask).await.into_iter().flat_map(own).collect()
    }

    /// Collects each node's report on which replicas cannot take over.
    pub async fn health_reports(&self) -> Vec<HealthReport> {
        let answers = self.ask_each(Cluster::health_report_of).await.into_iter();
        answers.filter_map(|(_, own)| own).flatten().collect()
    }

    /// Whether `node` refuses to serve, because it has damage that no read notices. `None` if it does not answer.
    pub async fn suspects_old_values(&self, node: NodeId) -> Option<bool> {
        match self
            .ask_admin_question(node, UpgradeRequest::SuspectsOldValues)
            .await
        {
            Ok(UpgradeReply::SuspectsOldValues(suspects)) => Some(suspects),
            _ => None,
        }
    }

    /// Whether `node` has damage that no read notices, even if it still serves. `None` if it does not answer.
    pub async fn may_hold_old_values(&self, node: NodeId) -> Option<bool> {
        match self
            .ask_admin_question(node, UpgradeRequest::MayHoldOldValues)
            .await
        {
            Ok(UpgradeReply::SuspectsOldValues(may_hold)) => Some(may_hold),
            // A node of 0.9.0 knows only `SuspectsOldValues`, and answers yes to it even while it serves.
            _ => self.suspects_old_values(node).await,
        }
    }

    async fn health_report_of(self, node: NodeId) -> Vec<HealthReport> {
        let answer = self
            .ask_admin_question(node, UpgradeRequest::HealthReportsWithScrubs)
            .await;
        let own = answer.ok().and_then(UpgradeReply::into_health_reports);
        own.unwrap_or_else(|| vec![HealthReport::of_silent(node)])
    }
}

impl Client {
    /// Returns each node's report on what keeps its replicas from counting. The list is empty if the router
    /// does not answer.
    pub async fn hindrances(&self) -> Vec<Hindrances> {
        match self.ask_operators_question(UpgradeRequest::Hindrances).await {
            Ok(UpgradeReply::Hindrances(all)) => all,
            _ => Vec::new(),
        }
    }

    /// Returns each node's report on which replicas cannot take over. The list is empty if the router does
    /// not answer.
    pub async fn health_reports(&self) -> Vec<HealthReport> {
        let answer = self
            .ask_operators_question(UpgradeRequest::HealthReportsWithScrubs)
            .await;
        answer
            .ok()
            .and_then(UpgradeReply::into_health_reports)
            .unwrap_or_default()
    }
}
