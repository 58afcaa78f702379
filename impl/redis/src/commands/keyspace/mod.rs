//! Executes commands on keys: reads what they need, and makes their changes as one transaction. If another
//! client has changed one of the keys in between, they run again.
//!
//! `view.rs` is what a command sees, and `reads.rs` gets that; `split.rs` is for commands whose keys are in several partitions, and
//! `batches.rs` for commands that have come together.

mod batches;
mod reads;
mod split;
mod view;

use batches::Batches;
pub(crate) use reads::READS_MAX;
pub(crate) use split::Combine;
pub(crate) use view::{Known, Stop, Value, View};

use super::{Access, Command, OnKeys};
use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::failure::Failure;
use crate::settings::Reads;
use katakv_client::client::{Condition, Error, Partition};
use katakv_core::limits::TRANSACTION_PARTS_MAX;
use katakv_core::{Bytes, Transaction, slot_of_key};
use std::collections::BTreeMap;
use std::slice;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::{Instant, timeout};

/// Commands of this process that depend on the same keys take turns. Otherwise all but one would run again, each time.
/// It is no lock: their conditions decide.
pub(crate) struct Turns(Vec<Arc<Mutex<()>>>);

impl Default for Turns {
    fn default() -> Turns {
        Turns((0..1024).map(|_| Arc::default()).collect())
    }
}

impl Turns {
    /// The one before may wait for a partition that does not serve.
    const WAIT_MAX: Duration = Duration::from_secs(1);

    async fn wait(&self, key: &Bytes) -> Option<OwnedMutexGuard<()>> {
        let turn = Arc::clone(&self.0[usize::from(slot_of_key(key)) % self.0.len()]);
        timeout(Turns::WAIT_MAX, turn.lock_owned()).await.ok()
    }
}

/// A command on keys, with its name and arguments.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) command: &'static Command,
    pub(crate) run: OnKeys,
    pub(crate) words: Vec<Bytes>,
}

impl Call {
    pub(crate) fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.command.keys.among(&self.words)
    }

    /// That of its first key.
    fn partition(&self) -> Option<Partition> {
        self.keys().next().map(|key| Partition::of_key(key))
    }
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
        let script = calls.iter().find(|call| call.command.is_script());
        // Then the replicas can say what they made of a value.
        let mut is_alone = calls.len() == 1 && conditions.is_empty() && script.is_none();
        let reads = if is_write { Reads::Leader } else { self.reads };
        let (mut contended, mut turn) = (script.and_then(|script| script.keys().next().cloned()), None);
        loop {
            if let Some(key) = contended.take().filter(|_| turn.is_none()) {
                turn = Some(self.gateway.turns.wait(&key).await);
            }
            let (answers, mut transaction) = match self.run_commands(calls, is_alone, &known).await? {
                Ok(ran) => ran,
                Err(_)
                    if script.is_some()
                        && (known.len() > TRANSACTION_PARTS_MAX || Instant::now() >= deadline) =>
                {
                    return Err(Failure::new(
                        "TRYAGAIN",
                        "the script keeps needing other keys. Name them in KEYS",
                    ));
                }
                Err(missing) => {
                    self.load(missing, reads, &mut known).await?;
                    continue;
                }
            };
            if script.is_some() {
                self.take_reply_memory(answers.iter().map(Answer::bytes).sum())?;
            }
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
                    // A key that was only taken to be absent is no sign of others.
                    contended = known.contains_key(&key).then(|| key.clone());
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

    async fn run_commands(
        &self,
        calls: &[Call],
        is_alone: bool,
        known: &BTreeMap<Bytes, Known>,
    ) -> Result<Ran, Failure> {
        let now_ms = self.gateway.now_ms();
        // A script does not begin before it has its keys.
        let is_read = |key: &Bytes| matches!(known.get(key), Some(Known::Read(_)));
        let waits = |call: &Call| calls.len() == 1 && !call.keys().all(is_read);
        if calls.iter().all(|call| !call.command.is_script() || waits(call)) {
            return Ok(run(calls, View::new(known, is_alone, now_ms)));
        }
        let (calls, known) = (calls.to_vec(), known.clone());
        self.gateway
            .scripts
            .apart(move || run(&calls, View::new(&known, is_alone, now_ms)))
            .await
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
}

/// The answers and the changes of commands, or the keys that have to be read first.
type Ran = Result<(Vec<Answer>, Transaction), Vec<Bytes>>;

fn run(calls: &[Call], mut view: View<'_>) -> Ran {
    let (mut answers, mut missing) = (Vec::new(), Vec::new());
    for call in calls {
        match (call.run)(&mut view, &call.words) {
            Ok(answer) => answers.push(answer),
            // As in Redis, the other commands of a transaction are executed.
            Err(Stop::Failed(failure)) => answers.push(Answer::Failed(failure)),
            // The others say what they need, so that all is read together.
            Err(Stop::Missing(keys)) => missing.extend(keys),
        }
    }
    match missing.is_empty() {
        true => Ok((answers, view.into_transaction())),
        false => Err(missing),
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
