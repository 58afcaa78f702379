//! Finds the shortest trace on which the model and the real nodes diverge.
//!
//! Steps are left out for as long as the rest is a path of the model and still diverges. If leaving out a
//! step makes a later one impossible, that one is removed too. Replays are deterministic, so the result is,
//! too.

use crate::divergence_page;
use crate::harness::{Divergence, replay_on};
use anyhow::Context;
use katakv_model_search::shrink::fewer_steps;
use katakv_model_trace::Trace;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::{fmt, fs, slice};

pub struct ShrunkTrace {
    pub trace: Trace,
    /// `None` if the trace did not diverge again.
    pub divergence: Option<Box<Divergence>>,
}

/// Shrinks a trace that diverges. Nodes are made below `data_dir`.
pub fn shrink(trace: &Trace, data_dir: &Path) -> ShrunkTrace {
    shrink_on(None, trace, data_dir)
}

/// Like [`shrink()`], but if `binary` is given, each node is a process of that program.
pub fn shrink_on(binary: Option<&Path>, trace: &Trace, data_dir: &Path) -> ShrunkTrace {
    let with = |steps| Trace::new(&trace.scope, trace.mutant.as_deref(), steps);
    let mut replays = 0;
    let mut divergence = None;
    let mut diverges = |mut trace: Trace| {
        replays += 1;
        let dir = data_dir.join(replays.to_string());
        let diverged = replay_on(binary, slice::from_ref(&trace), &dir, 1, |_| {}).err();
        // Ignore errors: a directory that is left behind only takes space.
        let _ = fs::remove_dir_all(dir);
        // The steps after a divergence have nothing to do with it.
        trace.steps.truncate(divergence.insert(diverged?).step);
        Some(trace.steps)
    };
    let trace = match diverges(trace.clone()) {
        Some(steps) => with(fewer_steps(steps, |rest| {
            diverges(without_impossible_steps(&with(rest))?)
        })),
        None => trace.clone(),
    };
    ShrunkTrace { trace, divergence }
}

/// Returns `trace` without the steps that the model does not allow.
pub fn without_impossible_steps(trace: &Trace) -> Option<Trace> {
    Some(Trace {
        steps: katakv_blackbox::possible_steps(&trace.cluster().ok()?, &trace.steps),
        ..trace.clone()
    })
}

impl ShrunkTrace {
    /// Writes the trace to `file`, for `replay --traces`, `katakv-model explore --trace` and `diagram`.
    /// Beside it, writes a page that shows where the model and the node diverge. Returns the page's path, or
    /// `None` if the trace is not a path of the model and so has no page.
    pub fn save_with_page(&self, file: &Path) -> anyhow::Result<Option<PathBuf>> {
        self.save_as(json!(self.trace), file)
    }

    /// Like [`Self::save_with_page`], but writes `saved`: the trace as JSON, which may have further keys.
    pub(super) fn save_as(&self, mut saved: Value, file: &Path) -> anyhow::Result<Option<PathBuf>> {
        if let Some(divergence) = &self.divergence {
            saved["failure"] = json!(divergence.mismatch.to_string());
        }
        fs::write(file, format!("{saved}\n")).with_context(|| format!("cannot write {}", file.display()))?;
        let Ok(drawn) = divergence_page::page(&self.trace, self.divergence.as_deref()) else {
            return Ok(None);
        };
        let page = file.with_extension("html");
        fs::write(&page, drawn).with_context(|| format!("cannot write {}", page.display()))?;
        Ok(Some(page))
    }
}

/// Prints the steps as sentences, and then the difference.
impl fmt::Display for ShrunkTrace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.trace.with_violations().unwrap_or_default())?;
        let remark = match &self.divergence {
            Some(divergence) => format!("here they diverge: {}", divergence.mismatch),
            None => "replayed again, it does not diverge: the bug is not deterministic".to_owned(),
        };
        remark.lines().try_for_each(|line| writeln!(f, "    # {line}"))
    }
}
