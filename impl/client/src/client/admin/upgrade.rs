//! Reports the nodes' versions, and finishes a rolling upgrade. [`UpgradeState`] explains the steps of an
//! upgrade.

use crate::client::operations::Client;
use crate::client::routing::cluster::Cluster;
use katakv_core::NodeId;
use katakv_wire::clock::Clock;
use katakv_wire::connection::attempts::AttemptError;
use katakv_wire::connection::backoff::{Backoff, SILENCE};
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::{ClusterVersions, Error, NodeVersions, UpgradeReply, UpgradeRequest, UpgradeStep};
use std::time::Duration;

/// How often a router asks a node for the time.
const CLOCK_READ_EVERY: Duration = Duration::from_secs(10);
/// How soon a router asks for the time again if the node has not answered.
const CLOCK_RETRY_PAUSE: Duration = Duration::from_secs(1);

impl Cluster {
    /// Answers a client's request about upgrades or the layout.
    pub async fn answer_upgrade(&self, request: UpgradeRequest) -> Result<UpgradeReply, Error> {
        let layout = match request {
            UpgradeRequest::Versions => return Ok(UpgradeReply::Cluster(self.versions().await)),
            UpgradeRequest::Finish => return self.finish_upgrade(None).await.map(UpgradeReply::Cluster),
            UpgradeRequest::FinishWithout(node) => {
                return self.finish_upgrade(Some(node)).await.map(UpgradeReply::Cluster);
            }
            UpgradeRequest::Hindrances => return Ok(UpgradeReply::Hindrances(self.hindrances().await)),
            UpgradeRequest::HealthReports => {
                return Ok(UpgradeReply::HealthReports(self.health_reports().await));
            }
            UpgradeRequest::HealthReportsWithScrubs => {
                return Ok(UpgradeReply::with_scrubs(self.health_reports().await));
            }
            UpgradeRequest::Layout { .. } => self.refresh_layout().await?,
            UpgradeRequest::Change(change) => self.change_layout(change).await?,
            UpgradeRequest::Promise(_)
            | UpgradeRequest::Use(_)
            | UpgradeRequest::SuspectsOldValues
            | UpgradeRequest::MayHoldOldValues => {
                return Err(Error::Invalid(
                    "a router cannot answer this: ask a node".to_owned(),
                ));
            }
        };
        Ok(UpgradeReply::Layout(self.identify().await?, layout.into()))
    }

    /// Asks each node for its versions.
    pub async fn versions(&self) -> ClusterVersions {
        let is_answered = |versions: &ClusterVersions| versions.nodes.iter().any(Result::is_ok);
        // Allow extra time, because the connection's greeting takes a round trip of its own.
        self.repeat_until_answered(
            |round| self.versions_of_each(round.with_wait(SILENCE)),
            is_answered,
        )
        .await
    }

    async fn versions_of_each(&self, within: Timeout) -> ClusterVersions {
        let ask = |cluster: Cluster, node| async move {
            cluster
                .ask_for_versions(node, UpgradeRequest::Versions, within)
                .await
        };
        let answers = self.ask_each(ask).await;
        let removed = answers.iter().filter(|(_, answer)| answer.is_none());
        let text = |answer: Option<Result<_, AttemptError>>| {
            answer.ok_or("it was removed")?.map_err(|why| why.to_string())
        };
        let removed = removed.map(|(node, _)| *node).collect();
        ClusterVersions::of(
            answers.into_iter().map(|(_, answer)| text(answer)).collect(),
            removed,
        )
    }

    /// Periodically asks `node` for its time, and passes each reading to `clock`. Never returns.
    pub async fn watch_clock(&self, node: NodeId, clock: &Clock) {
        let _vote = clock.vote_of(node);
        loop {
            let asked_ms = clock.steady_ms();
            let answer = self
                .ask_for_versions(
                    node,
                    UpgradeRequest::Versions,
                    self.short_timeout().with_wait(SILENCE),
                )
                .await;
            if let Ok(NodeVersions {
                unix_ms: Some(unix_ms),
                ..
            }) = answer
            {
                clock.hear(node, asked_ms, unix_ms);
            }
            // Retry sooner after a failure, because the node may be starting.
            tokio::time::sleep(answer.map_or(CLOCK_RETRY_PAUSE, |_| CLOCK_READ_EVERY)).await;
        }
    }

    /// Asks every node to promise the newest version that all nodes support, and waits until they use it. If
    /// `leaving` does not answer, the others go on without it. If that node later returns with an older
    /// program, no node talks to it.
    async fn finish_upgrade(&self, leaving: Option<NodeId>) -> Result<ClusterVersions, Error> {
        // Refresh the layout, because nodes that were added after the configuration was written must promise
        // too.
        drop(self.refresh_layout().await);
        let mut backoff = Backoff::new(self.options.timeout);
        let mut versions = self.versions().await;
        let is_silent = |node: &NodeId| {
            versions
                .asked()
                .any(|(id, answer)| id == *node && answer.is_err())
        };
        let left_out = leaving.filter(is_silent);
        versions.removed.extend(left_out);
        let nodes = Vec::from_iter(versions.asked().map(|(node, _)| node));
        let version = match versions.next_step() {
            Some(UpgradeStep::Done(_)) if versions.asked().all(|(_, node)| node.is_ok()) => {
                return Ok(versions);
            }
            Some(UpgradeStep::Operator(version)) => version,
            step => return Err(not_ready_error(&versions, step)),
        };
        let unfinished = |why: String| {
            let attempts = format!("{why}. Some nodes may no longer go back. Finish the upgrade again");
            Error::unanswered(attempts, true)
        };
        // The nodes wait for each other's promises. If a node is left out, only the operator's `Use` makes
        // the others go on without it.
        let requests = [UpgradeRequest::Promise(version)]
            .into_iter()
            .chain(left_out.map(|_| UpgradeRequest::Use(version)));
        let requests = requests.flat_map(|request| nodes.iter().map(move |node| (*node, request.clone())));
        for (number, (node, request)) in Vec::from_iter(requests).into_iter().enumerate() {
            match self
                .ask_for_versions(node, request, Timeout::of(self.options.timeout))
                .await
            {
                Ok(_) => {}
                // The first request was rejected, so no node has promised anything.
                Err(AttemptError::Rejected(error)) if number == 0 => return Err(error),
                Err(why) => return Err(unfinished(format!("{node}: {why}"))),
            }
        }
        let uses_it =
            |node: &Result<NodeVersions, _>| node.as_ref().is_ok_and(|node| node.state.active >= version);
        loop {
            versions = self.versions().await;
            let is_missing = |(id, node): &(NodeId, &_)| nodes.contains(id) && !uses_it(node);
            let Some((node, _)) = versions.asked().find(is_missing) else {
                return Ok(versions);
            };
            if backoff.remaining().is_none() {
                return Err(unfinished(format!("{node} does not use version {version} yet")));
            }
            backoff.wait().await;
        }
    }

    async fn ask_for_versions(
        &self,
        node: NodeId,
        request: UpgradeRequest,
        within: Timeout,
    ) -> Result<NodeVersions, AttemptError> {
        let found = match self.ask_once(node, request, within).await? {
            UpgradeReply::Node(found) => found,
            UpgradeReply::Failed(error) => return Err(AttemptError::Rejected(error)),
            _ => return Err(AttemptError::UnexpectedReply),
        };
        self.check_cluster(found.cluster)?;
        Ok(found)
    }
}

/// Builds the error that explains why the upgrade cannot be finished yet.
fn not_ready_error(versions: &ClusterVersions, step: Option<UpgradeStep>) -> Error {
    let silent: Vec<NodeId> = versions
        .asked()
        .filter(|(_, node)| node.is_err())
        .map(|(id, _)| id)
        .collect();
    match step {
        Some(UpgradeStep::Nodes(version, nodes)) if nodes != silent => Error::Invalid(format!(
            "version {version} waits for {}. Nothing was changed. Run the new program on every node first",
            versions.describe(&nodes)
        )),
        _ => Error::unanswered(
            format!("the upgrade waits for {}", versions.describe(&silent)),
            false,
        ),
    }
}

impl Client {
    pub(super) async fn ask_about_upgrades(&self, request: UpgradeRequest) -> Result<ClusterVersions, Error> {
        match self.ask_operators_question(request).await? {
            UpgradeReply::Cluster(versions) => Ok(versions),
            _ => Err(Client::unexpected_reply()),
        }
    }

    /// Reports which program each node runs, and which version it uses. Fails only if the router does not
    /// answer.
    pub async fn versions(&self) -> Result<ClusterVersions, Error> {
        self.ask_about_upgrades(UpgradeRequest::Versions).await
    }

    /// Ends a rolling upgrade: from now on the nodes use the newest version, and none can go back to an older
    /// program. Every node must answer, and run the new program. The call needs the role `admin`, and may be
    /// repeated.
    ///
    /// # Errors
    /// [`Error::OutcomeUnknown`] if some nodes may have promised the version: call it again. After any other
    /// error, nothing was changed.
    pub async fn finish_upgrade(&self) -> Result<ClusterVersions, Error> {
        self.ask_about_upgrades(UpgradeRequest::Finish).await
    }
}
