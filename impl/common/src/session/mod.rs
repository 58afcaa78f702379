//! The session token: what a client has seen.
//!
//! A session gives two guarantees for each partition. The client reads its own acknowledged writes, and its
//! reads never go back in time. Only the client stores the token. It goes with each request, so nodes and
//! routers remember nothing about sessions. As text it has at most [`TOKEN_BYTES_MAX`] bytes.
//!
//! ```
//! # use katakv_common as katakv;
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
//! # How a session advances
//! After a *read*, the token moves to the position of the answer. A replica answers only if its committed log
//! contains what the token has seen, so the new position includes the old one.
//!
//! An *acknowledged write* proves less:
//! - Within an epoch there is one leader and one log, so the higher index includes the lower one.
//! - Across epochs neither position includes the other. A write that only the leader had acknowledged at
//!   `e1:5` may have been truncated by a failover before the next write is acknowledged at `e2:6`. If the
//!   token moved to `e2:6` and forgot `e1:5`, nobody would report the loss.
//!
//! So the position of the lower epoch stays in the token, *in doubt*, until a read under it is answered. If
//! the answer is a value, the position is committed. Then it is in the log of every later leader (leader
//! completeness, Raft §5.4.3), hence before `e2:6`, and the token drops it. If the answer is LOST, the client
//! learns of the loss.
//!
//! So a client learns of a lost write when it next uses the partition, at the latest one write after that. One
//! that is about to end asks at once:
//! `Client::confirm` checks every position of the token.
//!
//! `token` is the text, `file` keeps a session between two commands, `merge` combines sessions.

mod file;
mod merge;
#[cfg(test)]
mod tests;
mod token;

pub use crate::wire::WrongCluster;
pub use file::{SessionFileError, load, store};
pub use merge::MergeError;
pub use token::{TOKEN_BYTES_MAX, TokenError};

use crate::wire::ClusterId;
use katakv_core::{EntryId, Index, LostRange, PARTITIONS, Partition};

/// What a client has seen of each partition of a cluster. The [module](self) explains how it advances.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Session {
    cluster: Option<ClusterId>,
    seen: [Seen; PARTITIONS as usize],
}

/// What was seen of one partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Seen {
    /// The newest position.
    newest: EntryId,
    /// A position of a lower epoch. It may be lost: no read has shown yet that `newest` includes it.
    in_doubt: Option<EntryId>,
}

impl Session {
    /// The session's cluster; `None` before its first answer.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    /// Binds the session to `cluster`. A session of one cluster means nothing in another one, and is rejected
    /// there.
    pub fn bind_cluster(&mut self, cluster: ClusterId) -> Result<(), WrongCluster> {
        match self.cluster {
            Some(own) if own != cluster => Err(WrongCluster { own, other: cluster }),
            _ => {
                self.cluster = Some(cluster);
                Ok(())
            }
        }
    }

    /// The newest position that was seen of `partition`. A read must include it.
    pub fn seen(&self, partition: Partition) -> EntryId {
        self.slot(partition).newest
    }

    /// A position that may be lost. A read under it must be answered first: only then does a read under
    /// [`Session::seen`] include everything.
    pub fn in_doubt(&self, partition: Partition) -> Option<EntryId> {
        self.slot(partition).in_doubt
    }

    /// Every position that it holds, of all partitions. Together they cover each write that it saw
    /// acknowledged.
    #[doc(hidden)]
    pub fn positions(&self) -> impl Iterator<Item = (Partition, EntryId)> {
        Partition::all().flat_map(|partition| {
            let Seen { newest, in_doubt } = self.slot(partition);
            let newest = Some(newest).filter(|at| *at != EntryId::ZERO);
            in_doubt.into_iter().chain(newest).map(move |at| (partition, at))
        })
    }

    /// Takes over what `other`, which began as a copy of this one, has seen of a partition since then.
    #[doc(hidden)]
    pub fn take_over(&mut self, partition: Partition, other: &Session) {
        self.cluster = self.cluster.or(other.cluster);
        *self.slot_mut(partition) = other.slot(partition);
    }

    /// Records that a read under [`Session::seen`] was answered at `at`. An older position changes nothing.
    pub fn record_read(&mut self, partition: Partition, at: EntryId) {
        let slot = self.slot_mut(partition);
        slot.newest = slot.newest.max(at);
    }

    /// Records that a write was acknowledged at `at`. Resolve what is in doubt before you send the write.
    pub fn record_write(&mut self, partition: Partition, at: EntryId) {
        let slot = self.slot_mut(partition);
        let (lower, higher) = (slot.newest.min(at), slot.newest.max(at));
        if lower != EntryId::ZERO && lower.epoch != higher.epoch {
            // A client that resolves its doubts before each write has only one. Of two, the newer one is
            // kept.
            slot.in_doubt = slot.in_doubt.max(Some(lower));
        }
        slot.newest = higher;
    }

    /// Records that a read under [`Session::in_doubt`] was answered: the position is committed, and the
    /// newest one includes it.
    pub fn resolve_in_doubt(&mut self, partition: Partition) {
        self.slot_mut(partition).in_doubt = None;
    }

    /// Forgets entries that are lost, because the client has decided to go on without them.
    ///
    /// The session goes back to the last entry of that epoch that survived, or to the beginning if none did.
    /// So its reads stay monotonic as far as the range allows.
    pub fn forget(&mut self, partition: Partition, lost: &LostRange) {
        let slot = self.slot_mut(partition);
        if slot.in_doubt.is_some_and(|at| lost.contains(at)) {
            // What survived of that epoch is committed, so the newest position includes it.
            slot.in_doubt = None;
        }
        if lost.contains(slot.newest) {
            slot.newest = match lost.first.previous() {
                Index::ZERO => slot.in_doubt.take().unwrap_or_default(),
                last => EntryId::new(lost.epoch, last),
            };
        }
    }

    fn slot(&self, partition: Partition) -> Seen {
        self.seen[usize::from(partition.0)]
    }

    fn slot_mut(&mut self, partition: Partition) -> &mut Seen {
        &mut self.seen[usize::from(partition.0)]
    }
}

/// Its name before 0.1.0.
#[deprecated(note = "use `WrongCluster`")]
pub type OtherCluster = crate::wire::WrongCluster;
/// Its name before 0.1.0.
#[deprecated(note = "use `TOKEN_BYTES_MAX`")]
pub const TEXT_BYTES_MAX: usize = TOKEN_BYTES_MAX;
