//! One attempt to execute jobs as one entry: read what they need and run them, then write their changes on condition
//! that nothing has changed which they have seen.

use super::jobs::{self, Job, Plan};
use super::moment::Moment;
use super::{Connection, Detail, Known, Stop, one_partition};
use crate::answer::Answer;
use crate::commands::user::User;
use crate::failure::{Code, Failure};
use crate::settings::Reads;
use katakv_client::client::{AckLevel, EntryId, Error, Partition};
use katakv_core::limits::TRANSACTION_PARTS_MAX;
use katakv_core::{Absence, Bytes, Condition, Transaction};
use katakv_policy::connection::{Name, Observation};
use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;
use tokio::time::Instant;

/// How many keys are read for a script. It may see as many as a transaction, and looks ahead for some that it
/// does not need.
const SCRIPT_KEYS_MAX: usize = 2 * TRANSACTION_PARTS_MAX;

/// After so many rounds of reads, a client that may write has an entry confirm what it has read. Others go on until
/// their time is up.
const ROUNDS_BEFORE_ENTRY: usize = 32;

/// An attempt that has changed nothing so far.
pub(super) struct Prepared {
    /// Its transaction is empty if the answers are true without an entry.
    pub(super) plan: Plan,
    /// Without the bytes of the values, which were so many.
    pub(super) known: BTreeMap<Bytes, Known>,
    pub(super) read_bytes: usize,
}

impl Prepared {
    pub(super) fn new(plan: Plan, mut known: BTreeMap<Bytes, Known>) -> Prepared {
        let read_bytes = known.values_mut().map(Known::forget_bytes).sum();
        Prepared {
            plan,
            known,
            read_bytes,
        }
    }

    /// The memory that these of its answers keep. They share the values that were read.
    pub(super) fn memory_of(&self, answers: &[(Answer, usize)]) -> usize {
        let whole: usize = answers
            .iter()
            .map(|(answer, _)| answer.bytes() - size_of::<Answer>())
            .sum();
        let held: usize = answers.iter().map(|(_, held)| held).sum();
        whole.min(held + self.read_bytes)
    }
}

/// An entry that is acknowledged. The caller reports it for each user who has a part in it.
#[derive(Debug)]
pub(super) struct Written {
    pub(super) partition: Partition,
    pub(super) at: EntryId,
    /// Its keys, unless it is committed.
    pub(super) uncommitted: Option<Vec<Name>>,
}

impl Written {
    pub(super) fn observation(&self) -> Observation<'_> {
        match &self.uncommitted {
            Some(keys) => Observation::Uncommitted(self.at, keys),
            None => Observation::Committed(self.at),
        }
    }
}

/// How an attempt has ended. Only the first one can have changed anything.
#[derive(Debug)]
pub(super) enum Outcome {
    /// The answers of the first jobs. If nobody knows what became of the entry, they say so.
    Answered(Vec<Answer>, Option<Written>),
    /// Somebody else has changed this key since it was read.
    Conflict(Bytes),
    /// It has tried to do without reading, and cannot.
    MustRead,
    /// The cause may be one of the jobs, or one of their connections.
    Failed(Failure),
}

impl Connection {
    /// Reads what the jobs need, and runs them. Unless it `must_read`, it leaves to the replicas what they can decide.
    pub(super) async fn prepare(
        &mut self,
        user: &User,
        jobs: &[Arc<Job>],
        must_read: bool,
    ) -> Result<Prepared, Failure> {
        let mut known = BTreeMap::new();
        if !must_read && let Some(plan) = jobs::add_up(jobs) {
            return Ok(Prepared::new(plan, known));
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
        let keys = scripts.flat_map(|call| call.keys());
        let mut missing = Vec::from_iter(keys.map(|key| (key.clone(), Detail::Value)));
        // Without changes or watched keys, reads can show that what a command has seen was true at one moment.
        let only_reads = (has_script || is_one_command) && !may_write && watched.is_empty();
        let mut moment = only_reads.then(|| Moment::new(user, reads, deadline));
        let mut plan = loop {
            if !missing.is_empty() {
                if has_script && (known.len() > SCRIPT_KEYS_MAX || Instant::now() >= deadline) {
                    let why = "the script keeps needing other keys. Name them in KEYS";
                    return Err(Failure::new(Code::TryAgain, why));
                }
                Box::pin(self.load(user, mem::take(&mut missing), reads, &mut known)).await?;
            }
            let now_ms = self.gateway.now_ms();
            let ran = if has_script {
                let (jobs, known) = (jobs.to_vec(), known.clone());
                let run = move || jobs::run(&jobs, &known, is_alone, now_ms);
                self.gateway
                    .script_threads
                    .run(self.access_token, self.client.timeout(), run)
                    .await?
            } else {
                jobs::run(jobs, &known, is_alone, now_ms)
            };
            match ran {
                Ok(mut plan) => {
                    let Some(moment) = &mut moment else { break plan };
                    let seen = &mut plan.transaction.conditions;
                    let keys = Vec::from_iter(seen.iter().map(|seen| seen.key.clone()));
                    if Box::pin(self.find_moment(moment, &keys, &mut known)).await? {
                        if seen.iter().any(|seen| known[&seen.key].version() != seen.version) {
                            continue;
                        }
                        seen.clear();
                    }
                    break plan;
                }
                Err(Stop::Missing(keys)) => missing = keys,
                Err(Stop::Failed(failure)) => return Err(failure),
            }
        };
        // Several reads without changes need an entry, which shows that they were true at one moment.
        let Transaction { conditions, ops } = &mut plan.transaction;
        if ops.is_empty() && watched.is_empty() && conditions.len() <= 1 {
            conditions.clear();
        }
        if !add_watched(conditions, watched) {
            plan = Plan {
                answers: vec![(Answer::NullList, 0)],
                transaction: Transaction::default(),
            };
        }
        one_partition(plan.transaction.keys().chain(known.keys().take(1)))?;
        Ok(Prepared::new(plan, known))
    }

    /// Returns `false` if an entry has to confirm that `keys` were as they are known.
    async fn find_moment(
        &mut self,
        moment: &mut Moment<'_>,
        keys: &[Bytes],
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<bool, Failure> {
        if moment.find(self, keys, known, ROUNDS_BEFORE_ENTRY).await? {
            return Ok(true);
        }
        if keys.len() > TRANSACTION_PARTS_MAX {
            return moment.find(self, keys, known, usize::MAX).await;
        }
        match self.check_writer().await {
            Err(Error::PermissionDenied { .. }) => moment.find(self, keys, known, usize::MAX).await,
            checked => Ok(checked.map(|()| false)?),
        }
    }

    /// Makes the changes that were prepared for these jobs.
    pub(super) async fn commit(
        &self,
        user: &User,
        jobs: &[Arc<Job>],
        Prepared { plan, known, .. }: Prepared,
    ) -> Outcome {
        let Plan { answers, transaction } = plan;
        let answers = Vec::from_iter(answers.into_iter().map(|(answer, _)| answer));
        let Some(partition) = transaction.keys().next().map(|key| Partition::of_key(key)) else {
            return Outcome::Answered(answers, None);
        };
        let conditions = transaction.conditions.clone();
        let keys =
            (self.level == AckLevel::Leader).then(|| transaction.keys().map(|key| Name::of(key)).collect());
        let mut session = user.session();
        let result = self
            .client_of(user)
            .transact(&mut session, transaction, self.level)
            .await;
        user.take_over(partition, &session);
        if let Err(Error::Conflict { at, .. }) = result {
            self.observe(user, partition, Observation::Read(at));
        }
        match result {
            Ok(response) => {
                let (at, uncommitted) = (response.at, keys.filter(|_| response.copies == 1));
                self.gateway
                    .batchers
                    .note_entry(partition, at, self.gateway.now_ms());
                let answers = response.value.map_or(answers, |last| jobs::sums(jobs, last));
                let written = Written {
                    partition,
                    at,
                    uncommitted,
                };
                Outcome::Answered(answers, Some(written))
            }
            Err(Error::Conflict { condition, .. }) if (condition as usize) < jobs[0].watched.len() => {
                Outcome::Answered(vec![Answer::NullList], None)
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
                    .batchers
                    .note_entry(partition, at, self.gateway.now_ms());
                Outcome::MustRead
            }
            Err(error @ Error::OutcomeUnknown { .. }) => {
                Outcome::Answered(vec![Answer::Failed(error.into()); answers.len()], None)
            }
            Err(error) => Outcome::Failed(self.failed(user, error)),
        }
    }
}

/// Puts the watched keys before the other conditions, so that each key has one. `false` if one has been seen
/// to have changed.
fn add_watched(conditions: &mut Vec<Condition>, watched: &[Condition]) -> bool {
    let version = |watched: &Condition| watched.version.filter(|id| Absence::of(*id).is_none());
    let versions = BTreeMap::from_iter(watched.iter().map(|watched| (&watched.key, version(watched))));
    let is_unchanged = conditions
        .extract_if(.., |seen| versions.contains_key(&seen.key))
        .all(|seen| versions[&seen.key] == seen.version);
    conditions.splice(..0, watched.iter().cloned());
    is_unchanged
}
