//! Draws what the sessions do after the trace. Each session writes its own keys, and reads everybody's.

use super::KEY;
use super::sessions::{Operation, SESSIONS, Sessions};
use katakv_core::{AckLevel, Bytes};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

/// The size to which the first values are padded, to make checkpoints due. A checkpoint with all of them must
/// fit into one simulated segment.
const VALUE_BYTES: usize = 100;
const PADDED_VALUES_MAX: u32 = 80;

pub(super) struct Workload {
    pub rng: StdRng,
    /// How many sessions take part.
    sessions: usize,
    /// The hash tags of the keys. Most keys are in the trace's partition.
    pub tags: &'static [&'static str],
    values: u32,
}

impl Workload {
    /// Creates a workload. A light one has one session of each kind, and one partition.
    pub fn new(seed: u32, is_light: bool) -> Workload {
        Workload {
            rng: StdRng::seed_from_u64(seed.into()),
            sessions: if is_light { 4 } else { 8 },
            tags: if is_light {
                &[KEY]
            } else {
                &[KEY, KEY, KEY, KEY, "j"]
            },
            values: 0,
        }
    }

    /// Has each session send this many random `pipelines`.
    pub fn begin_random(&mut self, sessions: &Sessions, pipelines: usize) {
        for session in (0..self.sessions).cycle().take(self.sessions * pipelines) {
            let level = if self.rng.random() {
                AckLevel::Leader
            } else {
                AckLevel::Quorum
            };
            let anybody = self.rng.random_range(0..self.sessions);
            let [own, other] = [session, anybody].map(|writer| self.key(writer));
            let pipeline = match self.rng.random_range(0..10) {
                0..4 => vec![self.put(own, level)],
                4..6 => vec![self.put(own.clone(), level), self.get(own)],
                6 => vec![self.put(own, AckLevel::Leader), Operation::Wait],
                7 => vec![self.get(own)],
                8 => vec![self.get(own.clone()), self.put(own, level)],
                _ => vec![self.get(other)],
            };
            self.begin(sessions, session, pipeline);
        }
    }

    /// Each session writes a key at `level`. Returns those keys.
    pub fn begin_writes(&mut self, sessions: &Sessions, level: AckLevel) -> Vec<Bytes> {
        let keys = Vec::from_iter((0..self.sessions).map(|session| self.key(session)));
        for (session, key) in keys.iter().enumerate() {
            sessions.begin(session, vec![self.put(key.clone(), level)]);
        }
        keys
    }

    /// Each session writes at level `quorum`, and reads that write and the trace's key. That needs a working cluster.
    pub fn begin_write_and_reads(&mut self, sessions: &Sessions) {
        for (session, key) in self
            .begin_writes(sessions, AckLevel::Quorum)
            .into_iter()
            .enumerate()
        {
            let gets = self.draw_gets([key, KEY.into()]);
            self.begin(sessions, session, gets.into());
        }
    }

    /// Each session writes at level `leader`, which a leader that is cut off still acknowledges. Some sessions write again.
    /// Then each reads its first write. With `is_crowd`, there are enough sessions for most combinations of commands.
    pub fn begin_risky_writes(&mut self, sessions: &Sessions, is_crowd: bool) {
        for session in 0..if is_crowd { SESSIONS } else { self.sessions } {
            let [first, second] = ['a', 'b'].map(|name| Bytes::from(format!("{{{KEY}}}{session}{name}")));
            sessions.begin(session, vec![self.put(first.clone(), AckLevel::Leader)]);
            let mut pipeline = Vec::new();
            match self.rng.random_range(0..8) {
                0..4 => sessions.begin(session, vec![self.put(second.clone(), AckLevel::Quorum)]),
                4 => pipeline.push(self.put(second.clone(), AckLevel::Quorum)),
                5 => sessions.begin(session, vec![Operation::Wait]),
                _ => {}
            }
            let keys = if self.rng.random() {
                [first, second]
            } else {
                [second, first]
            };
            pipeline.extend(self.draw_gets(keys));
            self.begin(sessions, session, pipeline);
        }
    }

    /// Queues a pipeline. Sometimes the session is first resumed from the text of its token, or merged.
    fn begin(&mut self, sessions: &Sessions, session: usize, pipeline: Vec<Operation>) {
        match self.rng.random_range(0..5) {
            0 => sessions.begin(session, vec![Operation::Resume]),
            1 => sessions.begin(session, vec![Operation::Merge]),
            _ => {}
        }
        sessions.begin(session, pipeline);
    }

    fn put(&mut self, key: Bytes, level: AckLevel) -> Operation {
        self.values += 1;
        let bytes = if self.values < PADDED_VALUES_MAX {
            VALUE_BYTES
        } else {
            0
        };
        let value = format!("w{:<bytes$}", self.values).into();
        Operation::Put {
            key,
            value,
            level,
            form: self.draw_form(),
        }
    }

    /// Draws the gets of one pipeline, which all have the same mode.
    fn draw_gets<const N: usize>(&mut self, keys: [Bytes; N]) -> [Operation; N] {
        let is_linearizable = self.rng.random_ratio(1, 3);
        keys.map(|key| Operation::Get {
            key,
            is_linearizable,
            form: self.draw_form(),
        })
    }

    fn get(&mut self, key: Bytes) -> Operation {
        let [get] = self.draw_gets([key]);
        get
    }

    fn key(&mut self, session: usize) -> Bytes {
        let tag = self.tags.choose(&mut self.rng).expect("there is a tag");
        format!("{{{tag}}}{session}{}", self.rng.random_range('a'..='b')).into()
    }

    /// Draws the form of an operation. The plain form is twice as likely as each other one.
    fn draw_form(&mut self) -> u8 {
        self.rng.random_range(0..5_u8).saturating_sub(1)
    }
}
