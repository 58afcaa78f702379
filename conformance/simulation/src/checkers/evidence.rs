//! What the answers say about the log of each partition.

use super::Excuses;
use crate::history::{Answer, Operation, Request};
use katakv_client::client::{
    AckLevel, Bytes, EntryId, Epoch, Error, Fate, Index, LostRange, Op, Partition, Transaction,
};
use std::collections::{BTreeMap, BTreeSet};

pub struct Evidence<'a> {
    pub operations: &'a [Operation],
    pub excuses: Excuses<'a>,
    /// Entries that an answer showed to be committed, and the operations with these answers.
    pub committed: Vec<(Partition, EntryId, &'a Operation)>,
    /// Entries that an answer called lost.
    pub lost: Vec<(Partition, LostRange, &'a Operation)>,
    /// What the answers have shown of each key.
    pub views: Vec<KeyView<'a>>,
    /// The known committed changes of each key, by log index.
    pub changes: BTreeMap<&'a Bytes, BTreeMap<Index, (&'a Op, &'a Operation)>>,
    /// The entry of each write that is known to be in a log, by the number of its operation.
    pub entries: BTreeMap<usize, EntryId>,
    /// The operation that has written each value.
    pub writers: BTreeMap<&'a Bytes, &'a Operation>,
    /// The writes that may have been executed, but that no answer locates in the log. Each comes with the
    /// lowest index that it can have.
    undecided: Vec<(Index, &'a Operation)>,
    /// The epoch of each entry that is known to be committed, by partition and index.
    epochs: BTreeMap<(Partition, Index), Epoch>,
}

/// What an answer says about one key: its version in the state after the entry at `index`.
#[derive(Clone, Copy)]
pub struct KeyView<'a> {
    pub key: &'a Bytes,
    pub version: Option<EntryId>,
    /// `None` if the key does not exist, or if the answer names only its version.
    pub value: Option<&'a Bytes>,
    pub index: Index,
    pub operation: &'a Operation,
}

impl<'a> Evidence<'a> {
    pub fn new(operations: &'a [Operation], excuses: Excuses<'a>) -> Evidence<'a> {
        let mut evidence = Evidence {
            operations,
            excuses,
            committed: Vec::new(),
            lost: Vec::new(),
            views: Vec::new(),
            changes: BTreeMap::new(),
            entries: BTreeMap::new(),
            writers: BTreeMap::new(),
            undecided: Vec::new(),
            epochs: BTreeMap::new(),
        };
        for operation in operations {
            for op in transaction(operation)
                .into_iter()
                .flat_map(|transaction| &transaction.ops)
            {
                evidence.changes.entry(op.key()).or_default();
                if let Op::Put { value, .. } | Op::PutWithTtl { value, .. } | Op::Replace { value, .. } = op {
                    evidence.writers.insert(value, operation);
                }
            }
        }
        for operation in operations {
            evidence.add_answer(operation);
        }
        evidence.infer_write_entries();
        evidence.find_changes();
        evidence.undecided = operations
            .iter()
            .filter_map(|operation| Some((evidence.first_place(operation)?, operation)))
            .collect();
        evidence
    }

    fn add_answer(&mut self, operation: &'a Operation) {
        let Some(answer) = &operation.answer else { return };
        match (&operation.request, answer) {
            (Request::Write { transaction, level }, Ok(Answer::Written(written))) => {
                let partition = partition(transaction);
                let at = written.at;
                self.entries.insert(operation.number, at);
                if *level != AckLevel::Leader || transaction.is_decided_when_applied() {
                    self.committed.push((partition, at, operation));
                }
                for condition in &transaction.conditions {
                    self.add_version(&condition.key, condition.version, at.index.previous(), operation);
                }
            }
            (
                Request::Write { transaction, .. },
                Err(Error::Conflict {
                    at,
                    condition,
                    version,
                }),
            ) => {
                self.committed.push((partition(transaction), *at, operation));
                let condition = &transaction.conditions[*condition as usize];
                self.add_version(&condition.key, *version, at.index.previous(), operation);
            }
            (Request::AwaitLevel { partition, at, level }, Ok(_)) if *level != AckLevel::Leader => {
                self.committed.push((*partition, *at, operation));
            }
            (Request::Get { key, .. }, Ok(Answer::Value(got))) => {
                self.committed.push((Partition::of_key(key), got.at, operation));
                let version = got.version;
                let value = got.value.as_ref();
                let index = got.at.index;
                self.views.push(KeyView {
                    key,
                    version,
                    value,
                    index,
                    operation,
                });
            }
            (Request::Scan { prefix, cursor, .. }, Ok(Answer::Page(page))) => {
                self.committed.push((page.partition, page.at, operation));
                let after = cursor.as_ref().and_then(|cursor| cursor.after.as_ref());
                let until = page.next.as_ref().and_then(|next| next.after.as_ref());
                // A page also says which keys do not exist.
                let keys = self.changes.keys().copied().filter(|key| {
                    Partition::of_key(key) == page.partition
                        && key.starts_with(prefix)
                        && after.is_none_or(|after| *key > after)
                        && until.is_none_or(|until| *key <= until)
                });
                self.views.extend(keys.map(|key| {
                    let found = page
                        .items
                        .iter()
                        .find(|(found, _)| found == key)
                        .map(|(_, found)| found);
                    let (version, value) = found.map(|found| (found.version, &found.value)).unzip();
                    KeyView {
                        key,
                        version,
                        value,
                        index: page.at.index,
                        operation,
                    }
                }));
            }
            (Request::Fate { partition, at }, Ok(Answer::Fate(Fate::Committed))) => {
                self.committed.push((*partition, *at, operation));
            }
            (Request::Fate { partition, at }, Ok(Answer::Fate(Fate::Truncated))) => {
                let range = LostRange {
                    epoch: at.epoch,
                    first: at.index,
                    last: at.index,
                };
                self.lost.push((*partition, range, operation));
            }
            (_, Ok(Answer::Confirmed(lost))) => {
                self.lost.extend(
                    lost.iter()
                        .map(|(partition, range)| (*partition, *range, operation)),
                );
            }
            (_, Err(Error::Lost { partition, range })) => self.lost.push((*partition, *range, operation)),
            _ => {}
        }
    }

    fn add_version(
        &mut self,
        key: &'a Bytes,
        version: Option<EntryId>,
        index: Index,
        operation: &'a Operation,
    ) {
        self.views.push(KeyView {
            key,
            version,
            value: None,
            index,
            operation,
        });
    }

    /// Finds the entries of writes whose clients do not know them. Each value is unique, so a read of the
    /// value identifies the entry of its write.
    fn infer_write_entries(&mut self) {
        for view in &self.views {
            self.committed.extend(
                view.version
                    .map(|at| (Partition::of_key(view.key), at, view.operation)),
            );
            if let (Some(version), Some(writer)) =
                (view.version, view.value.and_then(|value| self.writers.get(value)))
            {
                self.entries.entry(writer.number).or_insert(version);
            }
        }
        let epochs = self.committed.iter();
        self.epochs = epochs
            .map(|(partition, at, _)| ((*partition, at.index), at.epoch))
            .collect();
        for operation in self.operations {
            if let (Some(transaction), Some(Err(Error::OutcomeUnknown { at: Some(at), .. }))) =
                (transaction(operation), &operation.answer)
                // A write with conditions may be committed and still have changed nothing.
                && transaction.conditions.is_empty()
                && self.fate(partition(transaction), *at) == Fate::Committed
            {
                self.entries.entry(operation.number).or_insert(*at);
            }
        }
    }

    fn find_changes(&mut self) {
        for (number, at) in &self.entries {
            let operation = &self.operations[*number];
            let Some(transaction) = transaction(operation) else {
                continue;
            };
            if self.fate(partition(transaction), *at) == Fate::Committed {
                for op in &transaction.ops {
                    let changes = self.changes.entry(op.key()).or_default();
                    changes.insert(at.index, (op, operation));
                }
            }
        }
    }

    /// The fate of an entry, as far as the answers decide it: neither epochs nor indexes decrease along a log.
    pub fn fate(&self, partition: Partition, at: EntryId) -> Fate {
        if self
            .lost
            .iter()
            .any(|(of, range, _)| *of == partition && range.contains(at))
        {
            return Fate::Truncated;
        }
        let place = (partition, at.index);
        let before = self.epochs.range((partition, Index::ZERO)..=place).next_back();
        let after = self.epochs.range(place..=(partition, Index::LIMIT)).next();
        match (before, after) {
            (_, Some((_, epoch))) if *epoch == at.epoch => Fate::Committed,
            (_, Some((_, epoch))) if *epoch < at.epoch => Fate::Truncated,
            (Some((_, epoch)), _) if *epoch > at.epoch => Fate::Truncated,
            _ => Fate::Unknown,
        }
    }

    /// The last known change of a key up to `index`.
    pub fn last_change(&self, key: &Bytes, index: Index) -> Option<(Index, &'a Op, &'a Operation)> {
        let (index, (op, operation)) = self.changes.get(key)?.range(..=index).next_back()?;
        Some((*index, op, operation))
    }

    /// The lowest log index that an undecided write can have. `None` if the write's entry is known, or if the
    /// write was not executed.
    fn first_place(&self, operation: &Operation) -> Option<Index> {
        if !operation.has_unknown_outcome() || self.entries.contains_key(&operation.number) {
            return None;
        }
        let partition = partition(transaction(operation)?);
        if let Some(Err(Error::OutcomeUnknown { at: Some(at), .. })) = &operation.answer {
            return (self.fate(partition, *at) != Fate::Truncated).then_some(at.index);
        }
        // The write comes after everything that was committed when it began.
        let committed = self
            .committed
            .iter()
            .filter(|(of, _, shown)| *of == partition && shown.ended < Some(operation.began));
        let last = committed.map(|(_, at, _)| at.index).max().unwrap_or_default();
        Some(last.next())
    }

    /// Whether undecided writes may have removed the key, at once or by their TTL. Each is executed once at most, so it
    /// explains one disappearance.
    pub fn may_be_removed(&self, view: &KeyView<'_>) -> bool {
        let removals = self
            .undecided_changes(view.key, view.index)
            .filter(|op| matches!(op, Op::Delete { .. } | Op::PutWithTtl { .. }));
        let last_change = |index| self.last_change(view.key, index);
        let own = last_change(view.index).map(|(index, ..)| index);
        let absent = self
            .views
            .iter()
            .filter(|other| other.key == view.key && other.version.is_none() && other.index <= view.index);
        // The changes after which the key had disappeared before.
        let earlier: BTreeSet<Index> = absent
            .filter_map(|other| last_change(other.index))
            .filter(|(index, op, _)| {
                let sets = matches!(op, Op::Put { .. } | Op::Increment { .. } | Op::Extend { .. });
                sets && Some(*index) != own
            })
            .map(|(index, ..)| index)
            .collect();
        removals.count() > earlier.len()
    }

    /// The changes of `key` by undecided writes that may be in the log up to `index`.
    pub fn undecided_changes(&self, key: &Bytes, index: Index) -> impl Iterator<Item = &'a Op> {
        let writes = self.undecided.iter().filter(move |(first, _)| *first <= index);
        let ops = writes.filter_map(|&(_, operation)| Some(&transaction(operation)?.ops));
        ops.flatten().filter(move |op| op.key() == key)
    }
}

pub fn transaction(operation: &Operation) -> Option<&Transaction> {
    match &operation.request {
        Request::Write { transaction, .. } => Some(transaction),
        _ => None,
    }
}

/// The partition of a transaction.
pub fn partition(transaction: &Transaction) -> Partition {
    Partition::of_key(transaction.ops[0].key())
}
