//! Checks a table that has valid blocks under a wrong checksum.
//!
//! `lsm-tree` 3.1.10 hashes a buffer before it writes it. If the kernel takes only a part, as on a briefly full disk,
//! the rest is hashed a second time. The file is intact then, but its checksum is wrong. A foreign table looks the same,
//! and so does one with stale sectors. Only the content can prove such a table intact:
//!
//! - A [new table](super::new_tables) has the rows that it was written from.
//! - For any other, repeating the library's bug for some choice of short writes gives the manifest's checksum.
//!
//! File times prove nothing, because a fault of the disk changes none.
//!
//! An intact table with several short writes may lack a proof, if the node crashed at the end of the
//! compaction, or if 0.7.0 or an earlier release wrote the table. The node is then reported as damaged, and
//! needs a rebuild. It still starts, unless the table's inode has changed.

use super::corrections::Correction;
use super::error::ensure_intact;
use super::new_tables::UncheckedTablesGuard;
use super::table_file::{TableFile, check_blocks};
use crate::disk::uncached::UncachedReader;
use std::cmp::Ordering;
use std::io::{self, ErrorKind, Read};
use std::ops::Range;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_128};

/// The smallest write that can be short. Smaller writes go to the buffer of `lsm-tree`, which takes them
/// whole.
const UNBUFFERED_BYTES_MIN: usize = u16::MAX as usize;
/// A short write ends at a page boundary of the file.
const PAGE_BYTES: usize = 4096;
/// How many bytes the search for several short writes in one table may hash. The search for one is always complete.
const SEARCH_BYTES_MAX: u64 = 4 << 30;

/// A table that has valid blocks, but a wrong checksum. If such a table is damaged, no read notices the
/// damage.
#[derive(Debug)]
pub struct Mismatch {
    table: TableFile,
    content: Vec<u8>,
    /// The writes that were large enough to be short.
    writes: Vec<Range<usize>>,
    correction: Correction,
}

impl Mismatch {
    /// Examines a `table` whose file has the wrong checksum `actual`. Returns `None` if the table was proven
    /// intact before.
    ///
    /// # Errors
    /// `InvalidData` if a block is damaged. `ResourceBusy` if a running compaction may still prove the table intact.
    pub(super) fn examine(table: &TableFile, actual: u128) -> io::Result<Option<Mismatch>> {
        if UncheckedTablesGuard::includes(table)? {
            return Err(ErrorKind::ResourceBusy.into());
        }
        let correction = Correction {
            dir: table.dir().to_owned(),
            listed: table.checksum,
            actual,
        };
        if correction.is_proven()? {
            return Ok(None);
        }
        let mut content = Vec::new();
        UncachedReader::open(&table.path())?.read_to_end(&mut content)?;
        ensure_intact(xxh3_128(&content) == actual)?;
        let mut writes = check_blocks(&content)?;
        writes.retain(|write| write.len() >= UNBUFFERED_BYTES_MIN);
        Ok(Some(Mismatch {
            table: table.clone(),
            content,
            writes,
            correction,
        }))
    }

    /// Searches for short writes that explain the checksum, which may take a minute. If there are some, the table is
    /// intact, and the owner of the store may save the correction.
    pub fn prove(&self) -> Option<Correction> {
        let is_intact = !self.writes.is_empty()
            && short_writes_explain_checksum(&self.table, &self.content, &self.writes);
        is_intact.then(|| self.correction.clone())
    }

    /// Whether a node may start without a proof: the table may have had more short writes than the search finds, and
    /// nothing suggests that another program has put it there. The scrub and `check-data` still report it.
    pub(super) fn is_tolerated(&self) -> io::Result<bool> {
        // File times are coarse, so the newest table may have the same one as its manifest.
        let is_in_place = self
            .table
            .compare_time_with_manifest()
            .is_some_and(Ordering::is_le);
        Ok(!self.writes.is_empty() && (is_in_place || self.correction.is_known_to_0_7_0()?))
    }
}

/// Whether the library would have computed the listed checksum, had up to three of the `writes` been short.
fn short_writes_explain_checksum(table: &TableFile, content: &[u8], writes: &[Range<usize>]) -> bool {
    tracing::warn!(
        "{} has valid blocks but a wrong checksum. Checking whether a full disk has caused that may take a minute",
        table.path().display()
    );
    let tails = |write: &Range<usize>| {
        let first_cut = (write.start + 1).next_multiple_of(PAGE_BYTES);
        let end = write.end;
        (first_cut..end).step_by(PAGE_BYTES).map(move |cut| cut..end)
    };
    let tails = Vec::from_iter(writes.iter().flat_map(tails));
    (1..=3).any(|count| {
        let mut search = ShortWriteSearch {
            content,
            listed: table.checksum,
            bytes_left: if count == 1 { u64::MAX } else { SEARCH_BYTES_MAX },
        };
        search.finds_listed_checksum(Xxh3Default::new(), 0, &tails, count)
    })
}

struct ShortWriteSearch<'a> {
    content: &'a [u8],
    listed: u128,
    bytes_left: u64,
}

impl ShortWriteSearch<'_> {
    /// Whether hashing `count` of the `tails` twice gives the listed checksum. `hasher` has the content up to `at`.
    fn finds_listed_checksum(
        &mut self,
        mut hasher: Xxh3Default,
        mut at: usize,
        tails: &[Range<usize>],
        count: u8,
    ) -> bool {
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
            if self.finds_listed_checksum(repeated, at, &tails[place + 1..], count - 1) {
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
