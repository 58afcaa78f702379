//! Counts how often each bound was reached. The counts appear in the metrics and in the log.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

/// A bound that connections can reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    /// The connection slots, of all addresses or of one.
    Connections,
    /// The slots for the HTTP connections of operators' tools.
    HttpConnections,
    /// The memory for requests that have arrived in part.
    IncompleteRequests,
    /// The memory for replies that clients have not read.
    UnreadReplies,
    /// The requests in flight.
    Requests,
    /// The free space on the disk.
    DiskSpace,
    /// The memory for changes that wait for the storage engine.
    Memtable,
}

impl Bound {
    const ALL: [Bound; 7] = [
        Bound::Connections,
        Bound::HttpConnections,
        Bound::IncompleteRequests,
        Bound::UnreadReplies,
        Bound::Requests,
        Bound::DiskSpace,
        Bound::Memtable,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Bound::Connections => "connections",
            Bound::HttpConnections => "http_connections",
            Bound::IncompleteRequests => "incomplete_requests",
            Bound::UnreadReplies => "unread_replies",
            Bound::Requests => "requests",
            Bound::DiskSpace => "disk_space",
            Bound::Memtable => "memtable",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct BoundLabel {
    bound: &'static str,
}

/// One counter for each bound. Clones share the counters.
#[derive(Clone, Debug, Default)]
pub struct BoundCounters(Family<BoundLabel, Counter>);

impl BoundCounters {
    /// Counts that `bound` was reached. Logs only the 1st, 2nd, 4th, 8th, ... time, so that an attacker
    /// cannot fill the log.
    pub fn reached(&self, bound: Bound) {
        let bound = bound.name();
        let times = self.0.get_or_create(&BoundLabel { bound }).inc() + 1;
        if times.is_power_of_two() {
            tracing::warn!(bound, times, "a bound was reached");
        }
    }

    /// How often each bound was reached.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let count = |bound: &'static str| (bound, self.0.get_or_create(&BoundLabel { bound }).get());
        Bound::ALL.map(Bound::name).into_iter().map(count)
    }

    /// Adds the counters to the metrics, each with 0.
    pub fn register(&self, registry: &mut Registry) {
        for bound in Bound::ALL.map(Bound::name) {
            drop(self.0.get_or_create(&BoundLabel { bound }));
        }
        registry.register(
            "bound_reached",
            "How often a bound was reached: a request was refused, or a connection made room for another",
            self.0.clone(),
        );
    }
}

/// Encodes `registry` as the text that Prometheus scrapes.
pub fn metrics_text(registry: &Registry) -> String {
    let mut text = String::new();
    encode(&mut text, registry).expect("writing to a string does not fail");
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scrape_shows_every_bound_also_those_that_were_never_reached() {
        let counters = BoundCounters::default();
        counters.reached(Bound::Requests);
        let mut registry = Registry::with_prefix("katakv");
        counters.register(&mut registry);
        let text = metrics_text(&registry);
        for bound in Bound::ALL {
            let times = u8::from(bound.name() == Bound::Requests.name());
            let line = format!("katakv_bound_reached_total{{bound=\"{}\"}} {times}", bound.name());
            assert!(
                text.lines().any(|other| other == line),
                "{line} is not in\n{text}"
            );
        }
    }
}
