//! Changes of a cluster's nodes and placement. The leader of a partition makes each, so it is found as for a write.

use crate::client::operations::Client;
use crate::client::routing::cluster::Cluster;
use crate::client::routing::leader_cache::LeaderSearch;
use katakv_core::NodeId;
use katakv_wire::connection::attempts::{AttemptError, Attempts};
use katakv_wire::connection::backoff::Backoff;
use katakv_wire::placement::Layout;
use katakv_wire::wire::{Error, LayoutChange, UpgradeReply, UpgradeRequest};

impl Cluster {
    /// Asks the leader once for `change`, and returns the layout that is known then.
    pub async fn change_layout(&self, change: LayoutChange) -> Result<Layout, Error> {
        let partition = change.partition()?;
        let (mut backoff, mut attempts) = (Backoff::new(self.options.timeout), Attempts::default());
        let mut search = LeaderSearch::new(self.known.now().holders(partition), self.leaders.get(partition));
        while backoff.remaining().is_some() {
            search.update_replicas(self.known.now().holders(partition));
            let Some(node) = search.next() else {
                self.look_elsewhere(partition).await;
                backoff.wait().await;
                search.next_round();
                continue;
            };
            let (request, attempt) = (UpgradeRequest::Change(change.clone()), backoff.attempt(node));
            let answer = self.ask_once(node, request, attempt).await;
            let error = match answer.and_then(|answer| self.take_layout(answer)) {
                Ok(()) => {
                    self.leaders.set(partition, Some(node));
                    return Ok(self.layout());
                }
                Err(AttemptError::Rejected(error)) => return Err(error),
                Err(error) => error,
            };
            backoff.note_failure(node, attempt);
            self.follow_refusal(node, partition, &error).await;
            if let AttemptError::Refused(refusal) = &error {
                search.follow(node, refusal);
            }
            attempts.record(node, error);
        }
        Err(attempts.error(false))
    }
}

impl Client {
    /// The nodes of the cluster, and which of them hold each partition, as far as the nodes that answer know.
    ///
    /// # Errors
    /// No node has answered.
    pub async fn layout(&self) -> Result<Layout, Error> {
        self.ask_about_layout(UpgradeRequest::Layout { later_than: None })
            .await
    }

    /// Lets the nodes use the version that changes of the layout need, as [`Client::finish_upgrade`] does. It does not wait for
    /// `leaving`, if that node does not answer.
    ///
    /// # Errors
    /// As [`Client::finish_upgrade`].
    pub async fn allow_layout_changes(&self, leaving: Option<NodeId>) -> Result<(), Error> {
        let request = leaving.map_or(UpgradeRequest::Finish, UpgradeRequest::FinishWithout);
        self.ask_about_upgrades(request).await.map(drop)
    }

    /// Asks for `change`, and returns the layout as it is now. Repeat it until the layout shows the change: a leader that is not
    /// ready for it, or that is replaced at this moment, forgets the request. It needs the role `admin`.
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
