//! The versions of the nodes, and the end of a rolling upgrade. [`UpgradeState`] explains its steps.

use crate::client::connection::attempts::AttemptError;
use crate::client::connection::backoff::Backoff;
use crate::client::connection::versions::Answer;
use crate::client::operations::Client;
use crate::client::routing::cluster::Cluster;
use crate::clock::Clock;
use crate::wire::greeting::{FIRST, Greeting};
use crate::wire::{ClusterVersions, Error, NodeVersions, UpgradeReply, UpgradeRequest, UpgradeStep};
use katakv_core::{NodeId, UpgradeState};
use std::time::Duration;
use tokio::task::JoinSet;

/// How long a node may take to say its versions.
const VERSIONS_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a router asks a node for the time.
const CLOCK_READ_EVERY: Duration = Duration::from_secs(10);

impl Cluster {
    /// Answers a client's request about upgrades.
    #[doc(hidden)]
    pub async fn answer_upgrade(&self, request: UpgradeRequest) -> Result<ClusterVersions, Error> {
        match request {
            UpgradeRequest::Versions => Ok(self.versions().await),
            UpgradeRequest::Finish => self.finish_upgrade().await,
            UpgradeRequest::Promise(_) => Err(Error::Invalid(
                "a router cannot answer this: ask a node".to_owned(),
            )),
        }
    }

    /// What each node says of its versions.
    #[doc(hidden)]
    pub async fn versions(&self) -> ClusterVersions {
        let mut asked = JoinSet::new();
        for node in self.placement().nodes() {
            let (cluster, within) = (self.clone(), self.options.timeout.min(VERSIONS_TIMEOUT));
            asked.spawn(async move {
                (
                    node,
                    cluster.ask_node(node, UpgradeRequest::Versions, within).await,
                )
            });
        }
        let mut answers = asked.join_all().await;
        answers.sort_unstable_by_key(|(node, _)| *node);
        let nodes = answers.into_iter().map(|(_, answer)| answer);
        ClusterVersions {
            router: None,
            nodes: nodes.map(|node| node.map_err(|why| why.to_string())).collect(),
        }
    }

    /// Tells `clock` what the clock of `node` shows, for ever.
    #[doc(hidden)]
    pub async fn watch_clock(&self, node: NodeId, clock: &Clock) {
        loop {
            let asked_ms = clock.steady_ms();
            let answer = self
                .ask_node(node, UpgradeRequest::Versions, VERSIONS_TIMEOUT)
                .await;
            if let Ok(NodeVersions {
                unix_ms: Some(unix_ms),
                ..
            }) = answer
            {
                clock.hear(node, asked_ms, unix_ms);
            }
            // The node may be starting.
            tokio::time::sleep(answer.map_or(VERSIONS_TIMEOUT, |_| CLOCK_READ_EVERY)).await;
        }
    }

    /// Has every node promise the version that all speak, and waits until they use it.
    async fn finish_upgrade(&self) -> Result<ClusterVersions, Error> {
        let mut backoff = Backoff::new(self.options.timeout);
        let mut versions = self.versions().await;
        let version = match versions.next_step() {
            Some(UpgradeStep::Done(_)) if versions.nodes.iter().all(Result::is_ok) => return Ok(versions),
            Some(UpgradeStep::Operator(version)) => version,
            step => return Err(not_ready(&versions, step)),
        };
        let unfinished = |why: String| {
            let attempts = format!("{why}. Some nodes may no longer go back. Finish the upgrade again");
            Error::unanswered(attempts, true)
        };
        for node in self.placement().nodes() {
            let promise = UpgradeRequest::Promise(version);
            match self.ask_node(node, promise, self.options.timeout).await {
                Ok(_) => {}
                // No node has promised anything.
                Err(AttemptError::Rejected(error)) if node == NodeId(0) => return Err(error),
                Err(why) => return Err(unfinished(format!("{node}: {why}"))),
            }
        }
        let uses_it =
            |node: &Result<NodeVersions, _>| node.as_ref().is_ok_and(|node| node.state.active >= version);
        loop {
            versions = self.versions().await;
            let Some(node) = versions.nodes.iter().position(|node| !uses_it(node)) else {
                return Ok(versions);
            };
            if backoff.remaining().is_none() {
                return Err(unfinished(format!("n{node} does not use version {version} yet")));
            }
            backoff.wait().await;
        }
    }

    async fn ask_node(
        &self,
        node: NodeId,
        request: UpgradeRequest,
        within: Duration,
    ) -> Result<NodeVersions, AttemptError> {
        let endpoint = self.endpoint(node)?;
        let answer = endpoint.ask_about_upgrades((self.id(), self.token(endpoint)), request, within);
        let found = match answer.await.map_err(AttemptError::Failed)? {
            Answer::Reply(_, UpgradeReply::Node(found)) => found,
            Answer::Reply(_, UpgradeReply::Failed(error)) => return Err(AttemptError::Rejected(error)),
            // If it answers what 0.1.0 can be asked, it was not about to end.
            Answer::Silence if request == UpgradeRequest::Versions => {
                let status = self.status(node).await?;
                NodeVersions {
                    cluster: status.cluster,
                    node: status.node,
                    program: Greeting::SILENT,
                    state: UpgradeState::at(FIRST),
                    ailment: None,
                    unix_ms: None,
                    ttl_keys: None,
                }
            }
            Answer::Silence | Answer::Reply(..) => return Err(AttemptError::UnexpectedReply),
        };
        self.check_cluster(found.cluster)?;
        if found.node != node {
            let why = format!("this is {}: the addresses are out of order", found.node);
            return Err(AttemptError::Rejected(Error::Invalid(why)));
        }
        Ok(found)
    }
}

/// Why no node is asked for a promise.
fn not_ready(versions: &ClusterVersions, step: Option<UpgradeStep>) -> Error {
    let nodes = (0..).map(NodeId).zip(&versions.nodes);
    let silent: Vec<NodeId> = nodes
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
    /// Which program each node runs, and which version it uses. It fails only if the router does not answer, or runs
    /// 0.1.0.
    pub async fn versions(&self) -> Result<ClusterVersions, Error> {
        self.ask_about_upgrades(UpgradeRequest::Versions).await
    }

    /// Ends a rolling upgrade: from now on the nodes use the newest version, and none can go back to an older program.
    /// Every node must answer, and run the new program. It needs the role `admin`, and may be repeated.
    ///
    /// # Errors
    /// [`Error::OutcomeUnknown`] if some nodes may have promised the version: call it again. After any other error,
    /// nothing was changed.
    pub async fn finish_upgrade(&self) -> Result<ClusterVersions, Error> {
        self.ask_about_upgrades(UpgradeRequest::Finish).await
    }
}
