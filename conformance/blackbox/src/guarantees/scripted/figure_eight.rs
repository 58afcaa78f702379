//! Figure 8 of the Raft paper, extended by one more leadership. Two replicas win elections in turn, with the
//! votes of the others.
//!
//! A random walk seldom takes these five turns in a row, so they are scripted, and only their details are
//! random. The fifth turn shows whether a leader still relies on what it learned in the third.

use super::Script;
use crate::guarantees::recovery::fail_over;
use crate::guarantees::violation::Violation;

/// One leadership.
struct Leadership<'a> {
    leader: u8,
    /// The peers that the leader reaches, each for `trips` round trips.
    audience: &'a [u8],
    trips: usize,
    /// How many writes the leader then accepts without replicating them.
    writes: u16,
}

impl Script<'_> {
    /// Plays the leader changes of the Raft paper's figure 8 on a new cluster, until an election fails.
    /// Returns whether the script has reached the figure's last election, which a correct node may refuse.
    pub fn figure_eight(&mut self) -> Result<bool, Violation> {
        let ([first, second], voters) = self.draw_candidates_and_voters();
        let rng = &mut self.rng;
        let turn = |leader, audience, trips, writes| Leadership {
            leader,
            audience,
            trips,
            writes,
        };
        let all = [&voters[..], &[second]].concat();
        let only_first = [first];
        let turns = [
            // The first leader ends with entries that nobody else has,
            turn(first, &all, 4, rng.one_of(&[2, 6, 6])),
            // and so does the second one.
            turn(second, &[], 0, rng.one_of(&[0, 0, 1])),
            // The voters get some of the old entries, but perhaps none of the new epoch.
            turn(first, &voters, rng.one_of(&[2, 3, 4, 4, 5]), 0),
            // The second leader overwrites those entries at the first leader.
            turn(second, &only_first, rng.one_of(&[2, 4, 6]), 0),
            // The first one leads with a shorter log than before, and has not restarted since.
            turn(first, &[], 0, 3),
        ];
        for (won, turn) in turns.iter().enumerate() {
            if !self.elect(turn.leader, &voters)? {
                return Ok(won >= 3);
            }
            self.play_leadership(turn)?;
        }
        fail_over(self.world, self.nodes, first, self.taken)?;
        Ok(true)
    }

    fn play_leadership(&mut self, turn: &Leadership<'_>) -> Result<(), Violation> {
        let node = turn.leader;
        for &peer in turn.audience {
            for _ in 0..turn.trips {
                if self.world.pending_deliveries(&[node], peer).is_empty() {
                    self.fire_timers_until_send(node)?;
                }
                self.round_trip(node, &[peer])?;
            }
        }
        self.write(node, turn.writes)?;
        self.read(node)
    }
}
