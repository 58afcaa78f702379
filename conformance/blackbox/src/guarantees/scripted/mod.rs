//! Guided scenarios. A walk draws single steps, and seldom completes several elections and commits in a row.
//! A scenario is made of whole elections and round trips, which a [`Script`] carries out.
//!
//! | file | what it holds |
//! |---|---|
//! | `phases` | random partitions, with random requests and faults |
//! | `figure_eight` | figure 8 of the Raft paper |
//! | `duel` | two candidates in one epoch |
//! | `partitions` | random leaders, each of which reaches a random part of the cluster |
//! | `challenge` | a replica that lags behind campaigns, after a fault at the voter that must refuse |

mod challenge;
mod duel;
mod figure_eight;
mod partitions;
mod phases;

pub use challenge::VoterFault;
pub use duel::interludes;
pub use partitions::Partition;

use super::action::{Action, Write};
use super::answer::Outcome;
use super::nodes::Nodes;
use super::schedule::{TICKS_MAX, seems_to_lead};
use super::violation::Violation;
use super::world::{InFlightMessage, SYNCS_MAX, World};
use katakv_model_search::mix::rng::Rng;

/// The round trips of a campaign: a pre-vote, and a vote.
const CAMPAIGN_TRIPS: usize = 2;

/// The number of keys that scenarios write.
const KEYS: u16 = 11;

/// A count that stands for all messages or records.
const ALL: usize = usize::MAX;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scenario {
    FigureEight,
    Duel,
    Partitions,
}

impl Scenario {
    pub fn name(self) -> &'static str {
        ["figure-8", "duel", "partitions"][self as usize]
    }

    /// The event that the scenario tries to bring about. A run without that event has tested little.
    pub fn goal(self) -> &'static str {
        match self {
            Scenario::FigureEight => "two replicas win three elections in turn",
            Scenario::Duel => "the first of two candidates wins",
            Scenario::Partitions => "a write is acknowledged while a replica is cut off",
        }
    }
}

pub struct Script<'a> {
    world: &'a mut World,
    nodes: &'a mut Nodes,
    taken: &'a mut Vec<Action>,
    rng: Rng,
    /// Whether the suite can tell who leads, from the `leads` field of the node's answers or from its timers.
    sees_leader: bool,
    /// The messages that the script has taken out of the network. They may still arrive late.
    withheld: Vec<InFlightMessage>,
    /// A planned crash between two consecutive syncs: the replica, and how many such gaps it survives first.
    tear: Option<(u8, usize)>,
    /// A replica whose disk syncs nothing for now.
    stalled: Option<u8>,
}

impl<'a> Script<'a> {
    /// Creates a script that acts on `world`, and appends each step that it takes to `taken`.
    pub fn new(
        world: &'a mut World,
        nodes: &'a mut Nodes,
        taken: &'a mut Vec<Action>,
        seed: u64,
        sees_leader: bool,
    ) -> Script<'a> {
        Script {
            world,
            nodes,
            taken,
            rng: Rng::new([seed]),
            sees_leader,
            withheld: Vec::new(),
            tear: None,
            stalled: None,
        }
    }

    /// Draws two candidates. The other replicas are the voters.
    fn draw_candidates_and_voters(&mut self) -> ([u8; 2], Vec<u8>) {
        let first = self.rng.below(self.world.replicas.len()) as u8;
        let candidates = [first, self.world.ring_successor(first, 1)];
        (candidates, self.others(&candidates))
    }

    fn others(&self, nodes: &[u8]) -> Vec<u8> {
        self.world.nodes().filter(|node| !nodes.contains(node)).collect()
    }

    fn shuffled(&mut self, mut nodes: Vec<u8>) -> Vec<u8> {
        nodes.sort_by_cached_key(|_| self.rng.word());
        nodes
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.rng.share() < probability
    }

    /// Whether `node` seems to be the leader. If its answers and timers do not reveal that, sends it a write
    /// and checks whether it starts to process the write.
    fn leads(&mut self, node: u8) -> Result<bool, Violation> {
        if self.sees_leader {
            return Ok(seems_to_lead(self.world, node));
        }
        let put = self.put(node, 1);
        self.world.take_closest(self.nodes, &[put], self.taken)?;
        let accepts = self.world.replica(node).answer().is_some_and(|answer| {
            let is_starting = answer
                .replies
                .iter()
                .any(|reply| reply.outcome != Outcome::NotLeader);
            is_starting || !answer.records.is_empty() || answer.messages.len() > 1
        });
        self.sync(node)?;
        Ok(accepts)
    }

    /// Tries to elect `candidate` with the votes of `voters`. Returns whether it has won.
    fn elect(&mut self, candidate: u8, voters: &[u8]) -> Result<bool, Violation> {
        self.restart_if_leading(candidate)?;
        if self.campaign(candidate, voters)? {
            return Ok(true);
        }
        // Let each voter time out before the second attempt. It then forgets its leader, and tells the
        // candidate its epoch.
        self.withhold(|_| true);
        for &voter in voters {
            self.restart_if_leading(voter)?;
            self.fire_timers_until_send(voter)?;
            self.deliver(voter, candidate, ALL)?;
        }
        self.campaign(candidate, voters)
    }

    /// Restarts `node` if it may still lead. A leader that was cut off has not heard of its successor.
    fn restart_if_leading(&mut self, node: u8) -> Result<(), Violation> {
        if !self.sees_leader || seems_to_lead(self.world, node) {
            self.restart(node)?;
        }
        Ok(())
    }

    /// Lets `candidate` campaign once, and returns whether it has won. Earlier messages are withheld, and
    /// only the `voters` hear of the election.
    fn campaign(&mut self, candidate: u8, voters: &[u8]) -> Result<bool, Violation> {
        self.withhold(|_| true);
        self.fire_timers_until_send(candidate)?;
        for _ in 0..CAMPAIGN_TRIPS {
            self.withhold(|letter| letter.to != candidate && !voters.contains(&letter.to));
            self.round_trip(candidate, voters)?;
            if self.leads(candidate)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn withhold(&mut self, chosen: impl Fn(&InFlightMessage) -> bool) {
        self.withheld
            .extend(self.world.network.extract_if(.., |letter| chosen(letter)));
    }

    /// Fires the timers of `node` until it sends something. A single message from a follower counts only if
    /// the follower has also written a record. Otherwise the message may be a retry, and not the start of a
    /// campaign.
    fn fire_timers_until_send(&mut self, node: u8) -> Result<(), Violation> {
        while let Some(step) = self.world.reconnection(|_, _| true) {
            self.step(&step)?;
        }
        let answers = self.world.replica(node).disk.len();
        let follows = self.sees_leader && !seems_to_lead(self.world, node);
        let is_doomed = self.tear.is_some();
        // A replica that waits for its disk, or is no member, may well stay silent.
        let is_outsider = self
            .world
            .replica(node)
            .members()
            .is_some_and(|members| !members.contains(&node));
        let may_idle = self.stalled == Some(node) || (follows && is_outsider);
        for _ in 0..if may_idle { TICKS_MAX / 8 } else { TICKS_MAX } {
            for timeout in self.world.timeouts(node) {
                let sent = self.world.sent;
                self.step(&timeout)?;
                let ignored = usize::from(follows && self.world.replica(node).disk.len() == answers);
                // Also stop after a planned crash between two syncs: another timeout would overwrite the
                // half-written state that the scenario wants to test.
                if self.world.sent > sent + ignored || (is_doomed && self.tear.is_none()) {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Delivers one message from `node` to each of the `peers`, and their replies to `node`.
    fn round_trip(&mut self, node: u8, peers: &[u8]) -> Result<(), Violation> {
        self.deliver(node, node, ALL)?;
        for &peer in peers {
            self.deliver(node, peer, 1)?;
            self.deliver(peer, node, ALL)?;
        }
        Ok(())
    }

    fn deliver(&mut self, from: u8, to: u8, count: usize) -> Result<(), Violation> {
        let due = self.world.pending_deliveries(&[from], to);
        due.iter()
            .take(count)
            .try_for_each(|delivery| self.step(delivery))
    }

    /// The step in which clients ask `node` for `count` new writes. Few writes share a key, so a later write
    /// seldom hides the loss of an earlier one.
    fn put(&mut self, node: u8, count: u16) -> Action {
        let write = |id| Write {
            id,
            key: format!("k{}", id % KEYS),
            level: self.rng.one_of(&self.world.setup.offers.levels),
        };
        let latest = self.world.checker.latest_write();
        let writes = (latest + 1..=latest + count).map(write).collect();
        Action::Put { node, writes }
    }

    fn write(&mut self, node: u8, count: u16) -> Result<(), Violation> {
        let put = self.put(node, count);
        self.step(&put)
    }

    fn read(&mut self, node: u8) -> Result<(), Violation> {
        self.step(&Action::Read { node, key: None })
    }

    fn restart(&mut self, node: u8) -> Result<(), Violation> {
        self.step(&Action::Crash { node, keep: 0 })
    }

    /// Takes `action` if it is possible, and then syncs the replica's records at once.
    fn step(&mut self, action: &Action) -> Result<(), Violation> {
        self.world
            .take_closest(self.nodes, std::slice::from_ref(action), self.taken)?;
        self.sync(action.node())
    }

    /// Syncs until `node` has no unsynced records, or until the crash that `self.tear` has planned.
    fn sync(&mut self, node: u8) -> Result<(), Violation> {
        if self.stalled == Some(node) {
            return Ok(());
        }
        for _ in 0..SYNCS_MAX {
            self.world
                .take_closest(self.nodes, &[Action::Sync { node, answers: ALL }], self.taken)?;
            if self.world.replica(node).unsynced() == 0 {
                break;
            }
            if let Some((_, gaps)) = self.tear.take_if(|(doomed, _)| *doomed == node) {
                match gaps.checked_sub(1) {
                    Some(gaps) => self.tear = Some((node, gaps)),
                    None => return self.restart(node),
                }
            }
        }
        Ok(())
    }
}
