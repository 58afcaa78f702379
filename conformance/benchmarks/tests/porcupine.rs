//! A second checker of linearizability: Porcupine searches an order that explains the answers.
//!
//! Our own checker reads that order off the places in the log. This one gets no order: each key is a
//! register, and a version is only a name.

use katakv_client::client::{AckLevel, Bytes, EntryId, Error, Op};
use katakv_simulation::history::{Answer, Operation, Read, Request};
use katakv_simulation::plan::{LeftOut, Seed};
use katakv_simulation::run::run;
use porcupine_rs::{CheckResult, Model, check_operations_timeout};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Register {
    version: Option<EntryId>,
    /// Unknown for counters, lists, and writes without an answer.
    value: Option<Bytes>,
    has_ttl: bool,
    /// How often the key may still vanish, through writes that have begun and that nobody knows the end of.
    removals: usize,
}

/// What one operation does with one key.
#[derive(Clone, Debug, Default)]
struct Access {
    /// The version that it has found, and perhaps the value.
    finds: Option<(Option<EntryId>, Option<Bytes>)>,
    /// The version and the value that it leaves, and whether they expire. `None`: as before.
    leaves: Option<(Option<EntryId>, Option<Bytes>, Option<bool>)>,
    may_remove: bool,
}

#[derive(Clone)]
struct Key;

impl Model for Key {
    type State = Register;
    type Op = Access;
    type Metadata = ();

    fn init() -> Register {
        Register::default()
    }

    fn step(before: &Register, access: &Access) -> (bool, Register) {
        let mut key = before.clone();
        match &access.finds {
            Some((None, _)) if key.version.is_some() && (key.has_ttl || key.removals > 0) => {
                let removals = key.removals - usize::from(!key.has_ttl);
                key = Register {
                    removals,
                    ..Register::default()
                };
            }
            Some((version, value)) => {
                let is_other = value.is_some() && key.value.is_some() && *value != key.value;
                if *version != key.version || is_other {
                    return (false, key);
                }
            }
            None => {}
        }
        if let Some((version, value, has_ttl)) = access.leaves.clone() {
            (key.version, key.value, key.has_ttl) = (version, value, has_ttl.unwrap_or(key.has_ttl));
        }
        key.removals += usize::from(access.may_remove);
        (true, key)
    }
}

/// An access, and when it began and ended.
type Timed = (u64, u64, Access);

/// What linearizable reads and durable writes have done with each key.
fn accesses(history: &[Operation]) -> BTreeMap<Bytes, Vec<Timed>> {
    let mut keys: BTreeMap<Bytes, Vec<Timed>> = BTreeMap::new();
    // When the first write to a key began that may take effect at any later time, or never.
    let mut undecided: BTreeMap<Bytes, u64> = BTreeMap::new();
    for operation in history {
        let mut of_key: BTreeMap<&Bytes, Access> = BTreeMap::new();
        let began = operation.began.order;
        let mut ended = operation.ended.map_or(began, |ended| ended.order);
        match (&operation.request, &operation.answer) {
            (
                Request::Get {
                    key,
                    read: Read::Linearizable,
                },
                Some(Ok(Answer::Value(got))),
            ) => {
                of_key.entry(key).or_default().finds = Some((got.version, got.value.clone()));
            }
            (
                Request::Write { transaction, .. },
                Some(Err(Error::Conflict {
                    condition, version, ..
                })),
            ) => {
                let key = &transaction.conditions[*condition as usize].key;
                of_key.entry(key).or_default().finds = Some((*version, None));
            }
            (Request::Write { transaction, level }, Some(Ok(Answer::Written(written))))
                if *level != AckLevel::Leader || transaction.is_decided_when_applied() =>
            {
                for condition in &transaction.conditions {
                    of_key.entry(&condition.key).or_default().finds = Some((condition.version, None));
                }
                for op in &transaction.ops {
                    let at = Some(written.at);
                    of_key.entry(op.key()).or_default().leaves = Some(match op {
                        Op::Put { value, .. } => (at, Some(value.clone()), Some(false)),
                        Op::PutWithTtl { value, .. } => (at, Some(value.clone()), Some(true)),
                        Op::Replace { value, .. } => (at, Some(value.clone()), None),
                        Op::Increment { .. } | Op::Extend { .. } => (at, None, None),
                        Op::Delete { .. } => (None, None, Some(false)),
                    });
                }
            }
            // It has no answer, an error, or one at level `leader`.
            (Request::Write { transaction, .. }, _) => {
                ended = began;
                for op in &transaction.ops {
                    undecided.entry(op.key().clone()).or_insert(began);
                    if matches!(op, Op::Delete { .. } | Op::PutWithTtl { .. }) {
                        of_key.entry(op.key()).or_default().may_remove = true;
                    }
                }
            }
            _ => {}
        }
        for (key, access) in of_key {
            keys.entry(key.clone()).or_default().push((began, ended, access));
        }
    }
    for (key, accesses) in &mut keys {
        if let Some(began) = undecided.get(key) {
            add_writes_that_were_seen(accesses, *began);
        }
    }
    keys
}

/// A version that was found, and that no answer has named, is that of an undecided write. It takes effect once, just when
/// it is first found: before the end of whoever has found it first, and not before anybody who found it began.
fn add_writes_that_were_seen(accesses: &mut Vec<Timed>, first_undecided: u64) {
    let named = accesses
        .iter()
        .filter_map(|(.., access)| access.leaves.as_ref()?.0);
    let named: BTreeSet<EntryId> = named.collect();
    let mut seen: BTreeMap<EntryId, (u64, u64)> = BTreeMap::new();
    for (began, ended, access) in &*accesses {
        if let Some((Some(version), _)) = access.finds
            && !named.contains(&version)
            && first_undecided < *ended
        {
            let first = seen.entry(version).or_insert((*began, *ended));
            *first = (first.0.min(*began), first.1.min(*ended));
        }
    }
    accesses.extend(seen.into_iter().map(|(version, (began, ended))| {
        let leaves = Some((Some(version), None, None));
        (
            began,
            ended,
            Access {
                leaves,
                ..Access::default()
            },
        )
    }));
}

/// The keys whose accesses no order explains, and those for which the search has given up.
fn unexplained(history: &[Operation]) -> Vec<(Bytes, CheckResult)> {
    let check = |(key, accesses): (Bytes, Vec<Timed>)| {
        let operation = |(began, ended, op): Timed| porcupine_rs::Operation::<Key> {
            client_id: None,
            call_time: 2 * began as i64,
            return_time: 2 * ended as i64 + 1,
            op,
            metadata: None,
        };
        let operations: Vec<_> = accesses.into_iter().map(operation).collect();
        (
            key,
            check_operations_timeout(&operations, Duration::from_secs(300)),
        )
    };
    let verdicts = accesses(history).into_iter().map(check);
    verdicts
        .filter(|(_, verdict)| *verdict != CheckResult::Ok)
        .collect()
}

fn history(number: u64) -> Vec<Operation> {
    let seed: Seed = number.to_string().parse().expect("a number is a seed");
    run(&seed, &LeftOut::default()).expect("there is room").history
}

/// `SEEDS=500` checks more of them.
#[test]
fn porcupine_finds_an_order_for_each_history() {
    let seeds = std::env::var("SEEDS").map_or(6, |seeds| seeds.parse().expect("SEEDS is a number"));
    for seed in 1..=seeds {
        let history = history(seed);
        assert!(
            accesses(&history)
                .values()
                .flatten()
                .any(|(.., access)| access.finds.is_some())
        );
        assert_eq!(unexplained(&history), [], "seed {seed}");
    }
}

#[test]
fn porcupine_finds_no_order_for_a_stale_read() {
    let mut history = history(1);
    let read = |operation: &Operation| match (&operation.request, &operation.answer) {
        (
            Request::Get {
                key,
                read: Read::Linearizable,
            },
            Some(Ok(Answer::Value(got))),
        ) => Some((key.clone(), got.version?)),
        _ => None,
    };
    // An early answer is given again at the very end, although a later one has another version.
    let reads: Vec<_> = history
        .iter()
        .filter_map(|operation| Some((read(operation)?, operation)))
        .collect();
    let is_outdated = |((key, version), early): &&((Bytes, EntryId), &Operation)| {
        let is_later = |((other, later), late): &(_, &Operation)| {
            let later: &EntryId = later;
            other == key && later != version && Some(late.began) > early.ended
        };
        reads.iter().any(is_later)
    };
    let ((key, _), early) = reads
        .iter()
        .find(is_outdated)
        .expect("a key is read twice")
        .clone();
    let mut stale = early.clone();
    stale.began.order = u64::from(u32::MAX);
    stale.ended = Some(stale.began);
    history.push(stale);
    assert_eq!(unexplained(&history), [(key, CheckResult::Illegal)]);
}
