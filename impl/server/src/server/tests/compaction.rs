use super::disk::{config, workers};
use super::{Cluster, NEVER, P, guarded, keys_of};
use crate::server::{ServerConfig, WORKERS_MAX};
use katakv_codec as codec;
use katakv_core::{
    AckLevel, Condition, Entry, EntryId, Epoch, HardState, Index, Payload, Record, Tail, Transaction,
};
use katakv_node::driver::Driver;
use katakv_node::inbox::Inbox;
use katakv_storage::wal::{Lsn, Wal};
use katakv_wire::placement::Placement;
use std::fs;
use std::path::Path;
use std::time::Duration;

const SEGMENT_BYTES: u64 = 9 << 20;
const VALUE_BYTES: usize = 256 << 10;

/// Small segments and frequent checkpoints.
pub(super) fn small(config: &mut ServerConfig) {
    config.wal.segment_bytes = SEGMENT_BYTES;
    config.checkpoint_bytes = 4 << 20;
}

fn large(key: &str) -> String {
    key.repeat(VALUE_BYTES / key.len())
}

/// Writes large values to `count` keys of one partition.
pub(super) async fn write_large(
    cluster: &Cluster,
    skip: usize,
    count: usize,
    level: AckLevel,
) -> Vec<(EntryId, String)> {
    let mut seen = Vec::new();
    for key in keys_of(P).skip(skip).take(count) {
        seen.push((cluster.put(&key, &large(&key), level).await, key));
    }
    seen
}

pub(super) async fn assert_has_all(cluster: &Cluster, index: usize, seen: &[(EntryId, String)]) {
    for (seen, key) in seen {
        cluster.assert_value(index, key, *seen, &large(key)).await;
    }
}

fn segments(data: &Path) -> Vec<String> {
    let entries = fs::read_dir(data.join("wal")).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let names = names.filter(|name| name.ends_with(".seg"));
    // That one is only a header, which keeps older programs out.
    let mut names: Vec<_> = names.filter(|name| name != "wal-00000000.seg").collect();
    names.sort();
    names
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_stays_short_and_a_restart_finds_all_data() {
    let mut cluster = Cluster::start_with(small).await;
    let seen = write_large(&cluster, 0, 300, AckLevel::All).await;
    // 75 MiB were written. Each log has at most the segments of two checkpoints, and a preallocated one.
    for index in 0..3 {
        let segments = segments(&cluster.data_dir.path().join(index.to_string()));
        assert!(segments.len() <= 4, "{segments:?}");
        assert!(segments[0].as_str() > "wal-00000003.seg", "{segments:?}");
    }
    cluster.restart_all().await;
    cluster.leader(P).await;
    for index in 0..3 {
        assert_has_all(&cluster, index, &seen).await;
    }
    cluster.stop_all().await;
}

/// Lets each worker run an iteration.
async fn wake(inbox: &Inbox) {
    inbox.gather(|_| {});
    tokio::time::sleep(Duration::from_millis(1)).await;
}

/// Waits for a checkpoint, and then for as long as further ones could take. Then it stops the workers.
async fn stop_after_checkpoint(inbox: Inbox, first_segment: &Path) {
    while first_segment.exists() {
        wake(&inbox).await;
    }
    for _ in 0..100 {
        wake(&inbox).await;
    }
    inbox.stop();
}

/// Writes `records` to the log of a node, and runs `count` workers until each has made its checkpoint. Returns how many
/// bytes the records had, and the last record of the log after that.
async fn run_until_checkpoint(
    mut config: ServerConfig,
    count: usize,
    records: impl Iterator<Item = (u8, Record)>,
) -> (u64, Lsn) {
    // There is nobody to ask for a vote.
    (config.timing.election_min, config.timing.election_max) = (NEVER, NEVER);
    let (node, wal_dir) = (config.driver(), config.data.join("wal"));
    let (_, mut wal) = Driver::open(&config.data, node, &mut Vec::new()).unwrap();
    for (partition, record) in records {
        wal.append(partition, &codec::encode(&record)).unwrap();
    }
    wal.sync().unwrap();
    let (bytes, first_segment) = (wal.bytes(), wal.segment_path(1));
    drop(wal);

    let (inbox, running) = workers(config, count);
    let stop = stop_after_checkpoint(inbox, &first_segment);
    let (ended, ()) = guarded(async { tokio::join!(running, stop) }).await;
    ended.unwrap();
    let (_, report) = Wal::open(&wal_dir, node.identity(), node.wal, |_, _, _| Ok(())).unwrap();
    (bytes, report.last_lsn)
}

/// The workers share the segments. One that made no checkpoint would keep all of them, and one that never
/// stopped making checkpoints would fill them.
#[tokio::test]
async fn each_worker_makes_one_checkpoint_even_without_partitions() {
    const RECORDS: u64 = 500;
    let data_dir = tempfile::tempdir().unwrap();
    let mut config = config(data_dir.path(), 0);
    config.nodes.placement = Placement::spread(4).unwrap();
    config.wal.segment_bytes = 4096;
    config.checkpoint_bytes = 1;
    let partitions = config.driver().partitions().count();
    assert!(partitions < WORKERS_MAX.get());
    let records = (0..RECORDS).map(|_| (0, Record::default()));
    let (_, last) = run_until_checkpoint(config, WORKERS_MAX.get(), records).await;
    // The checkpoint of an empty log has two records.
    assert_eq!(last, Lsn(RECORDS + 2 * partitions as u64));
}

/// Otherwise a client could fill the memory with transactions that have many conditions.
#[tokio::test]
async fn short_records_whose_entries_take_much_memory_get_one_checkpoint() {
    const RECORDS: u64 = 8000;
    const CHECKPOINT_BYTES: u64 = 3_500_000;
    let data_dir = tempfile::tempdir().unwrap();
    let mut config = config(data_dir.path(), 0);
    config.wal.segment_bytes = 1 << 20;
    config.checkpoint_bytes = CHECKPOINT_BYTES;

    let condition = Condition {
        key: "k".into(),
        version: None,
    };
    let transaction = Transaction {
        conditions: vec![condition; 64],
        ops: Vec::new(),
    };
    let payload = Payload::Transaction(transaction.into());
    let epoch = Epoch(1);
    let hard = HardState {
        epoch,
        ..HardState::default()
    };
    let records = (1..=RECORDS).map(|index| {
        let entry = Entry {
            id: EntryId::new(epoch, Index(index)),
            payload: payload.clone(),
        };
        let tail = Tail {
            after: Index(index - 1),
            entries: vec![entry].into(),
        };
        let record = Record {
            hard: Some(hard),
            tail: Some(tail),
            base: None,
        };
        (P.0, record)
    });
    let (bytes, last) = run_until_checkpoint(config, 1, records).await;
    assert!(bytes < CHECKPOINT_BYTES, "the records are short");
    // Nothing is committed, so the log stays as it is. A checkpoint of it has 25 records.
    assert_eq!(last, Lsn(RECORDS + 25));
}
