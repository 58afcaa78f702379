//! Executes commands on keys: reads what they need, and makes their changes as one transaction. If another
//! client has changed one of the keys in between, the commands run again.
//!
//! - `view.rs`: what a command sees; `fetch.rs` and `reads.rs` read the keys, `known.rs` holds them, and
//!   `moment.rs` makes sure that they are from one state
//! - `jobs.rs`: what several commands do together; `attempt.rs` makes one entry of it, for as long as
//!   `deadline.rs` allows
//! - `write_batcher.rs`: connections share entries; `turns.rs`: servers share a hot slot
//! - `batches.rs`: pipelines; `split.rs`: commands whose keys are in several partitions; `snapshot.rs`:
//!   `MGET`

mod attempt;
mod batches;
pub(crate) mod deadline;
mod fetch;
mod jobs;
mod known;
mod moment;
mod reads;
mod snapshot;
mod split;
mod turns;
mod view;
mod write_batcher;

pub(crate) use batches::CLIENT_PROBE_INTERVAL;
pub(crate) use known::{Detail, KnownKey, Value};
pub(crate) use reads::CONCURRENT_READS_MAX;
pub(crate) use split::Combine;
pub(crate) use view::{Stop, View};
pub(crate) use write_batcher::WriteBatchers;

use super::scripts::Allowance;
use super::user::User;
use super::{Access, Command, OnKeys};
use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::failure::Failure;
use attempt::Outcome;
use batches::Batches;
use deadline::Deadline;
use jobs::Job;
use katakv_client::client::{Condition, Partition};
use katakv_core::{Bytes, Correct};
use katakv_policy::connection::ConnectionRules;
use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

/// A command on keys, with its name and arguments.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) command: &'static Command,
    pub(crate) run: OnKeys,
    pub(crate) words: Vec<Bytes>,
    /// The user who has sent the command. A queued command runs as the user of its `EXEC` instead.
    pub(crate) user: User,
}

impl Call {
    pub(crate) fn new(command: &'static Command, run: OnKeys, words: Vec<Bytes>, user: &User) -> Call {
        Call {
            command,
            run,
            words,
            user: user.clone(),
        }
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.command.keys.select_from(&self.words)
    }

    /// Whether the command changes nothing, and is not a script.
    fn is_plain_read(&self) -> bool {
        self.command.access != Access::Writes && !self.command.is_script()
    }

    /// Whether the command only reads, and has one key. Such commands need not wait for each other.
    fn reads_one_key(&self) -> bool {
        self.is_plain_read() && self.keys().count() == 1
    }

    /// The partition of the command's first key.
    fn partition(&self) -> Option<Partition> {
        self.keys().next().map(|key| Partition::of_key(key))
    }
}

impl Connection {
    /// Executes one command.
    pub(crate) async fn execute(&mut self, call: &Call) -> Result<Answer, Failure> {
        if !call.is_plain_read() {
            let job = Job::command(call.clone(), self.gateway.now_ms());
            return Ok(self.execute_first(&[Arc::new(job)]).await.swap_remove(0));
        }
        let mut known = BTreeMap::new();
        loop {
            match (call.run)(&mut View::new(&known, false, self.gateway.now_ms()), &call.words) {
                Ok(answer) => return self.keep_answer(answer, known),
                Err(Stop::Failed(failure)) => return Err(failure),
                Err(Stop::Missing(keys)) => self.load(&call.user, keys, self.reads, &mut known).await?,
            }
        }
    }

    /// Executes commands as one transaction, and returns the answer to `EXEC`.
    pub(crate) async fn execute_atomically(
        &mut self,
        user: &User,
        calls: Vec<Call>,
        watched: Vec<Condition>,
        allowance: Allowance,
    ) -> Answer {
        let job = Job::transaction(user.clone(), calls, watched, allowance, self.gateway.now_ms());
        self.execute_first(&[Arc::new(job)]).await.swap_remove(0)
    }

    /// Executes the first of these jobs of one partition, and the following ones that share its entry.
    /// Returns their answers.
    async fn execute_first(&mut self, mut jobs: &[Arc<Job>]) -> Vec<Answer> {
        let first = &jobs[0];
        let key = first.keys().next().filter(|_| first.watched.is_empty());
        let mut deadline = Deadline::new();
        let mut must_read = false;
        let mut joins = first.may_write() && self.one_by_one == 0;
        self.one_by_one = self.one_by_one.saturating_sub(1);
        loop {
            let mut cause = None;
            if let Some(key) =
                key.filter(|key| joins && self.may_join_batcher(&first.user, Partition::of_key(key)))
            {
                match self.join_batcher(key, jobs, &mut deadline).await {
                    Ok(answers) => return answers,
                    Err(failure) => cause = failure,
                }
                // Run each job on its own, so that each finds out whether it was the cause.
                (joins, self.one_by_one) = (false, self.one_by_one.max(jobs.len() - 1));
            } else {
                jobs = &jobs[..1];
                match Box::pin(self.attempt_alone(jobs, must_read, deadline)).await {
                    Outcome::Answered(answers, _) => return answers,
                    Outcome::Failed(failure) => return vec![Answer::Failed(failure)],
                    Outcome::Conflict(_) => (joins, deadline.is_contended) = (true, true),
                    Outcome::MustRead => must_read = true,
                }
            }
            if let Err(late) = deadline.check(self) {
                return vec![Answer::Failed(cause.unwrap_or(late))];
            }
        }
    }

    /// Whether the jobs of `user` may go through a write batcher. A batcher knows nothing of the session, so
    /// it cannot notice that the session has lost a write, or belongs to another cluster.
    fn may_join_batcher(&self, user: &User, partition: Partition) -> bool {
        Correct.may_share_entry(&user.partition_state(partition)) && self.is_known_cluster(user)
    }

    /// Makes one attempt to execute a single job, in the session of that job's user.
    async fn attempt_alone(&mut self, jobs: &[Arc<Job>], must_read: bool, deadline: Deadline) -> Outcome {
        let user = &jobs[0].user;
        let hurried = deadline.client(self);
        let shares = self.reply_memory.len();
        let client = mem::replace(&mut self.client, hurried);
        let outcome = async {
            let prepared = self.prepare(user, jobs, must_read).await?;
            self.take_reply_memory(prepared.answer_memory_bytes(&prepared.plan.answers))?;
            if !prepared.plan.transaction.ops.is_empty() {
                deadline.check(self)?;
            }
            self.client = deadline.client(self);
            Ok(self.commit(user, jobs, prepared).await)
        };
        let outcome = outcome.await.unwrap_or_else(Outcome::Failed);
        self.client = client;
        match &outcome {
            Outcome::Answered(_, Some(written)) => {
                self.observe(user, written.partition, written.observation())
            }
            Outcome::Answered(_, None) => {}
            _ => self.reply_memory.truncate(shares),
        }
        outcome
    }
}

/// Returns the partition of these keys, or `None` if there are no keys. Fails if they are in several
/// partitions.
pub(crate) fn one_partition<'a>(keys: impl Iterator<Item = &'a Bytes>) -> Result<Option<Partition>, Failure> {
    let mut partitions = keys.map(|key| Partition::of_key(key));
    let first = partitions.next();
    match partitions.all(|partition| Some(partition) == first) {
        true => Ok(first),
        false => Err(Failure::several_partitions()),
    }
}

#[cfg(test)]
mod tests;
