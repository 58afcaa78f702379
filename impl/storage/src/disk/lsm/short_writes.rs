//! Tells an intact table with a wrong checksum from a table of another store.
//!
//! `lsm-tree` 3.1.10 hashes a buffer before it writes it. If the kernel takes only a part, as on a briefly full disk,
//! the rest is hashed a second time. The file is intact then, but the manifest has a wrong checksum for it. A foreign
//! table looks the same: valid blocks under a wrong checksum. So such a table is accepted only with evidence:
//!
//! 1. A [`Correction`] names both checksums. The store saves one when it writes such a table, and so does the scrub.
//! 2. The file's change time, which no copy can preserve, is the time at which the table was written. The same holds
//!    for a table with a right checksum, which shows that the folder is this store's own.
//! 3. Repeating the library's bug for some choice of short writes gives the manifest's checksum.
//!
//! The last two are for the tables of releases up to 0.6.0, and for a crash before the correction was saved.

use super::error::ensure;
use super::manifest::Manifest;
use super::table_file::{TableFile, checksum_of};
use super::unlisted;
use crate::disk::directory;
use lsm_tree::{AbstractTree, AnyTree, Cache, Table};
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use xxhash_rust::xxh3::{Xxh3Default, xxh3_128};

/// Smaller writes go to the library's buffer, which takes them whole.
const UNBUFFERED_BYTES_MIN: usize = u16::MAX as usize;
/// A short write ends at a page boundary of the file.
const PAGE_BYTES: usize = 4096;
/// How long the library may take from recording the time in a table to its last write.
const FINISHED_WITHIN: Duration = Duration::from_millis(50);
/// How many bytes the search for several short writes in one table may hash. The search for one is always complete.
const SEARCH_BYTES_MAX: u64 = 4 << 30;

/// An empty file in the store's directory, whose name has a table's listed checksum and its actual one. It needs no
/// space on a full disk, and older releases ignore it.
#[derive(Debug)]
pub struct Correction(PathBuf);

impl Correction {
    fn name(listed: u128, actual: u128) -> String {
        format!("checksum-{listed:032x}-is-{actual:032x}")
    }

    /// The listed checksum in a file name, if that is exactly the name of a correction.
    fn listed_in(name: &str) -> Option<u128> {
        let (listed, actual) = name.strip_prefix("checksum-")?.split_once("-is-")?;
        let [listed, actual] = [listed, actual].map(|digits| u128::from_str_radix(digits, 16).ok());
        (name == Correction::name(listed?, actual?)).then_some(listed?)
    }

    /// Creates the file, unless it exists. The caller must hold the lock of the data directory.
    pub fn save(&self) -> io::Result<()> {
        if fs::exists(&self.0)? {
            return Ok(());
        }
        File::create(&self.0)?;
        directory::sync_name(&self.0)
    }
}

/// The corrections in `dir` whose tables are no longer in the `tree`.
pub(super) fn obsolete(dir: &Path, tree: &AnyTree) -> io::Result<Vec<PathBuf>> {
    let version = tree.current_version();
    let in_use = Vec::from_iter(version.iter_tables().map(|table| table.checksum().into_u128()));
    let mut names = unlisted::names(dir)?;
    names.retain(|name| Correction::listed_in(name).is_some_and(|listed| !in_use.contains(&listed)));
    Ok(names.iter().map(|name| dir.join(name)).collect())
}

/// Saves a correction if the `table`, which this process has just written into the tree in `dir`, needs one. The table
/// is still in the page cache.
pub(super) fn correct_new(dir: &Path, table: &Table) -> io::Result<()> {
    let actual = checksum_of_file(&table.path)?;
    let listed = table.checksum().into_u128();
    if actual == listed {
        return Ok(());
    }
    Correction(dir.join(Correction::name(listed, actual))).save()
}

/// Succeeds if short writes explain why the checksum of `table` is `actual`, and not the listed one.
pub(super) fn explain(table: &TableFile, actual: u128) -> io::Result<Correction> {
    let content = fs::read(table.path())?;
    // The page cache may hold a good copy of what is damaged on the disk.
    ensure(xxh3_128(&content) == actual)?;
    let mut writes = table.check_blocks(&content)?;
    writes.retain(|write| write.len() >= UNBUFFERED_BYTES_MIN);
    ensure(!writes.is_empty())?;

    let correction = table
        .manifest
        .with_file_name(Correction::name(table.checksum, actual));
    let is_in_place = || io::Result::Ok(is_original_file(table)? && has_own_folder(table));
    ensure(fs::exists(&correction)? || is_in_place()? || reproduces(table, &content, &writes))?;
    Ok(Correction(correction))
}

/// Whether nobody has copied, renamed or changed the file since the table was written.
fn is_original_file(table: &TableFile) -> io::Result<bool> {
    let opened = table.open(&Arc::new(Cache::with_capacity_bytes(0)), None)?;
    let file = fs::symlink_metadata(table.path())?;
    let changed = Duration::new(file.ctime().unsigned_abs(), file.ctime_nsec() as u32);
    let delay_ns = changed.as_nanos().abs_diff(*opened.metadata.created_at);
    let precedes_manifest = match fs::metadata(&table.manifest) {
        // A running node has just replaced the manifest by a newer one.
        Err(error) if error.kind() == io::ErrorKind::NotFound => true,
        // File times are coarse, so the newest table may have the same one as its manifest.
        manifest => Some(changed) <= manifest?.modified()?.duration_since(UNIX_EPOCH).ok(),
    };
    Ok(file.is_file() && precedes_manifest && delay_ns <= FINISHED_WITHIN.as_nanos())
}

/// Whether another table was written into the same folder, and has the checksum that the manifest lists.
fn has_own_folder(table: &TableFile) -> bool {
    let vouches = |other: TableFile| {
        Ok::<_, io::Error>(is_original_file(&other)? && checksum_of_file(&other.path())? == other.checksum)
    };
    let manifest = table.manifest.parent().and_then(|dir| Manifest::read(dir).ok());
    manifest.is_some_and(|manifest| manifest.tables().any(|other| vouches(other).unwrap_or(false)))
}

fn checksum_of_file(path: &Path) -> io::Result<u128> {
    checksum_of(BufReader::with_capacity(64 << 10, File::open(path)?))
}

/// Whether the library would have computed the listed checksum, had up to three of the `writes` been short.
fn reproduces(table: &TableFile, content: &[u8], writes: &[Range<usize>]) -> bool {
    tracing::warn!(
        "{} has valid blocks but a wrong checksum. Checking whether a full disk has caused that may take a minute",
        table.path().display()
    );
    let tails = |write: &Range<usize>| {
        let (first_cut, end) = ((write.start + 1).next_multiple_of(PAGE_BYTES), write.end);
        (first_cut..end).step_by(PAGE_BYTES).map(move |cut| cut..end)
    };
    let tails = Vec::from_iter(writes.iter().flat_map(tails));
    (1..=3).any(|count| {
        let mut search = Search {
            content,
            listed: table.checksum,
            bytes_left: if count == 1 { u64::MAX } else { SEARCH_BYTES_MAX },
        };
        search.finds(Xxh3Default::new(), 0, &tails, count)
    })
}

struct Search<'a> {
    content: &'a [u8],
    listed: u128,
    bytes_left: u64,
}

impl Search<'_> {
    /// Whether hashing `count` of the `tails` twice gives the listed checksum. `hasher` has the content up to `at`.
    fn finds(&mut self, mut hasher: Xxh3Default, mut at: usize, tails: &[Range<usize>], count: u8) -> bool {
        if count == 0 {
            self.hash(&mut hasher, at..self.content.len());
            return hasher.digest128() == self.listed;
        }
        for (place, tail) in tails.iter().enumerate() {
            if self.bytes_left == 0 {
                break;
            }
            self.hash(&mut hasher, at..tail.end);
            at = tail.end;
            let mut repeated = hasher.clone();
            self.hash(&mut repeated, tail.clone());
            if self.finds(repeated, at, &tails[place + 1..], count - 1) {
                return true;
            }
        }
        false
    }

    fn hash(&mut self, hasher: &mut Xxh3Default, range: Range<usize>) {
        self.bytes_left = self.bytes_left.saturating_sub(range.len() as u64);
        hasher.update(&self.content[range]);
    }
}

#[cfg(test)]
mod tests {
    use super::super::files;
    use super::super::{LsmTree, NO_READERS};
    use super::*;
    use crate::disk::tree::Tree;
    use lsm_tree::checksum::ChecksummedWriter;
    use lsm_tree::{InternalValue, ValueType};
    use std::io::Write;
    use tempfile::TempDir;

    /// A disk that is briefly full whenever the file reaches one of the `cuts`.
    struct ShortWrites<'a> {
        at: usize,
        cuts: &'a [usize],
    }

    impl Write for ShortWrites<'_> {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let next_cut = self.cuts.iter().find(|cut| **cut > self.at);
            let count = bytes.len().min(next_cut.map_or(usize::MAX, |cut| cut - self.at));
            self.at += count;
            Ok(count)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// A tree with one table of two large rows, listed under the checksum that the library computes for these `cuts`.
    fn tree_with(byte: u8, cuts: &[usize]) -> (TempDir, TableFile) {
        let dir = tempfile::tempdir().unwrap();
        let tree = LsmTree::open(dir.path()).unwrap();
        let row = |key| {
            Ok(InternalValue::from_components(
                [key],
                vec![byte; 70_000],
                0,
                ValueType::Value,
            ))
        };
        tree.tree.flush_to_tables((0..2).map(row)).unwrap();
        let mut table = TableFile {
            manifest: dir.path().join("v0"),
            id: 0,
            checksum: 0,
        };
        let content = fs::read(table.path()).unwrap();
        let mut writer = ChecksummedWriter::new(ShortWrites { at: 0, cuts });
        let ends = table
            .check_blocks(&content)
            .unwrap()
            .into_iter()
            .map(|write| write.end);
        for end in ends.chain([content.len()]) {
            let at = writer.inner_mut().at;
            writer.write_all(&content[at..end]).unwrap();
        }
        table.checksum = writer.checksum().into_u128();
        let tables = [table
            .open(&Arc::new(Cache::with_capacity_bytes(0)), None)
            .unwrap()];
        tree.change(|| tree.tree.register_tables(&tables, None, None, &[], NO_READERS))
            .unwrap();
        let table = Manifest::read(dir.path()).unwrap().tables().next().unwrap();
        // As after `chown -R` or a copy, the table is newer than its manifest.
        File::open(&table.manifest)
            .unwrap()
            .set_modified(UNIX_EPOCH)
            .unwrap();
        (dir, table)
    }

    #[test]
    fn a_new_table_opens_after_any_short_writes_and_an_old_one_after_a_few() {
        for (cuts, can_be_reproduced) in [
            (&[PAGE_BYTES][..], true),
            (&[2 * PAGE_BYTES, 5 * PAGE_BYTES, 34 * PAGE_BYTES], true),
            (&[1001, 2002, 3003, 4004], false),
        ] {
            let (dir, table) = tree_with(1, cuts);
            LsmTree::open(dir.path()).unwrap();
            let Correction(saved) = files::verify(&table).unwrap().unwrap();
            fs::remove_file(saved).unwrap();
            assert_eq!(LsmTree::open(dir.path()).is_ok(), can_be_reproduced, "{cuts:?}");
        }
    }

    #[test]
    fn a_correction_excuses_neither_a_foreign_table_nor_a_flipped_bit() {
        let ((_own, table), (_other, foreign)) = (tree_with(1, &[PAGE_BYTES]), tree_with(2, &[]));
        assert!(files::verify(&foreign).unwrap().is_none());
        let mut flipped = fs::read(table.path()).unwrap();
        flipped[1000] ^= 1;
        for content in [flipped, fs::read(foreign.path()).unwrap()] {
            fs::write(table.path(), content).unwrap();
            assert_eq!(
                files::verify(&table).unwrap_err().kind(),
                io::ErrorKind::InvalidData
            );
        }
    }

    #[test]
    fn an_untouched_table_of_another_store_is_refused() {
        for name in ["tables/0", "tables"] {
            let ((own, table), (other, _)) = (tree_with(1, &[]), tree_with(2, &[]));
            fs::rename(own.path().join(name), own.path().join("away")).unwrap();
            std::os::unix::fs::symlink(other.path().join(name), own.path().join(name)).unwrap();
            let later = UNIX_EPOCH + Duration::from_secs(4_000_000_000);
            File::open(&table.manifest).unwrap().set_modified(later).unwrap();
            assert!(files::verify(&table).is_err(), "{name}");
        }
    }

    #[test]
    fn a_flush_during_the_check_makes_no_table_look_damaged() {
        let (dir, table) = tree_with(1, &[PAGE_BYTES]);
        let tree = LsmTree::open(dir.path()).unwrap();
        fs::remove_file(files::verify(&table).unwrap().unwrap().0).unwrap();
        let row = Ok(([9].into(), None));
        tree.write(&mut [row].into_iter()).unwrap();
        assert!(!table.manifest.exists());
        files::verify(&table).unwrap();
    }

    #[test]
    fn a_correction_is_deleted_at_the_first_start_without_its_table() {
        let (dir, table) = tree_with(1, &[PAGE_BYTES]);
        let Correction(saved) = files::verify(&table).unwrap().unwrap();
        let foreign = dir.path().join("checksum-1-is-2");
        fs::write(&foreign, "").unwrap();
        LsmTree::open(dir.path()).unwrap().compact_all().unwrap();
        let tree = LsmTree::open(dir.path()).unwrap();
        assert!(saved.exists(), "the node has not accepted this manifest yet");
        tree.remove_leftovers().unwrap();
        assert!(!saved.exists() && foreign.exists());
    }
}
