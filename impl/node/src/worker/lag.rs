//! Tracks how far replicas lag: a worker's own, and the followers of those that lead. The core's `takeover`
//! decides what follows from a lag.

use super::Worker;
use crate::bounds;
use crate::driver::committed_bytes_after;
use crate::health::PeerHealth;
use katakv_core::{Epoch, Index, Log, Message, NodeId, Partition, Timer};
use katakv_listener::handle::ConnectionHandle;
use katakv_policy::takeover::{Follower, Lag, TransferBlocker};
use std::collections::BTreeMap;
use std::time::Duration;

const REPLICA_LAG_MAX_MS: u64 = bounds::REPLICA_LAG_MAX.as_millis() as u64;

/// The lags in one partition.
#[derive(Debug, Default)]
pub(super) struct Lags {
    own: Lag,
    /// Whether the replica has kept up with a leader at some time since its last outage.
    has_caught_up: bool,
    /// The id of the connection on which a leader was last heard.
    connection: Option<u64>,
    /// Until this time, messages on `connection` may have been sent before an outage. Their old commit index
    /// would make the replica look up to date.
    stale_until_ms: u64,
    /// The followers' lags in `epoch`, if the replica leads that epoch.
    followers: BTreeMap<NodeId, Lag>,
    epoch: Epoch,
}

impl Lags {
    /// Records an outage. As after a restart, the replica counts as behind until it has caught up again.
    fn note_outage(&mut self) {
        self.own = Lag::default();
        self.has_caught_up = false;
    }
}

impl Worker {
    /// Measures the lag of the replica of `partition`, which is about to get `message`.
    ///
    /// Lag alone does not fail the readiness probe, or a high load would take all followers out of service.
    /// After a start or an *outage*, however, the probe fails until the replica has caught up. This function
    /// detects three kinds of outage.
    pub(super) fn note_own_lag(
        &mut self,
        partition: Partition,
        from: NodeId,
        message: &Message,
        connection: &ConnectionHandle,
    ) {
        let node = self.driver.node(partition);
        let lags = &mut self.lags[usize::from(partition.0)];
        // An outage: the replica has heard from no leader for longer than an election takes.
        if node.leader().is_none() && !self.leaders.had_leader_recently(partition) {
            lags.note_outage();
            lags.stale_until_ms = self.health.clock.steady_ms() + REPLICA_LAG_MAX_MS;
        }
        let Message::Append { epoch, commit, .. } = *message else {
            return;
        };
        if connection.is_closed() {
            return;
        }
        if lags.connection.replace(connection.id) != Some(connection.id) {
            lags.stale_until_ms = 0;
            // An outage: the leader has reconnected, and has committed entries that this replica lacks. For a
            // process that was paused, this is the only sign of its outage.
            if commit > node.log().last().index {
                lags.note_outage();
            }
        }
        let applied = node.applied().index;
        let now_ms = self.health.clock.steady_ms();
        lags.own.note(commit, applied, now_ms, REPLICA_LAG_MAX_MS);
        if !lags.own.is_late(applied, now_ms) {
            // A deposed leader, or one whose barrier is not committed, may know far less than is committed.
            let is_current = !node.checks_rollback() && [node.epoch(), node.applied().epoch] == [epoch; 2];
            lags.has_caught_up |= is_current && now_ms >= lags.stale_until_ms;
        } else if self.health.fault().is_some() || self.health.of(from) == PeerHealth::Silent {
            // An outage: the replica hears its leader, but lags because its disk is unhealthy or its
            // acknowledgements are lost.
            lags.has_caught_up = false;
        }
    }

    /// Whether the replica may lack what was committed long ago.
    pub(super) fn is_late(&self, partition: Partition) -> bool {
        let node = self.driver.node(partition);
        let lag = self.lags[usize::from(partition.0)].own;
        !node.serving() && lag.is_late(node.applied().index, self.health.clock.steady_ms())
    }

    /// Whether the replica has caught up since its start or its last outage. Stays `true` if the replica
    /// later lags only because of high load.
    pub(super) fn has_caught_up(&self, partition: Partition) -> bool {
        self.lags[usize::from(partition.0)].has_caught_up || self.driver.node(partition).serving()
    }

    /// Measures the followers' lags. A leader calls this with each heartbeat, and before it checks them.
    pub(super) fn note_lags_of_followers(&mut self, partition: Partition) {
        let node = self.driver.node(partition);
        if !node.serving() {
            return;
        }
        let within = self.write_pause_max(partition);
        let now_ms = self.health.clock.steady_ms();
        let lags = &mut self.lags[usize::from(partition.0)];
        lags.has_caught_up = true;
        if std::mem::replace(&mut lags.epoch, node.epoch()) != node.epoch() {
            lags.followers.clear();
        }
        for (peer, progress) in node.followers() {
            let lag = lags.followers.entry(peer).or_default();
            lag.note(node.commit(), progress.matched, now_ms, within.as_millis() as u64);
        }
    }

    /// For how long writes may wait for a follower that takes over. The core waits as long for the target of a
    /// transfer if it counts every heartbeat. On slow disks and links that time grows.
    pub(super) fn write_pause_max(&self, partition: Partition) -> Duration {
        let node = self.driver.node(partition);
        let heartbeat = self
            .timers
            .timing()
            .heartbeat
            .max(self.health.timer_duration_min(node, Timer::Heartbeat));
        heartbeat.saturating_mul(node.config().limits.transfer_heartbeats.saturating_add(1))
    }

    /// The leader's reasons not to transfer `partition` to the replica at `peer`, the worst first.
    fn blockers_of_replica(
        &self,
        partition: Partition,
        peer: NodeId,
    ) -> impl Iterator<Item = TransferBlocker> + use<> {
        let node = self.driver.node(partition);
        let progress = node.progress_of(peer).filter(|_| node.members().counts(peer));
        let matched = progress.map_or(Index::ZERO, |progress| progress.matched);
        let lag = self.lags[usize::from(partition.0)].followers.get(&peer);
        let follower = Follower {
            progress,
            bytes_behind: committed_bytes_after(node, matched),
            is_late: lag.is_some_and(|lag| lag.is_late(matched, self.health.clock.steady_ms())),
        };
        follower.blockers()
    }

    /// All that keeps `peer` from leading `partition` in place of this node, the worst first.
    pub(super) fn blockers(&self, partition: Partition, peer: NodeId) -> Vec<TransferBlocker> {
        let of_replica = self.blockers_of_replica(partition, peer);
        let mut blockers = Vec::from_iter(of_replica.chain(self.health.blocker(peer)));
        blockers.sort();
        blockers
    }

    /// If the replica serves: each follower that cannot take over, whatever its links are like.
    pub(super) fn unfit_followers(&mut self, partition: Partition) -> Option<Vec<(NodeId, TransferBlocker)>> {
        self.note_lags_of_followers(partition);
        let node = self.driver.node(partition);
        let check = |peer| Some((peer, self.blockers_of_replica(partition, peer).next()?));
        node.serving().then(|| node.peers().filter_map(check).collect())
    }
}
