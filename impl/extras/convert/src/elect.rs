//! Does for one old partition what its next election would: the replica with the most complete log wins, and all of
//! that log is committed. A majority has every write that was acknowledged at `quorum`, and so has that log.

use crate::old_node::OldNode;
use anyhow::{Context, bail, ensure};
use katakv_core::{
    Bytes, Entry, EntryId, Epoch, Log, NodeId, Partition, REPLICAS, Snapshot, SnapshotData, Store, Survivor,
    salvage,
};
use katakv_server::ops::backup::BackupError;
use katakv_storage::store::{PartitionStore, StoreSnapshot, Stores, row_of_format_3};
use katakv_wire::placement::Placement;
use katakv_wire::wire::Items;
use std::collections::BTreeMap;
use std::{iter, mem};

/// How much is moved at a time.
const PAGE_BYTES: usize = 1 << 20;

pub(crate) struct Elected {
    pub(crate) node: NodeId,
    /// The last entry of its log.
    pub(crate) last: EntryId,
    /// The latest epoch that any replica has seen.
    pub(crate) epoch: Epoch,
    /// The operations that some replica has, in its log or in quarantine, and the winner's log has not.
    pub(crate) lost: Vec<Entry>,
}

/// Gives `store`, which is empty, the data of the partition after the whole log of the winner.
pub(crate) fn replay(
    partition: Partition,
    nodes: &mut [OldNode],
    placement: &Placement,
    (stores, mut store): (&Stores, PartitionStore),
) -> anyhow::Result<Elected> {
    let place = usize::from(partition.0);
    let mut replicas: Vec<_> = nodes
        .iter_mut()
        .filter(|node| placement.holds(node.id, partition))
        .collect();
    let (mut survivors, mut epoch, mut entries) = (Vec::new(), Epoch::ZERO, BTreeMap::new());
    for node in &replicas {
        let recovery = &node.logs[place];
        let damaged = || {
            format!(
                "{partition} of {} is damaged. Leave this node out, if the others are sound",
                node.id
            )
        };
        recovery
            .agrees_with(node.position(partition)?.0)
            .with_context(damaged)?;
        let (hard, log) = recovery.state();
        survivors.push(Survivor::of(node.id, hard, log));
        epoch = epoch.max(hard.epoch);
        entries.extend(recovery.quarantined().clone());
        for entry in node
            .quarantined(partition)
            .chain(log.all().iter().cloned().map(Ok))
        {
            let Entry { id, payload } = entry.with_context(damaged)?;
            entries.insert(id, payload);
        }
    }
    let voters = survivors.iter().filter(|survivor| survivor.is_voter).count();
    ensure!(
        voters > REPLICAS / 2,
        "these directories have {voters} of the {REPLICAS} voters of {partition}. Acknowledged writes may be missing \
         with fewer than two: name the directories of all nodes"
    );
    // If none has an entry, any of them will do.
    let kept = salvage(&survivors).map_or(replicas[0].id, |kept| kept.node);
    let winner = replicas.iter_mut().find(|node| node.id == kept);
    let winner = winner.expect("it is one of them");
    let recovery = mem::take(&mut winner.logs[place]);
    let (_, log) = recovery.state();
    let last = log.last();
    let entries = entries.into_iter().map(|(id, payload)| Entry { id, payload });
    let is_lost = |entry: &Entry| log.epoch_at(entry.id.index) != Some(entry.id.epoch);
    let lost = entries
        .filter(|entry| is_lost(entry) && !entry.payload.ops().is_empty())
        .collect();

    let (applied, generation) = match (winner.position(partition)?, recovery.staged()) {
        (position @ (applied, _), _) if applied.index >= log.compacted().index => position,
        // It has received a snapshot, and has stopped before its store switched to it.
        (
            _,
            Some(Snapshot {
                state: SnapshotData::Stored(generation),
                ..
            }),
        ) => (log.compacted(), *generation),
        _ => bail!(
            "{partition} of {} names a snapshot that its store does not have",
            winner.id
        ),
    };
    if applied != EntryId::ZERO {
        let name = stage(stores, partition, winner.items(partition, generation))?;
        store.install(applied, &SnapshotData::Stored(name));
    }

    recovery.apply_all(store)?;
    stores.flush()?;
    Ok(Elected {
        node: winner.id,
        last,
        epoch,
        lost,
    })
}

/// Puts items of format 3 into a new generation, and returns its name.
fn stage(
    stores: &Stores,
    partition: Partition,
    items: impl Iterator<Item = anyhow::Result<(Bytes, Bytes)>>,
) -> anyhow::Result<u64> {
    let (name, mut page) = (stores.staging().begin(), Items::default());
    for item in items {
        let (key, row) = item?;
        if let Some(row) = row_of_format_3(&key, &row)? {
            page.push(&key, &row);
        }
        if page.memory_bytes() >= PAGE_BYTES {
            stores.staging().put(partition, name, &mem::take(&mut page))?;
        }
    }
    stores.staging().put(partition, name, &page)?;
    stores.staging().finish(partition, name)?;
    Ok(name)
}

/// All items of a snapshot, in order.
pub(crate) fn items(snapshot: StoreSnapshot) -> impl Iterator<Item = Result<(Bytes, Bytes), BackupError>> {
    // `None` after the last page.
    let mut after: Option<Option<Bytes>> = Some(None);
    let pages = iter::from_fn(move || {
        let page = match snapshot.page(after.take()?.as_ref(), PAGE_BYTES) {
            Ok(page) => page,
            Err(error) => return Some(vec![Err(error.into())]),
        };
        after = (!page.is_last).then(|| page.items.last_key().map(Bytes::from));
        Some(
            page.items
                .iter()
                .map(|(key, row)| Ok((key.into(), row.into())))
                .collect(),
        )
    });
    pages.flatten()
}

#[cfg(test)]
mod tests;
