//! Finds the last entry of a leader's log, with requests that any node forwards.

use super::Client;
use super::keys::any_key_in;
use katakv_core::{AckLevel, Correct, EntryId, Partition, Reply, RequestBody};
use katakv_policy::connection::ConnectionRules;
use katakv_wire::session::Session;
use katakv_wire::wire::Error;
use std::time::Duration;

/// The timeout of each further request once the leader has been found, if that leader is nearby.
const NEARBY_LEADER_TIMEOUT: Duration = Duration::from_secs(2);

impl Client {
    /// Returns an entry of the leader's log that is no older than any write which this leader has
    /// acknowledged, at any level.
    ///
    /// The client's timeout bounds only the search for the leader. The questions that follow take several
    /// round trips, however long those are.
    pub async fn log_end(&self, partition: Partition) -> Result<EntryId, Error> {
        let mut finder = self.clone();
        'leader: loop {
            let committed = finder
                .get_newest(&mut Session::default(), any_key_in(partition))
                .await?;
            finder = self.with_timeout(self.time_for_question(NEARBY_LEADER_TIMEOUT));
            let client = finder.waiting_at_most(Duration::ZERO);
            let mut search = Correct.log_end(committed.at);
            while let Some(at) = search.question() {
                let level = AckLevel::Leader;
                let response = client
                    .request(None, partition, &RequestBody::AwaitLevel { at, level })
                    .await?;
                if response.node != committed.node || matches!(response.reply, Reply::Lost(_)) {
                    continue 'leader;
                }
                search.answer(at, !matches!(response.reply, Reply::NotYet { copies: 0, .. }));
            }
            return Ok(search.held);
        }
    }
}
