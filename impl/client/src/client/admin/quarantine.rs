//! Rolled-back operations: reads them from the nodes' quarantines, and executes them again.
//!
//! A lost operation is not simply written again: others may have gone on without it. It becomes a
//! transaction, under the condition that its keys are as they were just read, and only if no other write has
//! changed them since. A key whose version is of a later epoch was written after the failover, by a client
//! that did not see the lost operation. A deleted key leaves no version, so for a key that does not exist the
//! condition is an [`Absence`]: no entry since the failover names the key. That condition fails if this part
//! of the log is compacted.
//!
//! [`Reapply`] knows what it has executed, and does nothing the second time.

use crate::client::operations::Client;
use katakv_core::{
    Absence, AckLevel, Bytes, Condition, Entry, EntryId, Index, NodeId, Op, Partition, Transaction,
};
use katakv_wire::session::Session;
use katakv_wire::wire::{ClientReply, ClientRequest, Error, QuarantinePage};
use std::collections::BTreeMap;

/// The result of [`Reapply::apply`] for one lost operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reapplied {
    /// The operation was executed, as this entry.
    Done(EntryId),
    /// The operation had been executed earlier, as this entry.
    DoneBefore(EntryId),
    /// The operation was not executed, because a key has changed since the failover or fails one of the
    /// operation's conditions.
    Changed {
        /// The key.
        key: Bytes,
        /// The key's version. `None` if the key does not exist, in which case it may have been deleted since
        /// the failover.
        version: Option<EntryId>,
    },
    /// The operation was not executed, because it must come after this lost entry, which has one of its keys and may still be executed.
    WaitsFor(EntryId),
}

/// Executes operations from a quarantine again, in their order.
#[derive(Debug, Default)]
pub struct Reapply {
    /// Maps each lost entry that was executed again to its new entry.
    done: BTreeMap<(Partition, EntryId), EntryId>,
    /// For each key, the latest of the new entries in `done` that names the key.
    last_own: BTreeMap<Bytes, EntryId>,
    /// The keys of skipped entries that a run with `recreates` may still execute, each with the first such
    /// entry. Later entries with one of these keys must wait for that entry.
    waiting: BTreeMap<Bytes, EntryId>,
    recreates: bool,
}

impl Reapply {
    /// Sets whether a key that does not exist counts as unchanged, although it may have been deleted since
    /// the failover.
    #[must_use]
    pub fn recreating(self, recreates: bool) -> Reapply {
        Reapply { recreates, ..self }
    }

    /// Records that an earlier `Reapply` has executed the entry `lost` as the entry `at`.
    pub fn remember(&mut self, partition: Partition, lost: EntryId, at: EntryId) {
        self.done.insert((partition, lost), at);
    }

    /// Executes `lost`, acknowledged at `quorum`, if no other write has changed its keys.
    ///
    /// # Errors
    /// Returns an [`Error`] if a request fails. The call may be repeated after an unknown outcome: if the
    /// operation was executed, its keys have changed, so it is not executed twice.
    pub async fn apply(&mut self, client: &Client, lost: &Entry) -> Result<Reapplied, Error> {
        let ops = lost.payload.ops();
        let partition = ops.first().map(|op| Partition::of_key(op.key()));
        let partition = partition.ok_or_else(|| Error::Invalid("it changes nothing".to_owned()))?;
        if let Some(at) = self.done.get(&(partition, lost.id)).copied() {
            self.note_done(partition, lost, at);
            return Ok(Reapplied::DoneBefore(at));
        }
        let (reapplied, first) = match ops.iter().find_map(|op| self.waiting.get(op.key())).copied() {
            Some(first) => (Reapplied::WaitsFor(first), first),
            None => (self.execute(client, partition, lost).await?, lost.id),
        };
        if !self.recreates
            && matches!(
                reapplied,
                Reapplied::Changed { version: None, .. } | Reapplied::WaitsFor(_)
            )
        {
            self.waiting
                .extend(ops.iter().map(|op| (op.key().clone(), first)));
        }
        Ok(reapplied)
    }

    async fn execute(
        &mut self,
        client: &Client,
        partition: Partition,
        lost: &Entry,
    ) -> Result<Reapplied, Error> {
        let ops = lost.payload.ops();
        let now = |version: EntryId| self.done.get(&(partition, version)).copied().unwrap_or(version);
        // Only re-executions of entries before `lost` count as our own writes. A later lost entry is newer
        // than `lost`, even if it was executed again first.
        let is_own = |version| {
            self.done
                .range((partition, EntryId::ZERO)..(partition, lost.id))
                .any(|(_, own)| *own == version)
        };
        let old_conditions = lost
            .payload
            .transaction()
            .into_iter()
            .flat_map(|all| &all.conditions);
        let mut conditions: BTreeMap<Bytes, Option<EntryId>> = old_conditions
            .map(|condition| (condition.key.clone(), condition.version.map(now)))
            .collect();
        let mut absences = Vec::new();
        for key in ops.iter().map(Op::key) {
            let got = client
                .get_linearizable(&mut Session::default(), key.clone())
                .await?;
            let version = got.version;
            let unchanged = version.is_none_or(|version| version < lost.id || is_own(version));
            if !unchanged || conditions.get(key).is_some_and(|expected| *expected != version) {
                let key = key.clone();
                return Ok(Reapplied::Changed { key, version });
            }
            conditions.insert(key.clone(), version);
            if version.is_none() && !self.recreates {
                let since = match self.last_own.get(key) {
                    Some(own) => *own,
                    None => last_entry_before_failover(client, key, lost.id, got.at).await?,
                };
                absences.push((key.clone(), Some(Absence { since }.id())));
            }
        }
        conditions.extend(absences);
        let conditions = conditions.into_iter();
        let transaction = Transaction {
            conditions: conditions
                .map(|(key, version)| Condition { key, version })
                .collect(),
            ops: ops.to_vec(),
        };
        let keys: Vec<Bytes> = transaction
            .conditions
            .iter()
            .map(|condition| condition.key.clone())
            .collect();
        let written = client
            .transact(&mut Session::default(), transaction, AckLevel::Quorum)
            .await;
        match written {
            Ok(written) => {
                self.note_done(partition, lost, written.at);
                Ok(Reapplied::Done(written.at))
            }
            Err(Error::Conflict {
                condition, version, ..
            }) => {
                let key = keys.get(condition as usize).cloned();
                let key = key.ok_or_else(Client::unexpected_reply)?;
                Ok(Reapplied::Changed { key, version })
            }
            Err(error) => Err(error),
        }
    }

    fn note_done(&mut self, partition: Partition, lost: &Entry, at: EntryId) {
        self.done.insert((partition, lost.id), at);
        let keys = lost.payload.ops().iter().map(|op| (op.key().clone(), at));
        self.last_own.extend(keys);
    }
}

/// Returns the last committed entry before `lost` in the partition of `key`. That partition has committed up
/// to `committed`.
async fn last_entry_before_failover(
    client: &Client,
    key: &Bytes,
    lost: EntryId,
    committed: EntryId,
) -> Result<EntryId, Error> {
    if committed.epoch <= lost.epoch {
        return Ok(committed.min(lost));
    }
    let mut session = Session::default();
    session.record_write(Partition::of_key(key), lost);
    match client.get(&mut session, key.clone()).await {
        Ok(_) => Ok(lost),
        Err(Error::Lost { range, .. }) if range.first > Index(1) => {
            Ok(EntryId::new(range.epoch, range.first.previous()))
        }
        Err(Error::Lost { .. }) => Ok(EntryId::ZERO),
        Err(error) => Err(error),
    }
}

impl Client {
    /// Returns a page of the rolled-back operations of `partition` that `node` keeps, starting at the entry
    /// `from`.
    pub async fn quarantine(
        &self,
        node: NodeId,
        partition: Partition,
        from: EntryId,
    ) -> Result<QuarantinePage, Error> {
        let request = ClientRequest::Quarantine {
            node,
            partition,
            from,
        };
        match self.send(None, request).await? {
            ClientReply::Quarantine(page) => Ok(page),
            // For now the node is busy, or does not hold the partition.
            ClientReply::Partition(response) if response.refused().is_some() => {
                Err(Error::unanswered(format!("{node}: {}", response.reply), false))
            }
            _ => Err(Client::unexpected_reply()),
        }
    }
}
