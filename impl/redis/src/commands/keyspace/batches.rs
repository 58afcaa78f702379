//! Executes commands that have arrived together. As far as any client can tell, they run in order.
//! Consecutive changes to one partition share a log entry, and reads do not wait for each other.

use super::jobs::{Job, JobKind};
use super::{Call, Connection};
use crate::answer::Answer;
use crate::commands::Access;
use crate::failure::Failure;
use crate::settings::Reads;
use katakv_client::client::{AckLevel, Partition};
use katakv_core::Correct;
use katakv_policy::connection::ConnectionRules;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// For how long a connection goes on with a pipeline before it makes sure that its client is still there.
pub(crate) const CLIENT_PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// Commands grouped by partition, in order, each with the position of its answer.
#[derive(Debug, Default)]
pub(crate) struct Batches(BTreeMap<Partition, (Vec<usize>, Vec<Call>)>);

impl Batches {
    pub(crate) fn push(&mut self, partition: Partition, place: usize, call: Call) {
        let (places, calls) = self.0.entry(partition).or_default();
        places.push(place);
        calls.push(call);
    }
}

/// Where a list of calls comes from, which decides whether a stopping server must finish it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CallSource {
    /// The calls are a pipeline. A stopping server may leave out the last ones.
    Pipeline,
    /// The calls are the parts of one command that has begun, so a stopping server executes all of them.
    Command,
}

impl Connection {
    /// Executes commands that each have keys of one partition, and returns their answers. If that takes long,
    /// or the server stops, the remaining commands stay in `calls`.
    pub(crate) async fn execute_pipeline(&mut self, calls: &mut Vec<Call>) -> Vec<Answer> {
        if !self.splits_pipelines {
            let answers = self
                .execute_in_order(
                    calls,
                    CLIENT_PROBE_INTERVAL.min(self.client.timeout()),
                    CallSource::Pipeline,
                )
                .await;
            calls.drain(..answers.len());
            return answers;
        }
        let mut batches = Batches::default();
        for (place, call) in calls.drain(..).enumerate() {
            batches.push(call.partition().expect("it has a key"), place, call);
        }
        self.execute_batches(batches, CallSource::Pipeline).await
    }

    /// Executes the commands of all partitions concurrently. Returns the answers in the order of their
    /// positions.
    pub(super) async fn execute_batches(
        &mut self,
        Batches(mut batches): Batches,
        source: CallSource,
    ) -> Vec<Answer> {
        if batches.len() == 1
            && let Some((_, (_, calls))) = batches.pop_first()
        {
            return self.execute_batch(&calls, source).await;
        }
        let execute = |mut fork: Connection, (places, calls): (Vec<usize>, Vec<Call>)| async move {
            (
                places.into_iter().zip(fork.execute_batch(&calls, source).await),
                fork,
            )
        };
        let answers = self
            .run_in_forks(batches.into_values(), execute)
            .await
            .into_iter()
            .flatten();
        BTreeMap::from_iter(answers).into_values().collect()
    }

    /// Answers all commands of one partition. Those that a stopping server leaves out get an error, because
    /// later commands of other partitions may have been executed, and answers come in order.
    async fn execute_batch(&mut self, calls: &[Call], source: CallSource) -> Vec<Answer> {
        let mut answers = self.execute_in_order(calls, Duration::MAX, source).await;
        answers.resize_with(calls.len(), || Answer::Failed(Failure::not_begun()));
        answers
    }

    /// Runs the work of several partitions concurrently, each in a fork of this connection. Returns the
    /// results in the order of `work`.
    pub(super) async fn run_in_forks<W, T: Send + 'static, F>(
        &mut self,
        work: impl IntoIterator<Item = W>,
        execute: impl Fn(Connection, W) -> F,
    ) -> Vec<T>
    where
        F: Future<Output = (T, Connection)> + Send + 'static,
    {
        let mut running = JoinSet::new();
        for (place, work) in work.into_iter().enumerate() {
            // Box the future, because it is large and spawning would copy it several times.
            let executing = Box::pin(execute(self.fork(), work));
            running.spawn(async move { (place, executing.await) });
        }
        let mut results = Vec::new();
        for (result, fork) in BTreeMap::from_iter(running.join_all().await).into_values() {
            self.reply_memory.extend(fork.reply_memory);
            results.push(result);
        }
        results
    }

    /// Executes `calls` in order until the time `within` has passed, and returns the answers so far.
    pub(super) async fn execute_in_order(
        &mut self,
        calls: &[Call],
        within: Duration,
        source: CallSource,
    ) -> Vec<Answer> {
        let mut answers = Vec::with_capacity(calls.len());
        let began = Instant::now();
        while let left @ [next, ..] = &calls[answers.len()..] {
            if source == CallSource::Pipeline && self.gateway.is_grace_over() {
                break;
            }
            match left.iter().take_while(|call| call.reads_one_key()).count() {
                count @ 2.. => answers.extend(Box::pin(self.read_several(&left[..count])).await),
                _ if next.command.access != Access::Writes || self.one_by_one > 0 => {
                    answers.push(self.execute(next).await.into());
                }
                _ => {
                    let partition = next.partition();
                    let may_share = |call: &&Call| {
                        call.partition() == partition
                            && partition.is_some_and(|it| self.may_join_batcher(&call.user, it))
                    };
                    let count = 1 + left[1..].iter().take_while(may_share).count();
                    let jobs = first_jobs(&left[..count], self.level, self.gateway.now_ms());
                    let mut shared = self.execute_first(&jobs).await;
                    if shared.len() > 1 {
                        Box::pin(self.report_losses(left, &mut shared)).await;
                    }
                    answers.extend(shared);
                }
            }
            let took = began.elapsed();
            if took >= within {
                break;
            }
            let is_abandoned = took >= self.client.timeout() && self.may_have_left.load(Ordering::Relaxed);
            if is_abandoned || self.is_timeout(took, &answers) {
                // After a timeout, the following calls fail without beginning. But they are for the same
                // partition, whose followers may still answer the session reads of other users.
                let may_read = source == CallSource::Pipeline
                    && self.reads == Reads::Session
                    && took < 2 * self.client.timeout();
                let is_late =
                    |call: &&Call| !(may_read && call.user.token().is_some() && call.is_plain_read());
                let late = calls[answers.len()..].iter().take_while(is_late);
                answers.extend(late.map(|_| Answer::Failed(Failure::not_begun())));
            }
        }
        answers
    }

    /// Checks for lost writes on behalf of the reads among `calls`, which were answered from a shared entry.
    /// That entry may be of a later epoch than a session's earlier write, which may be lost. A read on its
    /// own would have checked that write, so such a read is now repeated on its own.
    async fn report_losses(&mut self, calls: &[Call], answers: &mut [Answer]) {
        let mut timeout = None;
        for (read, answer) in calls.iter().zip(answers) {
            let must_check = |it| Correct.must_check_shared_read(&read.user.partition_state(it));
            if read.command.access == Access::Writes || !read.partition().is_some_and(must_check) {
                continue;
            }
            let failure = match timeout.clone() {
                None => self.execute(read).await.err(),
                timeout => timeout,
            };
            timeout = failure.clone().filter(Failure::may_be_timeout);
            if let Some(failure) = failure.filter(|it| it.is_lost() || it.may_be_timeout()) {
                *answer = Answer::Failed(failure);
            }
        }
    }
}

/// Returns jobs for the first calls that may share an entry: writes to one partition, and reads of keys that
/// those writes name.
pub(super) fn first_jobs(calls: &[Call], level: AckLevel, now_ms: u64) -> Vec<Arc<Job>> {
    let mut jobs = Vec::<Arc<Job>>::new();
    let partition = calls[0].partition();
    for call in calls.iter().take_while(|call| call.partition() == partition) {
        let is_named = |key| jobs.iter().any(|job| job.keys().next() == Some(key));
        if call.command.access != Access::Writes && !call.keys().all(is_named) {
            break;
        }
        let job = Job::command(call.clone(), now_ms);
        // At level `leader`, blind writes do not share an entry with other writes, because only the others
        // need a majority.
        let differs = |first: &Arc<Job>| (first.kind == JobKind::Blind) != (job.kind == JobKind::Blind);
        if level == AckLevel::Leader && jobs.first().is_some_and(differs) {
            break;
        }
        jobs.push(Arc::new(job));
    }
    jobs
}
