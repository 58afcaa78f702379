//! How far followers are behind, as far as their leader knows.

use super::Replica;
use katakv_core::{AckLevel, Index, Log};
use katakv_wire::wire::FollowerLag;

/// The most entries that are sampled to estimate the average size of an entry. The limit keeps a status
/// request cheap when a follower is far behind, which matters because any client may send many of them.
const SAMPLED_ENTRIES_MAX: u64 = 32;

/// Returns how far each follower is behind. The result is empty if the replica does not lead.
pub(super) fn followers(node: &Replica) -> Vec<FollowerLag> {
    node.followers()
        .map(|(follower, progress)| FollowerLag {
            node: follower,
            entries: node.log().last().index.0 - progress.matched.0,
            bytes: bytes_between(node.log(), progress.matched, node.log().last().index),
        })
        .collect()
}

/// How many entries are acknowledged at level `leader` and not committed; 0 if the replica does not lead.
pub(super) fn unreplicated(node: &Replica) -> u64 {
    let acknowledged = node.reached_to(AckLevel::Leader).unwrap_or_default();
    acknowledged.0.saturating_sub(node.commit().0)
}

/// Estimates the bytes of the committed entries after `after`. Compacted entries do not count.
pub fn committed_bytes_after(node: &Replica, after: Index) -> u64 {
    bytes_between(node.log(), after, node.commit())
}

/// Estimates the bytes of the entries after `after`, up to and including `last`. Compacted entries do not
/// count.
fn bytes_between(log: &impl Log, after: Index, last: Index) -> u64 {
    let first = after.max(log.compacted().index).next().0;
    let entries = last.0.saturating_sub(first - 1);
    let sampled = entries.min(SAMPLED_ENTRIES_MAX);
    let bytes = (first..first + sampled).filter_map(|index| log.entry(Index(index)));
    let bytes: u64 = bytes.map(|entry| entry.bytes() as u64).sum();
    bytes * entries / sampled.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Entry, EntryId, Epoch, MemLog, Payload};

    #[test]
    fn what_a_follower_lacks_is_counted_or_estimated() {
        let mut log = MemLog::default();
        for index in 1..=3 * SAMPLED_ENTRIES_MAX {
            log.append(Entry {
                id: EntryId::new(Epoch(1), Index(index)),
                payload: Payload::Barrier,
            });
        }
        let (last, one) = (log.last().index, log.entry(Index(1)).unwrap().bytes() as u64);
        for missing in [0, 1, 2, SAMPLED_ENTRIES_MAX, 3 * SAMPLED_ENTRIES_MAX] {
            assert_eq!(bytes_between(&log, Index(last.0 - missing), last), missing * one);
        }
    }
}
