//! Traces that cover every edge of a scope, files of traces, and parts of them.

use crate::replay::edge_class::EdgeClass;
use crate::replay::graph::Graph;
use crate::replay::shrink;
use anyhow::{Context, anyhow, ensure};
use katakv_core::Sound;
use katakv_model_lib::search::check;
use katakv_model_lib::trace::file::ReadError;
use katakv_model_lib::{Scope, System, Trace, scopes};
use std::collections::BTreeMap;
use std::fs;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::str::FromStr;

/// Traces that cover every edge of a scope's state graph, and the size of that graph.
pub struct Suite {
    pub traces: Vec<Trace>,
    pub states: usize,
    pub edges: BTreeMap<EdgeClass, usize>,
}

impl Suite {
    pub fn of(scope: Scope) -> anyhow::Result<Suite> {
        ensure_fits(scope)?;
        let graph = Graph::walk(&System::new(scope, &Sound), |_, _, _| {});
        let mut edges = BTreeMap::new();
        for edge in graph.edges.iter().flatten() {
            *edges.entry(EdgeClass::of(&edge.action)).or_default() += 1;
        }
        let trace = |steps| Trace::new(scope.name, None, steps);
        Ok(Suite {
            traces: graph.cover().into_iter().map(trace).collect(),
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

/// A graph is held in memory, with some kilobytes for each state.
const STATES_MAX: usize = 3_000_000;

fn ensure_fits(mut scope: Scope) -> anyhow::Result<()> {
    scope.stop.states_max = STATES_MAX;
    let states = check::exhaust(System::new(scope, &Sound), 1, |_| {}).unique;
    ensure!(
        states < STATES_MAX,
        "`{}` has more than {STATES_MAX} states, too many to take every edge. Lower a bound with --with, or give \
         `replay --traces` what `katakv-model find` prints",
        scope.name
    );
    Ok(())
}

/// The traces of the specification in the folder `specs`: the shortest way to each witness, and to where each
/// mutant fails. Most are in scopes that are too large to be replayed edge by edge. Only the steps remain
/// that the sound model takes.
pub fn of_specification(specs: &Path, is_chosen: fn(&Scope) -> bool) -> anyhow::Result<Vec<Trace>> {
    let mut traces = Vec::new();
    for folder in ["mutants", "witnesses"] {
        for trace in load(&specs.join("traces").join(folder))? {
            let sound = Trace {
                mutant: None,
                ..trace
            };
            if scopes::find(&sound.scope).is_some_and(|scope| is_chosen(&scope)) {
                traces.extend(shrink::possible(&sound));
            }
        }
    }
    Ok(traces)
}

#[deprecated = "real nodes can follow every scope"]
pub fn is_replayable(_: &Scope) -> bool {
    true
}

#[deprecated = "real nodes can follow every scope"]
pub fn ensure_replayable(_: &Scope) -> anyhow::Result<()> {
    Ok(())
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
    let traces = Trace::read(file).map_err(|error| match error {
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

/// `count` of `all`, spread evenly, each with its position. All of them, if there are fewer.
pub fn sample<T>(all: Vec<T>, count: usize) -> impl Iterator<Item = (usize, T)> {
    let len = all.len();
    let is_chosen = move |position: usize| position * count / len != (position + 1) * count / len;
    all.into_iter()
        .enumerate()
        .filter(move |(position, _)| is_chosen(*position))
}

/// One of several shares of some work, from `1/4` to `4/4`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    share: usize,
    of: usize,
}

impl Shard {
    /// The first of `of` shares.
    pub const fn first(of: usize) -> Shard {
        Shard { share: 1, of }
    }

    /// Every N-th of `all`, so that each share is about as much work.
    ///
    /// # Errors
    /// If the share is empty: its check would pass, and check nothing.
    pub fn of<T>(self, all: Vec<T>) -> anyhow::Result<Vec<T>> {
        let Shard { share, of } = self;
        ensure!(
            share <= all.len(),
            "share {share}/{of} is empty, since there are only {} in all: nothing would be checked",
            all.len()
        );
        Ok(all.into_iter().skip(share - 1).step_by(of).collect())
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let (share, of) = text.split_once('/').unwrap_or_default();
        match (share.parse(), of.parse()) {
            (Ok(share), Ok(of)) if 1 <= share && share <= of => Ok(Shard { share, of }),
            _ => Err(format!("{text:?} is not K/N with K from 1 to N")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_have_all_of_the_work_and_none_is_empty() {
        let share = |text: &str| text.parse::<Shard>().unwrap().of(vec![1, 2, 3]);
        assert_eq!(share("1/2").unwrap(), [1, 3]);
        assert_eq!(share("3/3").unwrap(), [3]);
        assert!(share("4/4").is_err());
    }

    #[test]
    fn all_shares_together_are_everything_once() {
        for of in 1..=7 {
            let share = |share| Shard { share, of }.of((0..23).collect()).unwrap();
            let mut all: Vec<u32> = (1..=of).flat_map(share).collect();
            all.sort_unstable();
            assert_eq!(all, (0..23).collect::<Vec<u32>>(), "{of} shares");
        }
    }

    #[test]
    fn a_sample_has_as_many_as_were_asked_for() {
        for count in 0..=12 {
            assert_eq!(sample(vec![(); 10], count).count(), count.min(10));
        }
    }
}
