//! How servers take turns on a hot slot, without talking to each other.
//!
//! A conditional write succeeds only if nobody changes its keys between its read and its entry. So a server
//! that writes without a break starves every server that is further from the leader, and does not notice. Two
//! rules give the others a chance. Both delay only the next entry after a success: a server that has lost
//! tries again at once.
//!
//! 1. A server that keeps a slot busy stops during the [`BREAKS`], if the log has entries of others: these
//!    may be failed attempts. The breaks go by the cluster's clock, so all servers stop together.
//! 2. A server that has seen a rival change its keys takes only its share of each round.
//!
//! Safety depends on none of this: the conditions decide. All times are milliseconds since the Unix epoch.

use katakv_core::{EntryId, Index};

/// The period and the length of each kind of break, in milliseconds. A rival needs up to three round trips.
const BREAKS: [(u64, u64); 2] = [(4096, 128), (512, 32)];
/// A slot is busy once it has been in use for `BUSY_MS` without a gap of `GAP_MS`.
const BUSY_MS: u64 = 128;
const GAP_MS: u64 = 16;
const ROUND_MS: u64 = 64;
/// A server's share of a round ends after `SHARE_ENTRIES` entries, or when its entries have taken `SHARE_MS`.
const SHARE_ENTRIES: u32 = 16;
const SHARE_MS: u64 = 24;
/// For how long a rival's change, or an entry of another process, affects the pauses.
const RIVAL_REMEMBERED_MS: u64 = 256;

/// Detects other writers in a partition's log, from gaps between the successful entries of this process.
#[derive(Debug, Default)]
pub(super) struct RivalDetector {
    last: Index,
    /// When another writer's entry was last found between two entries of this process.
    foreign_ms: u64,
}

impl RivalDetector {
    pub(super) fn note_own_entry(&mut self, own: Index, now_ms: u64) {
        if self.last != Index::ZERO && own.0.saturating_sub(self.last.0) > 1 {
            self.foreign_ms = now_ms;
        }
        self.last = self.last.max(own);
    }
}

/// What this process has lately done with a slot.
#[derive(Debug, Default)]
pub(super) struct Turn {
    busy_since_ms: u64,
    active_ms: u64,
    rival_ms: u64,
    /// This process's last entry for the slot since the last gap.
    written: Option<EntryId>,
    /// The current round, and the entries and milliseconds that this server has used in it.
    round: u64,
    entries: u32,
    taken_ms: u64,
}

impl Turn {
    /// Records that a job has arrived while no other job waits for the slot.
    pub(super) fn note_arrival(&mut self, now_ms: u64) {
        if now_ms.abs_diff(self.active_ms) >= GAP_MS {
            (self.busy_since_ms, self.written) = (now_ms, None);
        }
        self.active_ms = now_ms;
    }

    /// Records that a key of the slot was read with `version`. A version newer than our last entry shows a
    /// rival.
    pub(super) fn note_version(&mut self, version: EntryId, now_ms: u64) {
        if self.written.is_some_and(|own| own < version) {
            self.note_conflict(now_ms);
        }
    }

    pub(super) fn note_conflict(&mut self, now_ms: u64) {
        self.rival_ms = now_ms;
    }

    /// Records that an attempt has written the entry `at`. An entry counts once, however many jobs it has.
    pub(super) fn note_written(&mut self, at: EntryId, began_ms: u64, now_ms: u64) {
        if self.written.replace(at) == Some(at) {
            return;
        }
        if self.round != now_ms / ROUND_MS {
            (self.round, self.entries, self.taken_ms) = (now_ms / ROUND_MS, 0, 0);
        }
        self.entries += 1;
        self.taken_ms += now_ms.saturating_sub(began_ms);
        self.active_ms = now_ms;
    }

    /// Returns how long the slot's next entry must wait, in milliseconds.
    pub(super) fn pause_ms(&self, traffic: &RivalDetector, now_ms: u64) -> u64 {
        let is_recent = |sign_ms: u64| now_ms.abs_diff(sign_ms) < RIVAL_REMEMBERED_MS;
        let left = |period: u64| period - now_ms % period;
        let is_busy = now_ms.saturating_sub(self.busy_since_ms) >= BUSY_MS;
        let has_had_share =
            self.round == now_ms / ROUND_MS && (self.entries >= SHARE_ENTRIES || self.taken_ms >= SHARE_MS);
        match BREAKS.iter().find(|(period, length)| left(*period) <= *length) {
            Some((period, _)) if is_busy && is_recent(traffic.foreign_ms) => left(*period),
            _ if has_had_share && is_recent(self.rival_ms) => left(ROUND_MS),
            _ => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Epoch;

    /// All periods begin here.
    const START: u64 = 4096 * 1000;

    fn id(index: u64) -> EntryId {
        EntryId::new(Epoch(1), Index(index))
    }

    #[test]
    fn a_busy_slot_has_breaks_while_the_log_has_entries_of_others() {
        for (now, busy_for, step, entries, ago, pause) in [
            (479, 128, 8, &[5, 7][..], 0, 0),
            (480, 128, 8, &[5, 7], 0, 32),
            (511, 128, 8, &[5, 7], 255, 1),
            (511, 128, 8, &[5, 7], 256, 0),
            (512, 128, 8, &[5, 7], 0, 0),
            (3968, 135, 15, &[5, 7], 0, 128),
            (480, 127, 1, &[5, 7], 0, 0),
            (480, 128, 16, &[5, 7], 0, 0),
            (480, 128, 8, &[5, 6, 4, 7], 0, 0),
        ] {
            let (mut turn, mut traffic, now) = (Turn::default(), RivalDetector::default(), START + now);
            (now - busy_for..=now)
                .step_by(step)
                .for_each(|ms| turn.note_arrival(ms));
            entries
                .iter()
                .for_each(|own| traffic.note_own_entry(Index(*own), now - ago));
            assert_eq!(
                turn.pause_ms(&traffic, now),
                pause,
                "{now} {busy_for} {step} {entries:?} {ago}"
            );
        }
    }

    #[test]
    fn beside_a_rival_a_server_takes_only_its_share_of_a_round() {
        for (entries, each_ms, version, now, pause) in [
            (16, 0, 2, 30, 34),
            (15, 0, 2, 30, 0),
            (2, 12, 2, 30, 34),
            (1, 23, 2, 30, 0),
            (16, 0, 1, 30, 0),
            (16, 0, 2, 64, 0),
        ] {
            let mut turn = Turn::default();
            turn.note_version(id(9), START - 10);
            turn.note_written(id(1), START - 9, START - 1);
            turn.note_version(id(version), START);
            for index in (0..entries).flat_map(|number| [3 + number; 2]) {
                turn.note_written(id(index), START + 30 - each_ms, START + 30);
            }
            let paused = turn.pause_ms(&RivalDetector::default(), START + now);
            assert_eq!(paused, pause, "{entries} {each_ms} {version} {now}");
        }
    }
}
