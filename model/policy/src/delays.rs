//! Timeouts that adapt to slow disks and links.
//!
//! A vote and an acknowledgement wait for a sync. If that takes longer than the timeouts, each candidate
//! gives up before its votes arrive, and each transfer times out before its target is ready. So the timeouts
//! grow with what the *fastest quorum* needs. One slow replica of three changes nothing. Heartbeats wait for
//! no disk, so a dead leader is noticed as soon as on fast disks.
//!
//! Safety depends on none of this: a timer may fire at any moment, or never.

use crate::health::WriteTimes;
use katakv_core::{Members, NodeId};
use std::cmp::Reverse;

/// The cap on the duration of a sync or a round trip, in microseconds, so that no timeout is endless.
const DELAY_MAX_US: u64 = 5_000_000;

/// How long the disk and the network delay the answers of a replica, or of a quorum. All times are in
/// microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Delays {
    /// How long a sync of the log takes.
    pub sync: u64,
    /// How long a message and its answer take.
    pub round_trip: u64,
}

impl Delays {
    /// The delays of a peer that reports these write times of its `log`. The peer's longest sync may be a
    /// single outlier. So that sync counts only up to the peer's typical slow sync, or up to this node's
    /// `own_sync` if that is longer. A sync that is still running counts in full.
    pub fn of_peer(log: WriteTimes, round_trip: u64, own_sync: u64) -> Delays {
        let typical_us = log.typical_us.map_or(log.longest_us, |(_, slow)| slow);
        let sync = log.waiting_us.max(log.longest_us.min(typical_us.max(own_sync)));
        Delays { sync, round_trip }
    }

    /// The delays of the fastest quorum. `of` returns `None` for a member that does not answer. If no quorum
    /// answers, the delays are zero, because waiting longer would not help.
    pub fn of_quorum(members: Members, of: impl Fn(NodeId) -> Option<Delays>) -> Delays {
        let quorum = |part: fn(Delays) -> u64| {
            let slowest = members.quorum(|member| of(member).map(part).map(Reverse));
            slowest.unwrap_or_default().0.min(DELAY_MAX_US)
        };
        Delays {
            sync: quorum(|delays| delays.sync),
            round_trip: quorum(|delays| delays.round_trip),
        }
    }

    /// The shortest time between two heartbeats that count towards the timeouts of check-quorum and of a
    /// leadership transfer.
    pub fn of_heartbeat(self) -> u64 {
        self.sync.max(self.round_trip)
    }

    /// The shortest election timeout of a replica. `own_sync` is the duration of its latest sync if it
    /// [awaits votes](katakv_core::Node::awaits_votes), and otherwise `None`. An election takes up to four syncs: the
    /// candidate syncs its vote, then the voter does, and each may first wait for a sync that is already
    /// running.
    ///
    /// The timeouts are staggered by the replica's `place` among the members: each place adds three quarters
    /// of the time of an election. In that time, the vote request of the member before it arrives. Random
    /// timeouts of this length would split the vote in most rounds.
    pub fn of_election(self, own_sync: Option<u64>, place: usize) -> u64 {
        let sync = own_sync.map(|own| own.min(DELAY_MAX_US).max(self.sync));
        (sync.unwrap_or_default() * 4 + self.round_trip * 2) * (4 + 3 * place as u64) / 4
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1000;

    #[test]
    fn timeouts_follow_the_fastest_quorum_that_answers() {
        // Syncs of the three, where 0 is no answer. Then: a heartbeat, an election with a leader, and one of a candidate.
        for (syncs, expected) in [
            ([1, 900, 3], [10, 20, 420]),
            ([1, 900, 0], [900, 20, 3620]),
            ([900, 0, 0], [0, 0, 400]),
            ([9000; 3], [5000, 20, 20_020]),
        ] {
            let quorum = Delays::of_quorum(Members::new([0, 1, 2].map(NodeId)), |member| {
                let (sync, round_trip) = (MS * syncs[usize::from(member.0)], MS * 10);
                (sync > 0).then_some(Delays { sync, round_trip })
            });
            let found = [
                quorum.of_heartbeat(),
                quorum.of_election(None, 0),
                quorum.of_election(Some(MS * 100), 0),
            ];
            assert_eq!(found, expected.map(|ms| MS * ms), "{syncs:?}");
        }
    }

    #[test]
    fn members_campaign_one_after_the_other() {
        let quorum = Delays {
            sync: 0,
            round_trip: 200,
        };
        assert_eq!(
            [0, 1, 2].map(|place| quorum.of_election(None, place)),
            [400, 700, 1000]
        );
    }

    #[test]
    fn a_peers_long_sync_counts_while_it_lasts_or_others_are_slow_too() {
        for (waiting_us, typical_us, own, expected) in [
            (0, Some((1000, 2000)), 1, 2),
            (7000, Some((1000, 2000)), 1, 7),
            (0, Some((1000, 2000)), 20, 9),
            (0, None, 1, 9),
        ] {
            let log = WriteTimes {
                waiting_us,
                longest_us: 9000,
                typical_us,
            };
            assert_eq!(Delays::of_peer(log, MS, MS * own).sync, MS * expected);
        }
    }
}
