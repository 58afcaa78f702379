//! Proves, by reading alone, that the values read for several keys all existed in one state of a partition.
//!
//! A value has existed from its version until the state in which it was read, so reading it again extends
//! that interval. An absent key has no version, so a replica is asked whether the absence has lasted. Only
//! the keys that keep changing have to be read from one state, which a shared request does. Values that are
//! too large for that are requested at the same time, and a node answers reads that arrive together from one
//! state.

use super::{CONCURRENT_READS_MAX, Connection, Detail, KnownKey};
use crate::commands::user::User;
use crate::failure::{Code, Failure};
use crate::settings::Reads;
use futures_util::future::try_join_all;
use katakv_client::client::Stayed;
use katakv_core::{Absence, Bytes, EntryId};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::{Instant, timeout_at};

/// The search for a state that has all keys of one request as they were read.
pub(super) struct CommonStateSearch<'a> {
    user: &'a User,
    reads: Reads,
    deadline: Instant,
    /// The oldest state that the search accepts.
    pub(super) not_before: EntryId,
    /// Whether a key is known to have changed since it was first read.
    pub(super) has_changed: bool,
    /// The keys that may change between two reads.
    changing: BTreeSet<Bytes>,
}

impl<'a> CommonStateSearch<'a> {
    pub(super) fn new(user: &'a User, reads: Reads, deadline: Instant) -> CommonStateSearch<'a> {
        CommonStateSearch {
            user,
            reads,
            deadline,
            not_before: EntryId::ZERO,
            has_changed: false,
            changing: BTreeSet::new(),
        }
    }

    /// Reads `keys` again until their `known` values are from one state, for at most `rounds` rounds. Returns
    /// whether that has succeeded.
    pub(super) async fn find(
        &mut self,
        connection: &Connection,
        keys: &[Bytes],
        known: &mut BTreeMap<Bytes, KnownKey>,
        rounds: usize,
    ) -> Result<bool, Failure> {
        for _ in 0..rounds {
            let behind = self.keys_to_recheck(keys, known);
            if behind.is_empty() {
                return Ok(true);
            }
            if Instant::now() >= self.deadline {
                return Err(changing_too_fast());
            }
            if behind.iter().any(|key| self.changing.contains(key)) {
                let changing = Vec::from_iter(self.changing.iter().cloned());
                let read = timeout_at(self.deadline, self.read_again(connection, changing, known));
                read.await.map_err(|_| changing_too_fast())??;
                continue;
            }
            let (present, absent) = behind.into_iter().partition(|key| known[key].version().is_some());
            self.read_again(connection, present, known).await?;
            self.check_absences(connection, absent, known).await?;
        }
        Ok(self.keys_to_recheck(keys, known).is_empty())
    }

    /// Returns the keys that must be checked again: those that are not known to have lasted until the
    /// earliest state that can have had all of `keys`.
    pub(super) fn keys_to_recheck(&self, keys: &[Bytes], known: &BTreeMap<Bytes, KnownKey>) -> Vec<Bytes> {
        let since = keys.iter().map(|key| known[key].since);
        let moment = since.fold(self.not_before, EntryId::max);
        Vec::from_iter(keys.iter().filter(|key| known[*key].at < moment).cloned())
    }

    /// Reads these keys again, all at the same time, and notes which of them have changed.
    pub(super) async fn read_again(
        &mut self,
        connection: &Connection,
        keys: Vec<Bytes>,
        known: &mut BTreeMap<Bytes, KnownKey>,
    ) -> Result<(), Failure> {
        let mut again = Vec::new();
        let mut versions = Vec::new();
        for key in keys {
            // Release the memory of the old value before the new value takes some.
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
        // The leader answers only a limited number of linearizable reads from one state, so use session reads
        // for more. The session has read at the leader, so any replica that answers is new enough.
        let reads = if again.len() > CONCURRENT_READS_MAX {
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
                self.changing.insert(key);
            }
        }
        Ok(())
    }

    async fn check_absences(
        &mut self,
        connection: &Connection,
        keys: Vec<Bytes>,
        known: &mut BTreeMap<Bytes, KnownKey>,
    ) -> Result<(), Failure> {
        for keys in keys.chunks(CONCURRENT_READS_MAX) {
            let check = |key: &Bytes| {
                let KnownKey { at: since, node, .. } = known[key];
                connection
                    .client
                    .check_absence(key.clone(), Absence { since }, node)
            };
            for (key, stayed) in keys.iter().zip(try_join_all(keys.iter().map(check)).await?) {
                self.has_changed |= stayed == Stayed::MayHaveExisted;
                match (stayed, known.get_mut(key)) {
                    (Stayed::AbsentUntil(at), Some(known)) => known.at = at,
                    _ => drop(self.changing.insert(key.clone())),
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
