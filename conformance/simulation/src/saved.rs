//! A small backup, from which simulated nodes are restored. It is on the real disk, as if on a machine of its own.

use katakv_client::client::{ClusterId, any_key_in};
use katakv_core::{Change, EntryId, Epoch, Index, Partition, Store};
use katakv_server::ops::backup;
use katakv_storage::store::Stores;
use katakv_storage::wal::Identity;
use std::path::PathBuf;
use tempfile::TempDir;

/// A small backup in a temporary directory, which is removed when this is dropped.
pub struct Saved {
    dir: TempDir,
    /// The backup's keys, one in each partition.
    pub keys: Vec<String>,
}

impl Saved {
    /// The value of each key.
    pub const VALUE: &str = "saved";

    /// Writes the backup. The caller must not be a simulated process.
    pub fn new() -> anyhow::Result<Saved> {
        let saved = Saved {
            dir: crate::data_dir::temporary_in_memory()?,
            keys: Partition::all()
                .map(|partition| any_key_in(partition).to_string())
                .collect(),
        };
        let (stores, mut partitions) = Stores::open(&saved.dir.path().join("store"), Identity([0; 16]))?;
        for (store, key) in partitions.iter_mut().zip(&saved.keys) {
            let change = Change {
                key: key.as_str().into(),
                value: Some(Saved::VALUE.into()),
                deadline_ms: None,
            };
            store.apply(EntryId::new(Epoch(1), Index(1)), &[change], None, 0);
        }
        let items = Partition::all().map(|partition| {
            let snapshot = stores.snapshot(partition);
            let items = snapshot.items(None).map(|item| {
                let item = item?;
                let (key, row) = item.parts();
                Ok((key.into(), row.into()))
            });
            Vec::from_iter(items).into_iter()
        });
        backup::repartition(ClusterId(u64::MAX), Epoch(1), items, &saved.path())?;
        Ok(saved)
    }

    pub fn path(&self) -> PathBuf {
        self.dir.path().join("backup")
    }
}
