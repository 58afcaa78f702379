//! Asks the replicas for keys. The connection records nothing of these reads: `reads.rs` does that, in the commands' order.

use super::{Connection, Detail, KnownKey};
use crate::commands::user::User;
use crate::failure::Failure;
use crate::settings::Reads;
use futures_util::future::join_all;
use katakv_client::client::{Error, GetResponse, Partition, Session, any_key_in};
use katakv_core::Bytes;
use katakv_core::limits::READ_BYTES_MAX;
use katakv_policy::connection::{Observation, SHARING_KEYS_MIN};
use katakv_wire::wire::Cause;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How long each replica may wait to reach the minimum read position. The wait is short, because one replica
/// has just answered from an older state, and on a shared connection every user would wait for it in turn.
const MIN_READ_WAIT: Duration = Duration::from_millis(5);

/// A key, how much is needed of it, and who reads it.
pub(super) type WantedKey<'a> = ((Bytes, Detail), &'a User);

/// A read that is not recorded yet.
pub(super) struct Read {
    pub(super) key: Bytes,
    pub(super) detail: Detail,
    /// The inner error says that too little memory is left for the value.
    pub(super) found: Result<Result<KnownKey, Failure>, Error>,
    /// The copy of the user's session that the read has advanced.
    pub(super) session: Arc<Session>,
}

impl Connection {
    /// Reads the keys concurrently, and returns the reads in the order of `keys`.
    pub(super) async fn read_concurrently(&self, keys: Vec<WantedKey<'_>>, reads: Reads) -> Vec<Read> {
        let partitions = Vec::from_iter(keys.iter().map(|((key, _), _)| Partition::of_key(key)));
        let mut places = Vec::from_iter(0..keys.len());
        places.sort_by_key(|place| partitions[*place]);
        let groups = places
            .chunk_by(|one, next| partitions[*one] == partitions[*next] && keys[*one].1.is(keys[*next].1));
        let groups = groups.map(|places| {
            let group = places.iter().map(|place| keys[*place].0.clone()).collect();
            self.read_group(keys[places[0]].1, partitions[places[0]], group, reads)
        });
        let found = join_all(groups).await.into_iter().flatten();
        let mut found = Vec::from_iter(places.iter().zip(found));
        found.sort_unstable_by_key(|(place, _)| **place);
        found.into_iter().map(|(_, read)| read).collect()
    }

    /// Reads keys of one partition: with one request if that is possible, and otherwise each with its own.
    async fn read_group(
        &self,
        user: &User,
        partition: Partition,
        keys: Vec<(Bytes, Detail)>,
        reads: Reads,
    ) -> Vec<Read> {
        let read = |(key, detail), found: Result<_, _>, session| Read {
            found: found.map(|found| self.retain_response(found, detail)),
            key,
            detail,
            session,
        };
        let may_share = keys.len() >= SHARING_KEYS_MIN;
        if may_share && !self.reads_large_values.load(Ordering::Relaxed) {
            let mut session = user.session();
            let names = Vec::from_iter(keys.iter().map(|(key, _)| key.clone()));
            let found = Box::pin(self.fetch_together(user, &mut session, partition, &names, reads)).await;
            let found = match found {
                Ok(found) => found.map(|found| Vec::from_iter(found.into_iter().map(Ok))),
                Err(error) => Some(vec![Err(error); keys.len()]),
            };
            if let Some(found) = found {
                let session = Arc::new(session);
                let pairs = keys.into_iter().zip(found);
                return Vec::from_iter(pairs.map(|(key, found)| read(key, found, Arc::clone(&session))));
            }
        }
        let each = keys.into_iter().map(async |key| {
            let mut session = user.session();
            let found = self
                .fetch(user, &mut session, partition, Some(&key.0), reads)
                .await;
            read(key, found, Arc::new(session))
        });
        let each = join_all(each).await;
        if may_share {
            let outlines = each
                .iter()
                .filter_map(|read| read.found.as_ref().ok()?.as_ref().ok()?.outline());
            let bytes: usize = outlines.map(|outline| outline.length).sum();
            self.reads_large_values
                .store(bytes > READ_BYTES_MAX, Ordering::Relaxed);
        }
        each
    }

    /// As [`Connection::fetch`] for each key, or `None` if they have to be fetched one by one.
    async fn fetch_together(
        &self,
        user: &User,
        session: &mut Session,
        partition: Partition,
        keys: &[Bytes],
        reads: Reads,
    ) -> Result<Option<Vec<GetResponse>>, Error> {
        let client = self.client_of(user);
        let found = match reads {
            Reads::Leader => client.get_newest_keys(session, partition, keys).await?,
            Reads::Session => client.get_keys(session, partition, keys).await?,
        };
        let is_new_enough =
            |(key, found): (_, &GetResponse)| found.at >= self.min_read_position(user, partition, Some(key));
        Ok(found.filter(|found| keys.iter().zip(found).all(is_new_enough)))
    }

    /// Reads from a state that includes `session`, and is not below the minimum read position of `user`. The
    /// read is not recorded.
    pub(crate) async fn fetch(
        &self,
        user: &User,
        session: &mut Session,
        partition: Partition,
        wanted: Option<&Bytes>,
        reads: Reads,
    ) -> Result<GetResponse, Error> {
        let key = wanted.cloned().unwrap_or_else(|| any_key_in(partition));
        let client = self.client_of(user);
        let mut found = match reads {
            Reads::Leader => client.get_newest(session, key.clone()).await?,
            Reads::Session => client.get(session, key.clone()).await?,
        };
        // Replicas answer from committed states, so a newer answer also includes what the session has seen.
        while let min_read = self.min_read_position(user, partition, wanted)
            && found.at < min_read
        {
            let at_min_read = async {
                let mut session = Session::default();
                session.record_read(partition, min_read);
                client
                    .waiting_at_most(MIN_READ_WAIT)
                    .get(&mut session, key.clone())
                    .await
            };
            match Box::pin(at_min_read).await {
                Ok(newer) => found = newer,
                Err(Error::Lost { range, .. }) if range.contains(min_read) => {
                    self.observe(user, partition, Observation::MinReadLost(range));
                }
                Err(error) if error.known_cause() == Some(Cause::NeverWritten) => {
                    Partition::all().for_each(|of| self.observe(user, of, Observation::Recreated));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(found)
    }

    /// Converts a response into a [`KnownKey`]. If `detail` keeps the value, its bytes are charged to the
    /// memory budget for replies at once.
    pub(super) fn retain_response(&self, found: GetResponse, detail: Detail) -> Result<KnownKey, Failure> {
        if detail == Detail::Outline {
            let mut known = KnownKey::new(found, None);
            known.forget_bytes();
            return Ok(known);
        }
        let bytes = found.value.as_ref().map_or(0, |value| value.len());
        self.try_reserve_memory(bytes)
            .map(|memory| KnownKey::new(found, memory))
    }
}
