//! Applies to the store the entries that are both committed and synced on this replica.
//!
//! An entry becomes a list of [`Change`]s, so that stores know nothing of operations and conditions.

use crate::limits::EXTENDED_BYTES_MAX;
use crate::step::Step;
use crate::{
    Branch, Bytes, ClientUpdate, Condition, Entry, Index, Log, Node, Op, Outcome, Payload, Role, Rules,
    Store, Transaction,
};
use std::slice;

/// The effect of an entry on one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The key.
    pub key: Bytes,
    /// The key's new value; `None` if the key is removed.
    pub value: Option<Bytes>,
    /// When the key expires, in milliseconds since the Unix epoch; `None` if it does not.
    pub deadline_ms: Option<u64>,
}

impl Change {
    /// Removes `key`.
    pub fn remove(key: Bytes) -> Change {
        Change {
            key,
            value: None,
            deadline_ms: None,
        }
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Applies the entries that are both committed and synced on this replica. So after a crash, no store is
    /// ahead of its log.
    pub(crate) fn apply_committed(&mut self) {
        self.node.install_staged_snapshot();
        let to = self.node.commit.min(self.node.durable());
        let mut decided = false;
        while self.node.applied().index < to && !self.node.store.has_halted() {
            let next = self.node.applied().index.next();
            let entry = self
                .node
                .log
                .entry(next)
                .expect("a committed entry is in the log");
            let Some(outcome) = apply(self.rules, &mut self.node.store, entry) else {
                break;
            };
            if let Role::Leader(leadership) = &mut self.node.role {
                leadership.unapplied.applied(entry);
                leadership.expiry.applied(entry);
            }
            if entry.payload.is_answered_when_applied() {
                decided |= self.node.decide(next, outcome);
            }
        }
        if decided {
            self.rules.reached(Branch::OutcomeDecided);
            self.answer_writes();
        }
    }
}

impl<L: Log, S: Store> Node<L, S> {
    /// Installs the snapshot that was received, once its record is durable.
    fn install_staged_snapshot(&mut self) {
        let durable = self.sync_queue.durable();
        if let Some(staged) = self.staged.take_if(|staged| staged.last().index <= durable) {
            self.store.install(staged.last(), &staged.state);
        }
    }
}

impl<L, S> Node<L, S> {
    /// Gives the outcome of the entry at `index` to the requests that wait for it. Returns whether there are
    /// any.
    fn decide(&mut self, index: Index, outcome: Outcome) -> bool {
        let Role::Leader(leadership) = &mut self.role else {
            return false;
        };
        let pending = &mut leadership.pending;
        let first = pending.partition_point(|write| write.index < index);
        let end = pending.partition_point(|write| write.index <= index);
        for write in pending.range_mut(first..end) {
            write.outcome = Some(outcome);
        }
        first < end
    }
}

/// Applies the entry that follows what `store` has applied. Every replica does the same. Returns `None`, and changes
/// nothing, if the store cannot read a key that the entry depends on.
fn apply<R: Rules + ?Sized, S: Store>(rules: &R, store: &mut S, entry: &Entry) -> Option<Outcome> {
    let mut client = None;
    let (outcome, changes) = match &entry.payload {
        Payload::Barrier | Payload::Promote { .. } | Payload::Group(_) => (Outcome::Done, Vec::new()),
        Payload::Op(op) => execute(rules, store, &[], slice::from_ref(op)),
        Payload::Transaction(transaction) => {
            let Transaction { conditions, ops } = &**transaction;
            execute(rules, store, conditions, ops)
        }
        Payload::Register { forgets } => {
            client = Some(ClientUpdate::Registered { forgets: *forgets });
            (Outcome::Done, Vec::new())
        }
        Payload::Idempotent(write) => {
            let Transaction { conditions, ops } = &write.transaction;
            let (outcome, changes) = execute(rules, store, conditions, ops);
            let write_id = write.write_id;
            client = Some(ClientUpdate::Executed { write_id, outcome });
            (outcome, changes)
        }
        // A key that was changed since the entry was appended has another deadline, and stays.
        Payload::Expire { time_ms, keys_max } => {
            let due = store.deadlines().due(*time_ms, *keys_max as usize);
            (Outcome::Done, due.into_iter().map(Change::remove).collect())
        }
    };
    if store.has_halted() {
        return None;
    }
    let clock_ms = store.clock_ms().max(entry.payload.time_ms());
    store.apply(entry.id, &changes, client, clock_ms);
    Some(outcome)
}

/// The outcome of `ops` and the changes that they make to `store`. There are no changes unless `conditions`
/// hold.
fn execute<R: Rules + ?Sized, S: Store>(
    rules: &R,
    store: &S,
    conditions: &[Condition],
    ops: &[Op],
) -> (Outcome, Vec<Change>) {
    let conflict = conflict(rules, store, conditions);
    let applied = rules.applied_ops(conflict.is_none(), ops.len());
    let (outcome, changes) = changes(rules, store, &ops[..applied]);
    (conflict.unwrap_or(outcome), changes)
}

/// The outcome of `ops` and the changes that they make, in order. If one operation fails, there are no
/// changes at all.
fn changes<R: Rules + ?Sized, S: Store>(rules: &R, store: &S, ops: &[Op]) -> (Outcome, Vec<Change>) {
    let mut outcome = Outcome::Done;
    let mut extended_bytes = 0;
    let mut changes = Vec::with_capacity(ops.len());
    for (place, op) in (0..).zip(ops) {
        let (value, deadline_ms) = match op {
            Op::Put { value, .. } => (Some(value.clone()), None),
            Op::PutWithTtl {
                value,
                ttl_ms,
                since_ms,
                ..
            } => (Some(value.clone()), Some(since_ms.saturating_add(*ttl_ms))),
            Op::Replace { key, value } => (Some(value.clone()), current_deadline(store, &changes, key)),
            Op::Delete { .. } => (None, None),
            Op::Increment { key, by } => {
                let (value, deadline_ms) = current(store, &changes, key);
                let Some(value) = rules.added_to(value).map_or(Some(0), |value| decimal(&value)) else {
                    return (Outcome::NotANumber { op: place }, Vec::new());
                };
                let Some(value) = value.checked_add(*by) else {
                    return (Outcome::Overflow { op: place }, Vec::new());
                };
                outcome = Outcome::Incremented { value };
                (Some(value.to_string().as_str().into()), deadline_ms)
            }
            Op::Extend { key, value: end } => {
                let (value, deadline_ms) = current(store, &changes, key);
                let value = [&rules.added_to(value).unwrap_or_default()[..], end].concat();
                extended_bytes += value.len();
                if extended_bytes > EXTENDED_BYTES_MAX {
                    return (Outcome::TooLong { op: place }, Vec::new());
                }
                outcome = Outcome::Extended {
                    length: value.len() as u64,
                };
                (Some(value.into()), deadline_ms)
            }
        };
        let key = op.key().clone();
        changes.push(Change {
            key,
            value,
            deadline_ms,
        });
    }
    (outcome, changes)
}

/// The value and the deadline of `key` after `earlier` changes of the same entry.
fn current<S: Store>(store: &S, earlier: &[Change], key: &Bytes) -> (Option<Bytes>, Option<u64>) {
    let value = match last_change_to_key(earlier, key) {
        Some(change) => change.value.clone(),
        None => store.get(key).map(|found| found.value),
    };
    (value, current_deadline(store, earlier, key))
}

fn current_deadline<S: Store>(store: &S, earlier: &[Change], key: &Bytes) -> Option<u64> {
    match last_change_to_key(earlier, key) {
        Some(change) => change.deadline_ms,
        None => store.deadlines().get(key),
    }
}

fn last_change_to_key<'a>(changes: &'a [Change], key: &Bytes) -> Option<&'a Change> {
    changes.iter().rfind(|change| change.key == *key)
}

/// Parses the number in `value`. The text must be exactly as an `i64` is printed, so `+7` and `007` are not
/// numbers.
pub fn decimal(value: &Bytes) -> Option<i64> {
    let number: i64 = str::from_utf8(value).ok()?.parse().ok()?;
    (number.to_string().as_bytes() == &value[..]).then_some(number)
}

/// The conflict of the first condition that does not hold, if there is one.
fn conflict<R: Rules + ?Sized, S: Store>(rules: &R, store: &S, conditions: &[Condition]) -> Option<Outcome> {
    (0..)
        .zip(conditions)
        .map(|(place, condition)| (place, condition, store.version(&condition.key)))
        .find(|(_, condition, version)| !rules.condition_holds(*version, condition.version))
        .map(|(condition, _, version)| Outcome::Conflict { condition, version })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Correct, MemStore};

    /// One short entry must not make several long values.
    #[test]
    fn an_entry_extends_its_keys_to_a_bounded_length_together() {
        let extend = |key: &str, length| Op::Extend {
            key: key.into(),
            value: vec![b'x'; length].into(),
        };
        let store = MemStore::default();
        let half = EXTENDED_BYTES_MAX / 2;
        let outcome = |ops: &[Op]| execute(&Correct, &store, &[], ops);
        let (done, changes) = outcome(&[extend("a", half), extend("b", half)]);
        assert_eq!(
            (done, changes.len()),
            (Outcome::Extended { length: half as u64 }, 2)
        );
        // The second value of `a` counts in full.
        let too_long = Outcome::TooLong { op: 1 };
        assert_eq!(
            outcome(&[extend("a", half), extend("a", 1)]),
            (too_long, Vec::new())
        );
    }
}
