//! The session token: what a client has seen.
//!
//! A session gives two guarantees for each partition. The client reads its own acknowledged writes, and its
//! reads never go back in time. Only the client stores the token. It goes with each request, so nodes and
//! routers remember nothing about sessions. As text it has at most [`TOKEN_BYTES_MAX`] bytes.
//!
//! ```
//! # use katakv_wire as katakv;
//! use katakv::session::Session;
//! use katakv_core::{EntryId, Epoch, Index, Partition};
//!
//! let mut session = Session::default();
//! session.record_read(Partition(3), EntryId::new(Epoch(2), Index(17)));
//! let text = session.to_string();
//! assert!(text.starts_with("kv1:-:p3=e2.17:"));
//! assert_eq!(text.parse::<Session>().unwrap(), session);
//! ```
//!
//! A session is one [`Token`] for each partition, and the [`HistoryId`] of its cluster. [`katakv_core::session`] decides
//! how a token advances, and the model checks that code.
//!
//! A client learns of a lost write when it next uses the partition, at the latest one write after that.
//! `Client::confirm` checks every position at once, for a program that is about to end.
//!
//! `token` prints and parses the text, `file` keeps a session between two commands, `lock` lets commands take
//! turns at that file, and `merge` combines sessions.

mod file;
mod lock;
mod merge;
#[cfg(test)]
mod tests;
mod token;

pub use crate::wire::WrongCluster;
pub use file::{SessionFileError, load, store};
pub use lock::lock;
pub use merge::MergeError;
pub use token::{TOKEN_BYTES_MAX, TokenError};

use crate::wire::{ClusterId, HistoryId};
use katakv_core::session::Token;
use katakv_core::{EntryId, LostRange, PARTITIONS, Partition};

/// A client's position in the log of each partition, which later reads must not fall behind. [`Token`]
/// explains how a position advances.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Session {
    history: Option<HistoryId>,
    seen: [Token; PARTITIONS as usize],
}

impl Session {
    /// The session's cluster; `None` before its first answer.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.history.map(|history| history.cluster)
    }

    /// The session's cluster together with its bootstrap.
    pub fn history(&self) -> Option<HistoryId> {
        self.history
    }

    /// Binds the session to a cluster, and to its bootstrap if that is given. A session of one history means nothing in
    /// another one, and is rejected there.
    pub fn bind_cluster(&mut self, history: impl Into<HistoryId>) -> Result<(), WrongCluster> {
        let history = history.into();
        self.history = Some(self.history.unwrap_or(history).merge(history)?);
        Ok(())
    }

    /// The newest position that was seen of `partition`. A read must include it.
    pub fn seen(&self, partition: Partition) -> EntryId {
        self.token(partition).newest
    }

    /// A position that may be lost. A read under it must be answered first: only then does a read under
    /// [`Session::seen`] include everything.
    pub fn in_doubt(&self, partition: Partition) -> Option<EntryId> {
        self.token(partition).in_doubt
    }

    /// Every position that the session holds, in all partitions. Together they cover each write that the
    /// session saw acknowledged.
    pub fn positions(&self) -> impl Iterator<Item = (Partition, EntryId)> {
        Partition::all()
            .flat_map(|partition| self.token(partition).positions().map(move |at| (partition, at)))
    }

    /// Adopts the token that `other` has for `partition`. `other` must have begun as a copy of this session.
    pub fn take_over(&mut self, partition: Partition, other: &Session) {
        // This cannot fail, because the copy is bound to the same history, or to none.
        let _ = other.history.map(|history| self.bind_cluster(history));
        *self.token_mut(partition) = other.token(partition);
    }

    /// Records that a read under [`Session::seen`] was answered at `at`. An older position changes nothing.
    pub fn record_read(&mut self, partition: Partition, at: EntryId) {
        self.token_mut(partition).record_read(at);
    }

    /// Records that a write was acknowledged at `at`. Resolve what is in doubt before you send the write.
    pub fn record_write(&mut self, partition: Partition, at: EntryId) {
        self.token_mut(partition).record_write(at);
    }

    /// Records that a read under [`Session::in_doubt`] was answered: the position is committed, and the
    /// newest one includes it.
    pub fn resolve_in_doubt(&mut self, partition: Partition) {
        self.token_mut(partition).resolve_in_doubt();
    }

    /// Forgets entries that are lost, because the client has decided to go on without them.
    ///
    /// The session goes back to the last entry of that epoch that survived, or to the beginning if none did.
    /// So its reads stay monotonic as far as the range allows.
    pub fn forget(&mut self, partition: Partition, lost: &LostRange) {
        self.token_mut(partition).forget(lost);
    }

    /// What the session has seen of `partition`.
    pub fn token(&self, partition: Partition) -> Token {
        self.seen[usize::from(partition.0)]
    }

    /// Like [`Session::token`], but lets the caller advance the token.
    pub fn token_mut(&mut self, partition: Partition) -> &mut Token {
        &mut self.seen[usize::from(partition.0)]
    }
}
