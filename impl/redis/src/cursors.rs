//! The cursors of `SCAN`. A cursor of this store names a key and a state, but a Redis cursor is a number. So
//! the process keeps the latest cursors under random numbers, which cannot be guessed and which another
//! process does not have.

use katakv_client::client::{Cursor, Partition};
use katakv_platform as platform;
use parking_lot::Mutex;
use rand::RngExt;
use std::collections::VecDeque;
use tokio::time::Instant;

/// How many cursors each list keeps. Using an older cursor is an error, and the scan has to start again.
const CURSORS_MAX: usize = 4096;

/// Where a scan stands.
#[derive(Clone, Debug)]
pub(super) struct Position {
    /// The partitions that remain to be scanned, the current one first.
    pub(super) partitions: VecDeque<Partition>,
    /// The cursor in the current partition. `None` before that partition's first page.
    pub(super) cursor: Option<Cursor>,
    /// The partitions that the scan leaves to other masters.
    pub(super) omitted: Vec<Partition>,
    pub(super) began: Instant,
}

impl Position {
    /// Returns the position before the first page of these `partitions`.
    pub(super) fn beginning(partitions: VecDeque<Partition>) -> Position {
        Position {
            omitted: Partition::all().filter(|it| !partitions.contains(it)).collect(),
            partitions,
            cursor: None,
            began: Instant::now(),
        }
    }
}

/// Two lists of cursors with their numbers, oldest first: the unused ones, and those that have been used and may be used
/// again. A scan has one unused cursor, so however many pages it has, it pushes out no other scan's.
#[derive(Debug, Default)]
pub(super) struct Cursors(Mutex<[VecDeque<(u64, Position)>; 2]>);

impl Cursors {
    /// Records that the cursor `from` has led to the position `next`, and returns the number of the new
    /// cursor. The number 0 stands for both the beginning and the end of a scan.
    pub(super) fn advance(&self, from: u64, next: Position) -> u64 {
        let [unused, used] = &mut *self.0.lock();
        let place = unused.iter().rposition(|(number, _)| *number == from);
        used.extend(place.and_then(|place| unused.remove(place)));
        let mut number = 0;
        if !next.partitions.is_empty() {
            // Keep the number exact in a double, because some clients store it in one.
            number = platform::rng().random_range(1..1 << f64::MANTISSA_DIGITS);
            unused.push_back((number, next));
        }
        for list in [unused, used] {
            list.drain(..list.len().saturating_sub(CURSORS_MAX));
        }
        number
    }

    /// The cursor with this number.
    pub(super) fn get(&self, number: u64) -> Option<Position> {
        let lists = self.0.lock();
        let mut newest_first = lists.iter().flat_map(|list| list.iter().rev());
        newest_first.find_map(|(of, cursor)| (*of == number).then(|| cursor.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn position() -> Position {
        Position::beginning([Partition(0)].into())
    }

    #[test]
    fn the_oldest_unfinished_scan_makes_room_for_a_new_one() {
        let cursors = Cursors::default();
        let numbers: Vec<u64> = (0..=CURSORS_MAX)
            .map(|_| cursors.advance(0, position()))
            .collect();
        assert!(numbers.iter().all(|number| *number as f64 as u64 == *number));
        assert!(cursors.get(numbers[0]).is_none());
        assert!(cursors.get(numbers[1]).is_some());
    }

    #[test]
    fn a_long_scan_pushes_out_only_used_cursors() {
        let cursors = Cursors::default();
        let other = cursors.advance(0, position());
        let mut long = vec![0];
        for page in 0..2 * CURSORS_MAX {
            long.push(cursors.advance(long[page], position()));
        }
        assert!(cursors.get(other).is_some());
        let is_kept = |pages_ago: usize| cursors.get(long[long.len() - 1 - pages_ago]).is_some();
        assert_eq!([CURSORS_MAX, CURSORS_MAX + 1].map(is_kept), [true, false]);
    }
}
