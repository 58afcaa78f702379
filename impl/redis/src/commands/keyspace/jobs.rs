//! A job is what a client wants done at one moment: a command, a script or a transaction. Several jobs run one after
//! the other on one view, and their changes become one transaction. Nothing here waits.

use super::{Call, KnownKey, Stop, View};
use crate::answer::Answer;
use crate::commands::Access;
use crate::commands::scripts::Allowance;
use crate::commands::user::User;
use crate::failure::Failure;
use katakv_core::{Bytes, Condition, Op, Transaction};
use rand::RngExt;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// No further job joins an entry once its scripts have run for `ENTRY_SCRIPT_TIME_MAX`, or its jobs have
/// produced `ENTRY_BYTES`.
const ENTRY_SCRIPT_TIME_MAX: Duration = Duration::from_millis(10);
const ENTRY_BYTES: usize = 4 << 20;
/// How many bytes the answers of one job may hold of the values that the job has produced.
const HELD_BYTES_MAX: usize = 32 << 20;

#[derive(Debug)]
pub(super) struct Job {
    pub(super) user: User,
    pub(super) calls: Vec<Call>,
    pub(super) watched: Vec<Condition>,
    pub(super) kind: JobKind,
    /// Whether the job is a transaction, whose answer is a list.
    is_transaction: bool,
    allowance: Allowance,
    /// The random seed of each of the job's scripts. With a fixed seed, a script that runs again draws the
    /// same numbers, and so needs the same keys.
    seeds: Vec<u64>,
    /// Whether the job's scripts have used up all the time of an entry. A slow job starts its own entry,
    /// because the jobs before it would share its many conflicts.
    pub(super) is_slow: AtomicBool,
}

/// How a job depends on what is stored.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum JobKind {
    /// The job does not depend on stored values, as with `SET`.
    Blind,
    /// The job is this increment or extension. The replicas can compute it, so it needs no condition.
    Adds(Op),
    /// The job has to read first.
    Conditional,
}

/// The answers and the changes of the first jobs of a list.
#[derive(Debug, Default)]
pub(super) struct Plan {
    /// Each job's answer, and how many bytes that answer holds besides the values that were read.
    pub(super) answers: Vec<(Answer, usize)>,
    pub(super) transaction: Transaction,
}

impl Job {
    pub(super) fn command(call: Call, now_ms: u64) -> Job {
        Job {
            is_transaction: false,
            ..Job::transaction(call.user.clone(), vec![call], Vec::new(), Allowance::FULL, now_ms)
        }
    }

    pub(super) fn transaction(
        user: User,
        calls: Vec<Call>,
        watched: Vec<Condition>,
        allowance: Allowance,
        now_ms: u64,
    ) -> Job {
        let scripts = calls.iter().filter(|call| call.command.is_script());
        let seeds = scripts.map(|_| katakv_platform::rng().random()).collect();
        let mut job = Job {
            user,
            calls,
            seeds,
            watched,
            kind: JobKind::Conditional,
            is_transaction: true,
            allowance,
            is_slow: AtomicBool::new(false),
        };
        if job.watched.is_empty() && !job.has_script() {
            let nothing = BTreeMap::new();
            let mut view = View::new(&nothing, job.calls.len() == 1, now_ms);
            if job.run(&mut view).is_ok() && view.is_independent() {
                job.kind = view.addition.map_or(JobKind::Blind, JobKind::Adds);
            }
        }
        job
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.calls.iter().flat_map(Call::keys)
    }

    pub(super) fn has_script(&self) -> bool {
        !self.seeds.is_empty()
    }

    pub(super) fn may_write(&self) -> bool {
        self.calls
            .iter()
            .any(|call| call.command.access == Access::Writes)
    }

    /// Whether a change of `key` would make this job run again even if it had an entry of its own.
    pub(super) fn depends_on(&self, key: &Bytes) -> bool {
        self.kind == JobKind::Conditional && self.keys().any(|own| own == key)
    }

    /// Combines the answers of the job's commands into the job's answer.
    pub(super) fn answer(&self, mut answers: Vec<Answer>) -> Answer {
        match self.is_transaction {
            true => Answer::List(answers),
            false => answers.pop().unwrap_or(Answer::Null),
        }
    }

    fn run(&self, view: &mut View<'_>) -> Result<(Answer, usize), Stop> {
        view.allowance = self.allowance;
        let mut answers = Vec::with_capacity(self.calls.len());
        let mut missing = Vec::new();
        let mut held = 0;
        let mut counted = view.made_bytes;
        let mut seeds = self.seeds.iter();
        for call in &self.calls {
            if !view.fits_one_transaction() || held > HELD_BYTES_MAX {
                if !missing.is_empty() {
                    break;
                }
                let why = "refused: the transaction changes, reads or returns more than it may. Split it";
                return Err(Failure::error(why).into());
            }
            if call.command.is_script() {
                view.seed = *seeds.next().expect("each script has one");
            }
            let answer = match (call.run)(view, &call.words) {
                Ok(answer) => answer,
                // As in Redis, the other commands of a transaction are executed.
                Err(Stop::Failed(failure)) => Answer::Failed(failure),
                // Go on, so that the other commands report their missing keys too, and all keys are read
                // together.
                Err(Stop::Missing(keys)) => {
                    missing.extend(keys);
                    continue;
                }
            };
            if call.command.is_script() {
                held += answer.memory_bytes();
            } else {
                // Answers share a value until it is changed.
                let new = (answer.memory_bytes() - size_of::<Answer>()).min(view.made_bytes - counted);
                (held, counted) = (held + new, counted + new);
            }
            answers.push(answer);
        }
        match missing.is_empty() {
            true => Ok((self.answer(answers), held)),
            false => Err(Stop::Missing(missing)),
        }
    }
}

/// Runs as many of the first jobs as fit into one entry, and at least one.
pub(super) fn run(
    jobs: &[Arc<Job>],
    known: &BTreeMap<Bytes, KnownKey>,
    is_alone: bool,
    now_ms: u64,
) -> Result<Plan, Stop> {
    let mut view = View::new(known, is_alone, now_ms);
    let began = Instant::now();
    let mut answers = Vec::new();
    let mut missing = Vec::new();
    let mut held = 0;
    for (place, job) in jobs.iter().enumerate() {
        if place > 0 && job.is_slow.load(Ordering::Relaxed) {
            break;
        }
        let ran = job.run(&mut view);
        job.is_slow.store(
            job.allowance.time.saturating_sub(view.allowance.time) >= ENTRY_SCRIPT_TIME_MAX,
            Ordering::Relaxed,
        );
        if place > 0 && view.has_overflowed {
            // Leave this job out. It may fit into an entry of its own.
            return run(&jobs[..place], known, is_alone, now_ms);
        }
        match ran {
            Ok(answer) => {
                held += answer.1;
                answers.push(answer);
            }
            Err(Stop::Missing(keys)) => missing.extend(keys),
            Err(failed) => return Err(failed),
        }
        let is_late = job.has_script() && began.elapsed() >= ENTRY_SCRIPT_TIME_MAX;
        if is_late || view.has_overflowed || held.max(view.made_bytes) >= ENTRY_BYTES {
            break;
        }
    }
    let transaction = view.into_transaction();
    match missing.is_empty() {
        true => Ok(Plan { answers, transaction }),
        false => Err(Stop::Missing(missing)),
    }
}

/// Plans a transaction that needs no reads, if all jobs increment one key or all extend one key. The replicas
/// compute the result, and [`answers_from_total`] then derives the answers.
pub(super) fn plan_without_reads(jobs: &[Arc<Job>]) -> Option<Plan> {
    let mut ops: Vec<Op> = Vec::new();
    for job in jobs {
        let JobKind::Adds(op) = &job.kind else { return None };
        match (ops.last_mut(), op) {
            (None, _) => ops.push(op.clone()),
            (Some(last), _) if last.key() != op.key() => return None,
            (Some(Op::Increment { by: sum, .. }), Op::Increment { by, .. }) => {
                // Merge only increments of the same sign. Otherwise an intermediate sum could overflow
                // although the final one does not.
                match sum.checked_add(*by).filter(|_| sum.signum() == by.signum()) {
                    Some(both) => *sum = both,
                    None => ops.push(op.clone()),
                }
            }
            (Some(Op::Extend { value: all, .. }), Op::Extend { value, .. })
                if all.len() + value.len() <= katakv_core::limits::EXTENDED_BYTES_MAX =>
            {
                *all = [&all[..], value].concat().into();
            }
            _ => return None,
        }
    }
    let conditions = Vec::new();
    Some(Plan {
        answers: vec![(Answer::Null, 0); jobs.len()],
        transaction: Transaction { conditions, ops },
    })
}

/// Derives the answers of the jobs that [`plan_without_reads`] has combined, from the `last` number or length
/// that they have produced.
pub(super) fn answers_from_total(jobs: &[Arc<Job>], mut last: i64) -> Vec<Answer> {
    let mut answers = Vec::with_capacity(jobs.len());
    for job in jobs.iter().rev() {
        answers.push(job.answer(vec![Answer::Integer(last)]));
        last = last.wrapping_sub(match &job.kind {
            JobKind::Adds(Op::Increment { by, .. }) => *by,
            JobKind::Adds(Op::Extend { value, .. }) => value.len() as i64,
            _ => 0,
        });
    }
    answers.reverse();
    answers
}
