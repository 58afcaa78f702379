//! Where scans continue. A cursor of this store names a key and a state; one of Redis is a number. So the last
//! ones are kept under numbers that cannot be guessed, and that another process does not have.

use katakv_client::client::{Cursor, Partition};
use katakv_platform as platform;
use parking_lot::Mutex;
use rand::Rng;
use std::collections::VecDeque;

/// How many cursors are kept. An older one is an error: the scan has to start again.
const CURSORS_MAX: usize = 4096;

/// Where a scan stands.
#[derive(Clone, Debug)]
pub(super) struct Position {
    /// Those that are left, the current one first.
    pub(super) partitions: VecDeque<Partition>,
    /// `None` before the first page of that one.
    pub(super) cursor: Option<Cursor>,
}

/// The cursors with their numbers, oldest first.
#[derive(Debug, Default)]
pub(super) struct Cursors(Mutex<VecDeque<(u64, Position)>>);

impl Cursors {
    /// Keeps `cursor`, and returns its number. It is not 0, which is the beginning and the end.
    pub(super) fn keep(&self, cursor: Position) -> u64 {
        // Some clients keep it in a double.
        let number = platform::rng().random_range(1..1 << f64::MANTISSA_DIGITS);
        let mut cursors = self.0.lock();
        if cursors.len() == CURSORS_MAX {
            cursors.pop_front();
        }
        cursors.push_back((number, cursor));
        number
    }

    /// The cursor with this number. It can be used again.
    pub(super) fn get(&self, number: u64) -> Option<Position> {
        let cursors = self.0.lock();
        let mut newest_first = cursors.iter().rev();
        newest_first.find_map(|(of, cursor)| (*of == number).then(|| cursor.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_cursor_makes_room_for_a_new_one() {
        let cursor = Position {
            partitions: VecDeque::new(),
            cursor: None,
        };
        let cursors = Cursors::default();
        let numbers: Vec<u64> = (0..=CURSORS_MAX).map(|_| cursors.keep(cursor.clone())).collect();
        assert!(numbers.iter().all(|number| *number as f64 as u64 == *number));
        assert!(cursors.get(numbers[0]).is_none());
        assert!(cursors.get(numbers[1]).is_some());
    }
}
