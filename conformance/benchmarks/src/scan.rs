//! How long a scan takes. The partition worker waits while the view is taken; another thread then reads the
//! page.
//!
//! Measures the largest page that a client can request, after 0 to 1,000,000 keys that were deleted just
//! before. The storage engine passes over these one by one until it has compacted its files.

use criterion::{BenchmarkId, Criterion, criterion_group, criterion_main};
use katakv_core::limits::{SCAN_BYTES_MAX, SCAN_KEYS_MAX};
use katakv_core::{Change, EntryId, Epoch, Partition, Scan, Store};
use katakv_storage::store::{PartitionStore, ScanView, Stores};
use katakv_storage::wal::Identity;
use std::hint::black_box;

const VALUE: [u8; 200] = [b'v'; 200];
const KEYS: u64 = 20_000;

/// Applies a change to each of the first `count` keys.
fn apply(store: &mut PartitionStore, count: u64, change: impl Fn(u64) -> Change) {
    let all: Vec<Change> = (0..count).map(change).collect();
    for changes in all.chunks(256) {
        let id = EntryId::new(Epoch(1), store.applied().index.next());
        store.apply(id, changes, None, 0);
    }
}

fn key(number: u64) -> String {
    format!("key-{number:010}")
}

fn put(number: u64) -> Change {
    Change {
        key: key(number).as_str().into(),
        value: Some(VALUE.to_vec().into()),
        deadline_ms: None,
    }
}

fn delete(number: u64) -> Change {
    Change::remove(key(number).as_str().into())
}

fn scans(criterion: &mut Criterion) {
    let scan = Scan {
        prefix: "key-".into(),
        after: None,
        keys_max: SCAN_KEYS_MAX,
        bytes_max: SCAN_BYTES_MAX,
    };
    let mut group = criterion.benchmark_group("scan");
    group.sample_size(10);
    for deleted in [0, 10_000, 100_000, 1_000_000] {
        let data_dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("there is room");
        let (stores, mut partitions) =
            Stores::open(&data_dir.path().join("store"), Identity(*b"benchmark/node-0")).expect("it begins");
        let store = &mut partitions[0];
        apply(store, deleted + KEYS, put);
        apply(store, deleted, delete);
        stores.flush().expect("the engine takes it");
        let view = || -> ScanView {
            store.scan(black_box(&scan));
            stores
                .take_view(Partition(0))
                .expect("the store has just taken it")
        };
        group.bench_function(BenchmarkId::new("view_behind_deleted_keys", deleted), |bencher| {
            bencher.iter(|| black_box(view()));
        });
        group.bench_function(BenchmarkId::new("page_behind_deleted_keys", deleted), |bencher| {
            let view = view();
            bencher.iter(|| black_box(view.read().expect("the engine reads")));
        });
    }
    group.finish();
}

criterion_group!(benches, scans);
criterion_main!(benches);
