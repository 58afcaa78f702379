//! What the users of web applications asked and were answered. Their tokens are not recorded.

use super::{History, Moment};
use katakv_client::client::Partition;
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WebAction {
    /// Creates a key that nobody else writes.
    Set(String),
    /// Reads a key whose `Set` was acknowledged to this user.
    Get(String),
    /// Merges the cookie of a parallel request into the user's.
    Merge,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WebAnswer {
    Done,
    Missing,
    /// `LOST`, for these partitions.
    Lost(Vec<Partition>),
    Failed(String),
}

#[derive(Clone, Debug)]
pub struct WebRequest {
    pub user: String,
    pub began: Moment,
    pub ended: Moment,
    pub action: WebAction,
    pub answer: WebAnswer,
}

impl History {
    /// Returns all requests, in the order in which they ended.
    pub fn web_requests(&self) -> Vec<WebRequest> {
        self.state().web.clone()
    }

    pub(crate) fn now(&self) -> Moment {
        self.state().next_moment()
    }

    pub(crate) fn record_web(&self, request: WebRequest) {
        self.state().web.push(request);
    }
}

impl fmt::Display for WebRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}-{}: ", self.user, self.began, self.ended)?;
        write!(f, "{:?} -> {:?}", self.action, self.answer)
    }
}
