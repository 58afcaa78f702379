//! Two candidates ask the other replicas for their votes in the same epoch. Between their requests, something
//! happens to each voter that must not make it forget its vote.

use super::{ALL, CAMPAIGN_TRIPS, Partition, Script};
use crate::guarantees::action::Action;
use crate::guarantees::offers::{REPLICAS_MIN, Setup};
use crate::guarantees::recovery::write_to_rival_leaders;
use crate::guarantees::violation::Violation;

/// What happens to a voter between the two vote requests.
pub enum Interlude {
    Crashes,
    /// The winner's first messages are lost, so the voter steps down to follow it without a new entry.
    HearsHeartbeat,
    /// The voter is told to take an action that the node offers.
    Acts(String),
    /// Each candidate reaches only half of the voters, whose replies arrive twice if the links allow that.
    TakesSides,
}

pub fn interludes(setup: &Setup) -> impl Iterator<Item = Interlude> {
    let actions = setup.offers.actions.iter().cloned().map(Interlude::Acts);
    [Interlude::Crashes, Interlude::HearsHeartbeat]
        .into_iter()
        .chain(actions)
        .chain((setup.replicas > REPLICAS_MIN).then_some(Interlude::TakesSides))
}

impl Script<'_> {
    /// Lets two candidates compete for one epoch in a new cluster. Returns whether the first candidate has
    /// won.
    pub fn duel(&mut self, interlude: &Interlude) -> Result<bool, Violation> {
        let (candidates, _) = self.draw_candidates_and_voters();
        self.duel_between(candidates, interlude)
    }

    /// Lets two replicas from the leader's side of `partition` compete for one epoch. The voters may lag
    /// behind, so they can hear from the winner without getting an entry that would make them reject its
    /// rival.
    pub fn duel_after_partition(&mut self, partition: &Partition) -> Result<bool, Violation> {
        // Sometimes restart all replicas, which ends the voters' leases. Usually restart only leaders, since
        // a restarted voter forgets what is committed, and so cannot compact its log between the two votes.
        if self.chance(0.3) {
            self.world.nodes().try_for_each(|node| self.restart(node))?;
        } else {
            self.world
                .nodes()
                .try_for_each(|node| self.restart_if_leading(node))?;
        }
        self.withhold(|_| true);
        let interludes = Vec::from_iter(interludes(&self.world.setup));
        let interlude = &interludes[self.rng.below(interludes.len())];
        let side = self.shuffled(partition.side.clone());
        self.duel_between([side[0], side[1]], interlude)
    }

    fn duel_between(&mut self, [first, second]: [u8; 2], interlude: &Interlude) -> Result<bool, Violation> {
        let voters = self.others(&[first, second]);
        let (of_first, of_second) = match interlude {
            Interlude::TakesSides => voters.split_at(voters.len() / 2),
            _ => (&voters[..], &voters[..]),
        };
        self.fire_timers_until_send(first)?;
        self.fire_timers_until_send(second)?;
        for _ in 0..CAMPAIGN_TRIPS {
            self.request_votes(interlude, first, of_first)?;
            let has_won = self.leads(first)?;
            if has_won {
                for &voter in &voters {
                    self.play_interlude(interlude, first, voter)?;
                }
            }
            self.request_votes(interlude, second, of_second)?;
            if has_won {
                // If the node says who leads, the checker has seen both winners by now.
                if self.world.checker.leaders.is_empty() && self.leads(second)? {
                    write_to_rival_leaders(self.world, self.nodes, [first, second], self.taken)?;
                }
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn request_votes(
        &mut self,
        interlude: &Interlude,
        candidate: u8,
        voters: &[u8],
    ) -> Result<(), Violation> {
        self.round_trip(candidate, voters)?;
        if let Interlude::TakesSides = interlude {
            for letter in self.world.network.clone() {
                if letter.to == candidate && letter.is_delivered {
                    self.step(&letter.delivery())?;
                }
            }
        }
        Ok(())
    }

    fn play_interlude(&mut self, interlude: &Interlude, winner: u8, node: u8) -> Result<(), Violation> {
        match interlude {
            Interlude::TakesSides => Ok(()),
            Interlude::Crashes => self.restart(node),
            Interlude::HearsHeartbeat => {
                self.world.network.retain(|letter| letter.from != winner);
                self.fire_timers_until_send(winner)?;
                self.deliver(winner, node, ALL)
            }
            Interlude::Acts(name) => {
                let name = name.clone();
                self.step(&Action::Named { node, name })
            }
        }
    }
}
