//! Which layer caught which seeded bug: a table, JSON, and a part of the report page.

use super::catalog::ALL;
use super::divergence::ShrunkDivergence;
use super::layers::Layer;
use anyhow::{Context, ensure};
use katakv_model_ui::diagram::TraceSteps;
use katakv_model_ui::report;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::Path;

#[derive(Debug, Serialize, Deserialize)]
pub struct Matrix {
    pub seconds: f64,
    /// The layers that have looked for the bugs.
    pub layers: Vec<Layer>,
    pub rows: Vec<Row>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Row {
    pub bug: String,
    pub description: String,
    /// The layers that have caught the bug. Empty if the bug survives.
    pub caught_by: Vec<Layer>,
    pub shortest: Option<ShrunkDivergence>,
    /// How many clusters were simulated until one failed.
    pub seeds: Option<u64>,
}

impl Row {
    /// Whether the bug is caught, and its shortest trace, if any, reproduces it each time.
    fn holds(&self) -> bool {
        !self.caught_by.is_empty()
            && self
                .shortest
                .as_ref()
                .is_none_or(|shortest| shortest.reproducible)
    }
}

impl Matrix {
    /// Reads what `matrix --json` has printed.
    pub fn read(file: &Path) -> anyhow::Result<Matrix> {
        let text = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
        let matrix: Matrix = serde_json::from_slice(&text)
            .with_context(|| format!("{} is not what `matrix --json` prints", file.display()))?;
        ensure!(!matrix.rows.is_empty(), "{} has no bugs", file.display());
        Ok(matrix)
    }

    /// Whether every bug was caught.
    pub fn holds(&self) -> bool {
        self.rows.iter().all(Row::holds)
    }

    pub fn summary(&self) -> String {
        let caught = self.rows.iter().filter(|row| !row.caught_by.is_empty()).count();
        let shrunk = self.rows.iter().filter(|row| row.shortest.is_some()).count();
        let mut summary = format!(
            "{caught} of {} seeded bugs caught in {:.0} s, {shrunk} of them with a shortest trace",
            self.rows.len(),
            self.seconds
        );
        let mut seeds: Vec<u64> = self.rows.iter().filter_map(|row| row.seeds).collect();
        seeds.sort_unstable();
        if let Some(median) = seeds.get(seeds.len() / 2) {
            summary += &format!("; the simulation needs {median} seeds (median)");
        }
        summary
    }

    /// The layers that did not run, and the bugs that were not tried, if there are any.
    pub fn left_out(&self) -> Option<String> {
        let layers: Vec<Layer> = Layer::ALL
            .into_iter()
            .filter(|layer| !self.layers.contains(layer))
            .collect();
        let is_missing = |name: &&str| self.rows.iter().all(|row| row.bug != *name);
        let bugs: Vec<&str> = ALL
            .iter()
            .map(|bug| bug.name.as_str())
            .filter(is_missing)
            .collect();
        let mut parts = Vec::new();
        if !layers.is_empty() {
            parts.push(format!("layers of tests: {}", names(&layers)));
        }
        if !bugs.is_empty() {
            parts.push(format!("{} seeded bugs: {}", bugs.len(), bugs.join(", ")));
        }
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    /// The matrix as the report page shows it.
    pub fn for_report(&self) -> report::SeededBugs {
        // A page's file is named after its bug, so accept only names from the catalog. Also skip an old trace
        // that is no longer a path of the model.
        let has_page =
            |row: &Row, trace| ALL.iter().any(|bug| bug.name == row.bug) && TraceSteps::of(trace).is_ok();
        let rows = self.rows.iter().map(|row| report::SeededBug {
            bug: row.bug.clone(),
            description: row.description.clone(),
            caught: self
                .layers
                .iter()
                .map(|layer| row.caught_by.contains(layer))
                .collect(),
            shortest: row
                .shortest
                .as_ref()
                .filter(|shortest| has_page(row, &shortest.trace))
                .map(|shortest| (shortest.trace.clone(), shortest.mismatch.clone())),
        });
        report::SeededBugs {
            layers: self.layers.iter().map(|layer| layer.name().to_owned()).collect(),
            rows: rows.collect(),
            note: format!("It took {:.0} s.", self.seconds),
        }
    }
}

pub fn names(layers: &[Layer]) -> String {
    let names: Vec<&str> = layers.iter().map(|layer| layer.name()).collect();
    if names.is_empty() {
        "nothing".into()
    } else {
        names.join(", ")
    }
}

impl fmt::Display for Matrix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:<32} {:<26} shortest trace", "bug", "caught by")?;
        for row in &self.rows {
            write!(f, "{:<32} {:<26}", row.bug, names(&row.caught_by))?;
            if let Some(seeds) = row.seeds {
                write!(f, " seed {seeds}")?;
            }
            if let Some(shortest) = &row.shortest {
                write!(
                    f,
                    " {:>2} steps: {}",
                    shortest.trace.steps.len(),
                    shortest.mismatch
                )?;
            }
            f.write_str(match (row.holds(), row.caught_by.is_empty()) {
                (true, _) => "\n",
                (false, true) => " SURVIVES\n",
                (false, false) => " NOT REPRODUCIBLE\n",
            })?;
        }
        writeln!(f, "{}", self.summary())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_trace::Trace;

    fn row(bug: &str, caught_by: &[Layer], reproducible: Option<bool>) -> Row {
        let shortest = |reproducible| ShrunkDivergence {
            reproducible,
            mismatch: "they diverge".into(),
            text: "1. ...".into(),
            trace: Trace::new("tiny", None, Vec::new()),
        };
        Row {
            bug: bug.into(),
            description: "a bug".into(),
            caught_by: caught_by.into(),
            shortest: reproducible.map(shortest),
            seeds: None,
        }
    }

    #[test]
    fn every_bug_must_be_caught_and_every_trace_reproducible() {
        let holds = |row| {
            Matrix {
                seconds: 1.0,
                layers: Layer::ALL.into(),
                rows: vec![row],
            }
            .holds()
        };
        assert!(holds(row("one", &[Layer::Suite], None)));
        assert!(holds(row("one", &[Layer::Replay], Some(true))));
        assert!(!holds(row("one", &[Layer::Replay], Some(false))));
        assert!(!holds(row("one", &[], None)));
    }

    #[test]
    fn printed_json_can_be_read_for_the_report() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let known = ALL[0].name.as_str();
        let rows = vec![
            row(known, &[Layer::Replay, Layer::Suite], Some(true)),
            row("../gone", &[], Some(true)),
        ];
        let (seconds, layers) = (7.0, vec![Layer::Replay, Layer::Suite]);
        let matrix = Matrix {
            seconds,
            layers,
            rows,
        };
        serde_json::to_writer(&file, &matrix).unwrap();
        let matrix = Matrix::read(file.path()).unwrap();
        let left_out = matrix.left_out().unwrap();
        assert!(
            left_out.contains(&ALL[1].name) && !left_out.contains(known),
            "{left_out}"
        );
        assert!(
            left_out.starts_with("layers of tests: simulation; "),
            "{left_out}"
        );
        let report = matrix.for_report();
        assert_eq!(report.layers, ["replay", "suite"]);
        assert_eq!(report.rows[0].caught, [true, true]);
        assert!(report.rows[0].shortest.is_some() && report.rows[1].shortest.is_none());
        std::fs::write(file.path(), r#"{"seconds": 1.0, "layers": [], "rows": []}"#).unwrap();
        assert!(Matrix::read(file.path()).is_err());
    }
}
