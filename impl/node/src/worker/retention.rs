//! Decides which entries a leader keeps for a follower that is away, so that a short restart costs no snapshot.
//!
//! Kept entries stay in memory, and each checkpoint writes them again. So the leader gives up when a snapshot is cheaper, or
//! when the node keeps too much. From then on a dead follower costs nothing.

use crate::driver::{Driver, Replica};
use katakv_core::{Index, Log, Partition, Progress};
use std::collections::BTreeMap;
use std::mem;

/// For one absence of a follower, all checkpoints together write at most this multiple of a snapshot's size.
/// A snapshot costs more than its size, because it is read, sent, written and compacted.
const SNAPSHOT_COST_FACTOR: u64 = 4;

/// The entries of one log that a follower lacks, and that a compaction is about to drop.
#[derive(Clone, Copy, Debug)]
pub(super) struct Backlog {
    pub partition: Partition,
    /// The index just before the backlog's first entry.
    pub after: Index,
    pub bytes: u64,
    /// About how large the snapshot is that the follower would get instead.
    pub snapshot_bytes: u64,
}

impl Backlog {
    /// What a follower would lack if the log were compacted up to `to`. `margin_bytes` as in [`slowest_follower`].
    pub(super) fn of(
        driver: &Driver,
        partition: Partition,
        to: Index,
        margin_bytes: usize,
    ) -> Option<Backlog> {
        let node = driver.node(partition);
        let after = slowest_follower(node, margin_bytes).filter(|after| *after < to)?;
        let entries = (after.next().0..=to.0).filter_map(|index| node.log().entry(Index(index)));
        Some(Backlog {
            partition,
            after,
            bytes: entries.map(|entry| entry.bytes() as u64).sum(),
            snapshot_bytes: driver.stores().snapshot_bytes(partition),
        })
    }
}

/// The last entry that the slowest follower has, of those that the log can still bring up to date.
///
/// A new leader has never heard from a follower that is away, such as the former leader. It assumes that the follower lacks
/// `margin_bytes` of the entries before the election.
fn slowest_follower(node: &Replica, margin_bytes: usize) -> Option<Index> {
    let log = node.log();
    let position = |(_, progress): (_, &Progress)| match progress.matched {
        Index::ZERO => log.bytes_back_from(progress.next.previous(), margin_bytes),
        matched => matched,
    };
    let positions = node.followers().map(position);
    positions
        .filter(|position| *position >= log.compacted().index)
        .min()
}

/// How many bytes the checkpoints of one worker have written for each backlog that it keeps.
#[derive(Debug, Default)]
pub(super) struct Retention(BTreeMap<(Partition, Index), u64>);

impl Retention {
    /// The backlogs to keep in this checkpoint: the smallest first, and no more than `room` bytes together.
    pub(super) fn choose_backlogs(&mut self, mut backlogs: Vec<Backlog>, mut room: u64) -> Vec<Backlog> {
        let before = mem::take(&mut self.0);
        backlogs.sort_by_key(|backlog| backlog.bytes);
        backlogs.retain(|backlog| {
            let absence = (backlog.partition, backlog.after);
            let written = before.get(&absence).unwrap_or(&0) + backlog.bytes;
            let is_kept = backlog.bytes <= room.min(backlog.snapshot_bytes)
                && written <= SNAPSHOT_COST_FACTOR * backlog.snapshot_bytes;
            if is_kept {
                room -= backlog.bytes;
                self.0.insert(absence, written);
            }
            is_kept
        });
        backlogs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which of these sizes are kept, if each is of another partition whose snapshot has 100 bytes.
    fn kept(retention: &mut Retention, after: u64, sizes: &[u64], room: u64) -> Vec<u64> {
        let backlogs = Partition::all().zip(sizes).map(|(partition, bytes)| Backlog {
            partition,
            after: Index(after),
            bytes: *bytes,
            snapshot_bytes: 100,
        });
        let kept = retention.choose_backlogs(backlogs.collect(), room);
        kept.iter().map(|backlog| backlog.bytes).collect()
    }

    #[test]
    fn the_smallest_backlogs_are_kept_if_they_fit_and_are_no_larger_than_a_snapshot() {
        assert_eq!(kept(&mut Retention::default(), 1, &[101, 100], 1000), [100]);
        assert_eq!(kept(&mut Retention::default(), 1, &[50, 30, 20], 50), [20, 30]);
    }

    #[test]
    fn a_backlog_that_stops_growing_is_not_written_for_ever() {
        let mut retention = Retention::default();
        for absence in [1, 2] {
            for _ in 0..8 {
                assert_eq!(kept(&mut retention, absence, &[50], 1000), [50]);
            }
        }
        assert!(kept(&mut retention, 2, &[50], 1000).is_empty());
    }
}
