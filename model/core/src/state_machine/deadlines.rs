//! The deadlines of keys. They are part of the replicated state, beside the data.

use crate::{Bytes, Scan};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The deadlines of keys, in milliseconds since the Unix epoch. There is an index by key and one by time, so
/// neither a change of a key nor the search for due keys has to read all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "Vec<(Bytes, u64)>", into = "Vec<(Bytes, u64)>")]
pub struct Deadlines {
    by_key: BTreeMap<Bytes, u64>,
    by_time: BTreeSet<(u64, Bytes)>,
}

impl Deadlines {
    /// Gives `key` this deadline, or none. Returns the previous one.
    pub fn set(&mut self, key: &Bytes, deadline_ms: Option<u64>) -> Option<u64> {
        let before = match deadline_ms {
            Some(deadline) => self.by_key.insert(key.clone(), deadline),
            None => self.by_key.remove(key),
        };
        if let Some(before) = before {
            self.by_time.remove(&(before, key.clone()));
        }
        self.by_time
            .extend(deadline_ms.map(|deadline| (deadline, key.clone())));
        before
    }

    /// The deadline of `key`, if it has one.
    pub fn get(&self, key: &Bytes) -> Option<u64> {
        self.by_key.get(key).copied()
    }

    /// The earliest deadline.
    pub fn first_ms(&self) -> Option<u64> {
        self.by_time.first().map(|(deadline, _)| *deadline)
    }

    /// The earliest deadline after the `skipped` earliest ones.
    pub(crate) fn nth_deadline_ms(&self, skipped: usize) -> Option<u64> {
        self.by_time.iter().nth(skipped).map(|(deadline, _)| *deadline)
    }

    /// The deadlines of all keys that can be on the scan's page. Keys without a deadline only make the page end sooner.
    pub(crate) fn deadlines_in_scan(&self, scan: &Scan) -> impl Iterator<Item = u64> {
        let first = scan
            .after
            .as_ref()
            .map_or(&scan.prefix, |after| after.max(&scan.prefix));
        self.by_key
            .range::<Bytes, _>(first..)
            .skip_while(|(key, _)| Some(*key) == scan.after.as_ref())
            .take_while(|(key, _)| scan.takes(key))
            .take(scan.keys_max as usize)
            .map(|(_, deadline)| *deadline)
    }

    /// The keys that are due at `time_ms`, by deadline and then by key; at most `count_max`.
    pub fn due(&self, time_ms: u64, count_max: usize) -> Vec<Bytes> {
        let due = self
            .by_time
            .iter()
            .take_while(|(deadline, _)| *deadline <= time_ms);
        due.take(count_max).map(|(_, key)| key.clone()).collect()
    }

    /// Each key with its deadline, in the order of the keys.
    pub fn iter(&self) -> impl Iterator<Item = (&Bytes, u64)> {
        self.by_key.iter().map(|(key, deadline)| (key, *deadline))
    }

    /// How many keys have a deadline.
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    /// Whether no key has a deadline.
    pub fn is_empty(&self) -> bool {
        self.by_key.is_empty()
    }
}

impl FromIterator<(Bytes, u64)> for Deadlines {
    fn from_iter<I: IntoIterator<Item = (Bytes, u64)>>(keys: I) -> Deadlines {
        let mut deadlines = Deadlines::default();
        for (key, deadline) in keys {
            deadlines.set(&key, Some(deadline));
        }
        deadlines
    }
}

impl From<Vec<(Bytes, u64)>> for Deadlines {
    fn from(keys: Vec<(Bytes, u64)>) -> Deadlines {
        keys.into_iter().collect()
    }
}

impl From<Deadlines> for Vec<(Bytes, u64)> {
    fn from(deadlines: Deadlines) -> Vec<(Bytes, u64)> {
        deadlines.by_key.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_due_by_deadline_and_then_by_key() {
        let keys = [("b", 7), ("c", 5), ("a", 7)].map(|(key, at)| (key.into(), at));
        let deadlines = Deadlines::from_iter(keys);
        assert_eq!(deadlines.len(), 3);
        let due = |time_ms, count_max| {
            deadlines
                .due(time_ms, count_max)
                .iter()
                .map(Bytes::to_string)
                .collect::<String>()
        };
        assert_eq!(
            [due(4, 9), due(5, 9), due(7, 9), due(7, 2)],
            ["", "c", "cab", "ca"]
        );
    }
}
