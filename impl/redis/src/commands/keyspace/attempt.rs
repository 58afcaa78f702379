//! One attempt to execute jobs as one entry: read what they need and run them, then write their changes on condition
//! that nothing has changed which they have seen.

use super::jobs::{self, Job, Plan};
use super::{Connection, Known, Stop, one_partition};
use crate::answer::Answer;
use crate::failure::Failure;
use crate::settings::Reads;
use katakv_client::client::{Error, Partition};
use katakv_core::limits::TRANSACTION_PARTS_MAX;
use katakv_core::{Bytes, Transaction};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

/// How often a script that only reads tries to get its keys as of one moment. Then an entry has to confirm them.
const REREADS_MAX: usize = 8;

/// An attempt that has changed nothing so far.
#[derive(Default)]
pub(super) struct Prepared {
    /// Its transaction is empty if the answers are true without an entry.
    pub(super) plan: Plan,
    pub(super) known: BTreeMap<Bytes, Known>,
}

/// How an attempt has ended. Only the first one can have changed anything.
#[derive(Debug)]
pub(super) enum Outcome {
    /// The answers of the first jobs. If nobody knows what became of the entry, they say so.
    Answered(Vec<Answer>),
    /// Somebody else has changed this key since it was read.
    Conflict(Bytes),
    /// It has tried to do without reading, and cannot.
    MustRead,
    /// The cause may be one of the jobs, or one of their connections.
    Failed(Failure),
}

impl Connection {
    /// Reads what the jobs need, and runs them. Unless it `must_read`, it leaves to the replicas what they can decide.
    pub(super) async fn prepare(&mut self, jobs: &[Arc<Job>], must_read: bool) -> Result<Prepared, Failure> {
        let mut known = BTreeMap::new();
        if !must_read && let Some(plan) = jobs::add_up(jobs) {
            return Ok(Prepared { plan, known });
        }
        let deadline = Instant::now() + self.client.timeout();
        let calls = || jobs.iter().flat_map(|job| &job.calls);
        let (has_script, watched) = (jobs.iter().any(|job| job.has_script()), &jobs[0].watched);
        let is_one_command = calls().count() == 1 && !has_script;
        let is_alone = is_one_command && watched.is_empty() && !must_read;
        let may_write = jobs.iter().any(|job| job.may_write());
        // What decides about a write has to be true now, and not only for this session.
        let reads = if may_write { Reads::Leader } else { self.reads };
        // A script does not begin before it has its keys.
        let scripts = calls().filter(|call| call.command.is_script());
        let mut missing = Vec::from_iter(scripts.flat_map(|call| call.keys().cloned()));
        let mut rereads = 0..REREADS_MAX;
        let mut plan = loop {
            if !missing.is_empty() {
                if has_script && (known.len() > TRANSACTION_PARTS_MAX || Instant::now() >= deadline) {
                    let why = "the script keeps needing other keys. Name them in KEYS";
                    return Err(Failure::new("TRYAGAIN", why));
                }
                Box::pin(self.load(missing, reads, &mut known)).await?;
            }
            if has_script && !may_write && !are_of_one_moment(&known) && rereads.next().is_some() {
                missing = known.keys().cloned().collect();
                continue;
            }
            let now_ms = self.gateway.now_ms();
            let ran = if has_script {
                let (jobs, known) = (jobs.to_vec(), known.clone());
                let run = move || jobs::run(&jobs, &known, is_alone, now_ms);
                self.gateway.scripts.apart(run).await?
            } else {
                jobs::run(jobs, &known, is_alone, now_ms)
            };
            match ran {
                Ok(plan) => break plan,
                Err(Stop::Missing(keys)) => missing = keys,
                Err(Stop::Failed(failure)) => return Err(failure),
            }
        };
        // One command that only reads says of each key what it was at a moment of its own. Anything else must have been
        // true at one moment.
        let Transaction { conditions, ops } = &mut plan.transaction;
        let is_true = conditions.len() <= 1
            || !may_write && (is_one_command || has_script && are_of_one_moment(&known));
        if ops.is_empty() && watched.is_empty() && is_true {
            conditions.clear();
        }
        conditions.splice(..0, watched.iter().cloned());
        one_partition(plan.transaction.keys().chain(known.keys().take(1)))?;
        Ok(Prepared { plan, known })
    }

    /// Makes the changes that were prepared for these jobs.
    pub(super) async fn commit(&mut self, jobs: &[Arc<Job>], Prepared { plan, known }: Prepared) -> Outcome {
        let Plan { answers, transaction } = plan;
        let answers = Vec::from_iter(answers.into_iter().map(|(answer, _)| answer));
        let Some(partition) = transaction.keys().next().map(|key| Partition::of_key(key)) else {
            return Outcome::Answered(answers);
        };
        let conditions = transaction.conditions.clone();
        match self
            .client
            .transact(&mut self.session, transaction, self.level)
            .await
        {
            Ok(written) => {
                self.written.insert(partition, written.at);
                self.gateway
                    .lanes
                    .note_entry(partition, written.at, self.gateway.now_ms());
                Outcome::Answered(written.value.map_or(answers, |last| jobs::sums(jobs, last)))
            }
            Err(Error::Conflict { condition, .. }) if (condition as usize) < jobs[0].watched.len() => {
                Outcome::Answered(vec![Answer::NullList])
            }
            Err(Error::Conflict { condition, .. })
                if let Some(failed) = conditions.get(condition as usize)
                    && known.contains_key(&failed.key) =>
            {
                Outcome::Conflict(failed.key.clone())
            }
            // A key was taken to be absent, or the replicas cannot add. Its value says what each job is answered.
            Err(
                Error::Conflict { at, .. }
                | Error::TooLong { at, .. }
                | Error::NotANumber { at, .. }
                | Error::Overflow { at, .. },
            ) => {
                self.gateway
                    .lanes
                    .note_entry(partition, at, self.gateway.now_ms());
                Outcome::MustRead
            }
            Err(error @ Error::OutcomeUnknown { .. }) => {
                Outcome::Answered(vec![Answer::Failed(error.into()); answers.len()])
            }
            Err(error) => Outcome::Failed(self.failed(error)),
        }
    }
}

/// Whether one state of the partition had all of this. A value was there from its version until it was read.
pub(super) fn are_of_one_moment(known: &BTreeMap<Bytes, Known>) -> bool {
    let since = known.values().map(|known| known.version().unwrap_or(known.at));
    since.max() <= known.values().map(|known| known.at).min()
}
