//! Compares KataKV with other stores. A machine's speed drifts, so only runs of the same round are compared.

use super::report::{LatencyStats, Report};
use tabular::{Row, Table};

/// A table with a row for each store and load: KataKV's figure divided by the store's. Each cell has the median of the
/// rounds, and their range. All rounds have the same runs in the same order, those of KataKV first.
pub fn table(rounds: &[Vec<Report>]) -> String {
    let mut table = Table::new("{:<}  {:>}  {:>}  {:>}  {:<}  {:<}  {:<}");
    let mut row = |cells: [&str; 7]| {
        table.add_row(Row::from_cells(cells));
    };
    row([
        "katakv divided by",
        "clients",
        "bytes",
        "keys",
        "what",
        "ops/s",
        "p50",
    ]);
    let runs = rounds.first().map_or(&[][..], Vec::as_slice);
    let load = |run: &Report| [run.clients as u64, run.value_bytes as u64, run.keys];
    for (other, run) in runs.iter().enumerate() {
        let own = runs.iter().position(|first| load(first) == load(run));
        let Some(own) = own.filter(|own| runs[*own].system != run.system) else {
            continue;
        };
        let [clients, bytes, keys] = load(run).map(|number| number.to_string());
        for (kind, (what, stats)) in run.operations().into_iter().enumerate() {
            let ratio = |figure: fn(LatencyStats) -> f64| {
                let of = |run: &Report| figure(run.operations()[kind].1);
                median_and_range(
                    rounds
                        .iter()
                        .map(|runs| of(&runs[own]) / of(&runs[other]))
                        .collect(),
                )
            };
            if stats.count > 0 {
                let throughput = ratio(|stats| stats.per_second);
                let latency = ratio(|stats| stats.p50_us as f64);
                row([&run.system, &clients, &bytes, &keys, what, &throughput, &latency]);
            }
        }
    }
    table.to_string()
}

fn median_and_range(mut ratios: Vec<f64>) -> String {
    ratios.sort_by(f64::total_cmp);
    let last = ratios.len() - 1;
    let median = ratios[last / 2].midpoint(ratios[last.div_ceil(2)]);
    format!("{median:.2} ({:.2} - {:.2})", ratios[0], ratios[last])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::workload::{Measurements, Workload};
    use std::time::Duration;

    fn run(system: &str, clients: usize, puts: u64) -> Report {
        let load = Workload {
            clients,
            measured: Duration::from_secs(1),
            warm_up: Duration::ZERO,
            keys: 9,
            value_bytes: 8,
            reads_percent: 0,
            write: crate::bench::Write::Put,
        };
        let mut measured = Measurements::new();
        measured.puts.record_n(1000 / puts, puts).unwrap();
        Report::of(system.to_owned(), load, measured)
    }

    #[test]
    fn runs_of_the_same_round_and_load_are_compared() {
        let round = |(own, other)| vec![run("katakv", 1, 1), run("katakv", 2, own), run("etcd", 2, other)];
        // The ratio of the medians would be 4.
        let table = table(&[(10, 5), (20, 20), (40, 4)].map(round));
        let cells: Vec<&str> = table.lines().skip(1).flat_map(str::split_whitespace).collect();
        assert_eq!(
            cells.join(" "),
            "etcd 2 8 9 put 2.00 (1.00 - 10.00) 0.50 (0.10 - 1.00)"
        );
        assert_eq!(median_and_range(vec![2.0, 1.0]), "1.50 (1.00 - 2.00)");
    }
}
