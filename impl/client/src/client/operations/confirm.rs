//! Finds out which acknowledged writes of a session are lost.

use super::Client;
use super::keys::any_key_in;
use katakv_core::{LostRange, Partition, Reply, RequestBody};
use katakv_wire::session::Session;
use katakv_wire::wire::Error;
use tokio::task::JoinSet;

impl Client {
    /// Waits until the fate of every write in the session is decided, and returns the lost ones.
    ///
    /// An empty list means that all of them are committed: no failover can lose them any more. Without this
    /// call, a client learns of a loss only when it uses the partition again. So call it before the program
    /// ends, or before you report a write at level `leader` as done.
    ///
    /// A lost range stays in the session, and operations in its partition fail with [`Error::Lost`], until
    /// [`Session::forget`] is called with it.
    ///
    /// # Errors
    /// [`Error::Unavailable`] if the fate of a write was not decided in time. The session is as it was: call
    /// again.
    pub async fn confirm(&self, session: &mut Session) -> Result<Vec<(Partition, LostRange)>, Error> {
        let history = session.history();
        // Read all partitions concurrently, so that the reads share one deadline.
        let mut reads = JoinSet::new();
        for (partition, seen) in session.positions() {
            let client = self.clone();
            // A replica answers a session read only if `seen` is committed. The key does not matter.
            let key = any_key_in(partition);
            let body = RequestBody::Read { key, seen };
            reads.spawn(async move { (partition, seen, client.request(history, partition, &body).await) });
        }
        let mut confirmed = session.clone();
        let mut lost = Vec::new();
        for (partition, seen, response) in reads.join_all().await {
            let response = response?;
            confirmed.bind_cluster(response.history())?;
            match response.reply {
                Reply::Lost(range) => lost.push((partition, range)),
                _ if session.in_doubt(partition) == Some(seen) => confirmed.resolve_in_doubt(partition),
                _ => {}
            }
        }
        lost.sort();
        *session = confirmed;
        Ok(lost)
    }
}
