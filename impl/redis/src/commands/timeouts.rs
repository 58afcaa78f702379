//! Which requests of a pipeline may still begin after one has timed out.
//!
//! The rest of that session's pipeline fails at once. Other sessions belong to other users, whose requests go on. But
//! if each of them waited for a timeout of its own, the last write would begin minutes late. So the connection first
//! asks all partitions whether they serve, and refuses the requests for those that do not.

use super::Access;
use super::cluster::PROBE_TIMEOUT;
use super::state::Connection;
use crate::answer::Answer;
use crate::settings::Reads;
use futures_util::future::join_all;
use katakv_client::client::{Error, Partition, Session, any_key_in};
use katakv_core::Bytes;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher};
use std::time::Duration;
use tokio::time::Instant;

/// What a connection knows from a timeout until the end of that pipeline.
#[derive(Default)]
pub(crate) struct Timeouts {
    /// The hashes of the tokens whose requests have timed out, or were refused.
    tokens: BTreeSet<u64>,
    /// When the partitions were asked, and what each one serves. `None` until another session has a request.
    survey: Option<(Instant, Vec<Service>)>,
}

struct Service {
    reads: bool,
    writes: bool,
}

fn hash(token: &Bytes) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(token);
    hasher.finish()
}

impl Connection {
    /// Whether one of these answers, which `took` so long, says that its time was up.
    pub(crate) fn is_timeout(&self, took: Duration, answers: &[Answer]) -> bool {
        took >= self.client.timeout() && answers.iter().any(Answer::may_be_timeout)
    }

    /// Records whose time is up. Each of the `answers` is for a request with the token at the same place.
    pub(crate) fn note_timeouts(&mut self, took: Duration, tokens: &[Option<Bytes>], answers: &[Answer]) {
        if self.is_timeout(took, answers) {
            self.timeouts.get_or_insert_default().survey = None;
        }
        let Some(timeouts) = &mut self.timeouts else {
            return;
        };
        for (token, _) in tokens.iter().zip(answers).filter(|(_, it)| it.may_be_timeout()) {
            match token {
                None => self.has_timed_out = true,
                // Each empty token is a new session.
                Some(token) if token.is_empty() => {}
                Some(token) => drop(timeouts.tokens.insert(hash(token))),
            }
        }
    }

    pub(crate) fn forget_timeouts(&mut self) {
        self.has_timed_out = false;
        self.timeouts = None;
    }

    /// Whether the session of `token` has had a timeout in this pipeline. `None` stands for the session in use.
    pub(crate) fn has_session_timed_out(&self, token: Option<&Bytes>) -> bool {
        match (token, &self.timeouts) {
            (None, _) => self.has_timed_out,
            (Some(_), None) => false,
            (Some(token), Some(timeouts)) => timeouts.tokens.contains(&hash(token)),
        }
    }

    /// Whether the survey has found that one of these partitions would let such a command time out.
    pub(crate) fn is_unavailable(
        &self,
        access: Access,
        mut partitions: impl Iterator<Item = Partition>,
    ) -> bool {
        let Some((_, services)) = self.timeouts.as_ref().and_then(|it| it.survey.as_ref()) else {
            return false;
        };
        partitions.any(|partition| {
            let service = &services[usize::from(partition.0)];
            if access == Access::Writes {
                !service.writes
            } else {
                !service.reads
            }
        })
    }

    /// Asks the partitions what they serve, once after each timeout. Call it before another session's request begins.
    pub(crate) async fn survey_partitions(&mut self) {
        match self.timeouts.as_ref().map(|it| &it.survey) {
            Some(None) => {
                let services = join_all(Partition::all().map(|partition| self.service_of(partition))).await;
                self.timeouts.get_or_insert_default().survey = Some((Instant::now(), services));
            }
            // The pipeline of a busy shared connection never ends, but the outage will.
            Some(Some((asked, _))) if asked.elapsed() >= self.client.timeout() => self.forget_timeouts(),
            _ => {}
        }
    }

    async fn service_of(&self, partition: Partition) -> Service {
        let client = self.client.with_timeout(PROBE_TIMEOUT.min(self.client.timeout()));
        let key = || any_key_in(partition);
        let read = async {
            match self.reads {
                Reads::Leader => client.get_newest(&mut self.floor.clone(), key()).await,
                Reads::Session => client.get(&mut self.floor.clone(), key()).await,
            }
        };
        let replicated = async {
            let committed = client.get_newest(&mut Session::default(), key()).await?.at;
            client.await_level(partition, committed, self.level).await
        };
        let (read, replicated) = tokio::join!(read, replicated);
        let is_timeout = |error: Error| matches!(error, Error::Unavailable { .. } | Error::NotYet { .. });
        Service {
            reads: !read.is_err_and(is_timeout),
            writes: !replicated.is_err_and(is_timeout),
        }
    }
}
