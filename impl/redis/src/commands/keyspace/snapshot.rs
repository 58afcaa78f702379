//! `MGET`: reads keys of any partitions as they all were at one moment.
//!
//! Partitions have no common order. So each is read, and then each leader is asked whether those keys are still the same.
//! If they are, all of them were true between the two rounds. One partition needs no second round, if it is read between
//! those of the others. So the keys of one partition may change all the time.

use super::moment::{CommonStateSearch, changing_too_fast};
use super::{CONCURRENT_READS_MAX, Call, Connection, Detail, Job, KnownKey, Stop, View};
use crate::answer::Answer;
use crate::commands::user::User;
use crate::failure::Failure;
use crate::settings::Reads;
use futures_util::future::join_all;
use katakv_core::limits::{READ_BYTES_MAX, READ_KEYS_MAX};
use katakv_core::{Bytes, Partition};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::time::Instant;

/// After this many rounds, a search across partitions goes on only until a fifth of the request timeout has
/// passed.
const ROUNDS_MIN: usize = 8;
/// After this many rounds, the keys of one partition are read as a transaction.
const ROUNDS_BEFORE_TRANSACTION: usize = 4;

/// The keys of one partition.
struct PartitionKeys {
    partition: Partition,
    keys: Vec<Bytes>,
    known: BTreeMap<Bytes, KnownKey>,
}

impl PartitionKeys {
    fn fits_one_request(&self) -> bool {
        let key_bytes: usize = self.keys.iter().map(|key| key.len()).sum();
        let outlines = self.known.values().filter_map(KnownKey::outline);
        let value_bytes: usize = outlines.map(|outline| outline.length).sum();
        self.keys.len() <= READ_KEYS_MAX && key_bytes.max(value_bytes) <= READ_BYTES_MAX
    }
}

impl Connection {
    pub(super) async fn read_at_one_moment(&mut self, call: &Call) -> Result<Answer, Failure> {
        let keys = BTreeSet::from_iter(call.keys().map(|key| (Partition::of_key(key), key)));
        let keys = Vec::from_iter(keys);
        let parts = keys
            .chunk_by(|one, next| one.0 == next.0)
            .map(|keys| PartitionKeys {
                partition: keys[0].0,
                keys: keys.iter().map(|(_, key)| (*key).clone()).collect(),
                known: BTreeMap::new(),
            });
        let mut parts = Vec::from_iter(parts);
        let began = Instant::now();
        let rounds = if parts.len() == 1 {
            ROUNDS_BEFORE_TRANSACTION
        } else {
            usize::MAX
        };
        let reads = parts
            .iter_mut()
            .map(|part| self.read_part(&call.user, part, began, rounds));
        if collect_results(join_all(reads).await)?.contains(&false) {
            // Fall back to a transaction. It takes its turn among this server's writes, which then cannot
            // disturb it.
            drop(parts);
            let job = Job::command(call.clone(), self.gateway.now_ms());
            return Ok(self.execute_first(&[Arc::new(job)]).await.swap_remove(0));
        }
        // Align the partitions only if order matters: session reads follow no real-time order, and split
        // transactions have no order to keep.
        if parts.len() > 1 && self.reads == Reads::Leader && !self.gateway.settings.split_transactions {
            self.reread_until_consistent(&call.user, &mut parts, began)
                .await?;
        }
        let known = BTreeMap::from_iter(parts.into_iter().flat_map(|part| part.known));
        match (call.run)(&mut View::new(&known, false, self.gateway.now_ms()), &call.words) {
            Ok(answer) => self.keep_answer(answer, known),
            Err(Stop::Failed(failure)) => Err(failure),
            Err(Stop::Missing(_)) => unreachable!("all its keys were read"),
        }
    }

    /// Reads the keys of `part`. Returns whether one state that has all of them was found within `rounds`
    /// rounds.
    async fn read_part(
        &self,
        user: &User,
        part: &mut PartitionKeys,
        began: Instant,
        rounds: usize,
    ) -> Result<bool, Failure> {
        let keys = part.keys.iter().map(|key| (key.clone(), Detail::Value));
        self.load(user, keys.collect(), self.reads, &mut part.known)
            .await?;
        let mut moment = CommonStateSearch::new(user, self.reads, began + self.client.timeout());
        // This many keys were read in several requests. One request for all of them reads one state, however
        // fast they change. The replica has the keys in its cache by now, so that request does not hold up
        // others for long.
        if part.keys.len() > CONCURRENT_READS_MAX
            && !moment.keys_to_recheck(&part.keys, &part.known).is_empty()
            && part.fits_one_request()
        {
            moment
                .read_again(self, part.keys.clone(), &mut part.known)
                .await?;
        }
        moment.find(self, &part.keys, &mut part.known, rounds).await
    }

    /// Reads again until the values of all `parts` are known to have been current at the same time.
    async fn reread_until_consistent(
        &self,
        user: &User,
        parts: &mut [PartitionKeys],
        began: Instant,
    ) -> Result<(), Failure> {
        let mut changing = None;
        for round in 0.. {
            if round >= ROUNDS_MIN && began.elapsed() >= self.client.timeout() / 5 {
                break;
            }
            if let Some(part) = parts.iter_mut().find(|part| Some(part.partition) == changing) {
                self.refresh(user, part, began).await?;
            }
            let others = parts.iter_mut().filter(|part| Some(part.partition) != changing);
            let changed =
                collect_results(join_all(others.map(|part| self.refresh(user, part, began))).await)?;
            changing = changed.into_iter().flatten().next();
            if changing.is_none() {
                return Ok(());
            }
        }
        Err(changing_too_fast())
    }

    /// Brings `part` up to its leader's present state. Returns its partition if one of its keys has changed.
    async fn refresh(
        &self,
        user: &User,
        part: &mut PartitionKeys,
        began: Instant,
    ) -> Result<Option<Partition>, Failure> {
        let mut moment = CommonStateSearch::new(user, Reads::Leader, began + self.client.timeout());
        moment.not_before = self.get(user, part.partition, None, Reads::Leader).await?.at;
        moment.find(self, &part.keys, &mut part.known, usize::MAX).await?;
        Ok(moment.has_changed.then_some(part.partition))
    }
}

/// Returns the results of all partitions, or one error that reports all their losses.
fn collect_results<T>(results: Vec<Result<T, Failure>>) -> Result<Vec<T>, Failure> {
    let failures = results.iter().filter_map(|result| result.as_ref().err().cloned());
    Failure::combine(failures.collect()).map_or_else(|| results.into_iter().collect(), Err)
}
