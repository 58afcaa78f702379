//! The replicas on the disks that `recover` reads, and the choice of a log and a store for each partition.
//!
//! The log and the store need not be on the same disk. A store holds only committed entries, so any log that contains
//! its last applied entry can continue it. Damage to the store of the newest log therefore usually loses nothing.
//!
//! A store with a matching checksum comes before one that is only [partly trusted](Trust).

use katakv_core::{AckLevel, EntryId, Log, NodeId, Partition, Recovery, Salvage, Store, Survivor, salvage};
use katakv_node::driver::data_dir::may_be_set_aside;
use katakv_node::driver::replica_log::ReplicaLog;
use katakv_node::driver::{OpenError, StoppedNode, layout_file, scrub};
use katakv_storage::store::{PartitionStore, StoreError, Stores, Trust};
use katakv_wire::placement::Layout;
use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;

#[derive(Default)]
pub(super) struct Survivors {
    partitions: BTreeMap<Partition, Replicas>,
    layouts: Vec<Layout>,
    /// The error of the first directory that was left out entirely.
    pub(super) unreadable: Option<OpenError>,
    /// Whether a directory was left out entirely. `unreadable` cannot tell, because its error is taken when
    /// it is reported.
    has_left_out: bool,
}

/// What the disks have of one partition.
#[derive(Default)]
struct Replicas {
    logs: Vec<Candidate>,
    /// The copies of the readable stores.
    stores: Vec<(PartitionStore, Arc<Stores>, Trust)>,
}

/// One node's log of a partition.
struct Candidate {
    survivor: Survivor,
    log: Recovery<ReplicaLog>,
    /// The index of the node's own store in [`Replicas::stores`], or the error if that store is damaged.
    store: Result<usize, StoreError>,
}

/// A log, and a store that it can continue.
pub(super) struct ChosenSource {
    pub node: NodeId,
    pub log: Recovery<ReplicaLog>,
    pub store: PartitionStore,
    pub stores: Arc<Stores>,
    pub has_writes_at: Option<AckLevel>,
    pub may_be_older: bool,
    pub trust: Trust,
}

impl Survivors {
    /// Goes on without the directory `data` if `error` shows damage. Returns any other error.
    pub(super) fn leave_out(&mut self, data: &Path, error: OpenError) -> Result<(), OpenError> {
        if !error.needs_rebuild() {
            return Err(error);
        }
        tracing::warn!("leaving out {}: {error}", data.display());
        self.unreadable.get_or_insert(error);
        self.has_left_out = true;
        Ok(())
    }

    /// Adds the replicas of the node in `data`. Copies the intact partitions of its store to `copy`.
    pub(super) fn add(
        &mut self,
        stopped: &mut StoppedNode,
        data: &Path,
        copy: &Path,
    ) -> Result<(), OpenError> {
        // Ignore a damaged layout file: it is no reason to leave the data behind.
        self.layouts
            .extend(layout_file::read(data).ok().flatten().map(|saved| saved.layout));
        let mut copied = Stores::copy_intact(&data.join("store"), copy, stopped.identity())?;
        if let Some(table) = scrub::State::hidden_damage(data, stopped.identity()) {
            tracing::warn!(
                "{} was damaged, and outdated values may have spread from it",
                table.display()
            );
            copied
                .values_mut()
                .flatten()
                .for_each(|trust| *trust = Trust::Unproven);
        }
        let (stores, partitions) = stopped.open_store(copy)?;
        for (partition, store) in Partition::all().zip(&partitions) {
            match &copied[&partition] {
                Err(error) => tracing::warn!("{partition}: {}", error.source().unwrap_or(error)),
                Ok(_) => stopped.check_replica(&stores, partition, store)?,
            }
        }
        let stores = Arc::new(stores);
        let is_short = stopped
            .check_end_of_log()
            .inspect_err(|error| tracing::warn!("{error}"))
            .is_err();
        for (partition, log, store) in stopped.take_replicas(partitions) {
            let (hard, entries) = log.state();
            let mut survivor = Survivor::of(stopped.owner().1, hard, entries);
            // A log that has lost its end counts as an earlier copy that was set aside.
            survivor.is_set_aside = may_be_set_aside(data) || is_short;
            let replicas = self.partitions.entry(partition).or_default();
            let trust = copied.remove(&partition).expect("each partition has a result");
            let place = trust.map(|trust| {
                replicas.stores.push((store, Arc::clone(&stores), trust));
                replicas.stores.len() - 1
            });
            replicas.logs.push(Candidate {
                survivor,
                log,
                store: place,
            });
        }
        Ok(())
    }

    /// Chooses the best log of `partition` that can continue a readable store. `None` if no disk has an entry
    /// of it.
    ///
    /// # Errors
    /// Fails if only a damaged directory has the partition, or may have it.
    pub(super) fn choose(&mut self, partition: Partition) -> Result<Option<ChosenSource>, OpenError> {
        let mut replicas = self.partitions.remove(&partition).unwrap_or_default();
        let heard = |layout: &Layout| (layout.changed_at(partition), layout.members(partition));
        for candidate in &mut replicas.logs {
            candidate.survivor.heard = self.layouts.iter().map(heard).max();
        }
        let mut best = None;
        let mut damage = None;
        let mut chosen: Option<LogAndStore> = None;
        let mut matching = None;
        while let Some(kept) = salvage(&Vec::from_iter(replicas.logs.iter().map(|log| log.survivor))) {
            let Candidate { survivor, log, store } = replicas.logs.remove(kept.place);
            best.get_or_insert((survivor.last, kept.has_writes_at));
            let Some((place, trust)) = replicas.best_store_for(&log, store.as_ref().ok().copied()) else {
                damage = store.err().map(OpenError::from);
                continue;
            };
            if trust < Trust::Unproven {
                matching.get_or_insert((kept.node, survivor.last));
            }
            let pair = LogAndStore {
                kept,
                last: survivor.last,
                log,
                place,
                trust,
            };
            if chosen.as_ref().is_none_or(|chosen| pair.replaces(chosen)) {
                chosen = Some(pair);
            }
        }
        let Some((chosen, (best_last, best_level))) = chosen.zip(best) else {
            return damage.or_else(|| self.unreadable.take()).map_or(Ok(None), Err);
        };
        if let Some((node, last)) = matching.filter(|_| chosen.trust == Trust::Unproven) {
            tracing::warn!(
                "{partition}: the copy of {node} has right checksums, but lacks the writes after {last}. To take it \
                 anyway, leave out the directory of {}",
                chosen.kept.node
            );
        }
        if chosen.last < best_last {
            tracing::warn!(
                "{partition}: the newest log ends at {best_last}, but its store is damaged. Using an older copy, \
                 which ends at {}",
                chosen.last
            );
        }
        let has_writes_at = if chosen.last == best_last {
            best_level
        } else {
            chosen.kept.has_writes_at
        };
        // An unreadable directory has no committed entry that a quorum lacks.
        let is_in_doubt = self.has_left_out && has_writes_at != Some(AckLevel::Quorum);
        let (store, stores, trust) = replicas.stores.swap_remove(chosen.place);
        Ok(Some(ChosenSource {
            node: chosen.kept.node,
            log: chosen.log,
            store,
            stores,
            has_writes_at,
            may_be_older: chosen.last < best_last || is_in_doubt,
            trust,
        }))
    }
}

/// A log, and the best store that it can continue.
struct LogAndStore {
    kept: Salvage,
    last: EntryId,
    log: Recovery<ReplicaLog>,
    /// The index of the store in [`Replicas::stores`].
    place: usize,
    trust: Trust,
}

impl LogAndStore {
    /// Whether to take this pair although the core prefers the log of `other`. A wrong checksum may be harmless, so
    /// it is no reason to give up writes that a quorum has acknowledged.
    fn replaces(&self, other: &LogAndStore) -> bool {
        let has_quorum_writes = self.kept.has_writes_at == Some(AckLevel::Quorum);
        self.trust < other.trust
            && (self.last == other.last || other.trust == Trust::Unproven && has_quorum_writes)
    }
}

impl Replicas {
    /// Returns the index and the trust of the most trusted store that `log` can continue. Among equals, the
    /// log's `own` store wins. Another node's store must not need a snapshot of that log, because the name of
    /// a snapshot is valid only on its own node.
    fn best_store_for(&self, log: &Recovery<ReplicaLog>, own: Option<usize>) -> Option<(usize, Trust)> {
        let compacted = log.state().1.compacted().index;
        let fits =
            |store: &PartitionStore| store.applied().index >= compacted && log.check_store(store).is_ok();
        let others = (0..self.stores.len()).filter(|place| fits(&self.stores[*place].0));
        let places = own.into_iter().chain(others);
        places
            .map(|place| (place, self.stores[place].2))
            .min_by_key(|(_, trust)| *trust)
    }
}
