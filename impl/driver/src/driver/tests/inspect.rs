use super::checkpoint::{checkpoint, write_keys};
use super::*;
use crate::driver::{Inspection, inspect};
use katakv_storage::store::SnapshotCheck;
use katakv_storage::wal::WalError;
use std::assert_matches;
use std::fs;

/// Makes the directory of a node that has written and compacted, and has stopped.
fn stopped(data_dir: &Path) {
    let mut single = SingleNode::open(data_dir);
    single.lead();
    write_keys(&mut single, 200);
    checkpoint(&mut single, 300);
    single.write(1000, "after it", AckLevel::Leader);
    single.sync();
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).unwrap();
        }
    }
}

#[test]
fn an_inspection_shows_what_the_disk_holds_and_the_node_starts_afterwards() {
    let data_dir = tempfile::tempdir().unwrap();
    stopped(data_dir.path());
    let inspection = inspect(data_dir.path()).unwrap();
    assert!(inspection.is_valid());
    let Inspection {
        identity, partitions, ..
    } = &inspection;
    assert_eq!(*identity, config().identity());
    let partition = &partitions[usize::from(P.0)];
    assert!(partition.compacted < partition.applied && partition.applied < partition.last);
    for (partition, expected) in [(P.0, 200), (0, 0)] {
        let store = partitions[usize::from(partition)].store.as_ref().unwrap();
        let SnapshotCheck { keys, foreign, .. } = *store;
        assert_eq!((keys, foreign), (expected, 0));
    }
    SingleNode::open(data_dir.path());
}

#[test]
fn a_partition_of_other_nodes_is_not_damaged_after_a_purge() {
    let data_dir = tempfile::tempdir().unwrap();
    let replicas = |partition: u8| match partition == P.0 {
        true => vec![0, 1, 2],
        false => vec![1, 2, 3],
    };
    let replicas: Vec<Vec<u8>> = (0..10).map(replicas).collect();
    let config = DriverConfig {
        placement: Placement::new(4, Some(&replicas)).unwrap(),
        ..config()
    };
    let mut single = SingleNode::try_open(data_dir.path(), config).unwrap();
    single.lead();
    write_keys(&mut single, 200);
    let segment = checkpoint(&mut single, 300);
    single.wal.purge_before(segment).unwrap();
    drop(single);
    let inspection = inspect(data_dir.path()).unwrap();
    assert!(inspection.is_valid());
    let inspected: Vec<Partition> = inspection.partitions.iter().map(|of| of.partition).collect();
    assert_eq!(inspected, [P]);
}

#[test]
fn each_kind_of_damage_is_reported() {
    let data_dir = tempfile::tempdir().unwrap();
    stopped(&data_dir.path().join("intact"));
    let damaged = |name: &str, damage: &dyn Fn(&Path)| {
        let dir = data_dir.path().join(name);
        copy(&data_dir.path().join("intact"), &dir);
        damage(&dir);
        inspect(&dir)
    };
    let fault = |inspection: &Inspection| inspection.partitions[usize::from(P.0)].fault().unwrap();
    let flipped = damaged("flipped", &|dir| {
        let mut bytes = fs::read(segment(dir)).unwrap();
        bytes[100] ^= 1;
        fs::write(segment(dir), bytes).unwrap();
    });
    assert_matches!(flipped, Err(OpenError::Wal(WalError::Damaged { .. })));
    let gone = damaged("gone", &|dir| fs::remove_dir_all(dir.join("store")).unwrap());
    assert_matches!(gone, Err(OpenError::NoSuchDirectory { .. }));
    let empty = damaged("empty", &reset_store).unwrap();
    assert!(!empty.is_valid());
    assert!(
        fault(&empty).contains("the log begins after"),
        "{}",
        fault(&empty)
    );
    // The log of a node that has written less.
    let behind = damaged("behind", &|dir| {
        fs::remove_dir_all(dir.join("wal")).unwrap();
        let other = dir.join("other");
        let mut single = SingleNode::open(&other);
        single.lead();
        write_keys(&mut single, 10);
        drop(single);
        copy(&other.join("wal"), &dir.join("wal"));
    });
    let behind = fault(&behind.unwrap());
    assert!(behind.contains("which the log"), "{behind}");
}
