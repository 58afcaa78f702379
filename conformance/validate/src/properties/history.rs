//! The committed history of a partition, and the oracle: a second implementation that applies its entries.

use crate::property_list::{BrokenProperty, CheckCounts, Property};
use crate::replica::ModelNode;
use katakv_core::{
    Entry, EntryId, Epoch, EpochHistory, Index, LOG_TIME_AHEAD_MAX_MS, Log, Outcome, Payload, Store,
};
use katakv_model_actors::properties::oracle::Oracle;
use std::collections::HashMap;

pub struct History {
    epoch_history: EpochHistory,
    /// Applies the entries as the specification says. `None` if the recording lacks the first entries.
    oracle: Option<Oracle>,
    /// The entry of each idempotent write, by client and sequence number.
    idempotent_writes: HashMap<(EntryId, u64), EntryId>,
    /// The latest time in any entry.
    latest_ms: u64,
}

impl Default for History {
    fn default() -> History {
        History {
            epoch_history: EpochHistory::default(),
            oracle: Some(Oracle::default()),
            idempotent_writes: HashMap::new(),
            latest_ms: 0,
        }
    }
}

impl History {
    pub fn has(&self, at: EntryId) -> bool {
        self.epoch_history.epoch_at(at.index) == Some(at.epoch)
    }

    /// Checks the entry that `node` has committed at `index` against the history, and appends it if it is
    /// new.
    pub fn committed(
        &mut self,
        node: &ModelNode,
        index: Index,
        checks: &mut CheckCounts,
    ) -> Result<(), BrokenProperty> {
        let own = EntryId::new(node.log().epoch_at(index).unwrap_or(Epoch::ZERO), index);
        if let Some(epoch) = self.epoch_history.epoch_at(index) {
            return checks.require(Property::StateMachineSafety, own.epoch == epoch, || {
                let known = EntryId::new(epoch, index);
                format!("{} has committed {own}, and another replica {known}", node.id())
            });
        }
        let last = self.epoch_history.last();
        let follows = index == last.index.next() && own.epoch >= last.epoch && own.epoch > Epoch::ZERO;
        checks.require(Property::StateMachineSafety, follows, || {
            format!("{} has committed {own} after {last}", node.id())
        })?;
        self.epoch_history.append(own);
        match node.log().entry(index) {
            Some(entry) => self.append(entry, checks),
            // The entry was compacted before any replica recorded that it is committed.
            None => {
                self.oracle = None;
                Ok(())
            }
        }
    }

    fn append(&mut self, entry: &Entry, checks: &mut CheckCounts) -> Result<(), BrokenProperty> {
        if let Some(oracle) = &mut self.oracle {
            oracle.apply(entry);
        }
        if let time_ms @ 1.. = entry.payload.time_ms() {
            let latest_ms = self.latest_ms;
            // A time that is far ahead came from a wrong clock, and does not count.
            let holds = time_ms >= latest_ms || latest_ms - time_ms > LOG_TIME_AHEAD_MAX_MS;
            checks.require(Property::LogTimeMonotonic, holds, || {
                format!(
                    "the time in {} is {time_ms}, and {latest_ms} in an earlier entry",
                    entry.id
                )
            })?;
            self.latest_ms = latest_ms.max(time_ms);
        }
        let Payload::Idempotent(write) = &entry.payload else {
            return Ok(());
        };
        let client = write.write_id.client;
        let seq = write.write_id.seq;
        let before = self.idempotent_writes.insert((client, seq), entry.id);
        checks.require(Property::ExactlyOnce, before.is_none(), || {
            format!(
                "write {seq} of client {client} is committed twice, last at {}",
                entry.id
            )
        })
    }

    /// The epoch history of a compacted log must be that of the committed history.
    pub fn check_compacted(&self, node: &ModelNode, checks: &mut CheckCounts) -> Result<(), BrokenProperty> {
        let to = node.log().compacted().index;
        let is_same = node.log().epoch_history(to).with_group(None) == self.epoch_history.up_to(to);
        checks.require(Property::CompactionKeepsEpochHistory, is_same, || {
            format!(
                "{} has another epoch history up to {to} than was committed",
                node.id()
            )
        })
    }

    /// A store that has applied the whole history must hold what the oracle holds.
    pub fn check_applied(&self, node: &ModelNode, checks: &mut CheckCounts) -> Result<(), BrokenProperty> {
        let store = node.store().now();
        let Some(oracle) = &self.oracle else { return Ok(()) };
        if store.applied() != self.epoch_history.last() {
            return Ok(());
        }
        checks.require(Property::AppliedAsSpecified, oracle.matches_store(store), || {
            let id = node.id();
            let applied = store.applied();
            format!("{id} has applied its log up to {applied}, and holds something else than the entries say")
        })
    }

    /// Checks a reply that tells a client that its write is the entry `at`, and had this `outcome`.
    pub fn check_write_outcome(
        &self,
        node: &ModelNode,
        write_id: Option<(EntryId, u64)>,
        at: EntryId,
        outcome: Outcome,
        checks: &mut CheckCounts,
    ) -> Result<(), BrokenProperty> {
        let is_awaited = |entry: &Entry| entry.id == at && entry.payload.is_answered_when_applied();
        let is_early = !self.has(at) && node.log().entry(at.index).is_some_and(is_awaited);
        checks.require(Property::TransactionOutcomesFinal, !is_early, || {
            format!("a client gets the result of {at}, which is not committed")
        })?;
        // Without the first entries, the outcomes of the later ones are unknown.
        let Some(oracle) = &self.oracle else { return Ok(()) };
        if self.has(at) {
            checks.require(
                Property::TransactionOutcomesFinal,
                oracle.outcome(at) == outcome,
                || format!("a client gets another result of {at} than the entries have"),
            )?;
        }
        let Some(write_id) = write_id else { return Ok(()) };
        let is_it = |entry: &Entry| {
            entry.id == at
                && matches!(&entry.payload, Payload::Idempotent(write)
                    if (write.write_id.client, write.write_id.seq) == write_id)
        };
        let is_true = node.log().entry(at.index).is_some_and(is_it)
            || self.idempotent_writes.get(&write_id) == Some(&at);
        checks.require(Property::NoFalseDuplicate, is_true, || {
            let (client, seq) = write_id;
            format!("{at} is reported as write {seq} of client {client}, and is not")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_goes_back_only_after_one_that_was_far_ahead() {
        let far = LOG_TIME_AHEAD_MAX_MS;
        for (back_ms, holds) in [(0, true), (1, false), (far, false), (far + 1, true)] {
            let (mut history, mut checks) = (History::default(), CheckCounts::default());
            (history.oracle, history.latest_ms) = (None, 9 * far);
            let (id, time_ms, keys_max) = ("e1:1".parse().unwrap(), 9 * far - back_ms, 1);
            let entry = Entry {
                id,
                payload: Payload::Expire { time_ms, keys_max },
            };
            assert_eq!(history.append(&entry, &mut checks).is_ok(), holds, "{back_ms}");
        }
    }
}
