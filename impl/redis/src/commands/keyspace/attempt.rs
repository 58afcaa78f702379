//! One attempt to execute jobs as one entry. It reads what the jobs need and runs them. Then it writes their
//! changes, on condition that nothing they have seen has changed.

use super::jobs::{self, Job, Plan};
use super::moment::CommonStateSearch;
use super::{Connection, Detail, KnownKey, Stop, one_partition};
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

/// How many keys are read for a script at most. A script may see as many keys as a transaction can have, and
/// its look-ahead reads some that it does not need.
const SCRIPT_KEYS_MAX: usize = 2 * TRANSACTION_PARTS_MAX;

/// After this many rounds of reads, a client with the role `write` confirms its reads with a log entry. Other
/// clients keep reading until their time is up.
const ROUNDS_BEFORE_ENTRY: usize = 32;

/// An attempt whose jobs have run, but whose changes are not written yet.
pub(super) struct PreparedAttempt {
    /// The answers and the changes. The transaction is empty if the answers are valid without an entry.
    pub(super) plan: Plan,
    /// The keys that were read, without the bytes of their values. `read_bytes` is the total size of those
    /// values.
    pub(super) known: BTreeMap<Bytes, KnownKey>,
    pub(super) read_bytes: usize,
}

impl PreparedAttempt {
    pub(super) fn new(plan: Plan, mut known: BTreeMap<Bytes, KnownKey>) -> PreparedAttempt {
        let read_bytes = known.values_mut().map(KnownKey::forget_bytes).sum();
        PreparedAttempt {
            plan,
            known,
            read_bytes,
        }
    }

    /// The memory that these `answers` of the attempt keep. The answers share the values that were read.
    pub(super) fn answer_memory_bytes(&self, answers: &[(Answer, usize)]) -> usize {
        let whole: usize = answers
            .iter()
            .map(|(answer, _)| answer.memory_bytes() - size_of::<Answer>())
            .sum();
        let held: usize = answers.iter().map(|(_, held)| held).sum();
        whole.min(held + self.read_bytes)
    }
}

/// An acknowledged entry. The caller reports it to [`Connection::observe`] for each user who has a job in it.
#[derive(Debug)]
pub(super) struct Written {
    pub(super) partition: Partition,
    pub(super) at: EntryId,
    /// The entry's keys, or `None` if the entry is committed.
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

/// How an attempt has ended. Only `Answered` can have changed anything.
#[derive(Debug)]
pub(super) enum Outcome {
    /// The answers of the first jobs, and their entry if they have one. If the entry's outcome is unknown,
    /// the answers say so.
    Answered(Vec<Answer>, Option<Written>),
    /// Somebody else has changed this key since it was read.
    Conflict(Bytes),
    /// The attempt has tried to do without reading, and must be repeated with reads.
    MustRead,
    /// The attempt has failed. The cause may be one of the jobs, or one of their connections.
    Failed(Failure),
}

impl Connection {
    /// Reads what the jobs need, and runs them. Unless `must_read` is set, decisions that the replicas can
    /// make are left to them, which saves the reads.
    pub(super) async fn prepare(
        &mut self,
        user: &User,
        jobs: &[Arc<Job>],
        must_read: bool,
    ) -> Result<PreparedAttempt, Failure> {
        let mut known = BTreeMap::new();
        if !must_read && let Some(plan) = jobs::plan_without_reads(jobs) {
            return Ok(PreparedAttempt::new(plan, known));
        }
        let deadline = Instant::now() + self.client.timeout();
        let calls = || jobs.iter().flat_map(|job| &job.calls);
        let has_script = jobs.iter().any(|job| job.has_script());
        let watched = &jobs[0].watched;
        let is_one_command = calls().count() == 1 && !has_script;
        let is_alone = is_one_command && watched.is_empty() && !must_read;
        let may_write = jobs.iter().any(|job| job.may_write());
        // Reads that decide about a write go to the leader: they must be current, and not merely new enough
        // for this session.
        let reads = if may_write { Reads::Leader } else { self.reads };
        // A script's declared keys are read before it first runs.
        let scripts = calls().filter(|call| call.command.is_script());
        let keys = scripts.flat_map(|call| call.keys());
        let mut missing = Vec::from_iter(keys.map(|key| (key.clone(), Detail::Value)));
        // Without changes or watched keys, further reads can prove that a command has seen one state, so no
        // entry is needed.
        let only_reads = (has_script || is_one_command) && !may_write && watched.is_empty();
        let mut moment = only_reads.then(|| CommonStateSearch::new(user, reads, deadline));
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
                let jobs = jobs.to_vec();
                let known = known.clone();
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
                    if Box::pin(self.find_common_state(moment, &keys, &mut known)).await? {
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
        // One read without changes needs no entry. Several do, because the entry proves that they were true
        // at one moment.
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
        Ok(PreparedAttempt::new(plan, known))
    }

    /// Tries to prove by reading that the `known` values of `keys` are from one state. Returns `false` if a
    /// log entry has to confirm that instead.
    async fn find_common_state(
        &mut self,
        moment: &mut CommonStateSearch<'_>,
        keys: &[Bytes],
        known: &mut BTreeMap<Bytes, KnownKey>,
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

    /// Writes the changes that were prepared for these jobs, as one transaction.
    pub(super) async fn commit(
        &self,
        user: &User,
        jobs: &[Arc<Job>],
        PreparedAttempt { plan, known, .. }: PreparedAttempt,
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
        user.adopt_session(partition, &session);
        if let Err(Error::Conflict { at, .. }) = result {
            self.observe(user, partition, Observation::Read(at));
        }
        match result {
            Ok(response) => {
                let at = response.at;
                let uncommitted = keys.filter(|_| response.copies == 1);
                self.gateway
                    .batchers
                    .note_entry(partition, at, self.gateway.now_ms());
                let answers = response
                    .value
                    .map_or(answers, |last| jobs::answers_from_total(jobs, last));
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
            // A key was wrongly assumed to be absent, or the replicas cannot compute the addition. Each job's
            // answer then depends on the value, so it has to be read.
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
            Err(error) => Outcome::Failed(self.failure_for(user, error)),
        }
    }
}

/// Puts the `watched` conditions before the other `conditions`, and keeps one condition for each key. Returns
/// `false` if the jobs have seen that a watched key has changed.
fn add_watched(conditions: &mut Vec<Condition>, watched: &[Condition]) -> bool {
    let version = |watched: &Condition| watched.version.filter(|id| Absence::of(*id).is_none());
    let versions = BTreeMap::from_iter(watched.iter().map(|watched| (&watched.key, version(watched))));
    let is_unchanged = conditions
        .extract_if(.., |seen| versions.contains_key(&seen.key))
        .all(|seen| versions[&seen.key] == seen.version);
    conditions.splice(..0, watched.iter().cloned());
    is_unchanged
}
