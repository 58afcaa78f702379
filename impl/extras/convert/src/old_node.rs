//! The directory of an old node: a log of format 1, and a store of format 3 in the engine fjall.
//!
//! Records and entries have the bytes of today. So have the keys in the store:
//! ```text
//!   [partition, 0]                  the last applied entry, and the generation of the data
//!   [partition, 1] generation item  see `katakv_storage::store::row_of_format_3`
//!   [partition, 2] id               the payload of an entry in quarantine
//!   [255]                           the format, and the identity of the node
//! ```

use anyhow::{Context, bail, ensure};
use fjall::{Database, Keyspace, KeyspaceCreateOptions};
use katakv_codec as codec;
use katakv_core::{Bytes, Entry, EntryId, Epoch, Index, MemLog, NodeId, Partition, Record, Recovery};
use katakv_storage::wal::{Identity, Lsn, ReplayError, Wal, WalError};
use katakv_wire::placement::Placement;
use katakv_wire::wire::ClusterId;
use std::any::Any;
use std::fs;
use std::path::{Path, PathBuf};

/// Beside the partition, in the tag of a record that belongs to a checkpoint.
const CHECKPOINT: u8 = 1 << 7;
const STORE_FORMAT: u8 = 3;

pub(crate) struct OldNode {
    pub(crate) cluster: ClusterId,
    pub(crate) id: NodeId,
    /// What its log has of each partition.
    pub(crate) logs: Vec<Recovery<MemLog>>,
    dir: PathBuf,
    identity: Identity,
    store: Option<(Keyspace, Database)>,
    /// Keeps the node from starting.
    _lock: Box<dyn Any>,
}

impl OldNode {
    /// Reads its log.
    pub(crate) fn read(dir: &Path, placement: &Placement) -> anyhow::Result<OldNode> {
        let has = |part| fs::read_dir(dir.join(part)).is_ok_and(|mut files| files.next().is_some());
        ensure!(
            has("wal") && has("store"),
            "it is not the data directory of a node: it lacks `wal` or `store`"
        );
        let mut logs = Vec::new();
        let read = Wal::read_format_1(&dir.join("wal"), |lsn, tag, payload| {
            replay(&mut logs, lsn, tag, payload)
        });
        let (identity, lock) = match read {
            Err(WalError::UnknownVersion { found, .. }) => {
                bail!("its log has format {found}, not 1. It needs no conversion: use `katakv serve`")
            }
            read => read?,
        };
        logs.resize_with(Partition::all().count(), || {
            Recovery::new(MemLog::default(), true)
        });
        logs.iter_mut().try_for_each(end_checkpoint)?;
        let number = u128::from_be_bytes(identity.0);
        ensure!(
            (number >> 32) as u32 == placement.checksum(),
            "the node has another placement. Name the cluster's configuration with --config"
        );
        Ok(OldNode {
            cluster: ClusterId((number >> 64) as u64),
            id: NodeId(number as u8),
            logs,
            dir: dir.to_owned(),
            identity,
            store: None,
            _lock: Box::new(lock),
        })
    }

    /// The engine changes the files that it opens. So it gets a copy of them, in `copy`.
    pub(crate) fn open_copy_of_store(&mut self, copy: &Path) -> anyhow::Result<()> {
        let store = self.dir.join("store");
        copy_directory(&store, copy).with_context(|| format!("cannot copy {}", store.display()))?;
        let cannot = || {
            format!(
                "cannot open {}. Leave this node out, if the others are sound",
                store.display()
            )
        };
        let database = Database::builder(copy).open().with_context(cannot)?;
        let rows = database
            .keyspace("store", KeyspaceCreateOptions::default)
            .with_context(cannot)?;
        let expected = [&[STORE_FORMAT], &self.identity.0[..]].concat();
        ensure!(
            rows.get([u8::MAX])?.is_some_and(|found| *found == *expected),
            "{} has not format {STORE_FORMAT}, or belongs to another node than its log",
            store.display()
        );
        self.store = Some((rows, database));
        Ok(())
    }

    fn rows(&self) -> &Keyspace {
        &self.store.as_ref().expect("the store is opened first").0
    }

    /// The last entry that the store has applied, and the generation of its data.
    pub(crate) fn position(&self, partition: Partition) -> anyhow::Result<(EntryId, u64)> {
        let row = self.rows().get([partition.0, 0])?;
        Ok(row
            .map(|row| codec::decode(&row))
            .transpose()?
            .unwrap_or_default())
    }

    /// The items of a generation, in order.
    pub(crate) fn items(
        &self,
        partition: Partition,
        generation: u64,
    ) -> impl Iterator<Item = anyhow::Result<(Bytes, Bytes)>> {
        self.with_prefix([&[partition.0, 1], &generation.to_be_bytes()[..]].concat())
    }

    /// The entries in the store's quarantine.
    pub(crate) fn quarantined(&self, partition: Partition) -> impl Iterator<Item = anyhow::Result<Entry>> {
        self.with_prefix(vec![partition.0, 2]).map(|row| {
            let (id, payload) = row?;
            let id = u128::from_be_bytes(id[..].try_into()?);
            Ok(Entry {
                id: EntryId::new(Epoch((id >> 64) as u64), Index(id as u64)),
                payload: codec::decode(&payload)?,
            })
        })
    }

    /// The rows whose keys begin with `prefix`, without it.
    fn with_prefix(&self, prefix: Vec<u8>) -> impl Iterator<Item = anyhow::Result<(Bytes, Bytes)>> {
        self.rows().prefix(&prefix).map(move |row| {
            let (key, row) = row.into_inner()?;
            Ok((key[prefix.len()..].into(), row[..].into()))
        })
    }
}

fn replay(logs: &mut Vec<Recovery<MemLog>>, lsn: Lsn, tag: u8, payload: &[u8]) -> Result<(), ReplayError> {
    if logs.is_empty() {
        let begin = if lsn == Lsn(1) {
            Recovery::new
        } else {
            Recovery::after_purge
        };
        logs.extend(Partition::all().map(|_| begin(MemLog::default(), true)));
    }
    let log = logs
        .get_mut(usize::from(tag & !CHECKPOINT))
        .ok_or("there is no such partition")?;
    let (record, is_checkpoint) = (codec::decode::<Record>(payload)?, tag & CHECKPOINT != 0);
    if !is_checkpoint || record.base.is_some() {
        end_checkpoint(log)?;
    }
    match is_checkpoint {
        true => Ok(log.push_checkpoint(record)?),
        false => Ok(log.push(record)?),
    }
}

/// Today a checkpoint ends with a record that repeats the hard state. In format 1, the next record of its partition
/// ends it. If no checkpoint is being read, this changes nothing.
fn end_checkpoint(log: &mut Recovery<MemLog>) -> Result<(), katakv_core::RecoverError> {
    let hard = Some(log.state().0);
    log.push_checkpoint(Record {
        hard,
        ..Record::default()
    })
}

fn copy_directory(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir(to)?;
    for file in fs::read_dir(from)? {
        let file = file?;
        match file.path().is_dir() {
            true => copy_directory(&file.path(), &to.join(file.file_name()))?,
            false => drop(fs::copy(file.path(), to.join(file.file_name()))?),
        }
    }
    Ok(())
}

#[cfg(test)]
impl OldNode {
    /// A node whose log has this one record of p0, and whose store in `dir` has these rows.
    pub(crate) fn example(id: NodeId, dir: &Path, record: Record, rows: &[(Vec<u8>, Vec<u8>)]) -> OldNode {
        let database = Database::builder(dir).open().unwrap();
        let store = database
            .keyspace("store", KeyspaceCreateOptions::default)
            .unwrap();
        for (key, row) in rows {
            store.insert(key, row).unwrap();
        }
        let mut log = Recovery::new(MemLog::default(), true);
        log.push(record).unwrap();
        OldNode {
            cluster: ClusterId(1),
            id,
            logs: vec![log],
            dir: dir.to_owned(),
            identity: Identity([0; 16]),
            store: Some((store, database)),
            _lock: Box::new(()),
        }
    }
}
