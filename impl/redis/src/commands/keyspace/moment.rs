//! Finds one moment at which all that a script has read was true, by reading alone.
//!
//! A value was there from its version until it was read, so reading it again extends that. A key that is
//! absent has no version: it may have been there between any two reads. So the absent keys, and those that
//! keep changing, have to be read from one state. A node answers reads that arrive together from one state,
//! and a page of a scan, too.

use super::{Connection, Detail, Known, READS_MAX};
use crate::commands::user::User;
use crate::failure::{Code, Failure};
use crate::settings::Reads;
use katakv_client::client::{Cursor, Error};
use katakv_core::limits::SCAN_KEYS_MAX;
use katakv_core::{Bytes, Condition, EntryId, Partition};
use katakv_policy::connection::Observation;
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::Instant;

/// After so many rounds, a client that may write has an entry confirm its reads. Others go on until their
/// time is up.
const ROUNDS_BEFORE_ENTRY: usize = 32;

/// The search for one request.
pub(super) struct Moment {
    user: User,
    deadline: Instant,
    rounds: usize,
    /// The keys that have changed between two reads.
    restless: BTreeSet<Bytes>,
    /// No scan has ended before the last key that it had to confirm.
    fits_a_page: bool,
}

pub(super) enum Found {
    /// There is a moment at which the keys were as the script has seen them.
    AsSeen,
    /// There is one, but the script has to run again.
    Changed,
    /// None was found.
    NeedsEntry,
}

impl Moment {
    pub(super) fn until(deadline: Instant, user: &User) -> Moment {
        Moment {
            user: user.clone(),
            deadline,
            rounds: 0,
            restless: BTreeSet::new(),
            fits_a_page: true,
        }
    }

    /// Reads keys that were `seen` again, until what is known of them is of one moment.
    pub(super) async fn find(
        &mut self,
        connection: &mut Connection,
        seen: &[Condition],
        reads: Reads,
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<Found, Failure> {
        let keys = Vec::from_iter(seen.iter().map(|seen| &seen.key));
        while !are_of_one_moment(&keys, known) {
            self.rounds += 1;
            if self.rounds == ROUNDS_BEFORE_ENTRY {
                match connection.check_writer().await {
                    Err(Error::PermissionDenied { .. }) => {}
                    checked => return Ok(checked.map(|()| Found::NeedsEntry)?),
                }
            }
            if Instant::now() >= self.deadline {
                let why = "the partition changes too fast to read these keys at one moment. Read fewer";
                return Err(Failure::new(Code::TryAgain, why));
            }
            self.round(connection, &keys, reads, known).await?;
        }
        let is_as_seen = seen.iter().all(|seen| known[&seen.key].version() == seen.version);
        Ok(if is_as_seen { Found::AsSeen } else { Found::Changed })
    }

    async fn round(
        &mut self,
        connection: &Connection,
        keys: &[&Bytes],
        reads: Reads,
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<(), Failure> {
        let is_fleeting = |key: &&Bytes| known[*key].version().is_none() || self.restless.contains(*key);
        let fleeting = Vec::from_iter(keys.iter().copied().filter(is_fleeting));
        let is_behind = |key: &&Bytes, known: &BTreeMap<Bytes, Known>, moment| known[*key].at < moment;
        let moment = earliest_moment(keys, known);
        if fleeting.iter().any(|key| is_behind(key, known, moment)) {
            // So many reads are seldom of one state. Fewer are cheaper than a page, and get every other
            // round.
            if self.fits_a_page && (fleeting.len() > READS_MAX || self.rounds.is_multiple_of(2)) {
                // A page lacks the deadlines, so it can only confirm a value that has just been read.
                let restless = Vec::from_iter(
                    fleeting
                        .iter()
                        .copied()
                        .filter(|key| self.restless.contains(*key)),
                );
                self.read_again(connection, &restless, reads, known).await?;
                self.confirm_by_scan(connection, &fleeting, known).await?;
            } else {
                self.read_again(connection, &fleeting, reads, known).await?;
            }
        }
        let moment = earliest_moment(keys, known);
        if fleeting.iter().any(|key| is_behind(key, known, moment)) {
            return Ok(());
        }
        let behind = Vec::from_iter(keys.iter().copied().filter(|key| is_behind(key, known, moment)));
        self.read_again(connection, &behind, reads, known).await
    }

    async fn read_again(
        &mut self,
        connection: &Connection,
        keys: &[&Bytes],
        reads: Reads,
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<(), Failure> {
        let (mut again, mut versions) = (Vec::new(), Vec::new());
        for key in keys {
            // This returns its memory before the new value takes some.
            let Some(before) = known.remove(*key) else {
                continue;
            };
            let detail = if before.has(Detail::Value) {
                Detail::Value
            } else {
                Detail::Outline
            };
            again.push(((*key).clone(), detail));
            versions.push((*key, before.version()));
        }
        let absent = versions.iter().filter(|(_, version)| version.is_none()).count();
        // The leader answers only so many reads from one state. The session has read there, so any replica is
        // new enough.
        let reads = if absent > READS_MAX { Reads::Session } else { reads };
        connection
            .load_together(&self.user, again, READS_MAX + absent, reads, known)
            .await?;
        let changed = versions
            .into_iter()
            .filter(|(key, version)| known[*key].version() != *version);
        self.restless.extend(changed.map(|(key, _)| key.clone()));
        Ok(())
    }

    /// Reads one page from the first of these keys on, which are in order. What it shows to be unchanged is
    /// known as of its state.
    async fn confirm_by_scan(
        &mut self,
        connection: &Connection,
        keys: &[&Bytes],
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<(), Failure> {
        let ([first, .., last], Some(cluster)) = (keys, self.user.cluster()) else {
            self.fits_a_page = false;
            return Ok(());
        };
        let common = first
            .iter()
            .zip(last.iter())
            .take_while(|(one, other)| one == other)
            .count();
        let cursor = Cursor {
            cluster,
            partition: Partition::of_key(first),
            // Without its last byte, a key comes before itself.
            after: (first.len() > common).then(|| first[..first.len() - 1].into()),
            at: EntryId::ZERO,
        };
        // A page waits for all overdue keys in its range. A client that may append an entry instead does not wait for those.
        let may_append = connection.gateway.credentials.is_none() || connection.is_writer == Some(true);
        let timeout = connection.client.timeout();
        let client =
            connection
                .client_of(&self.user)
                .with_timeout(if may_append { timeout / 10 } else { timeout });
        let mut session = self.user.session();
        let page = client
            .scan(&mut session, &first[..common], Some(&cursor), SCAN_KEYS_MAX)
            .await;
        self.user.take_over(cursor.partition, &session);
        if may_append && matches!(page, Err(Error::Unavailable { .. })) {
            self.fits_a_page = false;
            return Ok(());
        }
        let page = page.map_err(|error| connection.failed(&self.user, error))?;
        connection.observe(&self.user, page.partition, Observation::Read(page.at));
        let next = page.next.filter(|next| next.partition == page.partition);
        if next.and_then(|next| next.after).is_some_and(|end| end < **last) {
            self.fits_a_page = false;
            return Ok(());
        }
        let versions = BTreeMap::from_iter(page.items.iter().map(|(key, found)| (key, found.version)));
        for key in keys {
            match known.get_mut(*key) {
                Some(known) if known.version() == versions.get(key).copied() => known.at = page.at,
                _ => drop(self.restless.insert((*key).clone())),
            }
        }
        Ok(())
    }
}

/// No earlier state is known to have had all of these keys as they were read.
fn earliest_moment(keys: &[&Bytes], known: &BTreeMap<Bytes, Known>) -> EntryId {
    let since = keys
        .iter()
        .map(|key| known[*key].version().unwrap_or(known[*key].at));
    since.max().unwrap_or(EntryId::ZERO)
}

/// Whether one state of the partition had all of these keys as they were read.
pub(super) fn are_of_one_moment(keys: &[&Bytes], known: &BTreeMap<Bytes, Known>) -> bool {
    let moment = earliest_moment(keys, known);
    keys.len() <= 1 || keys.iter().all(|key| known[*key].at >= moment)
}
