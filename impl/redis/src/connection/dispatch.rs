//! Which command a request is, and how it is executed.

use super::Connection;
use crate::answer::Answer;
use crate::commands::keyspace::{Call, one_partition};
use crate::commands::{self, Access, Command, Run, sessions};
use crate::failure::Failure;
use crate::request::Request;
use katakv_core::{Bytes, PARTITIONS};
use std::collections::VecDeque;

impl Connection {
    /// Answers the first requests: those on keys of one partition each, or one other.
    pub(super) async fn answer_first(&mut self, requests: &mut VecDeque<Request>) -> Vec<Answer> {
        // Send all reads of these commands to one replica. A command must see one state, so with answers from
        // two replicas at different log indexes it would have to read keys again.
        self.client.pin_reads();
        let (mut calls, mut used) = (Vec::new(), Vec::new());
        while let Some(Request { mut words, memory }) = requests.pop_front() {
            if words.is_empty() {
                continue;
            }
            if calls.is_empty() && sessions::split_token(&words).is_some() {
                requests.push_front(Request { words, memory });
                return self.answer_with_tokens(requests).await;
            }
            let mut command = self.find(&words);
            if command.as_ref().is_ok_and(|command| command.is_script()) {
                let resolved = self.resolve_script(&mut words).await;
                if let Err(failure) = resolved {
                    // No node has answered in time, so it is too late for the commands before it, too.
                    self.invalidate_transaction();
                    return vec![Answer::Failed(failure); calls.len() + 1];
                }
                command = self.find(&words);
            }
            if let (Ok(command), None) = (&command, &self.queue)
                && let Run::Keys(run) = command.run
                && let Ok(Some(_)) = one_partition(command.keys.among(&words))
            {
                calls.push(Call { command, run, words });
                used.push(memory);
            } else if !calls.is_empty() {
                requests.push_front(Request { words, memory });
                break;
            } else {
                let answer = match command {
                    Ok(command) => Box::pin(self.execute_next(command, words)).await,
                    Err(failure) => {
                        self.invalidate_transaction();
                        Err(failure)
                    }
                };
                return vec![answer.into()];
            }
        }
        let answers = self.execute_pipeline(&mut calls).await;
        for (Call { words, .. }, memory) in calls.into_iter().rev().zip(used.into_iter().rev()) {
            requests.push_front(Request { words, memory });
        }
        answers
    }

    /// The command that these words are, if the client may send it now.
    pub(super) fn find(&self, words: &[Bytes]) -> Result<&'static Command, Failure> {
        let command = commands::find(words)?;
        if self.must_authenticate() && command.access != Access::Anybody {
            return Err(Failure::new("NOAUTH", "Authentication required."));
        }
        self.check_scripts_allowed(command)?;
        if self.has_timed_out && matches!(command.access, Access::Reads | Access::Writes) {
            return Err(Failure::not_begun());
        }
        self.moved(command, words).map_or(Ok(command), Err)
    }

    /// Executes a command after all those before it.
    pub(super) async fn execute_next(
        &mut self,
        command: &'static Command,
        words: Vec<Bytes>,
    ) -> Result<Answer, Failure> {
        if let Some(queue) = &mut self.queue {
            if let Run::Keys(run) | Run::EachKey(run, _) = command.run {
                let requests = &self.gateway.capacity.incomplete_requests;
                let memory = |bytes| requests.take(&self.handle, bytes);
                let partitions = if self.gateway.settings.split_transactions {
                    PARTITIONS
                } else {
                    1
                };
                return queue.push(Call { command, run, words }, memory, partitions.into());
            }
            if !command.is_never_queued {
                self.invalidate_transaction();
                return Err(Failure::error("Command not allowed inside a transaction"));
            }
        }
        match command.run {
            Run::Keys(run) => self.execute(&Call { command, run, words }).await,
            Run::EachKey(run, combine) => self.execute_split(Call { command, run, words }, combine).await,
            Run::Connection(run) => run(self, &words),
            Run::Cluster(run) => run(self, &words).await,
        }
    }

    /// The transaction that is being queued will not be executed.
    pub(super) fn invalidate_transaction(&mut self) {
        if let Some(queue) = &mut self.queue {
            queue.is_invalid = true;
        }
    }
}
