//! The tests that are generated from the three guarantees. `cargo test`, the main job and `replay --generated` run them.
//!
//! | file | what it holds |
//! |---|---|
//! | `select` | searches a trace for each scenario, witness, mutant and branch. The results are kept in `conformance/generated` |
//! | `mutant` | makes sure that a mutant's trace has a step with its bug |
//! | `script` | what a stored test expects |
//! | `once` | replays a trace once, however many names it has |
//! | `walked` | tests from long walks: each server step with each fault |
//! | `outages` | selects combinations of a fault, the work that it interrupts, and a workload |

#[cfg(test)]
mod explorer_list;
mod mutant;
mod once;
pub mod outages;
mod script;
mod select;
#[cfg(test)]
mod tests;
mod walked;

pub use select::select;

use crate::drill::Drill;
use crate::harness::{self, Coverage, Divergence};
use crate::interleaved::{self, Schedule};
use crate::servers::ServerTrace;
use anyhow::{Context, anyhow, bail};
use katakv_model_actors::scopes::{GUARANTEES, Guarantee};
use katakv_model_policy::connection::traces::Selection;
use katakv_model_trace::Trace;
use katakv_simulation::replay::{SkipReason, Verdict, replay_on_redis_port, skip_reason_of_trace};
use std::path::Path;
use std::slice;

/// The files that `generate --guarantee` has written, in the order of [`GUARANTEES`].
const FILES: [&str; 3] = [
    include_str!("../../../generated/replication.trace"),
    include_str!("../../../generated/failover.trace"),
    include_str!("../../../generated/read-your-writes.trace"),
];

/// The text that begins each test in those files. The test's name follows it.
const HEADING: &str = "Test ";

pub struct Test {
    /// The test's name, such as `failover::leader_crashes_during_flush`.
    pub name: String,
    pub case: Case,
}

pub enum Case {
    /// A trace on `Lockstep`, first plain and then with server steps. If there is a `SkipReason`, no test
    /// replays the trace on whole servers.
    Lockstep(Trace, Option<SkipReason>),
    ServerSteps(Schedule),
    Servers(ServerTrace),
    /// Traces of the model of a Redis connection, on a router's Redis port.
    RedisPort(Selection),
    /// A script of faults for whole servers. It is not a trace of the main model.
    Drill(Drill),
    /// The model can no longer take the test's trace.
    Outdated(anyhow::Error),
}

impl Case {
    pub fn is_on_servers(&self) -> bool {
        matches!(self, Case::Servers(_) | Case::RedisPort(_) | Case::Drill(_))
    }
}

/// The tests of all guarantees.
pub fn all() -> Vec<Test> {
    GUARANTEES.iter().flat_map(of).collect()
}

/// The tests of one guarantee.
pub fn of(guarantee: &Guarantee) -> Vec<Test> {
    let mut tests = Vec::new();
    for (name, trace) in stored_traces(guarantee) {
        let cases = trace
            .and_then(replay_cases)
            .unwrap_or_else(|error| vec![("", Case::Outdated(error))]);
        tests.extend(cases.into_iter().map(|(suffix, case)| Test {
            name: format!("{name}{suffix}"),
            case,
        }));
    }
    tests.extend(walked::tests(guarantee.name));
    tests.extend(outages::tests(guarantee.name));
    tests.extend(Drill::of(guarantee.name).into_iter().map(|drill| Test {
        name: name(&[guarantee.name, drill.kind(), &drill.to_string(), "on servers"]),
        case: Case::Drill(drill),
    }));
    if guarantee.name == "read-your-writes" {
        tests.extend(Selection::all().map(|selection| {
            let [kind, title] = selection.name();
            Test {
                name: name(&[guarantee.name, "redis connection", &kind, &title]),
                case: Case::RedisPort(selection),
            }
        }));
    }
    tests
}

/// The names and scripts in the file of `guarantee`.
fn scripts(guarantee: &Guarantee) -> Vec<(&'static str, &'static str)> {
    let files = GUARANTEES
        .iter()
        .zip(FILES)
        .filter(|(it, _)| it.name == guarantee.name);
    let separator = format!("\n{HEADING}");
    files
        .flat_map(|(_, file)| file.split(&separator).skip(1))
        .filter_map(|text| text.split_once('\n'))
        .map(|(name, script)| (name.trim(), script))
        .collect()
}

fn how_to_update(Guarantee { name, .. }: &Guarantee) -> String {
    format!(
        "The change may be a bug, so check the model first: `cargo model check --guarantee {name}`. If the protocol \
         was meant to change, `.ci/regenerate` checks all of the model, and then stores the tests again"
    )
}

/// The names and traces in the file of `guarantee`.
fn stored_traces(guarantee: &Guarantee) -> Vec<(&'static str, anyhow::Result<Trace>)> {
    let parse = |text| {
        let trace = Trace::from_text(text).map_err(anyhow::Error::from);
        // The reader falls back on the rules of an earlier release, which it names as a mutant.
        let current = trace.and_then(|trace| match trace.mutant {
            None => Ok(trace),
            Some(_) => Err(anyhow!("only an earlier protocol takes these steps")),
        });
        current.with_context(|| {
            format!(
                "the model no longer takes this trace. {}",
                how_to_update(guarantee)
            )
        })
    };
    scripts(guarantee)
        .into_iter()
        .map(|(name, text)| (name, parse(text)))
        .collect()
}

/// Compares what the model does in `trace` with what the stored test `name` expects.
fn check_script(name: &str, trace: &Trace) -> anyhow::Result<()> {
    for guarantee in &GUARANTEES {
        if let Some((_, stored)) = scripts(guarantee).into_iter().find(|(of, _)| *of == name) {
            script::check(stored, trace).map_err(|error| anyhow!("{error}\n{}", how_to_update(guarantee)))?;
        }
    }
    Ok(())
}

/// Returns the ways in which `trace` is replayed, each with the suffix of its test's name.
fn replay_cases(trace: Trace) -> anyhow::Result<Vec<(&'static str, Case)>> {
    let cluster = trace.cluster()?;
    let skip_reason = skip_reason_of_trace(&cluster, &trace.steps)?;
    let mut cases = vec![("", Case::Lockstep(trace.clone(), skip_reason))];
    if skip_reason.is_none() {
        let mut on_servers = ServerTrace::of(trace);
        if cluster.scope.client.is_some() {
            on_servers.servers.through_redis = true;
            cases.push(("::on_servers_through_redis", Case::Servers(on_servers.clone())));
            on_servers.servers.through_redis = false;
        }
        cases.push(("::on_servers", Case::Servers(on_servers)));
    }
    Ok(cases)
}

/// Returns the error of a test whose nodes ran on `engine`. The cause is in the first line, because CI
/// systems show only that line.
fn divergence_error(engine: &str, divergence: &Divergence) -> anyhow::Error {
    let Divergence {
        step,
        action,
        mismatch,
        ..
    } = divergence;
    let cause = mismatch
        .to_string()
        .replace("\n  model: ", ". In the model: ")
        .replace("\n  node:  ", ". On the node: ");
    anyhow!("{cause}\nThat is where {engine} diverges from the model, in step {step}: {action}")
}

/// Builds a test's name: turns each of `parts` into `snake_case`, and joins them with `::`.
fn name(parts: &[&str]) -> String {
    let identifier = |part: &&str| {
        let part = part.replace('\'', "").to_lowercase();
        let words = part.split(|letter: char| !letter.is_alphanumeric());
        Vec::from_iter(words.filter(|word| !word.is_empty())).join("_")
    };
    Vec::from_iter(parts.iter().map(identifier)).join("::")
}

impl Test {
    /// Runs the test, with its nodes below `data_dir`. If the same replay of the same trace has already
    /// passed in this process, the test passes at once, and adds no coverage.
    pub fn run(&self, data_dir: &Path) -> anyhow::Result<Coverage> {
        let description = match &self.case {
            Case::Lockstep(trace, _) => {
                check_script(&self.name, trace)?;
                serde_json::to_string(trace)?
            }
            Case::Servers(trace) => serde_json::to_string(trace)?,
            _ => return self.replay(data_dir),
        };
        once::replay_unless_passed(description, || self.replay(data_dir))
    }

    /// As [`Test::run`]. With a `binary`, each node is a process of that program, and takes only the steps of the model.
    pub fn run_on(&self, binary: Option<&Path>, data_dir: &Path) -> anyhow::Result<Coverage> {
        let (Some(_), Case::Lockstep(trace, _)) = (binary, &self.case) else {
            return self.run(data_dir);
        };
        check_script(&self.name, trace)?;
        let replayed = harness::replay_on(binary, slice::from_ref(trace), data_dir, 1, |_| {});
        replayed.map_err(|divergence| divergence_error("the program", &divergence))
    }

    fn replay(&self, data_dir: &Path) -> anyhow::Result<Coverage> {
        let with_server_steps = |schedule: &Schedule| {
            interleaved::replay(0, schedule, &data_dir.join("server-steps"))
                .map_err(|divergence| divergence_error("Lockstep with server steps", &divergence))
        };
        match &self.case {
            Case::Lockstep(trace, _) => {
                let coverage = harness::replay(slice::from_ref(trace), data_dir, 1, |_| {})
                    .map_err(|divergence| divergence_error("Lockstep", &divergence))?;
                with_server_steps(&Schedule::of(trace.clone())?)?;
                return Ok(coverage);
            }
            Case::ServerSteps(schedule) => drop(with_server_steps(schedule)?),
            Case::Servers(trace) => match trace.replay()? {
                Verdict::Passed => {}
                Verdict::NotFollowed(skip_reason) => {
                    bail!("whole servers could not follow the trace: {skip_reason}")
                }
                Verdict::Diverged(divergence) => bail!(
                    "{}\nThat is on whole servers, in {}.",
                    divergence.cause(),
                    divergence.place()
                ),
            },
            Case::RedisPort(selection) => replay_on_redis_port(*selection)?,
            Case::Drill(drill) => drill.run()?,
            Case::Outdated(error) => bail!("{error:#}"),
        }
        Ok(Coverage::default())
    }
}
