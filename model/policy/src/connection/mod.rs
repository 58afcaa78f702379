//! What the users of one Redis connection may see of one partition.
//!
//! A request with a token (`KATAKV WITH`) has a session of its own, and all other requests share the
//! connection's session. Each session is a [`User`]. A token alone is not enough, because it knows nothing of
//! the requests before it in a pipeline. So the connection keeps [`Positions`], which all its users share.
//!
//! `WAIT` covers the connection's writes. Without any, it covers the [end of each leader's log](LogEnd).
//!
//! The server reports each reply of a node, and each `RESET`, to [`ConnectionRules::observe`]. Nothing else changes the
//! positions.

mod log_end;
mod min_read_position;

pub use log_end::LogEnd;
pub use min_read_position::{MinReadPosition, Name};

use katakv_core::session::{Token, may_include};
use katakv_core::{Bytes, Correct, EntryId, LostRange, REPLICAS};

/// How many followers a partition has.
pub const FOLLOWERS: u8 = REPLICAS as u8 - 1;

/// The smallest number of keys, of one partition and one user, that are read with a shared request. Sharing
/// among fewer keys would save no request, because finding the leader's state takes one more.
pub const SHARING_KEYS_MIN: usize = 3;

/// How the connection tells its users apart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Identity {
    /// The request has no token.
    #[default]
    Connection,
    /// The request's token is empty. All new users send that same token.
    New,
    /// Requests with the same token count as one user.
    Token(Name),
}

/// The sender of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct User {
    /// How the connection identifies the user.
    pub identity: Identity,
    /// What the user's session has seen of the partition.
    pub seen: Token,
}

/// What a connection remembers of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Positions {
    /// The oldest state that a read may return.
    pub min_read: MinReadPosition,
    /// The last write without a token. If a deposed leader has acknowledged that write, the list continues
    /// with the newest write of each later epoch.
    pub written: Vec<EntryId>,
    /// The newest write with a token in each epoch, oldest first. A write says nothing about those of other epochs.
    pub written_by_others: Vec<EntryId>,
}

/// An event that changes what the connection remembers. All but the last are replies of nodes.
#[derive(Clone, Copy, Debug)]
pub enum Observation<'a> {
    /// A read, or a condition that failed, has seen this committed state.
    Read(EntryId),
    /// A write was acknowledged at this position, which is committed.
    Committed(EntryId),
    /// A write of these keys was acknowledged at level `leader`. A failover may truncate it.
    Uncommitted(EntryId, &'a [Name]),
    /// The user is told that these entries are lost.
    Lost(LostRange),
    /// A read at the minimum read position has found these entries lost. No user is told, because the
    /// writer's own session will report them.
    MinReadLost(LostRange),
    /// `WAIT` has found these entries lost.
    AwaitedLost(LostRange),
    /// `WAIT` has found all writes committed.
    AwaitedCommitted,
    /// The cluster has never reached the minimum read position, so it was recreated while the connection
    /// stayed open.
    Recreated,
    /// After `RESET` the connection is like a new one, because a pool may give it to another user.
    Reset,
}

/// The rules of a connection. The default methods are the correct ones.
pub trait ConnectionRules {
    /// Records a reply that `user` has got, or a `RESET`.
    fn observe(&self, positions: &mut Positions, user: &mut User, observation: Observation<'_>) {
        match observation {
            Observation::Read(at) => {
                user.seen.record_read(at);
                positions.min_read.raise(at);
            }
            Observation::Committed(at) => {
                // An earlier write can have a later position only if the cluster was recreated. Drop such
                // writes, because `WAIT` must not wait for them.
                positions.written.retain(|written| *written <= at);
                positions.written_by_others.retain(|written| *written <= at);
                positions.record_write(user, at);
                positions.min_read.raise(at);
            }
            // The write may never commit, so other users wait for it only if they read its keys.
            Observation::Uncommitted(at, keys) => {
                positions.record_write(user, at);
                positions
                    .min_read
                    .raise_for(keys.iter().copied().chain(user.token_name()), at);
            }
            // `written_by_others` keeps the lost writes, because some may be those of other users.
            Observation::Lost(range) => {
                user.seen.forget(&range);
                positions.min_read.forget(&range);
                if user.identity == Identity::Connection {
                    positions.written.retain(|at| !range.contains(*at));
                }
            }
            Observation::MinReadLost(range) => positions.min_read.forget(&range),
            Observation::AwaitedLost(range) => {
                positions.written_by_others.retain(|at| !range.contains(*at));
                self.observe(positions, user, Observation::Lost(range));
            }
            // Among committed writes, the newest includes the others.
            Observation::AwaitedCommitted => {
                positions.written_by_others = Vec::from_iter(positions.written_by_others.pop());
            }
            Observation::Recreated => positions.min_read = MinReadPosition::default(),
            Observation::Reset => (*positions, *user) = Default::default(),
        }
    }

    /// The oldest state from which `user` may read `key`. A scan has no `key`. The read must also include the user's
    /// session, which [`katakv_core::session`] ensures.
    fn min_read_position(&self, positions: &Positions, user: &User, key: Option<&Bytes>) -> EntryId {
        match key {
            Some(key) => positions.min_read.of(user.token_name(), key),
            None => positions.min_read.highest(),
        }
    }

    /// Whether the values that a replica has read from the state at `at` count as linearizable. `newest` is
    /// the state that a linearizable read has found, which was sent together with the read of these values.
    fn may_use_early_read(&self, at: EntryId, newest: EntryId) -> bool {
        may_include(at, newest)
    }

    /// Whether a command of `user` may share a log entry with others. Such an entry is written without a
    /// session, so the command cannot first check whether the user's position in doubt is lost.
    fn may_share_entry(&self, user: &User) -> bool {
        user.seen.in_doubt.is_none()
    }

    /// Whether a command of `user` may use the values that were read for a shared entry. They were read
    /// without a session, from the state at `at`.
    fn may_share_read(&self, positions: &Positions, user: &User, at: EntryId) -> bool {
        at >= self.min_read_position(positions, user, None) && user.seen.is_included_in(at)
    }

    /// Whether a read that was answered from a shared entry must still ask a replica. If the entry began a new epoch
    /// for `user`, an earlier write may be lost.
    fn must_check_shared_read(&self, user: &User) -> bool {
        user.seen.in_doubt.is_some()
    }

    /// The writes that `WAIT` covers: the newest of each epoch. `WAIT` takes no token, so `user` is the connection.
    fn awaited(&self, positions: &Positions, user: &User) -> Vec<EntryId> {
        let written = &positions.written;
        let in_doubt = (user.seen.in_doubt).filter(|at| !written.is_empty() && !written.contains(at));
        let writes = written.iter().chain(&positions.written_by_others);
        in_doubt.into_iter().chain(writes.copied()).collect()
    }

    /// Begins the search for the entry that `WAIT` covers if the connection has no writes. The leader has committed up to
    /// `committed`. A later entry may be a write at level `leader` from before a silent reconnect, or before `RESET`.
    fn log_end(&self, committed: EntryId) -> LogEnd {
        LogEnd::after(committed)
    }

    /// The number of followers that `WAIT` reports for a write that is on `copies` disks. A lost write is an
    /// error, not a count of 0: after 0 the client would ask again, and by then the connection has forgotten
    /// the write.
    fn followers(&self, copies: Result<u8, LostRange>) -> Result<u8, LostRange> {
        copies.map(|copies| copies.saturating_sub(1))
    }
}

impl ConnectionRules for Correct {}

impl User {
    /// The name of the user's token, which [`MinReadPosition`] treats as one more key.
    fn token_name(&self) -> Option<Name> {
        match self.identity {
            Identity::Token(name) => Some(name),
            Identity::Connection | Identity::New => None,
        }
    }
}

impl Positions {
    /// Records a write that was acknowledged at `at`. That need not be the newest position, because a deposed
    /// leader may acknowledge a write after the new leader has.
    fn record_write(&mut self, user: &mut User, at: EntryId) {
        user.seen.record_write(at);
        if user.identity == Identity::Connection {
            // The session's position in doubt covers the earlier epochs.
            self.written.retain(|write| write.epoch >= at.epoch);
            set_write_of_epoch(&mut self.written, at);
        } else {
            set_write_of_epoch(&mut self.written_by_others, at);
        }
    }
}

/// Makes `at` the only write of its epoch in `writes`, which are sorted.
fn set_write_of_epoch(writes: &mut Vec<EntryId>, at: EntryId) {
    match writes.binary_search_by_key(&at.epoch, |write| write.epoch) {
        Ok(place) => writes[place] = at,
        Err(place) => writes.insert(place, at),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Epoch, Index};

    /// The model has no recreated cluster.
    #[test]
    fn wait_forgets_the_positions_of_a_cluster_that_was_recreated() {
        let at = |epoch, index| EntryId::new(Epoch(epoch), Index(index));
        for identity in [Identity::Connection, Identity::New] {
            for (old, new) in [
                (at(3, 90), Observation::Committed(at(1, 5))),
                (at(1, 90), Observation::Uncommitted(at(1, 5), &[])),
            ] {
                let mut positions = Positions::default();
                let mut user = User {
                    identity,
                    ..User::default()
                };
                for observation in [Observation::Committed(old), new] {
                    Correct.observe(&mut positions, &mut user, observation);
                }
                assert_eq!(Correct.awaited(&positions, &User::default()), [at(1, 5)]);
            }
        }
    }

    #[test]
    fn wait_covers_each_write_once_and_keeps_none_that_the_session_has_settled() {
        let at = |epoch| EntryId::new(Epoch(epoch), Index(5));
        let (mut positions, mut user) = (Positions::default(), User::default());
        for epoch in [1, 2] {
            Correct.observe(
                &mut positions,
                &mut user,
                Observation::Uncommitted(at(epoch), &[]),
            );
        }
        assert_eq!(positions.written, [at(2)]);
        assert_eq!(Correct.awaited(&positions, &user), [at(1), at(2)]);
        // A session that has only read has nothing to wait for.
        assert_eq!(Correct.awaited(&Positions::default(), &user), []);
        // A deposed leader acknowledges a write.
        Correct.observe(&mut positions, &mut user, Observation::Uncommitted(at(1), &[]));
        assert_eq!(Correct.awaited(&positions, &user), [at(1), at(2)]);
    }
}
