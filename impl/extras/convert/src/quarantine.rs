//! Carries over the operations that failovers have rolled back. They keep their ids, which are older than the new
//! history. So `katakv quarantine apply` still skips those whose keys were written later.

use katakv_core::{Entry, EntryId, Partition, Payload, Store};
use katakv_node::driver::DriverConfig;
use katakv_storage::store::Stores;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::Path;

/// The file for operations that fit into no quarantine.
const REST: &str = "lost-operations.txt";

/// Lost operations, divided among the partitions of today.
#[derive(Debug, Default)]
pub(crate) struct Divided {
    fitting: BTreeMap<(Partition, EntryId), Payload>,
    /// Transactions whose keys are in several partitions today, and operations whose id another one has there.
    rest: Vec<Entry>,
}

impl Divided {
    /// Each of `lost` changes a key.
    pub(crate) fn new(lost: Vec<Entry>) -> Divided {
        let mut divided = Divided::default();
        for Entry { id, payload } in lost {
            let partition = Partition::of_key(payload.ops()[0].key());
            let mut keys = payload.transaction().into_iter().flat_map(|all| all.keys());
            let is_whole = keys.all(|key| Partition::of_key(key) == partition);
            drop(keys);
            match is_whole && !divided.fitting.contains_key(&(partition, id)) {
                true => drop(divided.fitting.insert((partition, id), payload)),
                false => divided.rest.push(Entry { id, payload }),
            }
        }
        divided
    }

    /// Puts them into the quarantine of the new node in `data`.
    pub(crate) fn store(&self, data: &Path, config: DriverConfig) -> anyhow::Result<()> {
        let (stores, mut partitions) = Stores::open(&data.join("store"), config.identity())?;
        for (&(partition, id), payload) in &self.fitting {
            if config.placement.holds(config.id, partition) {
                let payload = payload.clone();
                partitions[usize::from(partition.0)].quarantine(vec![Entry { id, payload }]);
            }
        }
        Ok(stores.flush()?)
    }

    /// Writes the others into a file in `dir`, if there are any.
    pub(crate) fn write_rest(&self, dir: &Path) -> anyhow::Result<()> {
        if self.rest.is_empty() {
            return Ok(());
        }
        let mut file = File::create(dir.join(REST))?;
        self.rest.iter().try_for_each(|entry| writeln!(file, "{entry}"))?;
        let count = self.rest.len();
        crate::note(format_args!(
            "{count} rolled-back operations fit into no partition of today: {REST} has them"
        ));
        Ok(file.sync_all()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Epoch, Index, Op, Transaction};

    #[test]
    fn an_operation_that_fits_into_no_quarantine_is_written_down() {
        let delete = |key: &str| Op::Delete { key: key.into() };
        let entry = |index, ops| Entry {
            id: EntryId::new(Epoch(1), Index(index)),
            payload: Payload::Transaction(
                Transaction {
                    conditions: Vec::new(),
                    ops,
                }
                .into(),
            ),
        };
        assert_ne!(Partition::of_key(b"a"), Partition::of_key(b"b"));
        let divided = Divided::new(vec![
            entry(1, vec![delete("{a}1"), delete("{a}2")]),
            entry(1, vec![delete("b")]),
            entry(1, vec![delete("{a}3")]),
            entry(2, vec![delete("a"), delete("b")]),
        ]);
        assert_eq!(divided.fitting.len(), 2);
        let dir = tempfile::tempdir().unwrap();
        divided.write_rest(dir.path()).unwrap();
        let written = std::fs::read_to_string(dir.path().join(REST)).unwrap();
        assert_eq!(written, "e1:1 [delete {a}3]\ne1:2 [delete a and delete b]\n");
    }
}
