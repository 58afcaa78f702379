//! How the Redis port reads: one key, or the keys of several calls at the same time.

use super::{KeyRead, Run, StepResult, value_of};
use crate::connection::vocabulary::{Answer, Call, KEY_A, Who};
use katakv_core::session::{Next, Read, Token};
use katakv_core::{LostRange, Reply, RequestBody};
use katakv_policy::connection::{Observation, SHARING_KEYS_MIN};

/// The result of a read, and the copy of the session that the read has advanced.
type Fetched = (Result<KeyRead, LostRange>, Token);

impl Run<'_> {
    pub(super) fn read(&mut self, call: &Call, at_leader: bool) -> StepResult<Result<KeyRead, LostRange>> {
        let (found, seen) = self.fetch(call, at_leader)?;
        self.user(call).seen = seen;
        Ok(self.accept(call, found))
    }

    /// Sends the reads at the same time, and accepts the replies in order. Returns the answers to the longest
    /// prefix of `calls` that it can answer.
    pub(super) fn read_together(&mut self, calls: &[Call]) -> StepResult<Vec<Answer>> {
        let at_leader = self.pipeline.reads_at_leader;
        let fetched = match self.fetch_together(calls)? {
            Some(fetched) => fetched,
            None => StepResult::from_iter(calls.iter().map(|call| self.fetch(call, at_leader)))?,
        };
        let mut answers = Vec::new();
        for (call, (found, seen)) in calls.iter().zip(fetched) {
            let is_lost = found.is_err();
            let is_overtaken = found
                .as_ref()
                .is_ok_and(|found| found.at < self.min_read_position(call));
            if !answers.is_empty() && (is_lost || is_overtaken && call.who == Who::Ann) {
                break;
            }
            if is_lost {
                return Ok(vec![value_of(self.accept(call, found))]);
            }
            answers.push(value_of(if is_overtaken {
                self.read(call, at_leader)?
            } else {
                self.user(call).seen = seen;
                self.accept(call, found)
            }));
        }
        Ok(answers)
    }

    /// Reads the keys with one request, if all calls use the same session. Returns `None` if the keys have to
    /// be read one by one.
    fn fetch_together(&mut self, calls: &[Call]) -> StepResult<Option<Vec<Fetched>>> {
        if calls.len() < SHARING_KEYS_MIN || calls.iter().any(|call| call.who == Who::Ann) {
            return Ok(None);
        }
        let keys = Vec::from_iter(calls.iter().map(Call::key));
        let mut seen = self.connection.own.seen;
        let found = match self.pipeline.reads_at_leader {
            true => self.read_newest_keys(&mut seen, &keys)?,
            false => self.read_keys(&mut seen, &keys, Read::session())?,
        };
        let found = match found {
            Ok(found)
                if calls
                    .iter()
                    .any(|call| found[0].at < self.min_read_position(call)) =>
            {
                return Ok(None);
            }
            Ok(found) => Vec::from_iter(found.into_iter().map(Ok)),
            Err(lost) => vec![Err(lost); calls.len()],
        };
        Ok(Some(found.into_iter().map(|found| (found, seen)).collect()))
    }

    /// Reads several keys linearizably, in the same steps as the client library.
    fn read_newest_keys(
        &mut self,
        seen: &mut Token,
        keys: &[&str],
    ) -> StepResult<Result<Vec<KeyRead>, LostRange>> {
        let early = match self.read_keys(&mut seen.clone(), keys, Read::session())? {
            Ok(early) => early,
            lost => return Ok(lost),
        };
        match self.session_read(seen, KEY_A, Read::leader_first())? {
            Ok(newest) if self.rules.may_use_early_read(early[0].at, newest.at) => {
                seen.record_read(early[0].at);
                Ok(Ok(early))
            }
            Ok(_) => self.read_keys(seen, keys, Read::session()),
            Err(lost) => Ok(Err(lost)),
        }
    }

    /// Reads under a copy of the user's session. Repeats the read while the result is below the minimum read
    /// position.
    fn fetch(&mut self, call: &Call, at_leader: bool) -> StepResult<Fetched> {
        let mut seen = self.user(call).seen;
        let read = if at_leader {
            Read::leader_first()
        } else {
            Read::session()
        };
        let mut found = self.session_read(&mut seen, call.key(), read)?;
        while let min_read = self.min_read_position(call)
            && found.as_ref().is_ok_and(|found| found.at < min_read)
        {
            match self.session_read(&mut Token::new(min_read, None), call.key(), Read::session())? {
                Ok(newer) => found = Ok(newer),
                Err(range) => self.observe(call, Observation::MinReadLost(range)),
            }
        }
        Ok((found, seen))
    }

    fn accept(&mut self, call: &Call, found: Result<KeyRead, LostRange>) -> Result<KeyRead, LostRange> {
        match &found {
            Ok(found) => self.observe(call, Observation::Read(found.at)),
            Err(range) => self.observe(call, Observation::Lost(*range)),
        }
        found
    }

    pub(super) fn session_read(
        &mut self,
        token: &mut Token,
        key: &str,
        read: Read,
    ) -> StepResult<Result<KeyRead, LostRange>> {
        Ok(self
            .read_keys(token, &[key], read)?
            .map(|mut found| found.remove(0)))
    }

    /// Reads `keys` as the client library does: [`Read`] decides each step.
    fn read_keys(
        &mut self,
        token: &mut Token,
        keys: &[&str],
        mut read: Read,
    ) -> StepResult<Result<Vec<KeyRead>, LostRange>> {
        let mut first = None;
        let reply = loop {
            let reply = self.ask(match keys {
                &[key] => read.request(token, key.into()),
                _ => RequestBody::ReadKeys {
                    keys: keys.iter().map(|&key| key.into()).collect(),
                    seen: token.position(),
                },
            })?;
            match read.receive(token, &reply) {
                Next::Request => first = first.or(Some(reply)),
                Next::ReturnFirst => break first,
                _ => break Some(reply),
            }
        };
        Ok(match reply {
            Some(Reply::Value {
                at, version, value, ..
            }) => Ok(vec![KeyRead { at, version, value }]),
            Some(Reply::Values { found, at }) => Ok(Vec::from_iter(found.into_iter().map(|found| {
                let (version, value) = found.map(|it| (it.version, it.value)).unzip();
                KeyRead { at, version, value }
            }))),
            Some(Reply::Lost(range)) => Err(range),
            _ => unreachable!("the partition refuses nothing"),
        })
    }
}
