//! Makes a backup in the current format from data whose keys were divided among the partitions by an older
//! rule.
//!
//! The keys of each current partition come from all former partitions, so no former log leads to them. Each
//! partition begins a new history instead: one entry, of an epoch after all former ones. The keys keep their
//! versions, which are older than that entry. So a version that a client has kept still means what it meant,
//! and is never given again.

use super::files::{Reader, Writer};
use super::{BackupError, Manifest, Marks};
use katakv_core::{Bytes, EntryId, Epoch, EpochHistory, Index, Partition};
use katakv_storage::disk::directory;
use katakv_storage::merge::merge;
use katakv_storage::store::{FIRST_EPOCH_MIN, ItemKind, row_of_format_3};
use katakv_wire::wire::{ClusterId, Items};
use std::iter;
use std::path::Path;

/// The size at which a page is written.
const PAGE_BYTES: usize = 256 << 10;

/// The key and the row of an item, or the error from reading it.
type Item = Result<(Bytes, Bytes), BackupError>;

/// Writes a backup of `cluster` into `dir`, which must not exist. Each of `partitions` has the items of a
/// former partition, in order, with rows in the current format. `newest` is the latest epoch of any of them.
/// The records of clients are left out: they belong to the former partitions.
///
/// # Errors
/// The first error among the items, or `Io`.
pub fn repartition<'a>(
    cluster: ClusterId,
    newest: Epoch,
    partitions: impl IntoIterator<Item = impl Iterator<Item = Item> + 'a>,
    dir: &Path,
) -> Result<Manifest, BackupError> {
    directory::create(dir).map_err(BackupError::io("create", dir))?;
    let mut history = EpochHistory::default();
    history.append(EntryId::new(newest.next().max(FIRST_EPOCH_MIN), Index(1)));
    let create = |partition| Ok((Writer::create(dir, partition, history.clone())?, Items::default()));
    let mut files = Partition::all()
        .map(create)
        .collect::<Result<Vec<_>, BackupError>>()?;
    // Sort by key and then by row, because every former partition has a clock under the same key.
    let mut sorted: Box<dyn Iterator<Item = _>> = Box::new(iter::empty());
    for items in partitions {
        sorted = Box::new(merge(sorted, items.map(|item| Ok::<_, BackupError>((item?, ())))));
    }
    let mut latest_clock = None;
    for item in sorted {
        let ((key, row), ()) = item?;
        match ItemKind::of(&key) {
            ItemKind::OfKey(own) => {
                let (writer, page) = &mut files[usize::from(Partition::of_key(own).0)];
                page.push(&key, &row);
                if page.memory_bytes() >= PAGE_BYTES {
                    writer.page(&std::mem::take(page))?;
                }
            }
            ItemKind::Clock => latest_clock = Some((key, row)),
            ItemKind::Other => {}
        }
    }
    let mut partitions = Vec::new();
    for (mut writer, mut page) in files {
        latest_clock.iter().for_each(|(key, row)| page.push(key, row));
        writer.page(&page)?;
        partitions.push(writer.finish()?);
    }
    let manifest = Manifest { cluster, partitions };
    manifest.store(dir, &Marks::default())?;
    Ok(manifest)
}

/// As [`repartition`], for a backup of format 1 that has been verified.
pub(super) fn repartition_format_1(
    backup: &Path,
    manifest: &Manifest,
    dir: &Path,
) -> Result<Manifest, BackupError> {
    let items_of = |partition| {
        let (mut file, _) = Reader::open(backup, partition)?;
        let pages = iter::from_fn(move || file.page().transpose());
        Ok(pages.flat_map(|page| match page {
            Ok(items) => items
                .iter()
                .filter_map(|(key, row)| convert_format_1_item(backup, key, row))
                .collect(),
            Err(error) => vec![Err(error)],
        }))
    };
    let partitions = Partition::all()
        .map(items_of)
        .collect::<Result<Vec<_>, BackupError>>()?;
    let newest = manifest.partitions.iter().map(|of| of.last.epoch).max();
    repartition(manifest.cluster, newest.unwrap_or_default(), partitions, dir)
}

fn convert_format_1_item(backup: &Path, key: &[u8], row: &[u8]) -> Option<Item> {
    let row = row_of_format_3(key, row).map_err(|error| BackupError::damaged(backup, error));
    let item = |row: Bytes| (key.into(), row);
    row.map(|row| row.map(item)).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_gets_its_keys_the_latest_clock_and_an_epoch_after_all_former_ones() {
        let item = |key: &[u8], row: &[u8]| (Bytes::from(key), Bytes::from(row));
        let [large, small] = [item(b"\0{a}1", &[0; PAGE_BYTES]), item(b"\0{a}2", &[0; 16])];
        let (client, deadline) = (item(b"\x01c", b""), item(b"\x02{a}1", &[1; 8]));
        let [late, early] = [9, 7].map(|time| item(b"\x03", &[time; 8]));
        for (newest, first) in [(5, 1000), (1000, 1001)] {
            let parent = tempfile::tempdir().unwrap();
            let dir = parent.path().join("backup");
            let former = [[&small, &client, &late], [&large, &deadline, &early]];
            let former = former.map(|items| items.into_iter().cloned().map(Ok));
            let manifest = repartition(ClusterId(1), Epoch(newest), former, &dir).unwrap();
            assert!(manifest.partitions.iter().all(|of| of.last.epoch == Epoch(first)));
            let pages = |key| {
                let (mut file, _) = Reader::open(&dir, Partition::of_key(key)).unwrap();
                let pages = iter::from_fn(|| file.page().unwrap());
                Vec::from_iter(pages.map(|page| Vec::from_iter(page.iter().map(|(key, row)| item(key, row)))))
            };
            assert!(
                pages(b"a")
                    == [
                        vec![large.clone()],
                        [&small, &deadline, &late].map(Clone::clone).into()
                    ]
            );
            assert_eq!(pages(b"b"), [[late.clone()]]);
        }
    }
}
