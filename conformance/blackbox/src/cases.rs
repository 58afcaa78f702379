//! All cases of a stage. They come from paths that cover every edge of the stage's small scopes, and from
//! random walks through larger ones. Each path is viewed from each replica. Most paths differ only in what
//! the other replicas do, so there are far fewer cases than edges.

use crate::case::{Case, World};
use crate::failure::Failure;
use crate::keys::Keys;
use crate::lines::json;
use crate::process::Program;
use crate::run::run;
use crate::stage::{Paths, Stage};
use anyhow::Context;
use katakv_core::{Correct, NodeId, REPLICAS};
use katakv_model_actors::world::digest::{Digests, digest};
use katakv_model_actors::{Action, Cluster, MEMBERS};
use katakv_model_search::graph::Graph;
use katakv_model_search::mix::{rng::Rng, schedule::Schedule};
use katakv_model_search::shard::Shard;
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const WALK_STEPS_MAX: usize = 100;
const LONG_WALK_STEPS_MAX: usize = 400;

/// The cases of a stage, short ones first. They are the same in each run.
#[derive(Clone)]
pub struct Cases {
    /// The stage that the cases test.
    pub stage: Stage,
    /// The edges of the state graphs that all shards together cover.
    pub edges: usize,
    /// The random walks that all shards together take.
    pub walks: usize,
    sources: Vec<CaseSource>,
}

/// The path and the replica from which a case is built.
#[derive(Clone)]
struct CaseSource {
    world: Arc<World>,
    node: NodeId,
    path: Vec<Action>,
}

/// Configures `cluster` like the model of release 0.4.0, in which a vote does not name the candidate's log.
/// Other projects already pass these cases, so the cases must not change.
fn with_released_rules(cluster: Cluster) -> Cluster {
    let [_today, of_0_4_0, ..] = Cluster::RELEASES;
    of_0_4_0(cluster).with_drained_start()
}

impl Cases {
    /// Generates the cases of `stage` by searching its scopes.
    pub fn of(stage: Stage) -> Cases {
        let mut cases = Cases {
            stage,
            edges: 0,
            walks: 0,
            sources: Vec::new(),
        };
        for (kind, scope) in stage.scopes() {
            let keys = match kind {
                Paths::LongWalks(_) => Keys::Several,
                Paths::EveryEdge | Paths::Walks(_) => Keys::One,
            };
            let world = Arc::new(World::new(
                stage,
                with_released_rules(Cluster::new(scope, &Correct)),
                keys,
            ));
            let paths = match kind {
                Paths::EveryEdge => Graph::walk(&world.cluster, |before, action, transition| {
                    let node = before.replica(action.node()).node();
                    assert!(
                        !world.needs_later_stage(node, transition),
                        "no case would have `{action}` of {}",
                        scope.name
                    );
                    cases.edges += 1;
                })
                .cover(),
                Paths::Walks(count) => cases.take_walks(&world, count, WALK_STEPS_MAX),
                Paths::LongWalks(count) => cases.take_walks(&world, count, LONG_WALK_STEPS_MAX),
            };
            cases.sources.extend(distinct_sources(&world, &paths));
        }
        if let Some(trace) = stage.trace() {
            // The trace of `failover` uses several keys. Like the long walks, it was added after the first
            // test vectors.
            let keys = if stage == Stage::Failover {
                Keys::Several
            } else {
                Keys::One
            };
            let world = World::new(
                stage,
                with_released_rules(trace.cluster().expect("it has a scope")),
                keys,
            );
            cases
                .sources
                .extend(distinct_sources(&Arc::new(world), &[trace.steps]));
        }
        // Sort the cases with several keys last, so that each older case keeps its line among the test
        // vectors, and its shard.
        cases
            .sources
            .sort_by_key(|source| (source.world.keys == Keys::Several, source.path.len()));
        cases
    }

    fn take_walks(&mut self, world: &World, count: u64, steps_max: usize) -> Vec<Vec<Action>> {
        self.walks += count as usize;
        (0..count).map(|number| walk(world, number, steps_max)).collect()
    }

    /// Keeps only the cases that use `keys`.
    #[cfg(test)]
    pub(crate) fn filter_by_keys(mut self, keys: Keys) -> Cases {
        self.sources.retain(|source| source.world.keys == keys);
        self
    }

    /// Keeps only the cases of `shard`. Fails if the shard is empty.
    pub fn shard(mut self, shard: Shard) -> anyhow::Result<Cases> {
        self.sources = shard.of(self.sources)?;
        Ok(self)
    }

    /// The number of cases.
    pub fn count(&self) -> usize {
        self.sources.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Case> {
        self.sources
            .iter()
            .map(|source| source.world.case(source.node, &source.path))
    }

    /// Runs the cases on one process of `program`, and returns the first failure. Calls `passed` after each
    /// case that passes. Returns an error if the program cannot be started.
    pub fn test(&self, program: &Program, mut passed: impl FnMut()) -> anyhow::Result<Option<Failure>> {
        let mut process = program.start()?;
        for (case, CaseSource { world, node, path }) in self.iter().zip(&self.sources) {
            if let Err(stop) = run(&mut process, &case) {
                drop(process);
                return Ok(Some(Failure::shrunk(program, world, *node, path, stop)));
            }
            passed();
        }
        process.finish();
        Ok(None)
    }

    /// Writes the cases into `dir` as test vectors, one per line. Returns the file's path.
    pub fn export(&self, dir: &Path) -> anyhow::Result<PathBuf> {
        let file = dir.join(self.stage.name()).with_extension("jsonl");
        let write = || {
            fs::create_dir_all(dir)?;
            let mut out = BufWriter::new(File::create(&file)?);
            self.iter()
                .try_for_each(|case| writeln!(out, "{}", json(&case)))?;
            out.flush()
        };
        write().with_context(|| format!("cannot write {}", file.display()))?;
        Ok(file)
    }
}

fn walk(world: &World, number: u64, steps_max: usize) -> Vec<Action> {
    let mut state = world.initial.clone();
    let mut schedule = Schedule::new(Rng::new([world.stage as u64, number]), &state, None);
    let steps = std::iter::from_fn(|| {
        let (action, transition) = schedule.step(&world.cluster, &state)?;
        state = transition.state;
        Some(action)
    });
    steps.take(steps_max).collect()
}

/// Returns one source for each distinct sequence of inputs that a replica gets on `paths`. Omits a sequence
/// that is a prefix of another one.
fn distinct_sources(world: &Arc<World>, paths: &[Vec<Action>]) -> Vec<CaseSource> {
    let mut covered = Digests::default();
    let mut ends = Vec::new();
    for path in paths {
        let mut state = world.initial.clone();
        // For each replica: a digest of its inputs so far, and the path up to the last one.
        let mut views = MEMBERS.map(|node| (digest(&node), node, &path[..0]));
        let mut has_left = [false; REPLICAS];
        for (position, action) in path.iter().enumerate() {
            let node = action.node();
            let transition = world.perform(&state, action);
            let replica = usize::from(node.0);
            has_left[replica] |= world.needs_later_stage(state.replica(node).node(), &transition);
            state = transition.state;
            if !has_left[replica] {
                let kept = match action {
                    Action::Crash { keep, .. } => *keep,
                    _ => 0,
                };
                let before = views[replica].0;
                covered.insert(before);
                let inputs = digest(&(before, transition.input, kept, world.tokens(&state)));
                views[replica] = (inputs, node, &path[..=position]);
            }
        }
        ends.extend(views);
    }
    ends.retain(|(inputs, ..)| covered.insert(*inputs));
    let source = |(_, node, path): (u64, NodeId, &[Action])| CaseSource {
        world: Arc::clone(world),
        node,
        path: path.to_vec(),
    };
    ends.into_iter().map(source).collect()
}
