//! Requests that change a cluster's nodes or placement. A partition's leader makes each change, so the client
//! searches for that leader as it does for a write.

use crate::client::operations::Client;
use crate::client::routing::cluster::Cluster;
use crate::client::routing::leader_cache::LeaderSearch;
use katakv_core::NodeId;
use katakv_wire::connection::attempts::{AttemptError, Attempts};
use katakv_wire::connection::backoff::Backoff;
use katakv_wire::placement::Layout;
use katakv_wire::wire::{Error, LayoutChange, UpgradeReply, UpgradeRequest};

impl Cluster {
    /// Finds the leader and sends it `change`, without waiting for the change to commit. Returns the layout
    /// that is known after the leader's reply.
    pub async fn change_layout(&self, change: LayoutChange) -> Result<Layout, Error> {
        let partition = change.partition()?;
        let mut backoff = Backoff::new(self.options.timeout);
        let mut attempts = Attempts::default();
        let mut search = LeaderSearch::new(self.known.now().holders(partition), self.leaders.get(partition));
        while backoff.remaining().is_some() {
            search.update_replicas(self.known.now().holders(partition));
            let Some(node) = search.next() else {
                self.ask_others_for_layout(partition).await;
                backoff.wait().await;
                search.next_round();
                continue;
            };
            let request = UpgradeRequest::Change(change.clone());
            let attempt = backoff.attempt(node);
            let answer = self.ask_once(node, request, attempt).await;
            let error = match answer.and_then(|answer| self.merge_layout_reply(answer)) {
                Ok(()) => {
                    self.leaders.set(partition, Some(node));
                    return Ok(self.layout());
                }
                Err(AttemptError::Rejected(error)) => return Err(error),
                Err(error) => error,
            };
            backoff.note_failure(node, attempt);
            self.refresh_after_refusal(node, partition, &error).await;
            if let AttemptError::Refused(refusal) = &error {
                search.note_refusal(node, refusal);
            }
            attempts.record(node, error);
        }
        Err(attempts.error(false))
    }
}

impl Client {
    /// Returns the cluster's nodes and which of them hold each partition, as far as the nodes that answer
    /// know.
    ///
    /// # Errors
    /// Fails if no node answers.
    pub async fn layout(&self) -> Result<Layout, Error> {
        self.ask_about_layout(UpgradeRequest::Layout { later_than: None })
            .await
    }

    /// Lets the nodes use the version that layout changes need, as [`Client::finish_upgrade`] does. If the
    /// node `leaving` does not answer, the others go on without it.
    ///
    /// # Errors
    /// As [`Client::finish_upgrade`].
    pub async fn allow_layout_changes(&self, leaving: Option<NodeId>) -> Result<(), Error> {
        let request = leaving.map_or(UpgradeRequest::Finish, UpgradeRequest::FinishWithout);
        self.ask_about_upgrades(request).await.map(drop)
    }

    /// Asks for `change`, and returns the layout as it is now. Repeat it until the layout shows the change: a
    /// leader that is not ready for it, or that is replaced at this moment, forgets the request. The request
    /// needs the role `admin`.
    ///
    /// # Errors
    /// [`Error::Invalid`] says why the change is not possible.
    pub async fn change_layout(&self, change: LayoutChange) -> Result<Layout, Error> {
        self.ask_about_layout(UpgradeRequest::Change(change)).await
    }

    async fn ask_about_layout(&self, request: UpgradeRequest) -> Result<Layout, Error> {
        match self.ask_operators_question(request).await? {
            UpgradeReply::Layout(_, layout) => Ok(*layout),
            _ => Err(Client::unexpected_reply()),
        }
    }
}
