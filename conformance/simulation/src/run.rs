//! Runs one seed, and checks everything.

use super::checkers::{self, Excuses, broken_guarantees};
use super::cluster::{Cluster, Ended};
use super::history::{Operation, RedisOperation, WebRequest};
use super::plan::{Fault, LeftOut, Plan, Seed};
use crate::data_dir::DataDir;
use crate::watchdog;
use anyhow::Context;
use katakv_core::NodeId;
use katakv_platform::Mechanism;
use katakv_validate::coverage::TransitionCounts;
use katakv_validate::{KnownFaults, validate_with};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// A run, and what is wrong with it.
pub struct Run {
    pub plan: Plan,
    /// How many operations the clients began.
    pub operations: usize,
    pub history: Vec<Operation>,
    /// The first line of each violation names the broken guarantee.
    pub violations: Vec<String>,
    /// How long the run took on the simulated clocks.
    pub time: Duration,
    /// A checksum of everything that clients were answered and that nodes have recorded.
    pub checksum: u32,
    /// The steps that the replicas have made.
    pub transitions: TransitionCounts,
    /// How many recorded events could not be checked.
    pub skipped: usize,
    /// How many steps refine the proved protocol.
    pub refined: u64,
    /// How many steps were not checked against the proved protocol.
    pub unchecked: u64,
    /// The mechanisms that the servers have reached.
    pub reached: BTreeSet<Mechanism>,
}

/// The largest error of the times in a history.
const TIME_ERROR: Duration = Duration::from_millis(100);

/// Runs a seed, without what is `left_out`.
///
/// # Errors
/// Only if the machine has no room for the event logs.
pub fn run(seed: &Seed, left_out: &LeftOut) -> anyhow::Result<Run> {
    let record = DataDir::in_memory(None)?;
    let work = || simulate(seed, left_out, record.path());
    let (plan, ended) = watchdog::watch(&seed.command(left_out), record.path(), work);
    check_run(plan, ended, record.path())
}

/// Runs the cluster of a seed. Its nodes write their event logs to `record`.
pub fn simulate(seed: &Seed, left_out: &LeftOut, record: &Path) -> (Plan, Ended) {
    let mut plan = Plan::new(seed, left_out);
    let ended = if seed.is_planned() {
        Cluster::run(&plan, record)
    } else {
        super::operations::run(&mut plan, left_out, record)
    };
    (plan, ended)
}

/// Checks the result of a run: what the clients were answered, and what the nodes have recorded.
pub(crate) fn check_run(plan: Plan, ended: Ended, record: &Path) -> anyhow::Result<Run> {
    let Ended {
        history,
        read_back,
        problems,
        time,
        reached,
    } = ended;
    let web = history.web_requests();
    let (history, redis) = (history.operations(), history.redis_operations());
    let problems = problems.into_iter();
    let mut violations: Vec<String> = problems
        .map(|problem| format!("broken: the cluster runs on\n{problem}"))
        .collect();
    let (faults, lasting) = plan.ending_and_lasting();
    let excuses = Excuses {
        drift: TIME_ERROR,
        late: TIME_ERROR + plan.settings.election_delay(),
        faults,
        lasting: plan.lasting_from.map(|from| (from, lasting)),
    };
    violations.extend(broken_guarantees(&history, excuses));
    violations.extend(checkers::redis::check(&redis, excuses));
    violations.extend(checkers::web::check(&web, plan.ends));
    let mut unchecked = 0;
    let mut refined = 0;
    let mut transitions = TransitionCounts::default();
    let mut skipped = 0;
    let known_faults = KnownFaults {
        restored: &restored(&plan.faults),
        ..KnownFaults::default()
    };
    match plan.settings.records.then(|| validate_with(record, known_faults)) {
        None => {}
        Some(Ok(report)) => {
            unchecked = report.unchecked();
            (refined, transitions, skipped) = (report.refined(), report.transitions, report.skipped)
        }
        Some(Err(error)) => violations.push(format!("broken: nodes do what the model says\n{error}")),
    }
    Ok(Run {
        checksum: checksum(&history, &redis, &web, record)?,
        operations: history.len() + redis.len() + web.len() + read_back,
        plan,
        history,
        violations,
        time,
        transitions,
        skipped,
        refined,
        unchecked,
        reached,
    })
}

/// The nodes whose disks go back to an earlier state.
pub fn restored(faults: &[Fault]) -> Vec<NodeId> {
    let old_disks = faults.iter().filter(|fault| fault.kind.may_roll_back_disk());
    old_disks.map(|fault| NodeId(fault.machine as u8)).collect()
}

/// Runs a seed twice, and adds a violation unless both runs are equal, byte for byte.
///
/// # Errors
/// As [`run`].
pub fn run_twice(seed: &Seed, left_out: &LeftOut) -> anyhow::Result<Run> {
    Ok(check_determinism(run(seed, left_out)?, &run(seed, left_out)?))
}

/// Returns the first run, with a violation added if the second one differs.
fn check_determinism(mut first: Run, second: &Run) -> Run {
    if first.checksum != second.checksum {
        let one = first.checksum;
        let other = second.checksum;
        let different = format!("broken: the same seed gives the same bytes\n{one:08x} is not {other:08x}");
        first.violations.push(different);
    }
    first
}

fn checksum(
    history: &[Operation],
    redis: &[RedisOperation],
    web: &[WebRequest],
    record: &Path,
) -> anyhow::Result<u32> {
    let mut sum = 0;
    for operation in history
        .iter()
        .map(Operation::to_string)
        .chain(redis.iter().map(RedisOperation::to_string))
        .chain(web.iter().map(WebRequest::to_string))
    {
        sum = crc32c::crc32c_append(sum, operation.as_bytes());
    }
    let files = fs::read_dir(record).context("cannot read the event logs")?;
    let mut files = files
        .map(|file| Ok(file?.path()))
        .collect::<std::io::Result<Vec<_>>>()?;
    files.sort();
    for file in files {
        sum = crc32c::crc32c_append(sum, &fs::read(file)?);
    }
    Ok(sum)
}

impl Run {
    /// A run in which nothing happened, with these violations. The tests of reports use it.
    pub fn with_violations(violations: &[&str]) -> Run {
        let mut plan = Plan::new(&Seed::new(1), &LeftOut::new());
        plan.faults.clear();
        plan.clients.clear();
        Run {
            plan,
            operations: 0,
            history: Vec::new(),
            violations: violations.iter().map(|text| (*text).to_owned()).collect(),
            time: Duration::ZERO,
            checksum: 0,
            transitions: TransitionCounts::default(),
            skipped: 0,
            refined: 0,
            unchecked: 0,
            reached: BTreeSet::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{History, WebAnswer};

    #[test]
    fn a_problem_of_a_process_and_an_invalid_recording_are_violations() {
        let ended = Ended {
            history: History::default(),
            read_back: 0,
            problems: vec!["n0 has ended by itself".into()],
            time: Duration::ZERO,
            reached: BTreeSet::new(),
        };
        // Nobody has recorded anything there, so there is nothing that could be valid.
        let record = tempfile::tempdir().unwrap();
        let run = check_run(Run::with_violations(&[]).plan, ended, record.path()).unwrap();
        let [problem, invalid] = &run.violations[..] else {
            panic!("{:?}", run.violations)
        };
        assert!(problem.ends_with("n0 has ended by itself"), "{problem}");
        assert!(
            invalid.starts_with("broken: nodes do what the model says"),
            "{invalid}"
        );
    }

    #[test]
    fn the_users_of_web_applications_lose_writes_and_are_told() {
        let record = DataDir::in_memory(None).unwrap();
        let (plan, ended) = simulate(&Seed::new(1).web(), &LeftOut::new(), record.path());
        let requests = ended.history.web_requests();
        assert_eq!(check_run(plan, ended, record.path()).unwrap().violations, [""; 0]);
        assert!(requests.iter().any(|it| it.answer == WebAnswer::Missing));
    }

    #[test]
    fn other_bytes_from_the_same_seed_are_a_violation() {
        let run = |checksum| Run {
            checksum,
            ..Run::with_violations(&[])
        };
        assert!(check_determinism(run(1), &run(1)).violations.is_empty());
        assert_eq!(check_determinism(run(1), &run(2)).violations.len(), 1);
    }
}
