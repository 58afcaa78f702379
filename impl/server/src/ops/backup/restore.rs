//! Makes the data directory of a node from a backup.

use super::manifest::{FORMAT, ManifestFile};
use super::{BackupError, Manifest, PartitionManifest, files, repartition};
use katakv_codec as codec;
use katakv_core::{Base, Epoch, HardState, Record, Snapshot, SnapshotData};
use katakv_node::driver::{Driver, DriverConfig, OpenError, bootstrap_file, data_dir};
use katakv_policy::bootstrap::epochs::RESTORE_JUMP;
use katakv_storage::disk::directory;
use katakv_storage::store::Stores;
use katakv_storage::wal::Wal;
use rand::RngExt;
use std::path::Path;

/// Reads a whole backup, and checks it against its checksums.
///
/// # Errors
/// `Io`, or `Damaged` with what is wrong.
pub fn verify(backup: &Path) -> Result<Manifest, BackupError> {
    verify_against(backup, Manifest::load(backup)?)
}

/// As [`verify`], with the `manifest` that the caller has loaded.
pub fn verify_against(backup: &Path, manifest: Manifest) -> Result<Manifest, BackupError> {
    for expected in &manifest.partitions {
        files::read(backup, expected, |_| Ok(()))?;
    }
    Ok(manifest)
}

/// Makes the data directory of a node, reads it back, and compares it with the backup. `data` must be empty
/// or not exist. Restore all nodes of a cluster from the same backup. The cluster may get a new id: then
/// sessions of the old cluster get an error instead of wrong answers.
///
/// The restored nodes bootstrap their cluster as new nodes do. A directory that is restored after that begins
/// as a learner.
///
/// A backup from before 0.1.0 is converted first, which needs as much space again in `data`. The result is
/// the manifest of the converted one.
///
/// # Errors
/// [`BackupError`]. After an error, `data` is as it was. If the process is killed, no node serves from
/// `data`, and the call may be repeated.
pub fn restore(backup: &Path, data: &Path, config: DriverConfig) -> Result<Manifest, BackupError> {
    Manifest::load(backup)?;
    restore_with(backup, data, config, true)
}

/// As [`restore`], but also accepts a partial backup. Without `waits_for_all`, a quorum of the nodes may
/// bootstrap the cluster.
pub fn restore_with(
    backup: &Path,
    data: &Path,
    config: DriverConfig,
    waits_for_all: bool,
) -> Result<Manifest, BackupError> {
    // Check the whole backup before writing anything.
    let ManifestFile { manifest, format, .. } = ManifestFile::load(backup)?;
    let manifest = verify_against(backup, manifest)?;
    if !data_dir::is_unused(data)? {
        return Err(BackupError::NotEmpty { dir: data.to_owned() });
    }
    let is_former = format < FORMAT;
    let fill = |backup: &Path, manifest: Manifest| {
        write(backup, &manifest, data, config)?;
        compare_with_backup(&manifest, data, config)?;
        if waits_for_all {
            Driver::wait_for_all(data)?;
        }
        Ok(manifest)
    };
    let origin = bootstrap_file::new_origin(
        manifest.initial_state_checksum(config.placement.checksum()),
        false,
        false,
    );
    data_dir::make(data, &origin, || {
        if !is_former {
            return fill(backup, manifest);
        }
        let converted = data.join("unfinished-backup");
        let remove = || directory::remove(&converted).map_err(BackupError::io("remove", &converted));
        remove()?;
        let restored = repartition::repartition_format_1(backup, &manifest, &converted)
            .and_then(|_| fill(&converted, verify(&converted)?));
        // Ignore an error: a leftover converted backup only takes space.
        let _ = remove();
        restored
    })
}

/// Does what a follower does when it receives snapshots: stages them in the store, and appends records to the
/// log that tell the store to install them.
fn write(backup: &Path, manifest: &Manifest, dir: &Path, config: DriverConfig) -> Result<(), BackupError> {
    let (stores, _partitions) = Stores::open(&dir.join("store"), config.identity())?;
    let staging = stores.staging();
    let mut records = Vec::new();
    let jump = katakv_platform::rng().random_range(RESTORE_JUMP);
    for expected in held_partitions(manifest, config) {
        let partition = expected.partition;
        let name = staging.begin();
        let epoch_history = files::read(backup, expected, |items| Ok(staging.put(partition, name, items)?))?;
        let hard = HardState {
            epoch: Epoch(expected.last.epoch.0.saturating_add(jump)),
            ..HardState::default()
        };
        let mut record = Record {
            hard: Some(hard),
            ..Record::default()
        };
        if epoch_history.runs() > 0 {
            staging.finish(partition, name)?;
            let state = SnapshotData::Stored(name);
            record.base = Some(Base::Installed(Snapshot { epoch_history, state }));
        }
        records.push((partition.0, codec::encode(&record)));
    }
    let (mut wal, _) = Wal::open(&dir.join("wal"), config.identity(), config.wal, |_, _, _| Ok(()))?;
    for (partition, record) in records {
        wal.append(partition, &record)?;
    }
    wal.seal()?;
    Ok(())
}

/// Opens the node as its first start will, and compares its data with the backup.
fn compare_with_backup(manifest: &Manifest, dir: &Path, config: DriverConfig) -> Result<(), BackupError> {
    let (driver, _wal) = Driver::open(dir, config, &mut Vec::new())?;
    driver.stores().flush().map_err(OpenError::from)?;
    for expected in held_partitions(manifest, config) {
        let partition = expected.partition;
        let snapshot = driver.stores().snapshot(partition);
        let mut found = PartitionManifest::new(partition, snapshot.applied());
        for item in snapshot.items(None) {
            found.add(item?.parts());
        }
        if found != *expected {
            return Err(BackupError::Mismatch { partition });
        }
    }
    Ok(())
}

/// The partitions of the backup that the node holds.
fn held_partitions(manifest: &Manifest, config: DriverConfig) -> impl Iterator<Item = &PartitionManifest> {
    let is_held = move |of: &&PartitionManifest| config.placement.holds(config.id, of.partition);
    manifest.partitions.iter().filter(is_held)
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{EntryId, Limits, NodeId, Partition};
    use katakv_storage::wal::WalConfig;
    use katakv_wire::placement::Placement;
    use katakv_wire::wire::ClusterId;
    use std::assert_matches;

    #[test]
    fn a_node_that_lacks_an_item_of_the_backup_is_not_used() {
        let dir = tempfile::tempdir().unwrap();
        let config = DriverConfig {
            cluster: ClusterId(7),
            id: NodeId(0),
            placement: Placement::THREE_NODES,
            limits: Limits::default(),
            wal: WalConfig::default(),
        };
        let empty = |partition| PartitionManifest::new(partition, EntryId::ZERO);
        let mut manifest = Manifest {
            cluster: config.cluster,
            partitions: Partition::all().map(empty).collect(),
        };
        compare_with_backup(&manifest, dir.path(), config).unwrap();
        manifest.partitions[3].add((b"k", b"v"));
        assert_eq!(
            (manifest.partitions[3].items, manifest.partitions[3].bytes),
            (1, 2)
        );
        let partition = Partition(3);
        let compared = compare_with_backup(&manifest, dir.path(), config);
        assert_matches!(compared, Err(BackupError::Mismatch { partition: found }) if found == partition);
    }
}
