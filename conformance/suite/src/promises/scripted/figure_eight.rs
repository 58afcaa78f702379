//! Figure 8 of the Raft paper, and one leadership more. Two replicas win elections in turn, with the votes of
//! the others.
//!
//! A walk seldom takes these five turns in a row, so they are written down, and only their details are drawn. The fifth shows
//! whether a leader still believes what it has learnt in the third.

use super::{ALL, CAMPAIGN_TRIPS, Script};
use crate::promises::action::{Action, Write};
use crate::promises::alarm::Alarm;
use crate::promises::nodes::Nodes;
use crate::promises::recovery::fail_over;
use crate::promises::schedule::seems_to_lead;
use crate::promises::world::World;

/// One leadership.
struct Turn<'a> {
    leader: u8,
    /// The peers that it reaches, each for so many round `trips`.
    audience: &'a [u8],
    trips: usize,
    /// The writes that it then takes alone.
    writes: u16,
}

/// Takes the turns from the start, for as long as their elections succeed. The steps go to `taken`.
pub fn figure_eight(world: &mut World, nodes: &mut Nodes, taken: &mut Vec<Action>) -> Result<(), Alarm> {
    let (mut script, [first, second], voters) = Script::begin(world, nodes, taken);
    let dice = &mut script.dice;
    let turn = |leader, audience, trips, writes| Turn {
        leader,
        audience,
        trips,
        writes,
    };
    let all = [&voters[..], &[second]].concat();
    let only_first = [first];
    let turns = [
        // The first leader ends with entries that nobody else has,
        turn(first, &all, 3, dice.one_of(&[2, 6, 6])),
        // and so does the second one.
        turn(second, &[], 0, dice.one_of(&[0, 0, 1])),
        // The voters get some of the old entries, but perhaps none of the new epoch.
        turn(first, &voters, dice.one_of(&[2, 3, 4, 4, 5]), 0),
        // The second leader overwrites them where they came from.
        turn(second, &only_first, dice.one_of(&[2, 4, 6]), 0),
        // The first one leads with a shorter log than before, and has not restarted since.
        turn(first, &[], 0, 3),
    ];
    for turn in turns {
        if !script.elect(turn.leader, &voters)? {
            return Ok(());
        }
        script.lead(&turn)?;
    }
    fail_over(world, nodes, first, taken)
}

impl Script<'_> {
    /// Returns whether `candidate` has won.
    fn elect(&mut self, candidate: u8, voters: &[u8]) -> Result<bool, Alarm> {
        // A leader that was cut off has not heard of its successor.
        if seems_to_lead(self.world, candidate) {
            let node = candidate;
            self.step(&Action::Crash { node, keep: 0 })?;
        }
        if self.campaign(candidate, voters)? {
            return Ok(true);
        }
        // With its own timeout a voter forgets its leader, and tells the candidate its epoch.
        self.world.network.clear();
        for &voter in voters {
            self.wake(voter)?;
            self.deliver(voter, candidate, ALL)?;
        }
        self.campaign(candidate, voters)
    }

    /// All earlier messages are lost.
    fn campaign(&mut self, candidate: u8, voters: &[u8]) -> Result<bool, Alarm> {
        self.world.network.clear();
        self.wake(candidate)?;
        for _ in 0..CAMPAIGN_TRIPS {
            self.round_trip(candidate, voters)?;
            if seems_to_lead(self.world, candidate) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn lead(&mut self, turn: &Turn<'_>) -> Result<(), Alarm> {
        let node = turn.leader;
        for &peer in turn.audience {
            for _ in 0..turn.trips {
                if self.world.due(&[node], peer).is_empty() {
                    self.wake(node)?;
                }
                self.round_trip(node, &[peer])?;
            }
        }
        let write = |number| Write {
            id: self.world.judge.latest_write() + number,
            key: format!("k{number}"),
            level: self.dice.one_of(&self.world.setup.offers.levels),
        };
        let writes = (1..=turn.writes).map(write).collect();
        self.step(&Action::Put { node, writes })?;
        self.step(&Action::Read { node, key: None })
    }
}
