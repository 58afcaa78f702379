//! Finds the end of a leader's log, by asking the leader whether it holds certain entries.

use katakv_core::{EntryId, Index};

/// A search for an entry that is no older than any that the leader had when the search began.
///
/// The step doubles until it passes the end of the log, and then halves. So the search ends although the log
/// keeps growing.
#[derive(Clone, Copy, Debug)]
pub struct LogEnd {
    /// The last entry that the leader is known to hold.
    pub held: EntryId,
    /// The lowest index that the leader did not hold when it was asked.
    pub lacked: Option<Index>,
    step: u64,
}

impl LogEnd {
    /// Begins a search after an entry that the leader has committed in its own epoch.
    pub fn after(committed: EntryId) -> LogEnd {
        LogEnd {
            held: committed,
            lacked: None,
            step: 1,
        }
    }

    /// The entry to ask about next. `None` if `held` is the result.
    pub fn question(&self) -> Option<EntryId> {
        let held = self.held.index.0;
        let step = self.lacked.map_or(self.step, |lacked| (lacked.0 - held) / 2);
        let index = held.checked_add(step).filter(|index| *index > held)?;
        Some(EntryId::new(self.held.epoch, Index(index)))
    }

    /// Records whether the leader holds the entry `asked`.
    pub fn answer(&mut self, asked: EntryId, is_held: bool) {
        if is_held {
            self.held = asked;
            self.step = self.step.saturating_mul(2);
        } else {
            self.lacked = Some(asked.index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Epoch;

    #[test]
    fn the_search_reaches_the_former_end_in_few_steps_while_the_log_grows() {
        for (uncommitted, growth) in (0..300).flat_map(|it| [(it, 0), (it, 1), (it, 50)]) {
            let mut search = LogEnd::after(EntryId::new(Epoch(2), Index(7)));
            let (mut end, mut questions) = (7 + uncommitted, 0);
            while let Some(asked) = search.question() {
                search.answer(asked, asked.index.0 <= end);
                end += growth;
                questions += 1;
                assert!(questions <= 20);
            }
            assert!((7 + uncommitted..=end).contains(&search.held.index.0));
        }
    }
}
