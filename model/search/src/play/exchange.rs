//! A request of a game's client with its answer, as the player sees them.

use katakv_core::{EntryId, NodeId, Reply, RequestBody, RequestId};
use std::fmt;

/// What has become of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// No reply has arrived yet.
    Awaited(RequestId),
    /// The node was down, or has crashed before it replied.
    Down,
    /// The node's reply.
    Reply(Reply),
}

/// Why a request is sent. Only the session's own operations must reflect all writes that the player sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    Operation,
    /// A read that only checks whether this entry has survived a failover. The client discards its value.
    Check(EntryId),
    /// A read at the leader whose value the client withholds, because it may lack the session's writes.
    Unconfirmed,
    /// A read from another session, whose sender does not know of the earlier writes.
    OtherSession,
}

/// A request and its answer.
#[derive(Clone, Debug)]
pub struct Exchange {
    /// The node that was asked.
    pub node: NodeId,
    /// The request.
    pub request: RequestBody,
    /// What has become of the request.
    pub answer: Answer,
    /// Whether the request was sent or answered during the latest command.
    pub is_new: bool,
    pub(super) purpose: Purpose,
    /// The first write that was acknowledged while this request waited. The history lists that write first.
    pub(super) overtaken_by: Option<EntryId>,
}

impl fmt::Display for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Exchange { node, request, .. } = self;
        match self.purpose {
            Purpose::Operation | Purpose::Unconfirmed => write!(f, "{request} → "),
            Purpose::Check(at) => write!(f, "has {at} survived the failover? → "),
            Purpose::OtherSession => write!(f, "another session: {request} → "),
        }?;
        let reply = match &self.answer {
            Answer::Awaited(_) => return write!(f, "no answer from {node} yet"),
            Answer::Down => return write!(f, "{node} is down"),
            Answer::Reply(reply) => reply,
        };
        match (reply, self.purpose) {
            (Reply::Written { at, outcome, .. }, _) if outcome.is_done() => {
                write!(f, "{node}: acknowledged as {at}")
            }
            (Reply::Lost(_), _) => write!(f, "{node}: LOST, that entry was rolled back"),
            (Reply::Value { .. }, Purpose::Check(_)) => write!(f, "{node}: yes"),
            (_, Purpose::Unconfirmed) => {
                write!(f, "{node} answers, but the client must first check its token")
            }
            (Reply::Value { .. }, _) if let Some(write) = self.overtaken_by => {
                write!(f, "{node}: {reply} (sent before {write} was acknowledged)")
            }
            _ => write!(f, "{node}: {reply}"),
        }
    }
}
