//! Generates traces that cover every edge of a scope. Also saves, loads and samples traces.

use crate::shrink;
use anyhow::{Context, anyhow, ensure};
use katakv_core::Correct;
use katakv_model_actors::{Cluster, Scope, ScopeSet, scopes};
use katakv_model_search::check;
use katakv_model_search::edge_class::EdgeClass;
use katakv_model_search::graph::Graph;
use katakv_model_trace::file::{ReadError, Visitor, read_visiting};
use katakv_model_trace::{Claimed, Trace};
use std::collections::BTreeMap;
use std::fs;
use std::io::{BufWriter, Write};
use std::path::Path;

#[doc(inline)]
pub use katakv_model_search::shard::Shard;

/// Traces that cover every edge of a scope's state graph, and the size of that graph.
pub struct Suite {
    pub traces: Vec<Trace>,
    pub states: usize,
    pub edges: BTreeMap<EdgeClass, usize>,
}

impl Suite {
    pub fn of(scope: Scope) -> anyhow::Result<Suite> {
        ensure_fits(scope)?;
        let graph = Graph::walk(&Cluster::new(scope, &Correct), |_, _, _| {});
        let mut edges = BTreeMap::new();
        for edge in graph.edges.iter().flatten() {
            *edges.entry(EdgeClass::of(&edge.action)).or_default() += 1;
        }
        let trace = |steps| Trace::new(scope.name, None, steps);
        Ok(Suite {
            traces: graph.sorted_cover().into_iter().map(trace).collect(),
            states: graph.edges.len(),
            edges,
        })
    }

    /// The suite of the scope called `name`.
    pub fn named(name: &str) -> anyhow::Result<Suite> {
        Suite::of(scopes::find(name).with_context(|| format!("there is no scope {name}"))?)
    }

    pub fn edge_count(&self) -> usize {
        self.edges.values().sum()
    }
}

/// The limit on the states of a suite's graph. The graph is held in memory, and takes some kilobytes for each
/// state.
const STATES_MAX: usize = 3_000_000;

fn ensure_fits(mut scope: Scope) -> anyhow::Result<()> {
    // The small built-in scopes are known to have few enough states. Comparing names is safe, since a scope
    // with changed bounds gets another name.
    if scopes::of(ScopeSet::Standard)
        .iter()
        .any(|small| small.name == scope.name)
    {
        return Ok(());
    }
    scope.stop.states_max = STATES_MAX;
    let states = check::exhaust(Cluster::new(scope, &Correct), 1, |_| {}).unique;
    ensure!(
        states < STATES_MAX,
        "`{}` has more than {STATES_MAX} states, too many to take every edge. Lower a bound with --with, or give \
         `replay --traces` what `katakv-model find` prints",
        scope.name
    );
    Ok(())
}

/// Loads the traces of the specification in the folder `specs`: the shortest path to each witness, and to the
/// failure of each mutant. Most are in scopes that are too large to be replayed edge by edge. Keeps only the
/// steps that the correct protocol can take.
pub fn of_specification(specs: &Path, is_chosen: fn(&Scope) -> bool) -> anyhow::Result<Vec<Trace>> {
    let mut traces = Vec::new();
    for folder in ["mutants", "witnesses"] {
        for trace in load(&specs.join("traces").join(folder))? {
            let correct = Trace {
                mutant: None,
                ..trace
            };
            if scopes::find(&correct.scope).is_some_and(|scope| is_chosen(&scope)) {
                traces.extend(shrink::without_impossible_steps(&correct));
            }
        }
    }
    Ok(traces)
}

/// Writes traces to `file`, one a line.
pub fn save(traces: &[Trace], file: &Path) -> anyhow::Result<()> {
    let cannot = || format!("cannot write {}", file.display());
    let mut out = BufWriter::new(fs::File::create(file).with_context(cannot)?);
    for trace in traces {
        serde_json::to_writer(&mut out, trace)?;
        out.write_all(b"\n")?;
    }
    out.flush().with_context(cannot)
}

/// Reads the traces of a file or a folder, as text or as JSON.
pub fn load(file: &Path) -> anyhow::Result<Vec<Trace>> {
    Ok(load_with_claims(file, &mut |_| Ok(()))?
        .into_iter()
        .map(|claimed| claimed.trace)
        .collect())
}

/// Like [`load`], but returns each trace with its claim: what the trace is meant to show.
pub fn load_with_claims(file: &Path, visit: &mut Visitor<'_>) -> anyhow::Result<Vec<Claimed>> {
    let traces = read_visiting(file, visit).map_err(|error| match error {
        ReadError::Io(..) => {
            anyhow!("{error}; `katakv-conformance generate` and `katakv-model find` write traces")
        }
        _ => error.into(),
    })?;
    ensure!(
        !traces.is_empty(),
        "{} has no traces: nothing would be checked",
        file.display()
    );
    Ok(traces)
}

/// Returns the checksum of `trace`. It seeds every random choice that a replay adds to the trace.
pub fn checksum(trace: &Trace) -> u32 {
    crc32c::crc32c(&serde_json::to_vec(trace).expect("a trace is JSON"))
}

/// Picks `count` evenly spaced items of `all`, each with its position. Picks every item if there are fewer.
pub fn sample<T>(all: Vec<T>, count: usize) -> impl Iterator<Item = (usize, T)> {
    let len = all.len();
    let is_chosen = move |position: usize| position * count / len != (position + 1) * count / len;
    all.into_iter()
        .enumerate()
        .filter(move |(position, _)| is_chosen(*position))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_has_as_many_as_were_asked_for() {
        for count in 0..=12 {
            assert_eq!(sample(vec![(); 10], count).count(), count.min(10));
        }
    }
}
