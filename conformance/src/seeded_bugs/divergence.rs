//! The shortest trace on which a replay shows a seeded bug.

use katakv_model_trace::Trace;
use katakv_replay::harness::replay;
use katakv_replay::shrink::shrink;
use katakv_replay::traces::load;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::path::Path;

const FILE: &str = "divergence.json";

/// The trace, and how model and nodes diverge on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShrunkDivergence {
    /// Whether two more replays of the trace lead to exactly the same divergence.
    pub reproducible: bool,
    /// The difference, in one line.
    pub mismatch: String,
    /// The steps and the difference, as sentences.
    pub text: String,
    pub trace: Trace,
}

impl ShrunkDivergence {
    /// Shrinks a trace that diverges on nodes below `nodes`. Writes three files into `output`: the
    /// `ShrunkDivergence` as JSON, the trace for `replay --traces`, and its page.
    pub(super) fn save(trace: &Trace, nodes: &Path, output: &Path) -> anyhow::Result<()> {
        let shortest = shrink(trace, &nodes.join("shrink"));
        let file = output.join("shortest.json");
        shortest.save_with_page(&file)?;
        let saved = load(&file)?;
        let [once, again] = ["once", "again"].map(|dir| mismatch(&saved, &nodes.join(dir)));
        let found = ShrunkDivergence {
            reproducible: once.is_some() && once == again,
            mismatch: once.unwrap_or_default().lines().take(1).collect(),
            text: shortest.to_string(),
            trace: shortest.trace,
        };
        Ok(serde_json::to_writer(File::create(output.join(FILE))?, &found)?)
    }

    /// What a replay has left in `output`, if it diverged.
    pub fn load(output: &Path) -> anyhow::Result<Option<ShrunkDivergence>> {
        match fs::read(output.join(FILE)) {
            Ok(found) => Ok(serde_json::from_slice(&found)?),
            Err(_) => Ok(None),
        }
    }
}

/// Replays `traces`, and returns the full text of the difference, if any. Removes the nodes' directory from
/// the text, because it differs between replays.
fn mismatch(traces: &[Trace], nodes: &Path) -> Option<String> {
    let divergence = replay(traces, nodes, 1, |_| {}).err()?;
    Some(
        divergence
            .mismatch
            .to_string()
            .replace(&nodes.display().to_string(), ""),
    )
}
