//! Charts of how throughput and latency change with the load, as Mermaid source, which most document viewers
//! can draw.

use super::Report;
use std::collections::BTreeMap;
use std::fmt::Write;

/// The name of a quantity that can vary, and a function that reads it from a report.
type Axis = (&'static str, fn(&Report) -> u64);

const AXES: [Axis; 4] = [
    ("nodes", |report| report.nodes.unwrap_or_default().into()),
    ("clients", |report| report.clients as u64),
    ("bytes of a value", |report| report.value_bytes as u64),
    ("keys", |report| report.keys),
];

/// The title of a chart's measurement, and a function that reads it from a report.
type Metric = (&'static str, fn(&Report) -> f64);

const METRICS: [Metric; 2] = [
    ("operations per second", |report| {
        report.puts.per_second + report.gets.per_second
    }),
    ("median latency, ms", |report| {
        let most = match report.puts.count {
            0 => report.gets,
            _ => report.puts,
        };
        most.p50_us as f64 / 1000.0
    }),
];

/// Charts for each quantity that was varied while the others stayed as in the first report.
pub fn render(reports: &[Report]) -> String {
    let mut text = String::new();
    for (place, axis) in AXES.iter().enumerate() {
        let others_are_first = |report: &&Report| {
            let differs =
                |other: usize| other != place && AXES[other].1(report) != AXES[other].1(&reports[0]);
            !(0..AXES.len()).any(differs)
        };
        let mut varied: Vec<&Report> = reports.iter().filter(others_are_first).collect();
        varied.sort_by_key(|report| axis.1(report));
        if varied.first().map(|report| axis.1(report)) != varied.last().map(|report| axis.1(report)) {
            let charts = METRICS.map(|measured| chart(*axis, measured, &varied));
            text.extend(charts);
        }
    }
    text
}

/// One chart, with a line for each system.
fn chart((name, value): Axis, (title, measured): Metric, reports: &[&Report]) -> String {
    let mut lines: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for report in reports {
        let point = format!("{:.1}", measured(report));
        lines.entry(&report.system).or_default().push(point);
    }
    let mut places: Vec<String> = reports.iter().map(|report| value(report).to_string()).collect();
    places.dedup();
    let most = reports.iter().map(|report| measured(report)).fold(1.0, f64::max);
    let mut text = format!(
        "\n```mermaid\nxychart-beta\n  x-axis \"{name}\" [{}]\n  y-axis \"{title}\" 0 --> {}\n",
        places.join(", "),
        most.ceil()
    );
    for (system, points) in lines {
        let _ = writeln!(text, "  line \"{system}\" [{}]", points.join(", "));
    }
    text + "```\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::workload::{Measurements, Workload};
    use std::time::Duration;

    #[test]
    fn a_chart_has_only_what_was_varied_alone() {
        let first = Workload {
            clients: 64,
            measured: Duration::from_secs(1),
            warm_up: Duration::ZERO,
            keys: 10,
            value_bytes: 7,
            reads_percent: 0,
            write: crate::bench::Write::Put,
        };
        let loads = [
            first,
            Workload { clients: 1, ..first },
            Workload { keys: 5, ..first },
        ];
        let report = |(puts, load): (u64, &Workload)| {
            let mut measured = Measurements::new();
            measured.puts.record_n(2_000, puts).expect("within the bounds");
            Report::of("fake".to_owned(), *load, measured)
        };
        let reports: Vec<Report> = (1..).zip(&loads).map(report).collect();
        let charts = render(&reports);
        let lines: Vec<&str> = charts
            .lines()
            .map(str::trim)
            .filter(|line| line.starts_with("x-axis") || line.starts_with("line"))
            .collect();
        let median = r#"line "fake" [2.0, 2.0]"#;
        let [clients, keys] = [r#"x-axis "clients" [1, 64]"#, r#"x-axis "keys" [5, 10]"#];
        let per_second = [r#"line "fake" [2.0, 1.0]"#, r#"line "fake" [3.0, 1.0]"#];
        assert_eq!(
            lines,
            [
                clients,
                per_second[0],
                clients,
                median,
                keys,
                per_second[1],
                keys,
                median
            ]
        );
    }
}
