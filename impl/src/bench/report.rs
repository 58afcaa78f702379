//! The results of a run, as a table and for JSON.

use super::workload::{Measurements, Workload};
use hdrhistogram::Histogram;
use serde::Serialize;
use tabular::{Row, Table, row};

/// The results of one store under one load.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    /// The store, and the level of its writes.
    pub system: String,
    /// How many nodes there were, if they were started for the run.
    pub nodes: Option<u8>,
    /// How many operations were in flight.
    pub clients: usize,
    /// The size of a value.
    pub value_bytes: usize,
    /// How many keys there are.
    pub keys: u64,
    /// Writes.
    pub puts: LatencyStats,
    /// Reads.
    pub gets: LatencyStats,
    /// How many operations failed.
    pub failed: u64,
    /// The first error.
    pub failure: Option<String>,
}

/// Throughput and latencies of one kind of operation.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct LatencyStats {
    /// How many operations succeeded.
    pub count: u64,
    /// How many operations succeeded per second.
    pub per_second: f64,
    /// The median latency, in microseconds.
    pub p50_us: u64,
    /// The 90th percentile.
    pub p90_us: u64,
    /// The 99th percentile.
    pub p99_us: u64,
    /// The 99.9th percentile.
    pub p999_us: u64,
    /// The slowest operation.
    pub max_us: u64,
}

impl LatencyStats {
    fn of(histogram: &Histogram<u64>, seconds: f64) -> LatencyStats {
        let at = |quantile| histogram.value_at_quantile(quantile);
        LatencyStats {
            count: histogram.len(),
            per_second: histogram.len() as f64 / seconds,
            p50_us: at(0.5),
            p90_us: at(0.9),
            p99_us: at(0.99),
            p999_us: at(0.999),
            max_us: histogram.max(),
        }
    }
}

impl Report {
    /// The results of `system` under `load`.
    pub fn of(system: String, load: Workload, measured: Measurements) -> Report {
        let seconds = load.measured.as_secs_f64();
        Report {
            system,
            nodes: None,
            clients: load.clients,
            value_bytes: load.value_bytes,
            keys: load.keys,
            puts: LatencyStats::of(&measured.puts, seconds),
            gets: LatencyStats::of(&measured.gets, seconds),
            failed: measured.failed,
            failure: measured.failure,
        }
    }

    /// The results by kind of operation.
    pub(super) fn operations(&self) -> [(&'static str, LatencyStats); 2] {
        [("put", self.puts), ("get", self.gets)]
    }

    /// A table of several reports. Latencies are in milliseconds.
    pub fn table(reports: &[Report]) -> String {
        let heads = "system,nodes,clients,bytes,keys,what,ops/s,p50 ms,p90,p99,p99.9,max,failed";
        let mut table =
            Table::new("{:<}  {:>}  {:>}  {:>}  {:>}  {:<}  {:>}  {:>}  {:>}  {:>}  {:>}  {:>}  {:>}");
        table.add_row(Row::from_cells(heads.split(',')));
        for report in reports {
            for (what, stats) in report.operations() {
                if stats.count == 0 && (what == "get" || report.gets.count > 0) {
                    continue;
                }
                let nodes = report.nodes.map_or_else(String::new, |nodes| nodes.to_string());
                let mut row = row!(
                    &report.system,
                    nodes,
                    report.clients,
                    report.value_bytes,
                    report.keys,
                    what
                );
                row.add_cell(format!("{:.0}", stats.per_second));
                for us in [
                    stats.p50_us,
                    stats.p90_us,
                    stats.p99_us,
                    stats.p999_us,
                    stats.max_us,
                ] {
                    row.add_cell(format!("{:.2}", us as f64 / 1000.0));
                }
                table.add_row(row.with_cell(report.failed));
            }
        }
        table.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_latency_is_the_percentile_that_it_is_called() {
        let mut puts = Measurements::new().puts;
        for us in 1..=1000 {
            puts.record(us).unwrap();
        }
        let stats = LatencyStats::of(&puts, 2.0);
        assert_eq!([stats.p50_us, stats.p90_us], [500, 900]);
        assert_eq!([stats.p99_us, stats.p999_us, stats.max_us], [990, 999, 1000]);
        assert_eq!((stats.count, stats.per_second), (1000, 500.0));
    }
}
