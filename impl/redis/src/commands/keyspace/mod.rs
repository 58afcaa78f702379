//! Executes commands on keys: reads what they need, and makes their changes as one transaction. If another
//! client has changed one of the keys in between, they run again.
//!
//! `view.rs` is what a command sees; `split.rs` is for commands whose keys are in several partitions, and
//! `batches.rs` for commands that have come together.

mod batches;
mod split;
mod view;

pub(crate) use batches::Batches;
pub(crate) use split::Combine;
pub(crate) use view::{Stop, Value, View};

use super::{Access, Command, OnKeys};
use crate::answer::Answer;
use crate::connection::Connection;
use crate::failure::Failure;
use katakv_client::client::{Condition, Error, GetResponse, Partition};
use katakv_core::{Bytes, Transaction};
use std::collections::BTreeMap;
use std::slice;
use tokio::task::JoinSet;
use tokio::time::Instant;
use view::Known;

/// How many keys of a partition a client reads at the same time. With more, others would wait for them.
const READS_MAX: usize = 64;

/// A command on keys, with its name and arguments.
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) command: &'static Command,
    pub(crate) run: OnKeys,
    pub(crate) words: Vec<Bytes>,
}

impl Connection {
    /// Executes one command.
    pub(crate) async fn execute(&mut self, call: &Call) -> Result<Answer, Failure> {
        let answers = self.execute_atomically(slice::from_ref(call), &[]).await?;
        let mut answers = answers.unwrap_or_default();
        Ok(answers.pop().unwrap_or(Answer::Null))
    }

    /// Executes commands as one transaction. `None` if a condition does not hold.
    pub(crate) async fn execute_atomically(
        &mut self,
        calls: &[Call],
        conditions: &[Condition],
    ) -> Result<Option<Vec<Answer>>, Failure> {
        let deadline = Instant::now() + self.client.timeout();
        // What decides about a write has to be true now, and not only for this session.
        let is_write = calls.iter().any(|call| call.command.access == Access::Writes);
        let mut known = BTreeMap::new();
        // Then the replicas can say what they made of a value.
        let mut is_alone = calls.len() == 1 && conditions.is_empty();
        loop {
            let (answers, mut transaction) = self.run_commands(calls, is_alone, is_write, &mut known).await?;
            // One command that only reads says of each key what it was at a moment of its own. Anything else must have
            // been true at one moment.
            let is_one_moment = transaction.conditions.len() <= 1 || calls.len() == 1 && !is_write;
            if transaction.ops.is_empty() && conditions.is_empty() && is_one_moment {
                return Ok(Some(answers));
            }
            transaction.conditions.splice(..0, conditions.iter().cloned());
            one_partition(transaction.keys())?;
            match self.write(transaction.clone()).await {
                Ok(Some(result)) => return Ok(Some(vec![Answer::Integer(result)])),
                // Replicas extend short values only.
                Err(Error::TooLong { .. }) => is_alone = false,
                Ok(None) => return Ok(Some(answers)),
                Err(Error::Conflict {
                    condition, version, ..
                }) => {
                    let place = condition as usize;
                    if place < conditions.len() {
                        return Ok(None);
                    }
                    if Instant::now() >= deadline {
                        return Err(Failure::new("TRYAGAIN", "other clients keep changing these keys"));
                    }
                    let key = transaction.conditions.swap_remove(place).key;
                    known.insert(key, version.map_or(Known::Read(None), Known::Exists));
                }
                // It was alone, so the replicas have decided. As in Redis, this is the answer to one command.
                Err(error @ (Error::NotANumber { .. } | Error::Overflow { .. })) => {
                    return Ok(Some(vec![Answer::Failed(self.failed(error))]));
                }
                Err(error) => return Err(self.failed(error)),
            }
        }
    }

    /// Runs the commands, and reads what they need. Returns their answers and changes.
    async fn run_commands(
        &mut self,
        calls: &[Call],
        is_alone: bool,
        is_write: bool,
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<(Vec<Answer>, Transaction), Failure> {
        loop {
            let mut view = View::new(known, is_alone, self.gateway.now_ms());
            let run = |call: &Call| match (call.run)(&mut view, &call.words) {
                Ok(answer) => Ok(answer),
                // As in Redis, the other commands of a transaction are executed.
                Err(Stop::Failed(failure)) => Ok(Answer::Failed(failure)),
                Err(Stop::Missing(keys)) => Err(keys),
            };
            match calls.iter().map(run).collect() {
                Ok(answers) => return Ok((answers, view.into_transaction())),
                Err(missing) => self.load(missing, is_write, known).await?,
            }
        }
    }

    /// Makes the changes of a transaction, and returns what an increment or an extension made.
    async fn write(&mut self, transaction: Transaction) -> Result<Option<i64>, Error> {
        let partition = transaction.keys().next().map(|key| Partition::of_key(key));
        let written = self
            .client
            .transact(&mut self.session, transaction, self.level)
            .await?;
        self.written
            .extend(partition.map(|partition| (partition, written.at)));
        Ok(written.value)
    }

    /// Reads these keys, which must be in one partition.
    async fn load(
        &mut self,
        mut keys: Vec<Bytes>,
        is_write: bool,
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<(), Failure> {
        one_partition(keys.iter().chain(known.keys()))?;
        if keys.is_empty() {
            return Ok(());
        }
        let first = keys.remove(0);
        // It settles what the session has in doubt. Then the others can go together.
        let found = self.read(&first, is_write).await;
        known.insert(first, found.map_err(|error| self.failed(error))??.into());
        for keys in keys.chunks(READS_MAX) {
            let mut reads = JoinSet::new();
            for (place, key) in keys.iter().cloned().enumerate() {
                let mut fork = self.fork();
                reads.spawn(async move {
                    let found = fork.read(&key, is_write).await;
                    (place, key, found, fork.reply_memory)
                });
            }
            let mut all = reads.join_all().await;
            all.sort_unstable_by_key(|(place, ..)| *place);
            for (_, key, mut found, memory) in all {
                self.reply_memory.extend(memory);
                let partition = Partition::of_key(&key);
                // Another replica may have answered, and the session does not go back in time.
                if matches!(&found, Ok(Ok(found)) if found.at < self.session.seen(partition)) {
                    found = self.read(&key, is_write).await;
                }
                let found = found.map_err(|error| self.failed(error))??;
                self.session.record_read(partition, found.at);
                known.insert(key, found.into());
            }
        }
        Ok(())
    }

    /// Reads a key. Its value takes memory as soon as it is there. The inner error says that too little is left.
    async fn read(&mut self, key: &Bytes, is_write: bool) -> Result<Result<GetResponse, Failure>, Error> {
        let (client, session) = (&self.client, &mut self.session);
        let found = match is_write {
            true => client.get_linearizable(session, key.clone()).await?,
            false => client.get(session, key.clone()).await?,
        };
        let bytes = found.value.as_ref().map_or(0, |value| value.len());
        Ok(self.take_reply_memory(bytes).map(|()| found))
    }
}

/// The partition of all these keys. `None` if there are none.
pub(crate) fn one_partition<'a>(keys: impl Iterator<Item = &'a Bytes>) -> Result<Option<Partition>, Failure> {
    let mut partitions = keys.map(|key| Partition::of_key(key));
    let first = partitions.next();
    match partitions.all(|partition| Some(partition) == first) {
        true => Ok(first),
        false => Err(Failure::several_partitions()),
    }
}
