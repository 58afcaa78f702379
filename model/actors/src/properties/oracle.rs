//! A second, naive implementation of applying a log. It follows the text of the specification and shares no
//! code with the protocol, so only a mistake in the specification itself can be in both.

use katakv_core::{
    Bytes, ClientRecord, ClientTable, Condition, Entry, EntryId, MemStore, Op, Outcome, Payload, Store,
    Transaction, Versioned, WriteResult,
};
use std::collections::BTreeMap;

/// The state after some entries, and the outcome of each entry.
#[derive(Default)]
pub struct Oracle {
    /// The values, and the entries that wrote them.
    pub(crate) data: BTreeMap<Bytes, (Bytes, EntryId)>,
    /// What each entry did, unless that is [`Outcome::Done`].
    outcomes: BTreeMap<EntryId, Outcome>,
    /// The clients that are registered and not forgotten.
    clients: BTreeMap<EntryId, ExpectedClient>,
    /// When each key with a TTL expires.
    deadlines: BTreeMap<Bytes, u64>,
    /// The latest time in an entry.
    clock_ms: u64,
}

/// What is known of a client.
#[derive(Default)]
struct ExpectedClient {
    /// The client's last entry.
    last: EntryId,
    /// The highest sequence number up to which the client needs no results.
    done: u64,
    /// The entry of each of the client's writes, by sequence number.
    writes: BTreeMap<u64, EntryId>,
}

impl Oracle {
    /// The state after `entries`, applied to an empty one.
    pub(crate) fn replay<'a>(entries: impl Iterator<Item = &'a Entry>) -> Oracle {
        let mut oracle = Oracle::default();
        entries.for_each(|entry| oracle.apply(entry));
        oracle
    }

    /// Whether a store that has applied the same entries holds what it should.
    pub fn matches_store(&self, store: &MemStore) -> bool {
        self.matches_data(store.data()) && self.matches_clients(store.clients()) && self.matches_clock(store)
    }

    pub(crate) fn matches_data(&self, data: &BTreeMap<Bytes, Versioned>) -> bool {
        let found = data
            .iter()
            .map(|(key, found)| (key, &found.value, &found.version));
        found.eq(self
            .data
            .iter()
            .map(|(key, (value, version))| (key, value, version)))
    }

    fn matches_clock(&self, store: &MemStore) -> bool {
        store.clock_ms() == self.clock_ms
            && (store.deadlines().iter()).eq(self.deadlines.iter().map(|(key, at)| (key, *at)))
    }

    fn matches_clients(&self, clients: &ClientTable) -> bool {
        let matches = |client: &ClientRecord, expected: &ExpectedClient| {
            let remembered = expected.writes.iter().filter(|(seq, _)| **seq > expected.done);
            let results = remembered.map(|(seq, at)| {
                let (at, outcome) = (*at, self.outcome(*at));
                (*seq, WriteResult { at, outcome })
            });
            client.active == expected.last.index
                && client.done == expected.done
                && results.eq(client.executed.iter().map(|(seq, result)| (*seq, *result)))
        };
        let mut pairs = clients.iter().zip(&self.clients);
        clients.iter().count() == self.clients.len()
            && pairs.all(|((id, client), (name, expected))| id == name && matches(client, expected))
    }

    /// The time, the deadlines and the client table in words: as they should be, and as `store` has them.
    pub(crate) fn expected_and_found(&self, store: &MemStore) -> [Vec<String>; 2] {
        let time = |ms| format!("the time {ms}");
        let deadline = |key, at| format!("the deadline {at} of {key}");
        let client =
            |id, last, done| format!("the client {id} (last active at index {last}, done to write {done})");
        let result = |seq, at, outcome| format!("the result of the client's write {seq} ({at}, {outcome})");
        let mut expected = vec![time(self.clock_ms)];
        expected.extend(self.deadlines.iter().map(|(key, at)| deadline(key, *at)));
        for (id, known) in &self.clients {
            expected.push(client(id, known.last.index, known.done));
            let remembered = known.writes.iter().filter(|(seq, _)| **seq > known.done);
            expected.extend(remembered.map(|(seq, at)| result(seq, *at, self.outcome(*at))));
        }
        let mut found = vec![time(store.clock_ms())];
        found.extend(store.deadlines().iter().map(|(key, at)| deadline(key, at)));
        for (id, known) in store.clients().iter() {
            found.push(client(id, known.active, known.done));
            found.extend(
                known
                    .executed
                    .iter()
                    .map(|(seq, it)| result(seq, it.at, it.outcome)),
            );
        }
        [expected, found]
    }

    /// Describes a key with a TTL that `store` lacks although the key is not due yet.
    pub(crate) fn describe_early_expiry(&self, store: &MemStore) -> Option<String> {
        let time = self.clock_ms;
        let mut deadlines = self.deadlines.iter();
        let (key, at) = deadlines.find(|(key, at)| **at > time && !store.data().contains_key(*key))?;
        let (value, version) = self.data.get(key)?;
        Some(format!(
            "its store lacks {key}={value} ({version}), which may expire only at the time {at}. The applied \
             entries have reached the time {time}"
        ))
    }

    /// The keys that are due at `time_ms`: their values, and the entries that wrote them.
    pub(crate) fn due(&self, time_ms: u64) -> impl Iterator<Item = &(Bytes, EntryId)> {
        let due = self.deadlines.iter().filter(move |(_, at)| **at <= time_ms);
        due.filter_map(|(key, _)| self.data.get(key))
    }

    /// What the entry `at` did.
    pub fn outcome(&self, at: EntryId) -> Outcome {
        self.outcomes.get(&at).copied().unwrap_or(Outcome::Done)
    }

    /// Applies the next entry.
    pub fn apply(&mut self, entry: &Entry) {
        match &entry.payload {
            Payload::Barrier | Payload::Promote { .. } | Payload::Group(_) => {}
            Payload::Op(op) => self.transact(entry.id, &op.clone().into()),
            Payload::Transaction(transaction) => self.transact(entry.id, transaction),
            Payload::Expire { time_ms, keys_max } => self.expire(*time_ms, *keys_max),
            Payload::Register { forgets } => {
                self.clients.retain(|client, _| Some(*client) != *forgets);
                let new = ExpectedClient {
                    last: entry.id,
                    ..ExpectedClient::default()
                };
                self.clients.insert(entry.id, new);
            }
            Payload::Idempotent(write) => {
                self.transact(entry.id, &write.transaction);
                if let Some(client) = self.clients.get_mut(&write.write_id.client) {
                    client.last = entry.id;
                    client.done = client.done.max(write.write_id.done);
                    client.writes.insert(write.write_id.seq, entry.id);
                }
            }
        }
    }

    /// Removes up to `keys_max` due keys, one at a time: by deadline, and then by key.
    fn expire(&mut self, time_ms: u64, keys_max: u32) {
        self.clock_ms = self.clock_ms.max(time_ms);
        for _ in 0..keys_max {
            let next = self.deadlines.iter().map(|(key, at)| (*at, key.clone())).min();
            match next {
                Some((at, key)) if at <= time_ms => {
                    self.data.remove(&key);
                    self.deadlines.remove(&key);
                }
                _ => return,
            }
        }
    }

    fn transact(&mut self, id: EntryId, transaction: &Transaction) {
        // The time in an entry counts even if its conditions do not hold.
        transaction.ops.iter().for_each(|op| self.advance_clock(op));
        for (condition, Condition { key, version }) in (0..).zip(&transaction.conditions) {
            let found = self.data.get(key).map(|(_, version)| *version);
            if found != *version {
                let version = found;
                self.outcomes.insert(id, Outcome::Conflict { condition, version });
                return;
            }
        }
        let before = (self.data.clone(), self.deadlines.clone());
        for (place, op) in (0..).zip(&transaction.ops) {
            let outcome = match op {
                Op::Increment { key, by } => self.increment(id, key, *by, place),
                Op::Extend { key, value } => self.extend(id, key, value),
                op => {
                    self.change(id, op);
                    continue;
                }
            };
            self.outcomes.insert(id, outcome);
            if !outcome.is_done() {
                (self.data, self.deadlines) = before;
                return;
            }
        }
    }

    /// Reads the value as a decimal number and replaces it by the sum. The deadline of the key stays.
    fn increment(&mut self, version: EntryId, key: &Bytes, by: i64, op: u32) -> Outcome {
        let text = self
            .data
            .get(key)
            .map_or("0".to_owned(), |(value, _)| value.to_string());
        let Some(number) = text
            .parse::<i64>()
            .ok()
            .filter(|number| number.to_string() == text)
        else {
            return Outcome::NotANumber { op };
        };
        let Ok(value) = i64::try_from(i128::from(number) + i128::from(by)) else {
            return Outcome::Overflow { op };
        };
        let sum = Bytes::from(value.to_string().as_str());
        self.data.insert(key.clone(), (sum, version));
        Outcome::Incremented { value }
    }

    /// Appends `end` to the value. This checks no limit on the length, because no scope has long values.
    fn extend(&mut self, version: EntryId, key: &Bytes, end: &Bytes) -> Outcome {
        let mut value = self.data.get(key).map_or(Vec::new(), |(value, _)| value.to_vec());
        value.extend_from_slice(end);
        let length = value.len() as u64;
        self.data.insert(key.clone(), (value.into(), version));
        Outcome::Extended { length }
    }

    fn change(&mut self, version: EntryId, op: &Op) {
        if !matches!(op, Op::Replace { .. }) {
            self.deadlines.remove(op.key());
        }
        match op {
            Op::Put { key, value } | Op::Replace { key, value } => {
                self.data.insert(key.clone(), (value.clone(), version));
            }
            Op::PutWithTtl {
                key,
                value,
                ttl_ms,
                since_ms,
            } => {
                self.data.insert(key.clone(), (value.clone(), version));
                self.deadlines
                    .insert(key.clone(), since_ms.saturating_add(*ttl_ms));
            }
            Op::Delete { key } => {
                self.data.remove(key);
            }
            Op::Increment { .. } | Op::Extend { .. } => unreachable!("it has a result"),
        }
    }

    fn advance_clock(&mut self, op: &Op) {
        match op {
            Op::PutWithTtl { since_ms, .. } => self.clock_ms = self.clock_ms.max(*since_ms),
            Op::Put { .. }
            | Op::Delete { .. }
            | Op::Increment { .. }
            | Op::Extend { .. }
            | Op::Replace { .. } => {}
        }
    }
}
