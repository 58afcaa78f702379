//! Finds the command of each request, and chooses how to execute it.

use super::Connection;
use crate::answer::Answer;
use crate::commands::keyspace::{Call, one_partition};
use crate::commands::user::User;
use crate::commands::{self, Access, Command, Run, sessions};
use crate::failure::{Code, Failure};
use crate::request::Request;
use katakv_core::{Bytes, PARTITIONS};
use std::collections::VecDeque;

impl Connection {
    /// Answers the first requests: either a run of commands that each have keys of one partition, or one
    /// other command.
    pub(super) async fn answer_first(&mut self, requests: &mut VecDeque<Request>) -> Vec<Answer> {
        // Send all reads of these commands to one replica. A command must see one state, so with answers from
        // two replicas at different log indexes it would have to read keys again.
        self.client.pin_reads();
        let mut calls = Vec::new();
        let mut used = Vec::new();
        while let Some(Request { mut words, memory }) = requests.pop_front() {
            if words.is_empty() {
                continue;
            }
            // The words before the inner command: `KATAKV WITH token`, or none.
            let inner = sessions::split_token(&words).map_or(words.len(), |(_, inner)| inner.len());
            let prefix = Vec::from_iter(words.drain(..words.len() - inner));
            let token = prefix.last();
            let mut command = self.admit(token, &words);
            if command.as_ref().is_ok_and(|command| command.is_script()) {
                let resolved = self.resolve_script(&mut words).await;
                if let Err(failure) = resolved {
                    // No node has answered in time, so it is too late for the commands before it, too.
                    self.invalidate_transaction();
                    return vec![Answer::Failed(failure); calls.len() + 1];
                }
                command = self.admit(token, &words);
            }
            if let (Ok(command), None) = (&command, &self.queue)
                && let Run::Keys(run) = command.run
                && let Ok(Some(_)) = one_partition(command.keys.select_from(&words))
                && let Ok(of_token) = token.map(User::of_token).transpose()
                && of_token.as_ref().is_none_or(|user| self.is_known_cluster(user))
            {
                let user = of_token.as_ref().unwrap_or(&self.user);
                calls.push(Call::new(command, run, words, user));
                used.push((prefix, of_token, memory));
            } else if !calls.is_empty() {
                words.splice(..0, prefix);
                requests.push_front(Request { words, memory });
                break;
            } else {
                let is_watch = words[0].eq_ignore_ascii_case(b"WATCH");
                let answer = match (command, token.cloned()) {
                    (Ok(command), None) => {
                        Box::pin(self.execute_next(&self.user.clone(), command, words)).await
                    }
                    (Ok(command), Some(token)) => {
                        Box::pin(self.execute_with_token(token, command, words)).await
                    }
                    (Err(failure), _) => {
                        self.invalidate_transaction();
                        Err(failure)
                    }
                };
                let answer = Answer::from(answer);
                self.has_missed_watch |= is_watch && answer.may_be_timeout();
                return vec![answer];
            }
        }
        let replies = self.execute_pipeline(&mut calls).await;
        let unanswered = calls.into_iter().zip(used.drain(replies.len()..));
        for (Call { mut words, .. }, (prefix, _, memory)) in unanswered.rev() {
            words.splice(..0, prefix);
            requests.push_front(Request { words, memory });
        }
        let answers = replies
            .into_iter()
            .zip(used)
            .map(|(reply, (_, of_token, _))| match of_token {
                Some(user) => user.answer(reply),
                None => reply,
            });
        answers.collect()
    }

    /// As [`Connection::find`], but also refuses a command that must not begin after a timeout in this pipeline.
    fn admit(&self, token: Option<&Bytes>, words: &[Bytes]) -> Result<&'static Command, Failure> {
        let command = self.find(words)?;
        if self.is_too_late(token, command, words) {
            return Err(Failure::not_begun());
        }
        Ok(command)
    }

    /// The command that these words are, if the client may send it now.
    pub(super) fn find(&self, words: &[Bytes]) -> Result<&'static Command, Failure> {
        let command = commands::find(words)?;
        if self.must_authenticate() && command.access != Access::Anybody {
            return Err(Failure::new(Code::NoAuth, "Authentication required."));
        }
        self.check_scripts_allowed(command)?;
        self.moved_error(command, words).map_or(Ok(command), Err)
    }

    /// Executes a command after all earlier ones have ended, or queues it if a transaction is open.
    pub(super) async fn execute_next(
        &mut self,
        user: &User,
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
                return queue.push(Call::new(command, run, words, user), memory, partitions.into());
            }
            if !command.is_never_queued {
                self.invalidate_transaction();
                return Err(Failure::error("Command not allowed inside a transaction"));
            }
        }
        match command.run {
            Run::Keys(run) => self.execute(&Call::new(command, run, words, user)).await,
            Run::EachKey(run, combine) => {
                self.execute_split(Call::new(command, run, words, user), combine)
                    .await
            }
            Run::Connection(run) => run(self, &words),
            Run::Cluster(run) => run(self, user, &words).await,
        }
    }

    /// Marks the open transaction, if any, so that it will not be executed.
    pub(super) fn invalidate_transaction(&mut self) {
        if let Some(queue) = &mut self.queue {
            queue.is_invalid = true;
        }
    }
}
