//! The client table: the results of idempotent writes, so that a write that is sent again is applied once.
//!
//! A client that gets no answer cannot know whether its write was applied. So it gives each write an id (its
//! client id and a sequence number), and sends the same write again until it is answered. The result of each
//! write is replicated with the data that it changed, so every later leader knows it.
//!
//! ```text
//!   write id         the log                        the record of c, once that is applied
//!   c 1, done 0 -->  e1:5  put k                    1: e1:5 done
//!   c 2, done 0 -->  e1:6  if k is absent: put k    1: e1:5 done, 2: e1:6 conflict
//!   c 3, done 2 -->  e1:7  put j                    3: e1:7 done
//! ```
//! Sessions are from the thesis (§6.3). As in RIFL (Lee et al. 2015), a client may use its numbers in any
//! order, and says which results may be dropped. `deduplication.rs` decides whether a write is new.
//!
//! Nothing here has to be rolled back: only committed entries are applied. A truncated entry leaves no trace
//! of its write.

use crate::{EntryId, Index, Outcome, Transaction};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The maximum number of unfinished writes of one client: those beyond [`WriteId::done`]. This bounds the
/// client table.
pub const WRITES_IN_FLIGHT_MAX: u64 = 128;

/// Identifies one write of one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WriteId {
    /// The client: the entry that registered it. Entry ids are unique, so client ids are, too.
    pub client: EntryId,
    /// The write's sequence number, from 1. A write that is sent again keeps its number.
    pub seq: u64,
    /// The client has the answers to all writes up to this number, or has given them up. It will not ask
    /// about them again.
    pub done: u64,
}

impl WriteId {
    /// Whether the client has few enough writes in flight.
    pub fn is_within_bounds(&self) -> bool {
        self.seq.saturating_sub(self.done) <= WRITES_IN_FLIGHT_MAX
    }
}

/// A client's changes with their write id. They are applied together, and only once.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IdempotentWrite {
    /// The id of the write.
    #[serde(alias = "origin")]
    pub write_id: WriteId,
    /// The changes. A single unconditional change is a transaction without conditions.
    pub transaction: Transaction,
}

/// The result of an idempotent write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WriteResult {
    /// The write's entry.
    pub at: EntryId,
    /// What the entry did.
    pub outcome: Outcome,
}

/// The client table's record of one client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientRecord {
    /// The index of the client's last entry.
    pub active: Index,
    /// The client is done with its writes up to this number.
    pub done: u64,
    /// The results of the client's writes after `done`, by sequence number.
    pub executed: BTreeMap<u64, WriteResult>,
}

/// The registered clients, by id.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientTable(#[serde(with = "crate::vocabulary::pairs")] BTreeMap<EntryId, ClientRecord>);

/// What an applied entry changes in the client table. The protocol decides it, the store executes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientUpdate {
    /// The entry registers its client.
    Registered {
        /// The client that is forgotten to make room.
        forgets: Option<EntryId>,
    },
    /// The entry is a client's write.
    Executed {
        /// The id of the write.
        write_id: WriteId,
        /// What the write did.
        outcome: Outcome,
    },
}

impl ClientTable {
    /// A table of these clients, for a store that keeps them in another form.
    pub fn new(clients: BTreeMap<EntryId, ClientRecord>) -> ClientTable {
        ClientTable(clients)
    }

    /// The record of `client`.
    pub fn get(&self, client: EntryId) -> Option<&ClientRecord> {
        self.0.get(&client)
    }

    /// Each client's id and record, in the order of registration.
    pub fn iter(&self) -> impl Iterator<Item = (&EntryId, &ClientRecord)> {
        self.0.iter()
    }

    /// How many clients are registered.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Executes the update of the entry `id`.
    pub fn apply(&mut self, id: EntryId, update: &ClientUpdate) {
        match update {
            ClientUpdate::Registered { forgets } => {
                if let Some(forgotten) = forgets {
                    self.0.remove(forgotten);
                }
                let client = ClientRecord {
                    active: id.index,
                    done: 0,
                    executed: BTreeMap::new(),
                };
                self.0.insert(id, client);
            }
            ClientUpdate::Executed { write_id, outcome } => {
                // No correct leader appends a write of a client that is unknown when it is applied.
                if let Some(client) = self.0.get_mut(&write_id.client) {
                    client.add_result(id, write_id, *outcome);
                }
            }
        }
    }
}

impl ClientRecord {
    /// Records that the entry `id` has executed the client's write `write_id`. Drops the results that the
    /// client is done with.
    fn add_result(&mut self, id: EntryId, write_id: &WriteId, outcome: Outcome) {
        self.active = id.index;
        self.done = self.done.max(write_id.done);
        let done = self.done;
        while let Some(first) = self.executed.first_entry().filter(|first| *first.key() <= done) {
            first.remove();
        }
        if write_id.seq > done {
            self.executed
                .insert(write_id.seq, WriteResult { at: id, outcome });
        }
    }
}

impl ClientUpdate {
    /// The clients whose records the entry `id` changes.
    pub fn clients(&self, id: EntryId) -> impl Iterator<Item = EntryId> {
        let (one, other) = match self {
            ClientUpdate::Registered { forgets } => (id, *forgets),
            ClientUpdate::Executed { write_id, .. } => (write_id.client, None),
        };
        [Some(one), other].into_iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Epoch;

    #[test]
    fn results_come_in_any_order_and_stay_until_the_client_is_done_with_them() {
        let id = |index| EntryId::new(Epoch(1), Index(index));
        let mut clients = ClientTable::default();
        clients.apply(id(1), &ClientUpdate::Registered { forgets: None });
        for (index, seq, done, results) in [
            (2, 3, 0, &[3][..]),
            (3, 1, 0, &[1, 3]),
            (4, 4, 1, &[3, 4]),
            // This write comes after its client is done with it.
            (5, 1, 0, &[3, 4]),
        ] {
            let write_id = WriteId {
                client: id(1),
                seq,
                done,
            };
            let outcome = Outcome::Done;
            clients.apply(id(index), &ClientUpdate::Executed { write_id, outcome });
            let client = clients.get(id(1)).expect("it is registered");
            assert!(client.executed.keys().eq(results), "after {index}");
        }
    }
}
