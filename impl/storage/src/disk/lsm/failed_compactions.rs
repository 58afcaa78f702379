//! Keeps a tree working after a compaction has failed.
//!
//! A compaction that fails before it writes the manifest has changed nothing, so the node goes on. If the cause is a
//! damaged table, every compaction of that table would fail. But new tables still have to be merged, or reads would get
//! slower with each flush. So they are merged in a level above the damaged table, and the levels below stay as they are.

use super::error::{is_transient, map_read_error, unreadable_table};
use super::{LsmTree, NEW_TABLES_PER_MERGE, NO_READERS, TABLE_BYTES};
use lsm_tree::compaction::{CompactionStrategy, MoveDown, PullDown};
use lsm_tree::{AbstractTree, Table};
use std::io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
use std::sync::Arc;
use std::{fs, io};

impl LsmTree {
    /// Whether the next manifest may exist, because a failed change has begun to write it.
    pub(super) fn may_have_new_manifest(&self) -> bool {
        let next = format!("v{}", self.tree.current_version().id() + 1);
        fs::exists(self.tree.tree_config().path.join(next)).unwrap_or(true)
    }

    /// Removes the tables that a failed compaction has written, from the id `first_result` on. Then looks for
    /// a damaged table, because `lsm-tree` does not name the cause of the failure. Fails if it finds one.
    pub(super) fn give_up_compaction(&self, first_result: u64, error: &io::Error) -> io::Result<()> {
        tracing::warn!(%error, "a compaction has failed, and has changed nothing");
        let no_flush = self.writing.write();
        self.ensure_known_manifest()?;
        let version = self.tree.current_version();
        for id in first_result..self.tree.next_table_id() {
            if version.iter_tables().all(|table| table.id() != id) {
                // If the file stays, the next start removes it.
                let _ = fs::remove_file(self.tree.tree_config().path.join(format!("tables/{id}")));
            }
        }
        drop(no_flush);
        if is_transient(error) || matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge) {
            return Ok(());
        }
        let damage = version.iter_tables().find_map(first_read_error);
        *self.damaged.lock() = damage.as_ref().and_then(unreadable_table).map(|table| table.id);
        damage.map_or(Ok(()), Err)
    }

    /// Whether the usual compaction strategy cannot be used: a table is damaged, or a level other than level
    /// 0 has several sorted runs, which that strategy does not expect.
    pub(super) fn is_impaired(&self) -> bool {
        let version = self.tree.current_version();
        self.damaged.lock().is_some() || version.iter_levels().skip(1).any(|level| level.run_count() > 1)
    }

    /// Returns the level of the table that a compaction could not read. Reads that table again, and forgets
    /// it if the fault is gone. The caller holds `compacting`.
    pub(super) fn damaged_level(&self) -> Option<usize> {
        let mut damaged = self.damaged.lock();
        let is_still_damaged =
            |table: &Table| Some(table.id()) == *damaged && first_read_error(table).is_some();
        let version = self.tree.current_version();
        let level = version
            .iter_levels()
            .position(|level| level.iter().flat_map(|run| run.iter()).any(is_still_damaged));
        *damaged = damaged.filter(|_| level.is_some());
        level
    }

    /// Merges the new tables of an impaired tree, if there are enough. The caller holds `compacting`.
    pub(super) fn compact_above_damage(&self) -> io::Result<()> {
        let version = self.tree.current_version();
        if version.l0().run_count() < NEW_TABLES_PER_MERGE.into() {
            return Ok(());
        }
        let Some(damaged_level) = self.damaged_level() else {
            // The node has restarted, or the table is readable again. A rewrite finds the damage, or ends the impairment.
            return match self.is_impaired() {
                true => self.run_checked_compaction(|| self.tree.major_compact(TABLE_BYTES, NO_READERS)),
                false => Ok(()),
            };
        };
        let mut lower_levels = (0..).zip(version.iter_levels()).skip(1);
        let Some((next, _)) = lower_levels.find(|(_, level)| !level.is_empty()) else {
            return Ok(());
        };
        let strategy: Arc<dyn CompactionStrategy> = match damaged_level {
            // Move to the next non-empty level: only a level that has tables keeps overlapping tables in
            // separate runs.
            0 => Arc::new(MoveDown(0, next)),
            1 => return Ok(()),
            level if level == usize::from(next) => Arc::new(PullDown(0, next - 1)),
            _ => Arc::new(PullDown(0, next)),
        };
        self.run_checked_compaction(|| self.tree.compact(strategy, NO_READERS))
    }
}

/// Reads `table` as a compaction does, and returns the first error.
fn first_read_error(table: &Table) -> Option<io::Error> {
    let read = table
        .scan()
        .and_then(|mut rows| rows.try_for_each(|row| row.map(drop)));
    Some(map_read_error(table)(read.err()?))
}
