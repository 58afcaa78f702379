//! One read of a session, from its first request to its result.

use super::replies::may_include;
use super::token::Token;
use crate::{Bytes, EntryId, LostRange, Reply, RequestBody};

/// A read in progress. A read sends up to three requests, one after the other:
///
/// 1. A linearizable read at the leader, if the read was made by [`Read::leader_first`].
/// 2. A session read that carries the position in doubt, if the token has one. Its value is discarded.
/// 3. A session read that carries the newest position.
///
/// The caller sends [`Read::request`] to one replica after another until a reply is
/// [final](super::is_final), and passes that reply to [`Read::receive`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Read {
    /// Whether the next request is the linearizable read.
    asks_leader: bool,
    /// The position of the leader's answer, while the session reads are under way.
    leader_at: Option<EntryId>,
}

/// What the caller does after a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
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

    /// A read whose result also includes the committed writes of all other clients.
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

    /// Takes the final reply to [`Read::request`], or to a scan under [`Token::position`]. Advances the token.
    pub fn receive(&mut self, token: &mut Token, reply: &Reply) -> Next {
        match reply {
            Reply::Value { at, .. } if self.asks_leader => self.leader_answered(token, *at),
            Reply::Value { at, .. } | Reply::Page { at, .. } => self.replica_answered(token, *at),
            Reply::Lost(range) => Next::Lost(*range),
            _ => Next::Invalid,
        }
    }

    /// The leader has answered from its state at `at`, without looking at the token.
    fn leader_answered(&mut self, token: &mut Token, at: EntryId) -> Next {
        // The common case needs no second request.
        if token.is_included_in(at) {
            token.record_read(at);
            return Next::Return;
        }
        // The session's write may be lost, or not committed yet. Only a session read finds out.
        self.asks_leader = false;
        self.leader_at = Some(at);
        Next::Request
    }

    /// A replica has applied the position that the request carried, and has answered from its state at `at`.
    fn replica_answered(&self, token: &mut Token, at: EntryId) -> Next {
        if !may_include(at, token.position()) {
            return Next::Invalid;
        }
        // The position in doubt is committed. The value is of no use: it may predate the newest position.
        if token.in_doubt.is_some() {
            token.resolve_in_doubt();
            return Next::Request;
        }
        // The leader's state and the replica's are both committed, so the later one includes the other.
        if let Some(leader_at) = self.leader_at.filter(|leader_at| *leader_at >= at) {
            token.record_read(leader_at);
            return Next::ReturnFirst;
        }
        token.record_read(at);
        Next::Return
    }
}
