//! Figure 8 of the Raft paper, and one leadership more. Two replicas win elections in turn, with the vote of the third.
//!
//! A walk seldom takes these five turns in a row, so they are written down, and only their details are drawn. The fifth shows
//! whether a leader still believes what it has learnt in the third.

use super::action::{Action, Write};
use super::alarm::Alarm;
use super::nodes::Nodes;
use super::recovery::fail_over;
use super::schedule::{TICKS_MAX, seems_to_lead};
use super::world::{NODES, World};
use katakv_model_search::mix::dice::Dice;

/// The round trips of a campaign: a pre-vote, and a vote.
const CAMPAIGN_TRIPS: usize = 2;

/// As many messages or records as there are.
const ALL: usize = usize::MAX;

/// One leadership.
struct Turn<'a> {
    leader: u8,
    /// The peers that it reaches, each for so many round `trips`.
    audience: &'a [u8],
    trips: usize,
    /// The writes that it then takes alone.
    writes: u16,
}

struct Script<'a> {
    world: &'a mut World,
    nodes: &'a mut Nodes,
    taken: &'a mut Vec<Action>,
    dice: Dice,
}

/// Takes the turns from the start, for as long as their elections succeed. The steps go to `taken`.
pub fn figure_eight(world: &mut World, nodes: &mut Nodes, taken: &mut Vec<Action>) -> Result<(), Alarm> {
    let mut dice = Dice::new([world.setup.seed.into()]);
    let shift = dice.below(NODES.len());
    let [first, second, voter] = [0, 1, 2].map(|role| NODES[(role + shift) % NODES.len()]);
    let turn = |leader, audience, trips, writes| Turn {
        leader,
        audience,
        trips,
        writes,
    };
    let (both, only_voter, only_first) = ([voter, second], [voter], [first]);
    let turns = [
        // The first leader ends with entries that nobody else has,
        turn(first, &both, 3, dice.one_of(&[2, 6, 6])),
        // and so does the second one.
        turn(second, &[], 0, dice.one_of(&[0, 0, 1])),
        // The voter gets some of the old entries, but perhaps none of the new epoch.
        turn(first, &only_voter, dice.one_of(&[2, 3, 4, 4, 5]), 0),
        // The second leader overwrites them where they came from.
        turn(second, &only_first, dice.one_of(&[2, 4, 6]), 0),
        // The first one leads with a shorter log than before, and has not restarted since.
        turn(first, &[], 0, 3),
    ];
    let mut script = Script {
        world,
        nodes,
        taken,
        dice,
    };
    for turn in turns {
        if !script.elect(turn.leader, voter)? {
            return Ok(());
        }
        script.lead(&turn)?;
    }
    fail_over(world, nodes, first, taken)
}

impl Script<'_> {
    /// Returns whether `candidate` has won.
    fn elect(&mut self, candidate: u8, voter: u8) -> Result<bool, Alarm> {
        // A leader that was cut off has not heard of its successor.
        if seems_to_lead(self.world, candidate) {
            let node = candidate;
            self.step(&Action::Crash { node, keep: 0 })?;
        }
        if self.campaign(candidate, voter)? {
            return Ok(true);
        }
        // With its own timeout the voter forgets its leader, and tells the candidate its epoch.
        self.world.network.clear();
        self.wake(voter)?;
        self.deliver(voter, candidate, ALL)?;
        self.campaign(candidate, voter)
    }

    /// All earlier messages are lost.
    fn campaign(&mut self, candidate: u8, voter: u8) -> Result<bool, Alarm> {
        self.world.network.clear();
        self.wake(candidate)?;
        for _ in 0..CAMPAIGN_TRIPS {
            self.round_trip(candidate, voter)?;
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
                self.round_trip(node, peer)?;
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

    /// Fires the timers of `node` until it sends something.
    fn wake(&mut self, node: u8) -> Result<(), Alarm> {
        let sent = self.world.sent;
        for _ in 0..TICKS_MAX {
            for timer in self.world.replica(node).timers.clone().into_keys() {
                self.step(&Action::Timeout { node, timer })?;
                if self.world.sent > sent {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// `peer` gets one message, and `node` gets the replies.
    fn round_trip(&mut self, node: u8, peer: u8) -> Result<(), Alarm> {
        self.deliver(node, node, ALL)?;
        self.deliver(node, peer, 1)?;
        self.deliver(peer, node, ALL)
    }

    fn deliver(&mut self, from: u8, to: u8, count: usize) -> Result<(), Alarm> {
        let due = self.world.due(&[from], to);
        due.iter()
            .take(count)
            .try_for_each(|delivery| self.step(delivery))
    }

    /// Takes `action` if that is possible. Disks take no time.
    fn step(&mut self, action: &Action) -> Result<(), Alarm> {
        let sync = Action::Sync {
            node: action.node(),
            answers: ALL,
        };
        for action in [action, &sync] {
            if let Some(action) = self.world.closest(action) {
                self.taken.push(action.clone());
                self.world.take(self.nodes, &action)?;
            }
        }
        Ok(())
    }
}
