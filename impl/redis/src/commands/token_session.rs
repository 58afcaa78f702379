//! The session of one `KATAKV WITH` request.
//!
//! A command with a token takes the same paths as any other one. For each step that uses a session, the request's
//! session is swapped with the connection's. The connection's `floor` is never swapped, so all its commands stay in order.

use super::state::Connection;
use crate::answer::Answer;
use crate::failure::Failure;
use katakv_client::client::{Client, EntryId, Partition, Session};
use katakv_core::Bytes;
use katakv_core::session::Token;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

/// Shared between a connection and the fork or lane that executes the request.
#[derive(Clone, Debug)]
pub(crate) struct TokenSession(Arc<Mutex<Swapped>>);

/// The fields of a [`Connection`] that belong to one user.
#[derive(Debug)]
struct Swapped {
    session_token: Option<Bytes>,
    session: Session,
    written: BTreeMap<Partition, EntryId>,
    has_timed_out: bool,
    client: Client,
}

/// An empty token starts a new session.
pub(crate) fn parse_token(token: &Bytes) -> Result<Session, Failure> {
    if token.is_empty() {
        return Ok(Session::default());
    }
    let text = str::from_utf8(token).map_err(Failure::bad_token)?;
    text.parse().map_err(Failure::bad_token)
}

impl Connection {
    /// Begins a request in `session`, which was parsed from `token` and belongs to this cluster.
    pub(crate) fn begin_session(&self, token: &Bytes, session: Session) -> TokenSession {
        TokenSession(Arc::new(Mutex::new(Swapped {
            session_token: (session != Session::default()).then(|| token.clone()),
            session,
            written: BTreeMap::new(),
            has_timed_out: self.has_session_timed_out(Some(token)),
            client: self.client.checking_positions(),
        })))
    }

    /// Puts a request's session in place of the connection's. A second call undoes that. `None` changes nothing.
    pub(crate) fn swap_session(&mut self, request: Option<&TokenSession>) {
        if let Some(TokenSession(request)) = request {
            let request = &mut *request.lock();
            mem::swap(&mut self.session, &mut request.session);
            mem::swap(&mut self.session_token, &mut request.session_token);
            mem::swap(&mut self.written, &mut request.written);
            mem::swap(&mut self.has_timed_out, &mut request.has_timed_out);
            mem::swap(&mut self.client, &mut request.client);
        }
    }

    /// What a request's session has seen of `partition`. A request without a token has the connection's session.
    pub(crate) fn seen_by(&self, request: Option<&TokenSession>, partition: Partition) -> Token {
        match request {
            Some(TokenSession(request)) => request.lock().session.token(partition),
            None => self.session.token(partition),
        }
    }

    /// Ends a request, and returns its answer: the command's `reply` and the new token.
    pub(crate) fn end_session(&mut self, TokenSession(request): &TokenSession, reply: Answer) -> Answer {
        let request = request.lock();
        for (partition, at) in &request.written {
            let writes = self.written_with_tokens.entry(*partition).or_default();
            writes.retain(|earlier| earlier.epoch < at.epoch);
            writes.push(*at);
        }
        // A command with keys in several partitions may have written some of them.
        if request.written.is_empty() && matches!(&reply, Answer::Failed(failure) if failure.is_bad_token()) {
            return reply;
        }
        Answer::List(vec![reply, Answer::text(request.session.to_string())])
    }
}
