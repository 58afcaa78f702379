//! Sends a request to all nodes at once.

use super::cluster::Cluster;
use katakv_core::NodeId;
use katakv_wire::connection::backoff::{Backoff, SILENCE};
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::ClusterStatus;
use tokio::task::JoinSet;
use tokio::time::Instant;

impl Cluster {
    /// Returns the status of every node that answers. If the layout seems outdated, for example because a
    /// leader has an unknown follower, this refreshes the layout and asks again.
    pub async fn cluster_status(&self) -> ClusterStatus {
        let status = self.status_of_known_nodes().await;
        let led = status.nodes.iter().flatten().flat_map(|node| &node.partitions);
        let mut followers = led.flat_map(|led| &led.followers);
        let is_stale = followers.any(|follower| usize::from(follower.node.0) >= status.nodes.len())
            || !(self.join.is_empty() || self.is_heard());
        match is_stale && Box::pin(self.refresh_layout()).await.is_ok() {
            true => self.status_of_known_nodes().await,
            false => status,
        }
    }

    async fn status_of_known_nodes(&self) -> ClusterStatus {
        let is_answered = |status: &ClusterStatus| status.nodes.iter().any(Option::is_some);
        self.repeat_until_answered(|round| self.status_of_each(round), is_answered)
            .await
    }

    /// Repeats `round`, which asks all nodes, until some node answers or the time is up.
    ///
    /// A silent node holds up a round only briefly, since the others may have answered. If none has, the name
    /// servers or the links may be slow, so each further round gets twice the time. A round that fails at
    /// once is the last, because nothing listens at the nodes' addresses.
    pub(crate) async fn repeat_until_answered<T, F: Future<Output = T>>(
        &self,
        round: impl Fn(Timeout) -> F,
        is_answered: impl Fn(&T) -> bool,
    ) -> T {
        let backoff = Backoff::new(self.options.timeout);
        let mut silence = self.silence_timeout();
        loop {
            let began = Instant::now();
            let left = backoff.remaining().unwrap_or_default();
            let answers = round(Timeout::of(left).or_silence(silence)).await;
            if is_answered(&answers) || began.elapsed() < SILENCE || backoff.remaining().is_none() {
                return answers;
            }
            silence = silence.saturating_mul(2);
        }
    }

    async fn status_of_each(&self, within: Timeout) -> ClusterStatus {
        let mut status = ClusterStatus::default();
        for (node, answer) in self
            .ask_each(|cluster, node| async move { cluster.status_within(node, within).await })
            .await
        {
            let failure = answer.as_ref().and_then(|answer| answer.as_ref().err());
            status
                .failures
                .extend(failure.map(|error| format!("{node}: {error}")));
            status.nodes.push(answer.and_then(Result::ok));
        }
        status
    }

    /// Asks all nodes at once. Returns every id in order, with `None` for a node that is removed.
    pub(crate) async fn ask_each<F>(
        &self,
        ask: impl Fn(Cluster, NodeId) -> F,
    ) -> Vec<(NodeId, Option<F::Output>)>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let layout = self.layout();
        let mut asked = JoinSet::new();
        for node in layout.placement().nodes() {
            match (!layout.is_removed(node)).then(|| ask(self.clone(), node)) {
                Some(answer) => asked.spawn(async move { (node, Some(answer.await)) }),
                None => asked.spawn(async move { (node, None) }),
            };
        }
        let mut answers = asked.join_all().await;
        answers.sort_unstable_by_key(|(node, _)| *node);
        answers
    }
}
