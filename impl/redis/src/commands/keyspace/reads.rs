//! Reads keys, many at the same time, and gives what reading them one by one could have given.

use super::{Call, Connection, Detail, Known, Stop, View, one_partition};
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
type Found = Result<Result<Known, Failure>, Error>;

/// A read that a copy of the connection has made, with the session after it.
struct Read {
    key: Bytes,
    detail: Detail,
    found: Found,
    session: Session,
}

impl Connection {
    /// Reads these keys, which must be in one partition.
    pub(super) async fn load(
        &mut self,
        keys: Vec<(Bytes, Detail)>,
        reads: Reads,
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<(), Failure> {
        self.load_together(keys, READS_MAX, reads, known).await
    }

    /// The same, with so many reads at a time.
    pub(super) async fn load_together(
        &mut self,
        mut keys: Vec<(Bytes, Detail)>,
        together: usize,
        reads: Reads,
        known: &mut BTreeMap<Bytes, Known>,
    ) -> Result<(), Failure> {
        one_partition(keys.iter().map(|(key, _)| key).chain(known.keys()))?;
        if let [(key, detail)] = &keys[..] {
            let found = self
                .read(key, *detail, reads)
                .await
                .map_err(|error| self.failed(error))??;
            known.insert(key.clone(), found);
            return Ok(());
        }
        let with_values = keys.iter().filter(|(_, detail)| *detail == Detail::Value);
        let with_values = BTreeSet::from_iter(with_values.map(|(key, _)| key.clone()));
        let mut distinct = BTreeSet::new();
        keys.retain(|(key, detail)| {
            with_values.contains(key) == (*detail == Detail::Value) && distinct.insert(key.clone())
        });
        for keys in keys.chunks(together) {
            for read in Box::pin(self.read_apart(keys.iter().cloned(), reads)).await {
                known.insert(read.key.clone(), self.accept(read, reads).await?);
            }
        }
        Ok(())
    }

    /// Answers the first of these commands, and as many more as it can. Each only reads, and has one key.
    pub(super) async fn read_several(&mut self, calls: &[Call]) -> Vec<Answer> {
        let keys = calls.iter().take(self.reads_together).filter_map(needed);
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
        self.answer_reads(found, calls).await
    }

    /// As [`Connection::read_several`], but each command has a session of its own. The caller must discard the sessions
    /// of the commands that get no answer.
    pub(crate) async fn read_in_sessions(&mut self, calls: &[Call], sessions: &mut [Session]) -> Vec<Answer> {
        let mut started = Vec::new();
        for ((key, detail), session) in calls.iter().filter_map(needed).zip(sessions) {
            let mut fork = self.fork();
            started.push(async move {
                fork.session = session.clone();
                let found = fork.read(&key, detail, fork.reads).await;
                let found = found.unwrap_or_else(|error| Err(fork.failed(error)));
                *session = fork.session;
                (key, found)
            });
        }
        let mut found = join_all(started).await;
        if self.reads == Reads::Leader {
            // Linearizable reads keep the order of the pipeline, so one that has overtaken another is repeated.
            let mut newest = BTreeMap::new();
            let overtaker = found.iter().position(|(key, found)| {
                found
                    .as_ref()
                    .is_ok_and(|found| newest.insert(Partition::of_key(key), found.at) > Some(found.at))
            });
            found.truncate(overtaker.unwrap_or(found.len()));
        }
        self.answer_reads(found, calls).await
    }

    /// Answers the first `calls` from what was `found` for them, as far as reading one by one could have found that.
    async fn answer_reads(
        &mut self,
        mut found: Vec<(Bytes, Result<Known, Failure>)>,
        calls: &[Call],
    ) -> Vec<Answer> {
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
        let answer = |((key, found), call): ((Bytes, Result<Known, Failure>), &Call)| {
            let known = BTreeMap::from([(key, found?)]);
            match (call.run)(&mut View::new(&known, true, now_ms), &call.words) {
                Ok(answer) => self.keep_answer(answer, known),
                Err(Stop::Failed(failure)) => Err(failure),
                Err(Stop::Missing(_)) => unreachable!("its one key was read"),
            }
        };
        found
            .into_iter()
            .zip(calls)
            .map(answer)
            .map(Answer::from)
            .collect()
    }

    /// Returns the memory of what was read for an answer, except for what the answer holds of it.
    pub(super) fn keep_answer(
        &mut self,
        answer: Answer,
        known: BTreeMap<Bytes, Known>,
    ) -> Result<Answer, Failure> {
        let read_bytes: usize = known.into_values().map(|mut known| known.forget_bytes()).sum();
        self.take_reply_memory(read_bytes.min(answer.bytes() - size_of::<Answer>()))?;
        Ok(answer)
    }

    /// How many of the first answers can have been given one by one.
    ///
    /// Those of one partition are in the order of its log. Several partitions have no common order, so they are asked
    /// again: what has not changed since was true at one moment, between the two rounds. The first answer may be older.
    async fn still_true(&mut self, found: &[(Bytes, Result<Known, Failure>)]) -> usize {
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
        let mut unconfirmed = answered[1..].to_vec();
        unconfirmed.retain(|(_, key, found)| place_of(key) != Some(found.at));
        // A key without a version may have been there in between.
        let is_hopeless =
            |(_, key, found): &(usize, &Bytes, &Known)| found.version().is_none() || place_of(key).is_none();
        let hopeless = unconfirmed
            .iter()
            .position(is_hopeless)
            .unwrap_or(unconfirmed.len());
        let again = unconfirmed[..hopeless]
            .iter()
            .map(|(_, key, _)| ((*key).clone(), Detail::Outline));
        let again = self.read_apart(again, Reads::Leader).await;
        let is_same = |(read, (.., found)): &(&Read, &(usize, &Bytes, &Known))| {
            let Ok(Ok(again)) = &read.found else { return false };
            again.version() == found.version()
        };
        let same = again.iter().zip(&unconfirmed).take_while(is_same).count();
        unconfirmed.get(same).map_or(found.len(), |(place, ..)| *place)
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
    async fn read_apart(&mut self, keys: impl Iterator<Item = (Bytes, Detail)>, reads: Reads) -> Vec<Read> {
        let mut started = Vec::new();
        for (key, detail) in keys {
            let mut fork = self.fork();
            started.push(async move {
                let found = fork.read(&key, detail, reads).await;
                let session = fork.session;
                Read {
                    key,
                    detail,
                    found,
                    session,
                }
            });
        }
        join_all(started).await
    }

    /// Makes such a read the next one of the session.
    async fn accept(&mut self, read: Read, reads: Reads) -> Result<Known, Failure> {
        let Read {
            key,
            detail,
            mut found,
            session,
        } = read;
        let partition = Partition::of_key(&key);
        match &found {
            // It has overtaken an earlier one, and the session does not go back in time.
            Ok(Ok(older)) if older.at < self.session.seen(partition) => {
                drop(found);
                found = Box::pin(self.read(&key, detail, reads)).await;
            }
            Ok(Ok(_)) => self.session.take_over(partition, &session),
            _ => {}
        }
        found.map_err(|error| self.failed(error))?
    }

    /// Reads a key. A value that is kept takes memory as soon as it is there.
    async fn read(&mut self, key: &Bytes, detail: Detail, reads: Reads) -> Found {
        let (client, session) = (&self.client, &mut self.session);
        let found = match reads {
            Reads::Leader => client.get_newest(session, key.clone()).await?,
            Reads::Session => client.get(session, key.clone()).await?,
        };
        if detail == Detail::Outline {
            let mut known = Known::new(found, None);
            known.forget_bytes();
            return Ok(Ok(known));
        }
        let bytes = found.value.as_ref().map_or(0, |value| value.len());
        Ok(self.memory_for(bytes).map(|memory| Known::new(found, memory)))
    }
}

/// The one key of a command that only reads, and how much it needs of that.
fn needed(call: &Call) -> Option<(Bytes, Detail)> {
    match (call.run)(&mut View::new(&BTreeMap::new(), true, 0), &call.words) {
        Err(Stop::Missing(mut keys)) => keys.pop(),
        _ => Some((call.keys().next()?.clone(), Detail::Outline)),
    }
}
