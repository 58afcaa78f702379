//! The layers of tests that look for a seeded bug.

use super::divergence::ShrunkDivergence;
use crate::machine::check_syncs;
use anyhow::{Context, bail};
use clap::ValueEnum;
use katakv_replay::traces::load;
use katakv_replay::{generated, harness};
use katakv_simulation::plan::LeftOut;
use katakv_simulation::search::first_failure;
use katakv_simulation::story::story;
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::Path;

/// The file that records how many seeds the simulation needed to find a failure.
pub const SEEDS_FILE: &str = "seeds";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Layer {
    /// Traces of the model, on real nodes.
    Replay,
    /// Whole clusters with faults.
    Simulation,
    /// The tests of the part that has the bug.
    Suite,
}

impl Layer {
    pub const ALL: [Layer; 3] = [Layer::Replay, Layer::Simulation, Layer::Suite];

    pub fn name(self) -> &'static str {
        match self {
            Layer::Replay => "replay",
            Layer::Simulation => "simulation",
            Layer::Suite => "suite",
        }
    }
}

/// Replays the traces of a file on real nodes in `nodes`. A divergence is shrunk and left in `output`. Then
/// runs the generated tests, whose first failure is the error.
pub fn replay(nodes: &Path, output: &Path, traces: &Path) -> anyhow::Result<()> {
    let traces = load(traces)?;
    if let Err(divergence) = harness::replay(&traces, nodes, 2, |_| {}) {
        ShrunkDivergence::save(&traces[divergence.trace], nodes, output)?;
        return Err(divergence.into());
    }
    for test in generated::all() {
        test.run(&nodes.join("generated")).context(test.name)?;
    }
    check_syncs().map_err(anyhow::Error::msg)?;
    Ok(())
}

/// Simulates up to `seeds` clusters until one fails. How many that took is left in `output`.
pub fn simulate(output: &Path, seeds: u64) -> anyhow::Result<()> {
    if let Some((seeds, failed)) = first_failure(seeds)? {
        fs::write(output.join(SEEDS_FILE), seeds.to_string())?;
        bail!("{}", story(&failed, &LeftOut::new()));
    }
    Ok(())
}
