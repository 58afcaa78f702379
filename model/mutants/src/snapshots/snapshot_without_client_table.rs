//! A snapshot has the keys, but not the table by which replicas recognise retries.

use crate::mutation::{MemNode, Mutation, snapshots};
use crate::{CaughtBy, Mutant};
use katakv_core::{ClientTable, Effect, Input};

struct SnapshotWithoutClientTable;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "snapshot-without-client-table",
    description: "a snapshot leaves out the table by which replicas recognise a client's retries",
    source: "Ongaro's thesis, §6.3: sessions are part of the state machine, hence of its snapshots",
    scope: "retried-snapshot",
    rules: &SnapshotWithoutClientTable,
    caught_by: CaughtBy::Properties(&["applied as specified"]),
};

impl Mutation for SnapshotWithoutClientTable {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for data in snapshots(effects) {
            data.clients = ClientTable::default();
        }
    }
}
