//! How long the timers of the protocol run.

use std::time::Duration;

/// How long the timers of a replica run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// How often a leader sends at least a heartbeat.
    pub heartbeat: Duration,
    /// A follower that hears no leader campaigns after a random time between `election_min` and
    /// `election_max`. It should be several heartbeats long, or a single lost one could start an election.
    pub election_min: Duration,
    /// See `election_min`. The wider the range, the fewer elections have two candidates.
    pub election_max: Duration,
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            heartbeat: Duration::from_millis(50),
            election_min: Duration::from_millis(200),
            election_max: Duration::from_millis(400),
        }
    }
}
