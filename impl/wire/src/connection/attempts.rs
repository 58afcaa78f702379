//! Records an operation's failed attempts, by node. They make up the operation's error if no attempt
//! succeeds.

use super::calls::CallError;
use crate::wire::{Cause, ClusterId, Error};
use katakv_core::{NodeId, Refusal};
use std::collections::BTreeMap;
use std::fmt;

/// Why a node did not answer a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AttemptError {
    /// There was no reply.
    #[error(transparent)]
    Failed(CallError),
    /// The node refused the request for now, and did nothing.
    #[error("{0}")]
    Refused(Refusal),
    /// The request failed for good. No other node is asked.
    #[error(transparent)]
    Rejected(Error),
    /// There is no such node.
    #[error("there is no such node")]
    NoSuchNode,
    /// The node belongs to another cluster.
    #[error("belongs to cluster {0}")]
    WrongCluster(ClusterId),
    /// The node accepted the write, and then stepped down.
    #[error("accepted it, and then stepped down")]
    SteppedDown,
    /// The partition has forgotten the client, and an earlier attempt may have been executed.
    #[error("does not know any more what became of it")]
    ClientExpired,
    /// The reply does not answer the request, or is older than what the session has seen. No correct node
    /// sends one.
    #[error("sent a wrong reply")]
    UnexpectedReply,
}

impl AttemptError {
    /// The [`Cause`] to report to the operation's caller, if this error calls for more than a retry.
    pub fn cause(&self) -> Option<Cause> {
        match self {
            AttemptError::Refused(Refusal::TooManyTtlKeys) => Some(Cause::TooManyTtlKeys),
            AttemptError::Failed(CallError::Unresolved(_)) => Some(Cause::UnresolvedName),
            _ => None,
        }
    }

    /// Whether the node may have executed a write all the same.
    pub fn maybe_applied(&self) -> bool {
        match self {
            AttemptError::Failed(error) => error.maybe_applied(),
            AttemptError::Refused(_) | AttemptError::Rejected(_) | AttemptError::NoSuchNode => false,
            AttemptError::WrongCluster(_)
            | AttemptError::SteppedDown
            | AttemptError::ClientExpired
            | AttemptError::UnexpectedReply => true,
        }
    }
}

/// For each node, how often it was asked, and the last error. The size is bounded by the number of nodes,
/// however long the operation retries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attempts(BTreeMap<NodeId, (AttemptError, u32)>);

impl Attempts {
    /// Records a failed attempt at `node`.
    pub fn record(&mut self, node: NodeId, error: AttemptError) {
        let times = self.0.get(&node).map_or(0, |(_, times)| *times);
        self.0.insert(node, (error, times.saturating_add(1)));
    }

    /// Returns the error of an operation that gives up after these attempts.
    pub fn error(&self, maybe_applied: bool) -> Error {
        let causes = self.0.values().filter_map(|(error, _)| error.cause());
        Error::unanswered(self, maybe_applied).caused_by(causes.min())
    }
}

impl fmt::Display for Attempts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("no node was asked: no time was left");
        }
        for (place, (node, (error, times))) in self.0.iter().enumerate() {
            write!(f, "{}{node}: {error}", if place == 0 { "" } else { "; " })?;
            if *times > 1 {
                write!(f, " (asked {times} times)")?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_each_node_and_its_last_error() {
        let mut attempts = Attempts::default();
        assert_eq!(attempts.to_string(), "no node was asked: no time was left");
        attempts.record(NodeId(2), AttemptError::Refused(Refusal::Busy));
        attempts.record(NodeId(2), AttemptError::Refused(Refusal::NotServing));
        attempts.record(NodeId(0), AttemptError::NoSuchNode);
        assert_eq!(
            attempts.to_string(),
            "n0: there is no such node; n2: leads, but does not serve yet (asked 2 times)"
        );
    }
}
