//! One read of a session, from its first request to its result.

use super::replies::may_include;
use super::token::Token;
use crate::{Bytes, EntryId, LostRange, Reply, RequestBody};

/// A read in progress. A read sends up to three requests, one after the other:
///
/// 1. A linearizable read at the leader, if the read was made by [`Read::leader_first`].
/// 2. A session read that carries the token's position *in doubt*, if there is one: an entry of an earlier
///    epoch, which a failover may have truncated. This request only checks that the entry has survived.
/// 3. A session read that carries the newest position.
///
/// The caller sends [`Read::request`] to one replica after another until a reply is
/// [final](super::is_final), and passes that reply to [`Read::receive`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Read {
    /// Whether the next request is the linearizable read.
    asks_leader: bool,
    /// The position at which the leader answered the linearizable read. Set only if session reads must
    /// follow.
    leader_at: Option<EntryId>,
}

/// What the caller does after a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Send the read's next request.
    Request,
    /// Return this reply to the application.
    Return,
    /// Return the leader's reply to the first request, which is at least as new as this reply.
    ReturnFirst,
    /// Report that these entries are lost. The token keeps them until [`Token::forget`] is called.
    Lost(LostRange),
    /// Report an error: no correct replica sends this reply. The token is unchanged.
    Invalid,
}

impl Read {
    /// A read that any replica can answer. The result includes all that the session has seen.
    pub fn session() -> Read {
        Read {
            asks_leader: false,
            leader_at: None,
        }
    }

    /// A read that asks the leader first. The result includes all that the session has seen, and also the
    /// committed writes of all other clients.
    pub fn leader_first() -> Read {
        Read {
            asks_leader: true,
            leader_at: None,
        }
    }

    /// The request to send next.
    pub fn request(&self, token: &Token, key: Bytes) -> RequestBody {
        if self.asks_leader {
            return RequestBody::LinearizableRead { key };
        }
        let seen = token.position();
        RequestBody::Read { key, seen }
    }

    /// Handles a final reply: advances the token, and returns what the caller does next. `reply` answers
    /// [`Read::request`], or a scan or a read of several keys that carried [`Token::position`].
    pub fn receive(&mut self, token: &mut Token, reply: &Reply) -> Next {
        match reply {
            Reply::Value { at, .. } if self.asks_leader => self.leader_answered(token, *at),
            Reply::Value { at, .. } | Reply::Values { at, .. } | Reply::Page { at, .. } => {
                self.replica_answered(token, *at)
            }
            Reply::Lost(range) => Next::Lost(*range),
            _ => Next::Invalid,
        }
    }

    /// Handles the reply to the linearizable read, which the leader served from its state at `at`. That
    /// request carried no position, so the client itself must check that the state includes the session's
    /// writes.
    fn leader_answered(&mut self, token: &mut Token, at: EntryId) -> Next {
        // Usually the leader has answered at or after the token's position, in the same epoch. The read is
        // done.
        if token.is_included_in(at) {
            token.record_read(at);
            return Next::Return;
        }
        // The session's write may be lost, or not committed yet. Only a session read finds out.
        self.asks_leader = false;
        self.leader_at = Some(at);
        Next::Request
    }

    /// Handles the reply to a session read. The replica has applied the position that the request carried,
    /// and has answered from its state at `at`.
    fn replica_answered(&self, token: &mut Token, at: EntryId) -> Next {
        if !may_include(at, token.position()) {
            return Next::Invalid;
        }
        // If the token still has a position from an earlier epoch (`in_doubt`), the request asked only for that
        // one, and the reply proves that it is committed. The value may predate the token's newest position, so
        // discard the value and read again.
        if token.in_doubt.is_some() {
            token.resolve_in_doubt();
            return Next::Request;
        }
        // Return the newer of the leader's and the replica's answers. Both come from committed states, so the
        // later state includes the earlier one.
        if let Some(leader_at) = self.leader_at.filter(|leader_at| *leader_at >= at) {
            token.record_read(leader_at);
            return Next::ReturnFirst;
        }
        token.record_read(at);
        Next::Return
    }
}
