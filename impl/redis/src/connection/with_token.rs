//! `KATAKV WITH token command ...`: a command that brings its own session.
//!
//! The answer is a pair: the command's reply, which may be an error such as `LOST`, and the new token. A request
//! that cannot begin gets a plain error instead, so that client libraries see `MOVED` and `NOAUTH`.

use super::Connection;
use crate::answer::Answer;
use crate::commands::Run;
use crate::commands::keyspace::Call;
use crate::commands::sessions::{split_token, takes_token};
use crate::failure::Failure;
use crate::request::Request;
use katakv_client::client::{Error, Session};
use katakv_core::Bytes;
use std::collections::VecDeque;
use std::mem;

impl Connection {
    /// Answers the first request, which has a token. Consecutive reads with tokens are executed together.
    pub(super) async fn answer_with_tokens(&mut self, requests: &mut VecDeque<Request>) -> Vec<Answer> {
        if requests.len() > 1 {
            let first = requests.iter().take(self.reads_together);
            let (calls, mut sessions): (Vec<_>, Vec<_>) =
                first.map_while(|it| self.as_read(&it.words)).unzip();
            if !calls.is_empty() {
                let replies = Box::pin(self.read_in_sessions(&calls, &mut sessions)).await;
                requests.drain(..replies.len());
                return replies
                    .into_iter()
                    .zip(&sessions)
                    .map(|(reply, session)| pair(reply, session))
                    .collect();
            }
        }
        let request = requests.pop_front().unwrap_or_default();
        let (token, inner) = split_token(&request.words).expect("the caller has seen the token");
        let answer = self.execute_with_token(token, inner.to_vec()).await;
        if answer.is_err() {
            self.invalidate_transaction();
            // However EXEC fails, the connection must not go back to its pool with an open transaction.
            if inner[0].eq_ignore_ascii_case(b"EXEC") && self.queue.take().is_some() {
                self.watched.clear();
            }
        }
        vec![answer.into()]
    }

    /// The inner command and the session, if these words are a read of one key with a token that is known to be valid.
    fn as_read(&self, words: &[Bytes]) -> Option<(Call, Session)> {
        let (token, inner) = split_token(words).filter(|_| self.queue.is_none())?;
        let command = self.find(inner).ok()?;
        let Run::Keys(run) = command.run else { return None };
        let words = inner.to_vec();
        let call = Some(Call { command, run, words }).filter(Call::reads_one_key)?;
        let session = parse(token).ok()?;
        let is_here = |cluster| self.gateway.cluster.id() == Some(cluster);
        session.cluster().is_none_or(is_here).then_some((call, session))
    }

    async fn execute_with_token(&mut self, token: &Bytes, mut words: Vec<Bytes>) -> Result<Answer, Failure> {
        let mut command = self.find(&words)?;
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
        let session = parse(token)?;
        match self.client.check_cluster(&session).await {
            Err(Error::WrongCluster(wrong)) => return Err(bad_token(wrong)),
            checked => checked?,
        }
        if command.is_script() {
            Box::pin(self.resolve_script(&mut words)).await?;
            command = self.find(&words)?;
        }
        let own_session = mem::replace(&mut self.session, session);
        let own_writes = mem::take(&mut self.written);
        let reply = self.execute_next(command, words).await;
        self.written = own_writes;
        Ok(pair(reply.into(), &mem::replace(&mut self.session, own_session)))
    }
}

fn pair(reply: Answer, session: &Session) -> Answer {
    Answer::List(vec![reply, Answer::text(session.to_string())])
}

/// An empty token starts a new session.
fn parse(token: &Bytes) -> Result<Session, Failure> {
    if token.is_empty() {
        return Ok(Session::default());
    }
    str::from_utf8(token)
        .map_err(bad_token)?
        .parse()
        .map_err(bad_token)
}

fn bad_token(why: impl std::fmt::Display) -> Failure {
    Failure::new(
        "BADTOKEN",
        format_args!(
            "the session token is refused: {why}. Nothing was done. An empty token starts a new session"
        ),
    )
}
