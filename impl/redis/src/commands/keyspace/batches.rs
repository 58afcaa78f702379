//! Commands that have come together. They are executed in their order, as far as anybody can tell. Changes of one
//! partition that follow each other go into its log together, and reads do not wait for each other.

use super::{Call, Connection, View};
use crate::answer::Answer;
use crate::commands::Access;
use katakv_client::client::{Error, Partition};
use katakv_core::Transaction;
use katakv_core::limits::{TRANSACTION_BYTES_MAX, TRANSACTION_PARTS_MAX, transaction_bytes};
use std::collections::BTreeMap;
use tokio::task::JoinSet;

/// Commands by partition, in their order, each with the place of its answer.
#[derive(Debug, Default)]
pub(crate) struct Batches(BTreeMap<Partition, (Vec<usize>, Vec<Call>)>);

impl Batches {
    pub(crate) fn push(&mut self, partition: Partition, place: usize, call: Call) {
        let (places, calls) = self.0.entry(partition).or_default();
        places.push(place);
        calls.push(call);
    }
}

impl Connection {
    /// Executes commands that have keys, each of one partition.
    pub(crate) async fn execute_pipeline(&mut self, calls: Vec<Call>) -> Vec<Answer> {
        if !self.gateway.settings.split_pipelines {
            return self.execute_in_order(&calls).await;
        }
        let mut batches = Batches::default();
        for (place, call) in calls.into_iter().enumerate() {
            batches.push(call.partition().expect("it has a key"), place, call);
        }
        self.execute_batches(batches).await
    }

    /// Executes the commands of all partitions at the same time. Returns their answers in the order of their places.
    pub(crate) async fn execute_batches(&mut self, Batches(mut batches): Batches) -> Vec<Answer> {
        if batches.len() == 1
            && let Some((_, (_, calls))) = batches.pop_first()
        {
            return self.execute_in_order(&calls).await;
        }
        let execute = |mut fork: Connection, (places, calls): (Vec<usize>, Vec<Call>)| async move {
            (places.into_iter().zip(fork.execute_in_order(&calls).await), fork)
        };
        let batches = batches
            .into_iter()
            .map(|(partition, batch)| (Some(partition), batch));
        let answers = self.in_forks(batches, execute).await.into_iter().flatten();
        BTreeMap::from_iter(answers).into_values().collect()
    }

    /// Does the work of several partitions at the same time, each in a fork. Returns the results in the same order.
    pub(super) async fn in_forks<W, T: Send + 'static, F>(
        &mut self,
        work: impl IntoIterator<Item = (Option<Partition>, W)>,
        execute: impl Fn(Connection, W) -> F,
    ) -> Vec<T>
    where
        F: Future<Output = (T, Connection)> + Send + 'static,
    {
        let mut running = JoinSet::new();
        for (place, (partition, work)) in work.into_iter().enumerate() {
            let executing = execute(self.fork(), work);
            running.spawn(async move { (place, (partition, executing.await)) });
        }
        let mut results = Vec::new();
        for (partition, (result, fork)) in BTreeMap::from_iter(running.join_all().await).into_values() {
            if let Some(partition) = partition {
                self.take_over(partition, &fork);
            }
            self.reply_memory.extend(fork.reply_memory);
            results.push(result);
        }
        results
    }

    /// Goes on with what a fork has read and written in a partition, and without the losses that it has reported.
    pub(super) fn take_over(&mut self, partition: Partition, fork: &Connection) {
        self.session.take_over(partition, &fork.session);
        self.written.remove(&partition);
        self.written
            .extend(fork.written.get(&partition).map(|at| (partition, *at)));
    }

    async fn execute_in_order(&mut self, calls: &[Call]) -> Vec<Answer> {
        let mut answers = Vec::with_capacity(calls.len());
        while let left @ [next, ..] = &calls[answers.len()..] {
            let reads_one = |call: &&Call| call.command.access == Access::Reads && call.keys().count() == 1;
            let several = match left.iter().take_while(reads_one).count() {
                0 | 1 => self.write_several(left).await,
                count => Some(self.read_several(&left[..count]).await),
            };
            match several {
                Some(several) => answers.extend(several),
                None => answers.push(self.execute(next).await.into()),
            }
        }
        answers
    }

    /// Makes the changes of the first commands as one transaction, if there are several that do not depend on
    /// what is there. `None` if nothing was done.
    async fn write_several(&mut self, calls: &[Call]) -> Option<Vec<Answer>> {
        if calls.len() < 2 {
            return None;
        }
        let (answers, transaction) = independent_changes(calls, self.gateway.now_ms());
        if answers.len() < 2 {
            return None;
        }
        match self.write(transaction).await {
            Ok(_) => Some(answers),
            // Only one of them may be invalid, and the client learns of a loss once.
            Err(Error::Invalid(_) | Error::Lost { .. }) => None,
            Err(error) => Some(vec![Answer::Failed(error.into()); answers.len()]),
        }
    }
}

/// The answers of the first commands that do not depend on what is there, or only on each other, and their
/// changes: as many as fit into one transaction.
fn independent_changes(calls: &[Call], now_ms: u64) -> (Vec<Answer>, Transaction) {
    let (mut parts, mut bytes) = (0, 0);
    let fitting = calls.iter().take_while(|call| {
        let keys = call.keys().count();
        parts += keys;
        bytes += transaction_bytes(keys, &call.words);
        let may_join = call.partition() == calls[0].partition() && !call.command.is_script();
        may_join && parts <= TRANSACTION_PARTS_MAX && bytes <= TRANSACTION_BYTES_MAX
    });
    let (mut count, nothing) = (fitting.count(), BTreeMap::new());
    loop {
        let mut view = View::new(&nothing, false, now_ms);
        let answer = |call: &Call| {
            let answer = (call.run)(&mut view, &call.words).ok()?;
            view.is_independent().then_some(answer)
        };
        let answers: Vec<Answer> = calls[..count].iter().map_while(answer).collect();
        if answers.len() == count {
            return (answers, view.into_transaction());
        }
        count = answers.len();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::{self, Run};
    use katakv_core::Bytes;

    fn call(text: &str) -> Call {
        let words: Vec<Bytes> = text.split(' ').map(Bytes::from).collect();
        let command = commands::find(&words).unwrap();
        let (Run::Keys(run) | Run::EachKey(run, _)) = command.run else {
            panic!("{text} is not a command on keys");
        };
        Call { command, run, words }
    }

    #[test]
    fn commands_go_together_until_one_depends_on_what_is_there() {
        for (together, next) in [
            (
                &["SET a 1", "SET {a}b 2 EX 9", "GET a", "MGET {a}b a"][..],
                "GET {a}c",
            ),
            (&["SET a 1", "INCR a", "APPEND a 0", "GET a"], "INCR {a}b"),
            (&["SET a 1", "DEL a", "SETNX a 2"], "SETNX {a}b 2"),
            (&["SET a 1"], "SET b 2"),
            (&["SET a 1"], "EVAL return 1 a"),
            (&["SET a 1"], "SET a 1 EX never"),
        ] {
            let mut calls: Vec<Call> = together.iter().map(|text| call(text)).collect();
            calls.extend([call(next), call("SET {a}d 4")]);
            let (answers, transaction) = independent_changes(&calls, 0);
            assert_eq!(answers.len(), together.len(), "{together:?}, {next}");
            assert!(transaction.conditions.is_empty() && !transaction.ops.is_empty());
        }
    }

    #[test]
    fn as_many_go_together_as_fit_into_a_transaction() {
        let small: Vec<Call> = (0..2000).map(|number| call(&format!("SET a {number}"))).collect();
        assert_eq!(independent_changes(&small, 0).0.len(), TRANSACTION_PARTS_MAX);
        let large = "x".repeat(TRANSACTION_BYTES_MAX / 4);
        let large: Vec<Call> = (0..9).map(|_| call(&format!("SET a {large}"))).collect();
        let (answers, transaction) = independent_changes(&large, 0);
        assert_eq!(answers.len(), 3);
        assert!(transaction.bytes() <= TRANSACTION_BYTES_MAX);
    }
}
