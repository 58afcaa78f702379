//! Identifies the user who has sent a request, and passes the replies of nodes to
//! [`katakv_policy::connection`], which decides what a user may see. Every command gets its [`User`], and
//! reports each reply to [`Connection::observe`].
//!
//! If a connection's first command after a loss is a write, that write succeeds, because the server learns of
//! the failover only from its reply. So do the writes in the same entry. The next command fails with `LOST`.

use super::state::Connection;
use crate::answer::Answer;
use crate::failure::Failure;
use katakv_client::client::{Client, EntryId, Error, HistoryId, Partition, Session};
use katakv_core::{Bytes, Correct};
use katakv_policy::connection::{self as rules, ConnectionRules, Identity, Name, Observation, Positions};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The owner of a session: one `KATAKV WITH` request, or by default a connection. Clones are the same user.
#[derive(Clone, Debug, Default)]
pub(crate) struct User(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    token: Option<Bytes>,
    identity: Identity,
    session: Mutex<Session>,
    has_written: AtomicBool,
}

impl User {
    /// The user of a request with `token`. An empty token starts a new session.
    pub(crate) fn of_token(token: &Bytes) -> Result<User, Failure> {
        let session = match str::from_utf8(token).map_err(Failure::bad_token)? {
            "" => Session::default(),
            text => text.parse().map_err(Failure::bad_token)?,
        };
        let is_new = session == Session::default();
        Ok(User(Arc::new(Shared {
            token: Some(token.clone()),
            identity: if is_new {
                Identity::New
            } else {
                Identity::Token(Name::of(token))
            },
            session: Mutex::new(session),
            has_written: AtomicBool::new(false),
        })))
    }

    pub(crate) fn token(&self) -> Option<&Bytes> {
        self.0.token.as_ref()
    }

    pub(crate) fn is(&self, other: &User) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// A copy of the session, for the client library to advance.
    pub(crate) fn session(&self) -> Session {
        self.0.session.lock().clone()
    }

    /// Adopts what a `copy` from [`User::session`] has seen of `partition`.
    pub(crate) fn adopt_session(&self, partition: Partition, copy: &Session) {
        self.0.session.lock().take_over(partition, copy);
    }

    pub(crate) fn history(&self) -> Option<HistoryId> {
        self.0.session.lock().history()
    }

    /// Binds a new session to `history`. The caller knows that the session belongs to no other history.
    pub(crate) fn bind_cluster(&self, history: HistoryId) {
        let _ = self.0.session.lock().bind_cluster(history);
    }

    /// Returns this user's state in `partition`, in the form that [`katakv_policy::connection`] takes.
    pub(crate) fn partition_state(&self, partition: Partition) -> rules::User {
        rules::User {
            identity: self.0.identity,
            seen: self.0.session.lock().token(partition),
        }
    }

    /// The answer to a request with a token: the command's `reply` and the new token.
    pub(crate) fn answer(&self, reply: Answer) -> Answer {
        // Return a bare `BADTOKEN` only if nothing was written. A command with keys in several partitions may
        // have written some of them.
        let has_written = self.0.has_written.load(Ordering::Relaxed);
        if !has_written && matches!(&reply, Answer::Failed(failure) if failure.is_bad_token()) {
            return reply;
        }
        Answer::List(vec![reply, Answer::text(self.0.session.lock().to_string())])
    }
}

impl Connection {
    /// Records a reply that `user` has got from `partition`.
    pub(crate) fn observe(&self, user: &User, partition: Partition, observation: Observation<'_>) {
        let (mut positions, mut session) = (self.positions(partition), user.0.session.lock());
        let mut observer = rules::User {
            identity: user.0.identity,
            seen: session.token(partition),
        };
        Correct.observe(&mut positions, &mut observer, observation);
        *session.token_mut(partition) = observer.seen;
        if let Observation::Committed(..) | Observation::Uncommitted(..) = observation {
            user.0.has_written.store(true, Ordering::Relaxed);
        }
    }

    /// Converts the `error` of an operation into the failure for `user`. A loss is reported once: the session
    /// then goes on without the lost writes.
    pub(crate) fn failure_for(&self, user: &User, error: Error) -> Failure {
        if let Error::Lost { partition, range } = error {
            self.observe(user, partition, Observation::Lost(range));
        }
        error.into()
    }

    /// The oldest state from which `user` may read `key`, or any key of the partition.
    pub(crate) fn min_read_position(
        &self,
        user: &User,
        partition: Partition,
        key: Option<&Bytes>,
    ) -> EntryId {
        Correct.min_read_position(&self.positions(partition), &user.partition_state(partition), key)
    }

    /// Locks the connection's positions in `partition`. Take this lock before that of a user's session, never
    /// after it.
    pub(crate) fn positions(&self, partition: Partition) -> MappedMutexGuard<'_, Positions> {
        MutexGuard::map(self.positions.lock(), |all| &mut all[usize::from(partition.0)])
    }

    /// Returns the client for the requests of `user`. For a user with a token it checks positions, because a
    /// token may name one that this cluster has never had.
    pub(crate) fn client_of(&self, user: &User) -> Cow<'_, Client> {
        match user.token() {
            Some(_) => Cow::Owned(self.client.checking_positions()),
            None => Cow::Borrowed(&self.client),
        }
    }

    /// Fails if the positions of this connection or of `user` are from a cluster that has been recreated
    /// since.
    pub(crate) fn check_history(&self, user: &User) -> Result<(), Error> {
        for own in [user, &self.user].into_iter().filter_map(User::history) {
            self.gateway
                .cluster
                .history()
                .map_or(Ok(own), |now| own.merge(now))?;
        }
        Ok(())
    }

    /// Ends the connection after a failure, if the cluster has been recreated since the connection began. All
    /// its commands would fail, and a pool replaces only a connection that is closed.
    pub(crate) fn end_if_of_earlier_cluster(&mut self, answers: &[Answer]) {
        // Requests with tokens also leave positions in the connection, so bind its own session to the cluster
        // too.
        if self.is_shared && self.user.history().is_none() {
            self.gateway
                .cluster
                .history()
                .inspect(|now| self.user.bind_cluster(*now));
        }
        if answers.iter().any(|answer| answer.has_failure(|_| true)) {
            self.quits |= self.check_history(&self.user).is_err();
        }
    }

    /// Whether the session of `user` is new, or is known to be of this cluster.
    pub(crate) fn is_known_cluster(&self, user: &User) -> bool {
        user.history().is_none_or(|history| {
            self.gateway.cluster.id() == Some(history.cluster) && self.client.knows_bootstrap_of(history)
        })
    }
}
