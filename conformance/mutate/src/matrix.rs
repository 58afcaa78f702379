//! Builds the seeded bugs, makes one at a time active, and has the layers of tests look for it.

use crate::changes::{ACTIVE_CHANGE_VAR, Change, insert};
use crate::place;
use crate::run::passes;
use crate::workspace::Workspace;
use anyhow::{Context, ensure};
use katakv_conformance::seeded_bugs::catalog::{ALL, SeededBug};
use katakv_conformance::seeded_bugs::divergence::ShrunkDivergence;
use katakv_conformance::seeded_bugs::layers::{Layer, SEEDS_FILE};
use katakv_conformance::seeded_bugs::matrix::{self, Matrix, Row};
use katakv_model_process::terminal::note;
use katakv_replay::traces::{Suite, sample, save};
use katakv_simulation::data_dir::DataDir;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// A layer that runs for longer hangs. That counts as caught, so it is many times what the slowest layer takes.
const HANG_TIMEOUT: Duration = Duration::from_secs(1200);

/// The scopes to replay, each with its number of traces. Together they cover failovers, crashes of every
/// kind, compaction, snapshots, and the client.
const REPLAYED_SCOPES: [(&str, usize); 4] = [
    ("takeover", 20),
    ("tiny", 120),
    ("compaction", 120),
    ("client-newest", 120),
];

/// The packages whose tests look for the bugs.
const TESTED_PACKAGES: [&str; 8] = [
    "--package=katakv",
    "--package=katakv-client",
    "--package=katakv-driver",
    "--package=katakv-listener",
    "--package=katakv-node",
    "--package=katakv-redis",
    "--package=katakv-server",
    "--package=katakv-storage",
];

/// Runs the layers on each of `bugs`: all of them, if none is named. The simulation tries up to `seeds`
/// seeds. The layers must pass on the code as it is, which is checked first. Their output, and the shortest
/// traces, go below `data_dir`.
pub fn run(bugs: &[&SeededBug], layers: &[Layer], seeds: u64, data_dir: &Path) -> anyhow::Result<Matrix> {
    let started = Instant::now();
    note("building the seeded bugs");
    let layers = Layers::new(data_dir, layers, seeds)?;
    note("testing the code without a bug");
    let caught = layers.run(None)?;
    ensure!(
        caught.by.is_empty(),
        "tests fail without any bug ({}): see {}",
        matrix::names(&caught.by),
        data_dir.join("none").display()
    );
    let mut rows = Vec::new();
    for (number, bug) in (1..).zip(bugs) {
        let began = Instant::now();
        let caught = layers
            .run(Some(bug))
            .with_context(|| format!("seeded bug {}", bug.name))?;
        note(format_args!(
            "{number} of {}: {}, caught by {}, {:.0} s",
            bugs.len(),
            bug.name,
            matrix::names(&caught.by),
            began.elapsed().as_secs_f64()
        ));
        rows.push(Row {
            bug: bug.name.clone(),
            description: bug.description.clone(),
            caught_by: caught.by,
            shortest: caught.shortest,
            seeds: caught.seeds,
        });
    }
    Ok(Matrix {
        seconds: started.elapsed().as_secs_f64(),
        layers: layers.chosen,
        rows,
    })
}

/// What all runs of the layers share.
struct Layers {
    data_dir: PathBuf,
    traces: PathBuf,
    /// Those that run.
    chosen: Vec<Layer>,
    /// How many clusters are simulated before a bug survives.
    seeds: u64,
    /// The copy that has the bugs.
    workspace: Workspace,
    /// `katakv-conformance`, built there.
    program: PathBuf,
    /// The programs with the store's tests, built there, by their test target.
    suites: BTreeMap<&'static str, Vec<PathBuf>>,
}

/// What the layers have found.
#[derive(Default)]
struct Caught {
    by: Vec<Layer>,
    /// The shortest trace on which a replay fails.
    shortest: Option<ShrunkDivergence>,
    /// How many clusters were simulated until one failed.
    seeds: Option<u64>,
}

impl Layers {
    /// Builds what the layers need: all of them, if none is chosen.
    fn new(data_dir: &Path, chosen: &[Layer], seeds: u64) -> anyhow::Result<Layers> {
        let mut traces = Vec::new();
        for (scope, count) in REPLAYED_SCOPES {
            let suite = Suite::named(scope)?;
            traces.extend(sample(suite.traces, count).map(|(_, trace)| trace));
        }
        let file = data_dir.join("traces.jsonl");
        save(&traces, &file)?;
        let is_chosen = |layer: &Layer| chosen.is_empty() || chosen.contains(layer);
        let chosen: Vec<Layer> = Layer::ALL.into_iter().filter(is_chosen).collect();
        let workspace = Workspace::new("matrix", |path, source| {
            let bugs = ALL.iter().filter(|bug| bug.file == path);
            let changes: Vec<Change> = bugs
                .map(|bug| place::change(bug, source))
                .collect::<anyhow::Result<_>>()?;
            (!changes.is_empty())
                .then(|| insert(&changes, source))
                .transpose()
        })?;
        // The simulation runs a thousand clusters for each bug, so optimising it pays.
        let mut built = workspace.build_without_errors(&[
            "build",
            "--release",
            "--package=katakv-conformance",
            "--bin=katakv-conformance",
        ])?;
        let program = built.programs.pop().context("cargo has built no program")?;
        let mut suites = BTreeMap::new();
        if chosen.contains(&Layer::Suite) {
            for [target, _] in ALL.iter().map(|bug| &bug.tests) {
                if !suites.contains_key(target.as_str()) {
                    let tests = [&["test", "--no-run", "--release", target], &TESTED_PACKAGES[..]].concat();
                    let built = workspace.build_without_errors(&tests)?.tests;
                    let programs = Vec::from_iter(built.into_iter().map(|test| test.path));
                    suites.insert(target.as_str(), programs);
                }
            }
        }
        Ok(Layers {
            data_dir: data_dir.to_owned(),
            traces: file,
            chosen,
            seeds,
            workspace,
            program,
            suites,
        })
    }

    /// Returns which layers fail with `bug`, or with the code as it is.
    fn run(&self, bug: Option<&SeededBug>) -> anyhow::Result<Caught> {
        let output = self.data_dir.join(bug.map_or("none", |bug| &bug.name));
        fs::create_dir_all(&output)?;
        let command = |program: &Path| {
            let mut command = Command::new(program);
            if let Some(bug) = bug {
                command.env(ACTIVE_CHANGE_VAR, &bug.name);
            }
            command
        };
        let mut caught_by = Vec::new();
        for layer in self.chosen.iter().copied().filter(|layer| *layer != Layer::Suite) {
            let nodes = DataDir::in_memory(None)?;
            let mut command = command(&self.program);
            command
                .args(["layer", layer.name()])
                .args([nodes.path(), &output, &self.traces])
                .arg(self.seeds.to_string());
            if !passes(&mut command, &output.join(layer.name()), HANG_TIMEOUT)? {
                caught_by.push(layer);
            }
        }
        let tests: BTreeSet<&[String; 2]> = match bug {
            _ if !self.chosen.contains(&Layer::Suite) => BTreeSet::new(),
            Some(bug) => BTreeSet::from([&bug.tests]),
            None => ALL.iter().map(|bug| &bug.tests).collect(),
        };
        for [target, filter] in tests {
            let (mut has_tests, mut pass) = (false, true);
            for (number, program) in self.suites[target.as_str()].iter().enumerate() {
                let log = output.join(format!("{}.{number}", filter.trim_end_matches(':')));
                let mut command = command(program);
                command
                    .arg(filter)
                    .current_dir(self.workspace.path().join("impl"));
                pass = pass && passes(&mut command, &log, HANG_TIMEOUT)?;
                has_tests |= fs::read_to_string(&log).is_ok_and(|log| !log.contains("running 0 tests"));
            }
            ensure!(has_tests, "the store has no tests {filter} in {target}");
            if !pass && !caught_by.contains(&Layer::Suite) {
                caught_by.push(Layer::Suite);
            }
        }
        let seeds = fs::read_to_string(output.join(SEEDS_FILE)).ok();
        Ok(Caught {
            by: caught_by,
            shortest: ShrunkDivergence::load(&output)?,
            seeds: seeds.and_then(|seeds| seeds.parse().ok()),
        })
    }
}
