//! Merges sessions of any epochs. [`Merge`] decides, and this file does the IO.

use super::keys::any_key_in;
use super::{Client, Route};
use katakv_core::session::Merge;
use katakv_core::{LostRange, Partition};
use katakv_wire::session::Session;
use katakv_wire::wire::Error;

impl Client {
    /// Adds to `session` what `other` has seen. Unlike [`Session::merge`], this works for any number of epochs: if
    /// the positions of a partition do not fit into one token, a replica says which of them are committed.
    ///
    /// If either session has lost a write, the next read of that partition fails with [`Error::Lost`]. A token has
    /// room for only one such loss of an earlier epoch. Any further ones are returned here, and never again.
    ///
    /// # Errors
    /// [`Error::WrongCluster`] if a session is of another cluster, and [`Error::Unavailable`] if no replica
    /// answered in time. After an error, `session` is unchanged.
    pub async fn merge(
        &self,
        session: &mut Session,
        other: &Session,
    ) -> Result<Vec<(Partition, LostRange)>, Error> {
        let mut merged = other.clone();
        if let Some(history) = session.history() {
            merged.bind_cluster(history)?;
        }
        self.check_cluster(&merged).await?;
        let mut lost = Vec::new();
        for partition in Partition::all() {
            let mut merge = Merge::new(&session.token(partition), &other.token(partition));
            let (token, left_out) = loop {
                if let Some(result) = merge.result() {
                    break result;
                }
                let body = merge.request(any_key_in(partition));
                merge.receive(&self.request(merged.history(), partition, &body).await?.reply);
            };
            *merged.token_mut(partition) = token;
            lost.extend(left_out.into_iter().map(|range| (partition, range)));
        }
        *session = merged;
        Ok(lost)
    }

    /// Fails if `session` belongs to another cluster. The check sends a request, unless the client already
    /// knows its cluster's id and bootstrap.
    pub async fn check_cluster(&self, session: &Session) -> Result<(), Error> {
        let Some(history) = session.history() else {
            return Ok(());
        };
        let knows_id = match &self.route {
            Route::Nodes(nodes) => nodes.expect(Some(history.cluster)).await.map(|()| true)?,
            Route::Router(router) => router.cluster == Some(history.cluster),
        };
        if knows_id && self.knows_bootstrap_of(history) {
            return Ok(());
        }
        let partition = session
            .positions()
            .next()
            .map_or(Partition(0), |(partition, _)| partition);
        Box::pin(self.check_history(history, partition)).await
    }
}
