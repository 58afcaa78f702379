//! Detects a session position that this cluster has never had, as in a token from before the cluster was recreated.
//!
//! A replica takes such a position for one that it has yet to receive, so the read would wait until its timeout. Only
//! the leader can tell the difference.

use super::cluster::Cluster;
use katakv_core::{AckLevel, Bytes, EntryId, NodeId, Partition, Reply, RequestBody};
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::{Cause, Error, Wait};
use std::future::pending;
use std::time::Duration;
use tokio::time::sleep;

/// How long a read waits before the leader is asked about its position. Most reads are answered sooner, and
/// so cost the leader nothing.
const POSITION_CHECK_DELAY: Duration = Duration::from_millis(50);

impl Cluster {
    /// Returns an error once the leader has shown that no client was ever given the position `seen`, and
    /// otherwise never returns. The caller races this against a read that needs `seen`. `key` returns any key
    /// of the partition.
    pub(crate) async fn fail_if_never_written(
        &self,
        partition: Partition,
        seen: EntryId,
        key: fn(Partition) -> Bytes,
    ) -> Error {
        sleep(POSITION_CHECK_DELAY).await;
        if Box::pin(self.is_never_written(partition, seen, key(partition))).await != Some(true) {
            pending::<()>().await;
        }
        Error::unanswered("it names an entry that this cluster has never written", false)
            .caused_by(Some(Cause::NeverWritten))
    }

    /// Asks the leader whether this cluster has never written the entry `seen`. Returns `None` if the leader
    /// does not answer.
    pub(crate) async fn is_never_written(
        &self,
        partition: Partition,
        seen: EntryId,
        key: Bytes,
    ) -> Option<bool> {
        let read = RequestBody::LinearizableRead { key };
        let (leader, committed) = self.read_leader_position(partition, &read).await?;
        // A leader answers no client before it has committed an entry of its epoch, and this read would include that entry.
        if seen.epoch > committed.epoch {
            return Some(true);
        }
        if seen <= committed {
            return Some(false);
        }
        // A write at level `leader` need not be committed yet, but it is on the disk of its epoch's leader.
        let question = RequestBody::AwaitLevel {
            at: seen,
            level: AckLevel::Leader,
        };
        let answer = self.ask(
            leader,
            partition,
            &question,
            Wait::NONE,
            Timeout::of(self.options.timeout),
        );
        if !matches!(answer.await.ok()?.reply, Reply::NotYet { copies: 0, .. }) {
            return Some(false);
        }
        // If the node has answered as the leader of a later epoch, it may have truncated the entry.
        let (_, committed) = self.read_leader_position(partition, &read).await?;
        Some(committed.epoch == seen.epoch)
    }

    /// Sends the linearizable `read`, and returns the leader and the position at which it has answered.
    async fn read_leader_position(
        &self,
        partition: Partition,
        read: &RequestBody,
    ) -> Option<(NodeId, EntryId)> {
        let response = self.ask_leader(partition, read, 0).await.ok()?;
        match response.reply {
            Reply::Value { at, .. } => Some((response.node, at)),
            _ => None,
        }
    }
}
