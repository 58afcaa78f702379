//! Whether a key has been absent all the time since a client read it.
//!
//! A deleted key leaves no version, so two reads that find a key absent say nothing about the time between
//! them. The log shows what happened in between, because only an entry that names a key can create it.
//!
//! ```text
//!   e1:4  the client reads k: absent
//!   e1:5  put k       <- ends the absence of k since e1:4
//!   e1:6  delete k
//! ```
//! A client names an [`Absence`] where a request takes an entry id. The replica looks through its log just before
//! [`step`](crate::step()) gets the request:
//!
//! | the absence is | no later entry names the key | otherwise, or the log is compacted |
//! |---|---|---|
//! | the version in a condition | The condition becomes "the key is absent" | The condition stays, and fails when it is applied |
//! | the position of a session read | The read is an ordinary one | The reply has a version, and no value |
//!
//! A write is appended either way. So its outcome is decided when it is applied, and a retry gets the same one.

use crate::{
    Bytes, EntryId, Epoch, Index, Log, Node, Op, Request, RequestBody, RequestId, Store, Transaction,
};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The highest byte of an absence's epoch. No entry has such an epoch, so no key has an absence as its version.
const ABSENCE_MARK: u64 = 0x41 << 56;
const ABSENCE_MARK_MASK: u64 = 0xff << 56;

/// The claim that a key has not existed in any state from a committed entry on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Absence {
    /// The last entry of a state in which the key was read as absent.
    pub since: EntryId,
}

impl Absence {
    /// The id that stands for this absence in a request.
    pub fn id(self) -> EntryId {
        EntryId::new(Epoch(self.since.epoch.0 | ABSENCE_MARK), self.since.index)
    }

    /// The absence for which `id` stands, if any.
    pub fn of(id: EntryId) -> Option<Absence> {
        let since = EntryId::new(Epoch(id.epoch.0 & !ABSENCE_MARK_MASK), id.index);
        (id.epoch.0 & ABSENCE_MARK_MASK == ABSENCE_MARK).then_some(Absence { since })
    }
}

impl fmt::Display for Absence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "absent since {}", self.since)
    }
}

/// The keys that a request claims to be absent.
pub type Absences = BTreeMap<Bytes, Absence>;

impl<L: Log, S: Store> Node<L, S> {
    /// Whether the log shows that none of its entries ends one of these absences. Uncommitted entries count, because
    /// they come before whatever a leader appends next.
    pub fn confirms(&self, absences: &Absences) -> bool {
        let is_known = |it: &Absence| it.since.index >= self.log.compacted().index && self.holds(it.since);
        let last = self.log.last().index;
        let first = absences.values().map(|it| it.since.index).fold(last, Index::min);
        let mut entries = (first.0..last.0).filter_map(|index| self.log.entry(Index(index).next()));
        absences.values().all(is_known)
            && entries.all(|entry| {
                let has_ended = |it: &Absence| it.since.index < entry.id.index;
                let ops = possible_ops(entry.payload.transaction(), entry.payload.ops());
                !ops.iter().any(|op| absences.get(op.key()).is_some_and(has_ended))
            })
    }

    /// Resolves the absences in `batch`, which the caller must give to `step` next. Removes from the batch
    /// the reads whose absence cannot be confirmed, and returns their ids.
    pub fn resolve_absences(&self, batch: &mut Vec<Request>) -> Vec<RequestId> {
        // The writes of a batch are appended in order, so an earlier write can end an absence that a later
        // write claims.
        let mut written = BTreeSet::new();
        let mut counted = 0;
        for place in 0..batch.len() {
            let absences = batch[place].body.transaction().map(claimed_absences);
            let Some(absences) = absences.filter(|it| !it.is_empty()) else {
                continue;
            };
            for Request { body, .. } in &batch[counted..place] {
                let ops = possible_ops(body.transaction(), body.ops());
                written.extend(ops.iter().map(|op| op.key().clone()));
            }
            counted = place;
            if !absences.keys().any(|key| written.contains(key))
                && self.confirms(&absences)
                && let Some(transaction) = batch[place].body.transaction_mut()
            {
                for condition in &mut transaction.conditions {
                    condition.version.take_if(|id| Absence::of(*id).is_some());
                }
            }
        }
        let unconfirmed = batch.extract_if(.., |request| !self.resolve_read(&mut request.body));
        unconfirmed.map(|request| request.id).collect()
    }

    /// Returns `false` if `body` is a read whose absence cannot be confirmed.
    fn resolve_read(&self, body: &mut RequestBody) -> bool {
        let RequestBody::Read { key, seen } = body else {
            return true;
        };
        let Some(absence) = Absence::of(*seen) else {
            return true;
        };
        *seen = absence.since;
        // If the replica is behind, keep the read: `step` refuses it like any other session read.
        self.applied().index < absence.since.index || self.confirms(&[(key.clone(), absence)].into())
    }
}

/// The absences that the transaction's conditions claim. If a key has several, the earliest one counts.
fn claimed_absences(transaction: &Transaction) -> Absences {
    let mut absences = Absences::new();
    for condition in &transaction.conditions {
        if let Some(absence) = condition.version.and_then(Absence::of) {
            let earliest = absences.entry(condition.key.clone()).or_insert(absence);
            earliest.since = earliest.since.min(absence.since);
        }
    }
    absences
}

/// The `ops` of a write, or none if the write has an unresolved absence and so is sure to fail. If such a
/// write ended the absences of others, clients that all want to create one key could make each other fail for
/// ever.
fn possible_ops<'a>(transaction: Option<&Transaction>, ops: &'a [Op]) -> &'a [Op] {
    let mut versions = transaction
        .iter()
        .flat_map(|it| &it.conditions)
        .filter_map(|it| it.version);
    if versions.any(|id| Absence::of(id).is_some()) {
        &[]
    } else {
        ops
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_marked_id_stands_for_an_absence() {
        let id = |epoch| EntryId::new(Epoch(epoch), Index(7));
        let (absence, marked) = (Absence { since: id(3) }, id(0x4100_0000_0000_0003));
        assert_eq!((absence.id(), Absence::of(marked)), (marked, Some(absence)));
        assert_eq!(Absence { since: marked }.id(), marked);
        assert_eq!([3, u64::MAX].map(id).map(Absence::of), [None; 2]);
    }
}
