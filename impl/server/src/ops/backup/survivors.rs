//! The replicas on the disks that `recover` reads, and the choice of a log and a store for each partition.
//!
//! The log and the store need not be on the same disk. A store holds only committed entries, so any log that contains
//! its last applied entry can continue it. Damage to the store of the newest log therefore usually loses nothing.

use katakv_common::placement::Layout;
use katakv_core::{AckLevel, Log, NodeId, Partition, Recovery, Store, Survivor, salvage};
use katakv_node::driver::data_dir::may_be_set_aside;
use katakv_node::driver::replica_log::ReplicaLog;
use katakv_node::driver::{OpenError, StoppedNode, layout_file};
use katakv_storage::store::{PartitionStore, StoreError, Stores};
use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;

#[derive(Default)]
pub(super) struct Survivors {
    partitions: BTreeMap<Partition, Replicas>,
    layouts: Vec<Layout>,
    /// The error of the first directory that was left out whole.
    pub(super) unreadable: Option<OpenError>,
}

/// What the disks have of one partition.
#[derive(Default)]
struct Replicas {
    logs: Vec<Candidate>,
    /// The copies of the intact stores.
    stores: Vec<(PartitionStore, Arc<Stores>)>,
}

/// One node's log of a partition.
struct Candidate {
    survivor: Survivor,
    log: Recovery<ReplicaLog>,
    /// The place of the node's own store in [`Replicas::stores`], or its damage.
    store: Result<usize, StoreError>,
}

/// A log, and a store that it can continue.
pub(super) struct Choice {
    pub node: NodeId,
    pub log: Recovery<ReplicaLog>,
    pub store: PartitionStore,
    pub stores: Arc<Stores>,
    pub has_writes_at: Option<AckLevel>,
    pub may_be_older: bool,
}

impl Survivors {
    /// Goes on without the directory `data` if `error` shows damage. Returns any other error.
    pub(super) fn leave_out(&mut self, data: &Path, error: OpenError) -> Result<(), OpenError> {
        if !error.needs_rebuild() {
            return Err(error);
        }
        tracing::warn!("leaving out {}: {error}", data.display());
        self.unreadable.get_or_insert(error);
        Ok(())
    }

    /// Adds the replicas of the node in `data`. Copies the intact partitions of its store to `copy`.
    pub(super) fn add(
        &mut self,
        stopped: &mut StoppedNode,
        data: &Path,
        copy: &Path,
    ) -> Result<(), OpenError> {
        // A damaged file is no reason to leave the data behind.
        self.layouts
            .extend(layout_file::read(data).ok().flatten().map(|saved| saved.layout));
        let mut damaged = Stores::copy_intact(&data.join("store"), copy, stopped.identity())?;
        let (stores, partitions) = stopped.open_store(copy)?;
        for (partition, store) in Partition::all().zip(&partitions) {
            match damaged.get(&partition) {
                // The whole error would advise a rebuild.
                Some(error) => tracing::warn!("{partition}: {}", error.source().unwrap_or(error)),
                None => stopped.check_replica(&stores, partition, store)?,
            }
        }
        let stores = Arc::new(stores);
        for (partition, log, store) in stopped.take_replicas(partitions) {
            let (hard, entries) = log.state();
            let mut survivor = Survivor::of(stopped.owner().1, hard, entries);
            survivor.is_set_aside = may_be_set_aside(data);
            let replicas = self.partitions.entry(partition).or_default();
            let place = damaged.remove(&partition).map_or(Ok(replicas.stores.len()), Err);
            if place.is_ok() {
                replicas.stores.push((store, Arc::clone(&stores)));
            }
            replicas.logs.push(Candidate {
                survivor,
                log,
                store: place,
            });
        }
        Ok(())
    }

    /// Chooses the best log of `partition` that can continue an intact store. `None` if no disk has an entry of it.
    ///
    /// # Errors
    /// Only a damaged directory has the partition, or may have it.
    pub(super) fn choose(&mut self, partition: Partition) -> Result<Option<Choice>, OpenError> {
        let mut replicas = self.partitions.remove(&partition).unwrap_or_default();
        let heard = |layout: &Layout| (layout.changed_at(partition), layout.members(partition));
        for candidate in &mut replicas.logs {
            candidate.survivor.heard = self.layouts.iter().map(heard).max();
        }
        let (mut best, mut damage) = (None, None);
        while let Some(kept) = salvage(&Vec::from_iter(replicas.logs.iter().map(|log| log.survivor))) {
            let Candidate { survivor, log, store } = replicas.logs.remove(kept.place);
            let (best_last, best_level) = *best.get_or_insert((survivor.last, kept.has_writes_at));
            let (store, stores) = match store.or_else(|error| replicas.store_for(&log).ok_or(error)) {
                Ok(place) => replicas.stores.swap_remove(place),
                Err(error) => {
                    damage = Some(error.into());
                    continue;
                }
            };
            if survivor.last < best_last {
                tracing::warn!(
                    "{partition}: the newest log ends at {best_last}, but its store is damaged. Using an older copy, \
                     which ends at {}",
                    survivor.last
                );
            }
            let has_writes_at = if survivor.last == best_last {
                best_level
            } else {
                kept.has_writes_at
            };
            // An unreadable directory has no committed entry that a quorum lacks.
            let is_in_doubt = self.unreadable.is_some() && has_writes_at != Some(AckLevel::Quorum);
            return Ok(Some(Choice {
                node: kept.node,
                log,
                store,
                stores,
                has_writes_at,
                may_be_older: survivor.last < best_last || is_in_doubt,
            }));
        }
        damage.or_else(|| self.unreadable.take()).map_or(Ok(None), Err)
    }
}

impl Replicas {
    /// The place of another node's store that `log` can continue. The store must not need a snapshot of that log,
    /// because the name of a snapshot is valid only on its own node.
    fn store_for(&self, log: &Recovery<ReplicaLog>) -> Option<usize> {
        let compacted = log.state().1.compacted().index;
        let fits =
            |store: &PartitionStore| store.applied().index >= compacted && log.check_store(store).is_ok();
        self.stores.iter().position(|(store, _)| fits(store))
    }
}
