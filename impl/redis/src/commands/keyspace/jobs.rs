//! A job is what a client wants done at one moment: a command, a script or a transaction. Several jobs run one after
//! the other on one view, and their changes become one transaction. Nothing here waits.

use super::{Call, Known, Stop, View};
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

/// No further job joins an entry once its scripts have run for so long, or its jobs have made so many bytes.
const ENTRY_TIME: Duration = Duration::from_millis(10);
const ENTRY_BYTES: usize = 4 << 20;
/// How much the answers of one job may hold of the values that it has made.
const HELD_BYTES_MAX: usize = 32 << 20;

#[derive(Debug)]
pub(super) struct Job {
    pub(super) user: User,
    pub(super) calls: Vec<Call>,
    pub(super) watched: Vec<Condition>,
    pub(super) kind: Kind,
    /// Its answer is a list.
    is_transaction: bool,
    allowance: Allowance,
    /// For each of its scripts. However often that runs, it draws the same numbers, and so needs the same
    /// keys.
    seeds: Vec<u64>,
    /// Its scripts have taken all the time of an entry. Jobs before it would share its many conflicts.
    pub(super) is_slow: AtomicBool,
}

/// How a job depends on what is stored.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Not at all, as `SET`.
    Blind,
    /// It is this increment or extension, which the replicas can compute. Then it needs no condition.
    Adds(Op),
    /// It has to read first.
    Conditional,
}

/// What the first jobs of a list do.
#[derive(Debug, Default)]
pub(super) struct Plan {
    /// For each of them its answer, and how many bytes that holds beside the values that were read.
    pub(super) answers: Vec<(Answer, usize)>,
    pub(super) transaction: Transaction,
}

impl Job {
    pub(super) fn command(call: Call, now_ms: u64) -> Job {
        Job {
            is_transaction: false,
            ..Job::transaction(
                call.user.clone(),
                vec![call],
                Vec::new(),
                Allowance::WHOLE,
                now_ms,
            )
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
            kind: Kind::Conditional,
            is_transaction: true,
            allowance,
            is_slow: AtomicBool::new(false),
        };
        if job.watched.is_empty() && !job.has_script() {
            let nothing = BTreeMap::new();
            let mut view = View::new(&nothing, job.calls.len() == 1, now_ms);
            if job.run(&mut view).is_ok() && view.is_independent() {
                job.kind = view.addition.map_or(Kind::Blind, Kind::Adds);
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

    /// Whether a change of `key` would make it run again even in an entry of its own.
    pub(super) fn depends_on(&self, key: &Bytes) -> bool {
        self.kind == Kind::Conditional && self.keys().any(|own| own == key)
    }

    /// Its answer, from those of its commands.
    pub(super) fn answer(&self, mut answers: Vec<Answer>) -> Answer {
        match self.is_transaction {
            true => Answer::List(answers),
            false => answers.pop().unwrap_or(Answer::Null),
        }
    }

    fn run(&self, view: &mut View<'_>) -> Result<(Answer, usize), Stop> {
        view.allowance = self.allowance;
        let (mut answers, mut missing) = (Vec::with_capacity(self.calls.len()), Vec::new());
        let (mut held, mut counted) = (0, view.made_bytes);
        let mut seeds = self.seeds.iter();
        for call in &self.calls {
            if !view.fits() || held > HELD_BYTES_MAX {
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
                // The others say what they need, so that all is read together.
                Err(Stop::Missing(keys)) => {
                    missing.extend(keys);
                    continue;
                }
            };
            if call.command.is_script() {
                held += answer.bytes();
            } else {
                // Answers share a value until it is changed.
                let new = (answer.bytes() - size_of::<Answer>()).min(view.made_bytes - counted);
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
    known: &BTreeMap<Bytes, Known>,
    is_alone: bool,
    now_ms: u64,
) -> Result<Plan, Stop> {
    let (mut view, began) = (View::new(known, is_alone, now_ms), Instant::now());
    let (mut answers, mut missing, mut held) = (Vec::new(), Vec::new(), 0);
    for (place, job) in jobs.iter().enumerate() {
        if place > 0 && job.is_slow.load(Ordering::Relaxed) {
            break;
        }
        let ran = job.run(&mut view);
        job.is_slow.store(
            job.allowance.time.saturating_sub(view.allowance.time) >= ENTRY_TIME,
            Ordering::Relaxed,
        );
        if place > 0 && view.has_overflowed {
            // It may fit into an entry of its own.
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
        let is_late = job.has_script() && began.elapsed() >= ENTRY_TIME;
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

/// Leaves the jobs to the replicas, if all increment one key or all extend one. [`sums`] has their answers afterwards.
pub(super) fn add_up(jobs: &[Arc<Job>]) -> Option<Plan> {
    let mut ops: Vec<Op> = Vec::new();
    for job in jobs {
        let Kind::Adds(op) = &job.kind else { return None };
        match (ops.last_mut(), op) {
            (None, _) => ops.push(op.clone()),
            (Some(last), _) if last.key() != op.key() => return None,
            (Some(Op::Increment { by: sum, .. }), Op::Increment { by, .. }) => {
                // With different signs, a sum on the way could overflow although the last one does not.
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

/// The answers of jobs that were added up, from the `last` number or length that they have made.
pub(super) fn sums(jobs: &[Arc<Job>], mut last: i64) -> Vec<Answer> {
    let mut answers = Vec::with_capacity(jobs.len());
    for job in jobs.iter().rev() {
        answers.push(job.answer(vec![Answer::Integer(last)]));
        last = last.wrapping_sub(match &job.kind {
            Kind::Adds(Op::Increment { by, .. }) => *by,
            Kind::Adds(Op::Extend { value, .. }) => value.len() as i64,
            _ => 0,
        });
    }
    answers.reverse();
    answers
}
