//! Reads keys, many at the same time, and gives what reading them one by one could have given.

use super::{Call, Connection, Known, Stop, View, one_partition};
use crate::answer::Answer;
use crate::failure::Failure;
use crate::settings::Reads;
use futures_util::future::join_all;
use katakv_client::client::{EntryId, Error, GetResponse, Partition, Session, any_key_in};
use katakv_core::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// How many keys a client reads at the same time. With more, others would wait for them.
pub(crate) const READS_MAX: usize = 64;

/// The inner error says that too little memory is left for the value.
type Found = Result<Result<GetResponse, Failure>, Error>;

/// A read that a copy of the connection has made, with the session after it.
struct Read {
    key: Bytes,
    found: Found,
    session: Session,
}

impl Connection {
    /// Reads these keys, which must be in one partition.
    pub(super) async fn load(
        &mut self,
        mut keys: Vec<Bytes>,
        reads: Reads,
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<(), Failure> {
        one_partition(keys.iter().chain(known.keys()))?;
        if let [key] = &keys[..] {
            let found = self
                .read(key, reads)
                .await
                .map_err(|error| self.failed(error))??;
            known.insert(key.clone(), found.into());
            return Ok(());
        }
        let mut distinct = BTreeSet::new();
        keys.retain(|key| distinct.insert(key.clone()));
        for keys in keys.chunks(READS_MAX) {
            for read in Box::pin(self.read_apart(keys.iter().cloned(), reads)).await {
                known.insert(read.key.clone(), self.accept(read, reads).await?.into());
            }
        }
        Ok(())
    }

    /// Answers the first of these commands, and as many more as it can. Each only reads, and has one key.
    pub(super) async fn read_several(&mut self, calls: &[Call]) -> Vec<Answer> {
        let keys = calls
            .iter()
            .take(self.reads_together)
            .filter_map(|call| call.keys().next().cloned());
        let (keys, mut found) = (Vec::from_iter(keys), Vec::new());
        for read in self.read_apart(keys.into_iter(), self.reads).await {
            // The client learns of a loss once. The commands after that are executed without what is lost.
            let is_lost = matches!(read.found, Err(Error::Lost { .. }));
            if !is_lost || found.is_empty() {
                found.push((read.key.clone(), self.accept(read, self.reads).await));
            }
            if is_lost {
                break;
            }
        }
        if self.reads == Reads::Leader {
            let tried = found.len();
            found.truncate(self.still_true(&found).await);
            let most = if found.len() < tried {
                found.len()
            } else {
                2 * self.reads_together
            };
            self.reads_together = most.clamp(2, READS_MAX);
        }
        let now_ms = self.gateway.now_ms();
        let answer = |((key, found), call): ((Bytes, Result<GetResponse, Failure>), &Call)| {
            let known = BTreeMap::from([(key, found?.into())]);
            (call.run)(&mut View::new(&known, true, now_ms), &call.words).map_err(|stop| match stop {
                Stop::Failed(failure) => failure,
                Stop::Missing(_) => unreachable!("its one key was read"),
            })
        };
        found
            .into_iter()
            .zip(calls)
            .map(answer)
            .map(Answer::from)
            .collect()
    }

    /// How many of the first answers can have been given one by one.
    ///
    /// Those of one partition are in the order of its log. Several partitions have no common order, so they are asked
    /// again: what has not changed since was true at one moment, between the two rounds. The first answer may be older.
    async fn still_true(&mut self, found: &[(Bytes, Result<GetResponse, Failure>)]) -> usize {
        let answered = found.iter().enumerate();
        let answered: Vec<_> = answered
            .filter_map(|(place, (key, found))| Some((place, key, found.as_ref().ok()?)))
            .collect();
        if one_partition(answered.iter().map(|(_, key, _)| *key)).is_ok() {
            return found.len();
        }
        let partitions = answered[1..].iter().map(|(_, key, _)| Partition::of_key(key));
        let now = self.leaders(partitions.collect()).await;
        let place_of =
            |key: &Bytes| -> Option<EntryId> { Some(now.get(&Partition::of_key(key))?.as_ref().ok()?.at) };
        let mut in_doubt = answered[1..].to_vec();
        in_doubt.retain(|(_, key, found)| place_of(key) != Some(found.at));
        // A key without a version may have been there in between.
        let is_hopeless = |(_, key, found): &(usize, &Bytes, &GetResponse)| {
            found.version.is_none() || place_of(key).is_none()
        };
        let hopeless = in_doubt.iter().position(is_hopeless).unwrap_or(in_doubt.len());
        let again = in_doubt[..hopeless].iter().map(|(_, key, _)| (*key).clone());
        let again = self.read_apart(again, Reads::Leader).await;
        let is_same = |(read, (.., found)): &(&Read, &(usize, &Bytes, &GetResponse))| matches!(&read.found, Ok(Ok(again)) if again.version == found.version);
        let same = again.iter().zip(&in_doubt).take_while(is_same).count();
        in_doubt.get(same).map_or(found.len(), |(place, ..)| *place)
    }

    /// Asks the leaders of these partitions where their logs stand. The session stays as it is.
    pub(crate) async fn leaders(
        &self,
        partitions: BTreeSet<Partition>,
    ) -> BTreeMap<Partition, Result<GetResponse, Error>> {
        let client = &self.client;
        let ask = |partition| async move {
            (
                partition,
                client
                    .get_linearizable(&mut Session::default(), any_key_in(partition))
                    .await,
            )
        };
        join_all(partitions.into_iter().map(ask))
            .await
            .into_iter()
            .collect()
    }

    /// Reads the keys at the same time, each under a copy of the session.
    async fn read_apart(&mut self, keys: impl Iterator<Item = Bytes>, reads: Reads) -> Vec<Read> {
        let mut started = Vec::new();
        for key in keys {
            let mut fork = self.fork();
            started.push(async move { (fork.read(&key, reads).await, key, fork) });
        }
        let mut all = Vec::new();
        for (
            found,
            key,
            Connection {
                session,
                reply_memory,
                ..
            },
        ) in join_all(started).await
        {
            self.reply_memory.extend(reply_memory);
            all.push(Read { key, found, session });
        }
        all
    }

    /// Makes such a read the next one of the session.
    async fn accept(&mut self, read: Read, reads: Reads) -> Result<GetResponse, Failure> {
        let Read {
            key,
            mut found,
            session,
        } = read;
        let partition = Partition::of_key(&key);
        match &found {
            // It has overtaken an earlier one, and the session does not go back in time.
            Ok(Ok(older)) if older.at < self.session.seen(partition) => {
                found = Box::pin(self.read(&key, reads)).await
            }
            Ok(Ok(_)) => self.session.take_over(partition, &session),
            _ => {}
        }
        found.map_err(|error| self.failed(error))?
    }

    /// Reads a key. Its value takes memory as soon as it is there.
    async fn read(&mut self, key: &Bytes, reads: Reads) -> Found {
        let (client, session) = (&self.client, &mut self.session);
        let found = match reads {
            Reads::Leader => client.get_newest(session, key.clone()).await?,
            Reads::Session => client.get(session, key.clone()).await?,
        };
        let bytes = found.value.as_ref().map_or(0, |value| value.len());
        Ok(self.take_reply_memory(bytes).map(|()| found))
    }
}
