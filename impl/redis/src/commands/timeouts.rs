//! Which requests of a pipeline may still begin after one has timed out.
//!
//! The rest of that session's pipeline fails at once. Other sessions belong to other users, whose requests go
//! on. But if each of them waited for a timeout of its own, the last write would begin minutes late. So the
//! connection first asks all partitions whether they serve, and refuses the requests for those that do not.
//! Without a leader, a follower still serves the reads that need no newer state than it has. This *survey*
//! cannot foresee every timeout, so after another timeout all requests fail that are waiting by then.

use super::cluster::PROBE_TIMEOUT;
use super::state::Connection;
use super::user::User;
use super::{Access, Command};
use crate::answer::Answer;
use futures_util::future::join_all;
use katakv_client::client::{EntryId, Error, Partition, Session, any_key_in};
use katakv_core::Bytes;
use katakv_policy::connection::Name;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// A failed session may go on after this many times the request timeout, because the pipeline of a saturated
/// connection never ends.
const REFUSED_FOR_TIMEOUTS: u32 = 12;

/// What a connection knows from a timeout until the end of that pipeline.
pub(crate) struct Timeouts {
    /// When the last command has timed out.
    since: Instant,
    /// Whether all requests that had arrived by `since` have been read.
    pub(crate) is_drained: bool,
    /// The tokens whose requests have timed out, or were refused. `None` stands for the requests without a
    /// token.
    tokens: BTreeSet<Option<Name>>,
    /// When the partitions were asked, and what each one serves. `None` until another session has a request.
    survey: Option<(Instant, Vec<PartitionAvailability>)>,
}

/// Which requests a partition serves, according to the survey. The default serves nothing.
#[derive(Default)]
struct PartitionAvailability {
    reads: bool,
    /// The position of the replica that has answered, if the partition has no leader to advance it.
    reads_up_to: Option<EntryId>,
    writes: bool,
}

impl Connection {
    /// Whether these answers show a timeout: they `took` the whole request timeout, and one has an error that
    /// a timeout can cause.
    pub(crate) fn is_timeout(&self, took: Duration, answers: &[Answer]) -> bool {
        took >= self.client.timeout() && answers.iter().any(Answer::may_be_timeout)
    }

    /// Records which sessions have timed out. Each of the `answers` belongs to the token at the same index of
    /// `tokens`.
    pub(crate) fn note_timeouts(&mut self, took: Duration, tokens: &[Option<Bytes>], answers: &[Answer]) {
        if self.is_timeout(took, answers) {
            let (tokens, survey) = self
                .timeouts
                .take()
                .map(|it| (it.tokens, it.survey))
                .unwrap_or_default();
            let nothing = || {
                Partition::all()
                    .map(|_| PartitionAvailability::default())
                    .collect()
            };
            self.timeouts = Some(Timeouts {
                since: Instant::now(),
                is_drained: false,
                tokens,
                survey: survey.map(|_| (Instant::now(), nothing())),
            });
        }
        let Some(timeouts) = &mut self.timeouts else {
            return;
        };
        for (token, _) in tokens.iter().zip(answers).filter(|(_, it)| it.may_be_timeout()) {
            timeouts.tokens.insert(token.as_deref().map(Name::of));
        }
    }

    pub(crate) fn forget_timeouts(&mut self) {
        self.has_missed_watch = false;
        self.timeouts = None;
    }

    /// Whether the session of `token` has had a timeout in this pipeline. `None` stands for the connection's
    /// own session.
    pub(crate) fn has_session_timed_out(&self, token: Option<&Bytes>) -> bool {
        let has_token = |it: &Timeouts| it.tokens.contains(&token.map(|token| Name::of(token)));
        self.timeouts.as_ref().is_some_and(has_token)
    }

    /// Whether a request with `token` may be that of a user who has had no timeout. All new users have the empty token.
    pub(crate) fn may_be_other_user(&self, token: Option<&Bytes>) -> bool {
        token.is_some_and(|token| token.is_empty()) || !self.has_session_timed_out(token)
    }

    /// Whether a command must not begin, because of a timeout in this pipeline.
    pub(crate) fn is_too_late(&self, token: Option<&Bytes>, command: &Command, words: &[Bytes]) -> bool {
        if self.timeouts.is_none() {
            return false;
        }
        // With several users, only `EXEC` shows whose transaction a queued command is in, so leave the check
        // to it.
        let is_left_to_exec = self.queue.is_some() && self.is_shared;
        if is_left_to_exec || !matches!(command.access, Access::Reads | Access::Writes) {
            return false;
        }
        let user = token.map_or(self.user.clone(), |token| {
            User::of_token(token).unwrap_or_default()
        });
        let needed = |partition, key| self.needed_position(&user, partition, key);
        let keys = command.keys.select_from(words);
        let mut positions = Vec::from_iter(keys.map(|key| needed(Partition::of_key(key), Some(key))));
        // Scans have no keys.
        if positions.is_empty() {
            positions.extend(Partition::all().map(|partition| needed(partition, None)));
        }
        // WATCH needs a leader, as a write does.
        let access = if command.name == "WATCH" {
            Access::Writes
        } else {
            command.access
        };
        // A late read does no harm, so it gets the benefit of the doubt.
        let is_harmless = access == Access::Reads && self.may_be_other_user(token);
        self.is_unavailable(access, positions.into_iter())
            || self.has_session_timed_out(token) && !is_harmless
    }

    /// The position in `partition` that a read of `user` needs. A scan has no `key`.
    pub(crate) fn needed_position(
        &self,
        user: &User,
        partition: Partition,
        key: Option<&Bytes>,
    ) -> (Partition, EntryId) {
        let seen = user.partition_state(partition).seen.newest;
        (partition, seen.max(self.min_read_position(user, partition, key)))
    }

    /// Whether the survey has found that one of these partitions would let a command with this `access` time
    /// out. Each partition comes with the position that a read would need.
    pub(crate) fn is_unavailable(
        &self,
        access: Access,
        mut positions: impl Iterator<Item = (Partition, EntryId)>,
    ) -> bool {
        let Some((_, services)) = self.timeouts.as_ref().and_then(|it| it.survey.as_ref()) else {
            return false;
        };
        positions.any(|(partition, needed)| {
            let service = &services[usize::from(partition.0)];
            if access == Access::Writes {
                !service.writes
            } else {
                !service.reads || service.reads_up_to.is_some_and(|at| at < needed)
            }
        })
    }

    /// Asks the partitions what they serve, unless that is known. Call it before another session's request begins.
    pub(crate) async fn survey_partitions(&mut self) {
        let timeout = self.client.timeout();
        let Some(mut timeouts) = self.timeouts.take() else {
            return;
        };
        if timeouts.since.elapsed() >= timeout.saturating_mul(REFUSED_FOR_TIMEOUTS) {
            return self.forget_timeouts();
        }
        if timeouts
            .survey
            .as_ref()
            .is_none_or(|(asked, _)| asked.elapsed() >= timeout)
        {
            let services =
                join_all(Partition::all().map(|partition| self.probe_availability(partition))).await;
            timeouts.survey = Some((Instant::now(), services));
        }
        self.timeouts = Some(timeouts);
    }

    async fn probe_availability(&self, partition: Partition) -> PartitionAvailability {
        let client = self.client.with_timeout(PROBE_TIMEOUT.min(self.client.timeout()));
        let key = any_key_in(partition);
        let reader = Connection {
            client: client.clone(),
            ..self.fork()
        };
        let mut session = Session::default();
        let read = reader.fetch(&self.user, &mut session, partition, Some(&key), self.reads);
        let mut has_leader = false;
        let replicated = async {
            let committed = client.get_newest(&mut Session::default(), key.clone()).await?.at;
            has_leader = true;
            client.await_level(partition, committed, self.level).await
        };
        let (read, replicated) = tokio::join!(read, replicated);
        let is_timeout = |error: Error| matches!(error, Error::Unavailable { .. } | Error::NotYet { .. });
        PartitionAvailability {
            reads_up_to: read.as_ref().ok().filter(|_| !has_leader).map(|read| read.at),
            reads: !read.is_err_and(is_timeout),
            writes: !replicated.is_err_and(is_timeout),
        }
    }
}
