//! Executes `KATAKV WITH token command ...`, unless the command is batched with others of its pipeline.
//!
//! The answer is a pair: the command's reply, which may be an error such as `LOST`, and the new token. A
//! request that cannot begin gets a plain error instead, so that client libraries see `MOVED` and `NOAUTH`.

use super::Connection;
use crate::answer::Answer;
use crate::commands::Command;
use crate::commands::sessions::{ignores_token, takes_token};
use crate::commands::user::User;
use crate::failure::Failure;
use katakv_client::client::Error;
use katakv_core::Bytes;

impl Connection {
    pub(super) async fn execute_with_token(
        &mut self,
        token: Bytes,
        command: &'static Command,
        words: Vec<Bytes>,
    ) -> Result<Answer, Failure> {
        if ignores_token(command) {
            let reply = self.execute_next(&self.user.clone(), command, words).await;
            return Ok(Answer::List(vec![reply.into(), Answer::text(token)]));
        }
        let answer = self.execute_in_session(&token, command, words).await;
        if answer.is_err() {
            self.invalidate_transaction();
            // However EXEC fails, the connection must not go back to its pool with an open transaction.
            if command.name == "EXEC" && self.queue.take().is_some() {
                self.unwatch();
            }
        }
        answer
    }

    async fn execute_in_session(
        &mut self,
        token: &Bytes,
        command: &'static Command,
        words: Vec<Bytes>,
    ) -> Result<Answer, Failure> {
        if !takes_token(command, &words) {
            return Err(Failure::error(
                "KATAKV WITH takes a command on keys, EXEC, KATAKV SESSION or KATAKV CONFIRM. Send this one without a token",
            ));
        }
        if self.queue.is_some() && command.name != "EXEC" {
            return Err(Failure::error(
                "a transaction has one token. Queue its commands without one, and send KATAKV WITH token EXEC",
            ));
        }
        let user = User::of_token(token)?;
        match self.client.check_cluster(&user.session()).await {
            Err(Error::WrongCluster(wrong)) => return Err(Failure::bad_token(wrong)),
            checked => checked?,
        }
        Ok(user.answer(self.execute_next(&user, command, words).await.into()))
    }
}
