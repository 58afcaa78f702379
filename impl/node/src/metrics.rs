//! The metrics of a node, and the few of a router, in the format that Prometheus scrapes.
//!
//! Workers and the WAL thread feed the histograms. The gauges show the state of the partitions at the time of
//! a scrape.

use super::bootstrap_state::BootstrapState;
use super::worker_progress::WorkerProgress;
use katakv_core::Partition;
use katakv_listener::capacity::counters::{BoundCounters, metrics_text};
use katakv_policy::health::HealthFault;
use katakv_wire::security::Credentials;
use katakv_wire::wire::{PartitionStatus, ScrubReport};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};
use std::sync::atomic::AtomicU64;
use std::time::Duration;

/// The kinds of requests that have metrics of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum RequestKind {
    Write,
    Read,
    LinearizableRead,
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct KindLabel {
    kind: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PartitionLabel {
    partition: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct HealthFaultLabel {
    ailment: &'static str,
}

/// Name, help and value of a gauge.
type PartitionGauge = (&'static str, &'static str, fn(&PartitionStatus) -> u64);

/// The gauges of each partition.
const GAUGES: [PartitionGauge; 7] = [
    ("epoch", "The replica's epoch", |status| status.epoch.0),
    (
        "serving",
        "1 if this node leads the partition and serves",
        |status| status.serving.into(),
    ),
    (
        "voter",
        "1 if this replica votes and acknowledges; 0 while it is rebuilt, or has just restarted",
        |status| status.counts().into(),
    ),
    ("last_index", "The last index in the log", |status| {
        status.last.index.0
    }),
    ("durable_index", "The last index that is synced here", |status| {
        status.durable.0
    }),
    ("commit_index", "The last index known to be committed", |status| {
        status.commit.0
    }),
    ("applied_index", "The last index applied", |status| {
        status.applied.index.0
    }),
];

/// The metrics of a node.
pub struct Metrics {
    /// How often each bound was reached.
    pub bounds: BoundCounters,
    /// Whether the workers make progress.
    pub progress: WorkerProgress,
    /// How many more nodes of the cluster may fail. Set for each scrape.
    pub failure_tolerance: Gauge,
    /// When the node's certificate expires. Set for each scrape.
    pub certificate_expiry: CertificateExpiry,
    pub(crate) scrub_bytes: Counter,
    pub(crate) scrub_passes: Counter,
    scrub_damaged_files: Gauge,
    scrub_pass_age: Gauge<f64, AtomicU64>,
    registry: Registry,
    sync: Histogram,
    requests: Family<KindLabel, Histogram, fn() -> Histogram>,
    read_wait: Histogram,
    no_leader: Histogram,
    sick: Family<HealthFaultLabel, Gauge>,
    clock_error: Gauge<f64, AtomicU64>,
    other_history: Gauge,
    /// One family of gauges for each entry of [`GAUGES`], in the same order.
    gauges: [Family<PartitionLabel, Gauge>; GAUGES.len()],
}

impl Default for Metrics {
    fn default() -> Metrics {
        let mut registry = Registry::with_prefix("katakv");
        let mut timed = |name: &str, help: &str| {
            let histogram = latency_histogram();
            registry.register_with_unit(name, help, Unit::Seconds, histogram.clone());
            histogram
        };
        let sync = timed("wal_sync", "How long a group commit took, including its sync");
        let read_wait = timed(
            "read_wait",
            "How long a session read waited for this replica to catch up",
        );
        let no_leader = timed(
            "no_leader",
            "How long this node knew no leader of a partition, which is how long an election takes",
        );
        let requests = Family::new_with_constructor(latency_histogram as fn() -> Histogram);
        registry.register_with_unit(
            "request",
            "How long a request took, from its batch to its reply",
            Unit::Seconds,
            requests.clone(),
        );
        let gauges = GAUGES.map(|(name, help, _)| {
            let gauge = Family::default();
            registry.register(name, help, Family::clone(&gauge));
            gauge
        });
        let (sick, clock_error) = (Family::default(), Gauge::default());
        registry.register(
            "sick",
            "1 while this keeps the node from leading",
            Family::clone(&sick),
        );
        let help = "How far this machine's clock is ahead of those of the other nodes";
        registry.register_with_unit("clock_error", help, Unit::Seconds, Gauge::clone(&clock_error));
        let other_history = Gauge::default();
        let help = "How many partitions this node has stopped, because a peer has another history";
        registry.register("partitions_stopped", help, Gauge::clone(&other_history));
        let failure_tolerance = Gauge::default();
        let help = "How many more nodes may fail without a pause of any partition, as this node sees it";
        registry.register("failure_tolerance", help, Gauge::clone(&failure_tolerance));
        let (scrub_bytes, scrub_passes) = (Counter::default(), Counter::default());
        registry.register(
            "scrub_bytes",
            "How many bytes the scrub has read",
            Counter::clone(&scrub_bytes),
        );
        registry.register(
            "scrub_passes",
            "How many passes the scrub has completed",
            Counter::clone(&scrub_passes),
        );
        let (scrub_damaged_files, scrub_pass_age) = (Gauge::default(), Gauge::default());
        let help = "How many files of this node the scrub has found damaged; `katakv status` names them";
        registry.register("scrub_damaged_files", help, Gauge::clone(&scrub_damaged_files));
        let help = "The time since the scrub's last complete pass; infinite if there is none";
        registry.register_with_unit(
            "scrub_pass_age",
            help,
            Unit::Seconds,
            Gauge::clone(&scrub_pass_age),
        );
        let certificate_expiry = CertificateExpiry::register(&mut registry);
        let bounds = BoundCounters::default();
        bounds.register(&mut registry);
        let metrics = Metrics {
            bounds,
            progress: WorkerProgress::default(),
            failure_tolerance,
            certificate_expiry,
            scrub_bytes,
            scrub_passes,
            scrub_damaged_files,
            scrub_pass_age,
            registry,
            sync,
            requests,
            read_wait,
            no_leader,
            sick,
            clock_error,
            other_history,
            gauges,
        };
        metrics.record_health_check(None, 0);
        metrics
    }
}

impl Metrics {
    /// A group commit has ended.
    pub(crate) fn synced(&self, took: Duration) {
        self.sync.observe(took.as_secs_f64());
    }

    /// Records the result of the node's health check.
    pub(crate) fn record_health_check(&self, found: Option<HealthFault>, clock_error_ms: i64) {
        for fault in HealthFault::ALL {
            let label = HealthFaultLabel {
                ailment: fault.name(),
            };
            self.sick
                .get_or_create(&label)
                .set((found == Some(*fault)).into());
        }
        self.clock_error.set(clock_error_ms as f64 / 1000.0);
    }

    /// Notes which partitions are stopped.
    pub fn note_stopped(&self, bootstrap: &BootstrapState) {
        let stopped = Partition::all().filter(|partition| bootstrap.stops(*partition));
        self.other_history.set(stopped.count() as i64);
    }

    /// Notes what the scrub has found.
    pub fn scrubbed(&self, report: &ScrubReport) {
        self.scrub_damaged_files.set(report.damaged.len() as i64);
        self.scrub_pass_age
            .set(report.pass_age_ms.map_or(f64::INFINITY, |ms| ms as f64 / 1000.0));
    }

    /// A request got its reply.
    pub(crate) fn observe_request(&self, kind: RequestKind, took: Duration) {
        let kind = match kind {
            RequestKind::Write => "write",
            RequestKind::Read => "read",
            RequestKind::LinearizableRead => "linearizable_read",
            RequestKind::Other => "other",
        };
        let requests = self.requests.get_or_create(&KindLabel { kind });
        requests.observe(took.as_secs_f64());
    }

    /// A session read had to wait.
    pub(crate) fn observe_read_wait(&self, waited: Duration) {
        self.read_wait.observe(waited.as_secs_f64());
    }

    /// A partition has a leader again.
    pub(crate) fn observe_leaderless_time(&self, after: Duration) {
        self.no_leader.observe(after.as_secs_f64());
    }

    /// The text for a scrape, with the gauges of `partitions`.
    pub fn text(&self, partitions: &[PartitionStatus]) -> String {
        // A partition that has left this node has no series.
        for Partition(partition) in
            Partition::all().filter(|held| partitions.iter().all(|status| status.partition != *held))
        {
            for gauge in &self.gauges {
                gauge.remove(&PartitionLabel { partition });
            }
        }
        for status in partitions {
            let partition = status.partition.0;
            for (gauge, (_, _, value)) in self.gauges.iter().zip(GAUGES) {
                let value = i64::try_from(value(status)).unwrap_or(i64::MAX);
                gauge.get_or_create(&PartitionLabel { partition }).set(value);
            }
        }
        metrics_text(&self.registry)
    }
}

/// The gauge that says when the certificate of this process expires.
pub struct CertificateExpiry(Gauge<f64, AtomicU64>);

impl CertificateExpiry {
    fn register(registry: &mut Registry) -> CertificateExpiry {
        let gauge = Gauge::default();
        let help = "When the certificate of this process ends, since the Unix epoch; infinite without TLS";
        registry.register_with_unit(
            "certificate_expiry_timestamp",
            help,
            Unit::Seconds,
            Gauge::clone(&gauge),
        );
        CertificateExpiry(gauge)
    }

    /// Shows the certificate that is in use, which need not be the one on the disk.
    pub fn set(&self, credentials: Option<&Credentials>) {
        let seconds = credentials.and_then(Credentials::expiry_seconds);
        self.0
            .set(seconds.map_or(f64::INFINITY, |seconds| seconds as f64));
    }
}

/// The text for a scrape of a router.
pub fn router_text(bounds: &BoundCounters, credentials: Option<&Credentials>) -> String {
    let mut registry = Registry::with_prefix("katakv");
    CertificateExpiry::register(&mut registry).set(credentials);
    bounds.register(&mut registry);
    metrics_text(&registry)
}

/// Creates a histogram with buckets from 16 µs to 17 s, each twice as large as the one before.
fn latency_histogram() -> Histogram {
    Histogram::new(exponential_buckets(16e-6, 2.0, 21))
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{EntryId, Epoch, Index};
    use katakv_listener::capacity::counters::Bound;
    use std::collections::BTreeSet;

    #[test]
    fn the_reference_has_every_metric() {
        let metrics = Metrics::default();
        metrics.observe_request(RequestKind::Write, Duration::ZERO);
        let text = metrics.text(&[PartitionStatus::example(Partition(0), Epoch(1))]);
        let served = text
            .lines()
            .filter_map(|line| line.strip_prefix("# HELP katakv_")?.split(' ').next());
        let rows = include_str!("../../../specs/running/reference.md").lines();
        let listed = rows.filter_map(|row| row.strip_prefix("| `katakv_")?.split('`').next());
        let listed = BTreeSet::from_iter(listed.map(|name| name.trim_end_matches("_total")));
        assert!(!listed.is_empty());
        assert_eq!(listed, served.collect());
    }

    #[test]
    fn a_partition_that_has_left_has_no_series() {
        let (metrics, both) = (
            Metrics::default(),
            [3, 4].map(|held| PartitionStatus::example(Partition(held), Epoch(1))),
        );
        let has_it = [2, 1].map(|held| metrics.text(&both[..held]).contains("partition=\"4\""));
        assert_eq!(has_it, [true, false]);
    }

    #[test]
    fn a_node_is_sick_only_until_it_is_found_well() {
        let metrics = Metrics::default();
        for (found, sick) in [(Some(HealthFault::ALL[0]), 1), (None, 0)] {
            metrics.record_health_check(found, 0);
            let text = metrics.text(&[]);
            let is_sick = |line: &&str| line.starts_with("katakv_sick") && line.ends_with(" 1");
            assert_eq!(text.lines().filter(is_sick).count(), sick, "{text}");
        }
    }

    #[test]
    fn the_dashboard_asks_for_metrics_that_exist() {
        let metrics = Metrics::default();
        metrics.observe_request(RequestKind::Write, Duration::ZERO);
        let text = metrics.text(&[PartitionStatus::example(Partition(0), Epoch(1))]);
        let dashboard = include_str!("../../deploy/grafana.json");
        let is_name = |letter: char| letter.is_ascii_lowercase() || letter == '_';
        let names = dashboard.split(|letter| !is_name(letter));
        let names: Vec<&str> = names.filter(|word| word.starts_with("katakv_")).collect();
        assert!(names.len() > 10, "{names:?}");
        for name in names {
            let exists = text
                .lines()
                .any(|line| line.split(['{', ' ']).next() == Some(name));
            assert!(exists, "there is no {name} in\n{text}");
        }
    }

    #[test]
    fn the_text_has_histograms_and_gauges() {
        let metrics = Metrics::default();
        metrics.synced(Duration::from_millis(1));
        metrics.observe_request(RequestKind::Write, Duration::from_millis(2));
        metrics.bounds.reached(Bound::Connections);
        let mut status = PartitionStatus::example(Partition(3), Epoch(2));
        (status.serving, status.checks_rollback) = (true, true);
        status.last = EntryId::new(Epoch(2), Index(13));
        let text = metrics.text(&[status]);
        for line in [
            "katakv_wal_sync_seconds_count 1",
            "katakv_request_seconds_count{kind=\"write\"} 1",
            "katakv_epoch{partition=\"3\"} 2",
            "katakv_serving{partition=\"3\"} 1",
            "katakv_voter{partition=\"3\"} 0",
            "katakv_last_index{partition=\"3\"} 13",
            "katakv_durable_index{partition=\"3\"} 12",
            "katakv_commit_index{partition=\"3\"} 11",
            "katakv_bound_reached_total{bound=\"connections\"} 1",
            "katakv_bound_reached_total{bound=\"requests\"} 0",
            "katakv_applied_index{partition=\"3\"} 10",
        ] {
            assert!(
                text.lines().any(|other| other == line),
                "{line} is not in\n{text}"
            );
        }
    }
}
