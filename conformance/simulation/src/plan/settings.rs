//! The settings in which the servers of one run differ from those of another.

use super::Seed;
use katakv_machines::Network;
use katakv_node::config::ScrubSettings;
use katakv_node::config::Timing;
use katakv_server::server::RedisSettings;
use std::time::Duration;

/// The widest range of election timeouts. With a narrow one, a second timeout cannot hide in the first.
const ELECTION_RANGE_MAX: Duration = Duration::from_secs(2);

#[derive(Clone, Debug)]
pub struct Settings {
    /// The factor by which the longest election timeout exceeds its default. The heartbeats stay as they are.
    pub timeouts: u32,
    /// Whether the nodes run with `--record`. Only then can their steps be validated, and only otherwise can a replica halt.
    pub records: bool,
    pub scrub: ScrubSettings,
    /// Whether the nodes serve their probes and metrics.
    pub has_http: bool,
    pub redis: RedisSettings,
    /// For how long bytes may stay unacknowledged before their connection ends.
    pub tcp_timeout: Duration,
}

impl Settings {
    /// Settings under which the nodes do as little as possible beside the protocol, and record it.
    pub(super) fn recording() -> Settings {
        Settings {
            timeouts: 1,
            records: true,
            scrub: ScrubSettings {
                rate_bytes: 0,
                ..ScrubSettings::default()
            },
            has_http: false,
            redis: RedisSettings::default(),
            tcp_timeout: Network::SHORT_TIMEOUT,
        }
    }

    /// Settings as in production, except that the scrub is frequent enough for its passes to fit into a run.
    pub fn shipped() -> Settings {
        Settings {
            records: false,
            scrub: ScrubSettings {
                interval_ms: 2000,
                ..ScrubSettings::default()
            },
            has_http: true,
            ..Settings::recording()
        }
    }

    /// Returns the settings of a seed. Of the seeds that have only lasting faults, half run the scrub. All
    /// seeds record, because their steps are validated.
    pub(super) fn of(seed: &Seed) -> Settings {
        match seed.numbers() {
            [number] if seed.is_lasting() && number / 4 % 2 == 1 => Settings {
                records: true,
                ..Settings::shipped()
            },
            _ => Settings::recording(),
        }
    }

    pub fn timing(&self) -> Timing {
        let default = Timing::default();
        let election_max = default.election_max * self.timeouts;
        Timing {
            election_min: (default.election_min * self.timeouts)
                .max(election_max.saturating_sub(ELECTION_RANGE_MAX)),
            election_max,
            ..default
        }
    }

    /// How much longer than by default the longest election timeout is.
    pub(crate) fn timeout_extension(&self) -> Duration {
        self.timing().election_max - Timing::default().election_max
    }

    /// How much longer than by default an election may take, if its first vote is split.
    pub(crate) fn election_delay(&self) -> Duration {
        2 * self.timeout_extension()
    }
}
