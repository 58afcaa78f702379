//! Keeps stale sectors from spreading.
//!
//! `lsm-tree` does not bind a block to its table and offset, so a block of an earlier table passes every
//! read. Only the checksum of the whole file reveals such a block. So a table is verified whenever its rows
//! are about to get new checksums: in a snapshot, in a backup, and in a compaction. A new table is also read
//! back from the disk, which reveals a lost write.

use super::error::{is_caused_by_content, read_error, stale_error, unreadable_table};
use super::files;
use super::table_file::TableFile;
use lsm_tree::Table;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::time::{Duration, Instant};
use std::{fs, thread};

/// How long snapshots rely on one verification of a table. The result is reused because the partitions share
/// their newest tables, and because a snapshot page that came too late for its reader must be fast on the
/// next attempt.
const VERIFICATION_TTL: Duration = Duration::from_mins(10);

/// How often to ask whether a running compaction has checked its result.
const COMPACTION_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Fails only if `table` is stale. Any other fault is left to the scrub, and to the next snapshot.
pub(super) fn fail_if_stale(table: &Table) -> io::Result<()> {
    match verify(table) {
        Err(error) if is_stale(&error) => Err(error),
        _ => Ok(()),
    }
}

fn is_stale(error: &io::Error) -> bool {
    unreadable_table(error).is_some_and(|table| table.is_stale)
}

/// Reads `table` from the disk. It is stale if it has valid blocks under a wrong checksum that nothing explains.
fn verify(table: &Table) -> io::Result<()> {
    let dir = table
        .path
        .ancestors()
        .nth(2)
        .expect("a table is in a folder of its tree");
    let file = TableFile {
        manifest: dir.join("current"),
        id: table.id(),
        checksum: table.checksum().into_u128(),
    };
    let mismatch = loop {
        match files::verify(&file) {
            Ok(Some(mismatch)) => break mismatch,
            Err(error) if error.kind() == ErrorKind::ResourceBusy && error.raw_os_error().is_none() => {
                thread::sleep(COMPACTION_POLL_INTERVAL);
            }
            Ok(None) => return Ok(()),
            Err(error) => return Err(read_error(file.id, &file.path(), error)),
        }
    };
    let Some(correction) = mismatch.prove() else {
        return Err(stale_error(file.id, &file.path()));
    };
    // If saving fails, `save` retries in the background.
    let _ = correction.save();
    Ok(())
}

/// When a table's inode has last changed, in seconds and nanoseconds.
type ChangedAt = Option<(i64, i64)>;

/// The tables that were verified for snapshots, by id.
#[derive(Default)]
pub(super) struct VerifiedTables(Mutex<BTreeMap<u64, (Instant, ChangedAt)>>);

impl VerifiedTables {
    /// Calls [`verify`], unless the table was verified recently and its file has not changed since.
    ///
    /// A table with an invalid block fails only once. The node then counts as damaged, and is asked for a
    /// snapshot only if no intact node is left.
    pub(super) fn verify_unless_recent(&self, table: &Table) -> io::Result<()> {
        let changed_at = fs::metadata(&*table.path)
            .ok()
            .map(|file| (file.ctime(), file.ctime_nsec()));
        let known = self.0.lock().get(&table.id()).copied();
        if known.is_some_and(|(at, known)| at.elapsed() < VERIFICATION_TTL && known == changed_at) {
            return Ok(());
        }
        let found = verify(table);
        let is_damaged = |error: &io::Error| is_caused_by_content(error) && !is_stale(error);
        if found.as_ref().err().is_none_or(is_damaged) {
            let mut verified = self.0.lock();
            verified.retain(|_, (at, _)| at.elapsed() < VERIFICATION_TTL);
            verified.insert(table.id(), (Instant::now(), changed_at));
        }
        found
    }
}
