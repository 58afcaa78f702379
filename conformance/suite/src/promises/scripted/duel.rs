//! Two candidates ask the other replicas for their votes in the same epoch. Between their requests, something
//! happens to each voter that must not make it forget its vote.

use super::{ALL, CAMPAIGN_TRIPS, Script};
use crate::promises::action::Action;
use crate::promises::alarm::Alarm;
use crate::promises::nodes::Nodes;
use crate::promises::offers::{REPLICAS_MIN, Setup};
use crate::promises::recovery::rival;
use crate::promises::schedule::seems_to_lead;
use crate::promises::world::World;

/// What happens to the voter.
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

/// Plays the duel from the start. The steps go to `taken`.
pub fn duel(
    world: &mut World,
    nodes: &mut Nodes,
    interlude: &Interlude,
    taken: &mut Vec<Action>,
) -> Result<(), Alarm> {
    let (mut script, [first, second], voters) = Script::begin(world, nodes, taken);
    let (of_first, of_second) = match interlude {
        Interlude::TakesSides => voters.split_at(voters.len() / 2),
        _ => (&voters[..], &voters[..]),
    };
    script.wake(first)?;
    script.wake(second)?;
    for _ in 0..CAMPAIGN_TRIPS {
        script.canvass(interlude, first, of_first)?;
        let has_won = seems_to_lead(script.world, first);
        if has_won {
            for &voter in &voters {
                script.interrupt(interlude, first, voter)?;
            }
        }
        script.canvass(interlude, second, of_second)?;
        if has_won {
            break;
        }
    }
    // If the node says who leads, the judge has seen both winners by now.
    if world.judge.leaders.is_empty() && seems_to_lead(world, second) {
        rival(world, nodes, [first, second], taken)?;
    }
    Ok(())
}

impl Script<'_> {
    fn canvass(&mut self, interlude: &Interlude, candidate: u8, voters: &[u8]) -> Result<(), Alarm> {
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

    fn interrupt(&mut self, interlude: &Interlude, winner: u8, node: u8) -> Result<(), Alarm> {
        match interlude {
            Interlude::TakesSides => Ok(()),
            Interlude::Crashes => self.step(&Action::Crash { node, keep: 0 }),
            Interlude::HearsHeartbeat => {
                self.world.network.retain(|letter| letter.from != winner);
                self.wake(winner)?;
                self.deliver(winner, node, ALL)
            }
            Interlude::Acts(name) => {
                let name = name.clone();
                self.step(&Action::Named { node, name })
            }
        }
    }
}
