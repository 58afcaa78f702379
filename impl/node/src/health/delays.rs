//! Measures how long a replica's timers must run on slow disks and links.

use super::Health;
use katakv_core::{Node, Timer};
use katakv_policy::delays::Delays;
use std::time::Duration;
use tokio::time::Instant;

/// The delay, in microseconds, at which the node warns of a slow quorum.
const SLOW_QUORUM_US: u64 = 100_000;
pub(super) const SLOW_WARNING_INTERVAL: Duration = Duration::from_secs(60);

impl Health {
    /// How long the timer of `replica` has to run at least, with the disks and links that its members have now.
    pub(crate) fn timer_duration_min<L, S>(&self, replica: &Node<L, S>, timer: Timer) -> Duration {
        let sync = self
            .stopwatches
            .get()
            .map_or(0, |[log, _]| log.latest().as_micros() as u64);
        let quorum = Delays::of_quorum(replica.members(), |member| {
            if member == replica.id() {
                return Some(Delays { sync, round_trip: 0 });
            }
            let peer = self.peers.get(member)?;
            let round_trip = peer.link.lock().round_trips.latest_ms().saturating_mul(1000);
            Some(Delays::of_peer(peer.last_answer()?.vitals.log, round_trip, sync))
        });
        self.warn_if_slow(quorum);
        Duration::from_micros(match timer {
            Timer::Heartbeat => quorum.of_heartbeat(),
            Timer::Election => {
                let place = replica.members().all().position(|member| member == replica.id());
                quorum.of_election(replica.awaits_votes().then_some(sync), place.unwrap_or_default())
            }
        })
    }

    /// Whether the message that `timer` waits for may be queued behind large ones on a slow link. A follower waits for its
    /// leader's heartbeat, and a leader for any follower's answer. `since` is when the wait began. A link counts only if it
    /// has worked on a backlog less than `within` ago.
    pub(crate) fn waits_for_link<L, S>(
        &self,
        replica: &Node<L, S>,
        timer: Timer,
        since: Instant,
        within: Duration,
    ) -> bool {
        match timer {
            Timer::Heartbeat => {
                let mut followers = replica
                    .members()
                    .all()
                    .filter_map(|member| self.peers.get(member));
                followers.any(|follower| follower.link.lock().is_busy(within))
            }
            Timer::Election => {
                let leader = replica.leader().and_then(|leader| self.peers.get(leader));
                leader.is_some_and(|leader| leader.link.lock().may_hold_heartbeat(since, within))
            }
        }
    }

    fn warn_if_slow(&self, Delays { sync, round_trip }: Delays) {
        let cause = match (sync, round_trip) {
            (SLOW_QUORUM_US.., _) => "disks",
            (_, SLOW_QUORUM_US..) => "links",
            _ => return,
        };
        let mut warned = self.warned.lock();
        if warned.is_none_or(|warned| warned.elapsed() >= SLOW_WARNING_INTERVAL) {
            *warned = Some(Instant::now());
            let [sync, round_trip] = [sync, round_trip].map(Duration::from_micros);
            tracing::warn!(
                ?sync,
                ?round_trip,
                "the {cause} of a majority are slow: writes and elections take longer"
            );
        }
    }
}
