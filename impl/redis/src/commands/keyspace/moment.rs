//! Finds one state of a partition that had all of some keys as they were read, by reading alone.
//!
//! A value was there from its version until it was read, so reading it again extends that time. An absent key has no
//! version, so a replica is asked whether the absence has lasted. Only the keys that keep changing have to be read from
//! one state, which a shared request does. Values that are too large for that are requested at the same time, and a node answers
//! reads that arrive together from one state.

use super::{Connection, Detail, Known, READS_MAX};
use crate::commands::user::User;
use crate::failure::{Code, Failure};
use crate::settings::Reads;
use futures_util::future::try_join_all;
use katakv_client::client::Stayed;
use katakv_core::{Absence, Bytes, EntryId};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::{Instant, timeout_at};

/// The search for one request.
pub(super) struct Moment<'a> {
    user: &'a User,
    reads: Reads,
    deadline: Instant,
    /// The search accepts no older state.
    pub(super) not_before: EntryId,
    /// Whether a key is known to have changed since it was first read.
    pub(super) has_changed: bool,
    /// The keys that may change between two reads.
    restless: BTreeSet<Bytes>,
}

impl<'a> Moment<'a> {
    pub(super) fn new(user: &'a User, reads: Reads, deadline: Instant) -> Moment<'a> {
        Moment {
            user,
            reads,
            deadline,
            not_before: EntryId::ZERO,
            has_changed: false,
            restless: BTreeSet::new(),
        }
    }

    /// Reads `keys` again until what is `known` of them is of one state, in so many `rounds` at most. Returns whether it is.
    pub(super) async fn find(
        &mut self,
        connection: &Connection,
        keys: &[Bytes],
        known: &mut BTreeMap<Bytes, Known>,
        rounds: usize,
    ) -> Result<bool, Failure> {
        for _ in 0..rounds {
            let behind = self.behind(keys, known);
            if behind.is_empty() {
                return Ok(true);
            }
            if Instant::now() >= self.deadline {
                return Err(changing_too_fast());
            }
            if behind.iter().any(|key| self.restless.contains(key)) {
                let restless = Vec::from_iter(self.restless.iter().cloned());
                let read = timeout_at(self.deadline, self.read_again(connection, restless, known));
                read.await.map_err(|_| changing_too_fast())??;
                continue;
            }
            let (present, absent) = behind.into_iter().partition(|key| known[key].version().is_some());
            self.read_again(connection, present, known).await?;
            self.check_absences(connection, absent, known).await?;
        }
        Ok(self.behind(keys, known).is_empty())
    }

    /// The keys that are not known to have lasted until the earliest state that can have had all of them.
    pub(super) fn behind(&self, keys: &[Bytes], known: &BTreeMap<Bytes, Known>) -> Vec<Bytes> {
        let since = keys.iter().map(|key| known[key].since);
        let moment = since.fold(self.not_before, EntryId::max);
        Vec::from_iter(keys.iter().filter(|key| known[*key].at < moment).cloned())
    }

    /// Reads all these keys at the same time.
    pub(super) async fn read_again(
        &mut self,
        connection: &Connection,
        keys: Vec<Bytes>,
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<(), Failure> {
        let (mut again, mut versions) = (Vec::new(), Vec::new());
        for key in keys {
            // This returns the memory of the old value before the new one takes some.
            let Some(before) = known.remove(&key) else {
                continue;
            };
            let detail = if before.has(Detail::Value) {
                Detail::Value
            } else {
                Detail::Outline
            };
            again.push((key.clone(), detail));
            versions.push((key, before.version()));
        }
        // The leader answers only so many linearizable reads from one state. The session has read there, so any replica
        // is new enough.
        let reads = if again.len() > READS_MAX {
            Reads::Session
        } else {
            self.reads
        };
        connection
            .load_together(self.user, again, usize::MAX, reads, known)
            .await?;
        for (key, version) in versions {
            if known[&key].version() != version {
                self.has_changed = true;
                self.restless.insert(key);
            }
        }
        Ok(())
    }

    async fn check_absences(
        &mut self,
        connection: &Connection,
        keys: Vec<Bytes>,
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<(), Failure> {
        for keys in keys.chunks(READS_MAX) {
            let check = |key: &Bytes| {
                let Known { at: since, node, .. } = known[key];
                connection
                    .client
                    .check_absence(key.clone(), Absence { since }, node)
            };
            for (key, stayed) in keys.iter().zip(try_join_all(keys.iter().map(check)).await?) {
                self.has_changed |= stayed == Stayed::MayHaveExisted;
                match (stayed, known.get_mut(key)) {
                    (Stayed::AbsentUntil(at), Some(known)) => known.at = at,
                    _ => drop(self.restless.insert(key.clone())),
                }
            }
        }
        Ok(())
    }
}

pub(super) fn changing_too_fast() -> Failure {
    Failure::new(
        Code::TryAgain,
        "these keys change too fast to be read at one moment. Read fewer",
    )
}
