//! Elections that a walk seldom holds in this order. Each round plays them first, with its limits.

mod duel;
mod figure_eight;

pub use duel::{duel, interludes};
pub use figure_eight::figure_eight;

use super::action::Action;
use super::alarm::Alarm;
use super::nodes::Nodes;
use super::schedule::TICKS_MAX;
use super::world::World;
use katakv_model_search::mix::dice::Dice;

/// The round trips of a campaign: a pre-vote, and a vote.
const CAMPAIGN_TRIPS: usize = 2;

/// As many messages or records as there are.
const ALL: usize = usize::MAX;

struct Script<'a> {
    world: &'a mut World,
    nodes: &'a mut Nodes,
    taken: &'a mut Vec<Action>,
    dice: Dice,
}

impl<'a> Script<'a> {
    /// Also returns the two candidates, and the voters.
    fn begin(
        world: &'a mut World,
        nodes: &'a mut Nodes,
        taken: &'a mut Vec<Action>,
    ) -> (Script<'a>, [u8; 2], Vec<u8>) {
        let mut dice = Dice::new([world.setup.seed.into()]);
        let first = dice.below(world.replicas.len()) as u8;
        let candidates = [first, world.after(first, 1)];
        let voters = world.nodes().filter(|node| !candidates.contains(node)).collect();
        (
            Script {
                world,
                nodes,
                taken,
                dice,
            },
            candidates,
            voters,
        )
    }

    /// Fires the timers of `node` until it sends something.
    fn wake(&mut self, node: u8) -> Result<(), Alarm> {
        while let Some(step) = self.world.reconnection(|_, _| true) {
            self.step(&step)?;
        }
        let sent = self.world.sent;
        for _ in 0..TICKS_MAX {
            for timeout in self.world.timeouts(node) {
                self.step(&timeout)?;
                if self.world.sent > sent {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Each of the `peers` gets one message, and `node` gets the replies.
    fn round_trip(&mut self, node: u8, peers: &[u8]) -> Result<(), Alarm> {
        self.deliver(node, node, ALL)?;
        for &peer in peers {
            self.deliver(node, peer, 1)?;
            self.deliver(peer, node, ALL)?;
        }
        Ok(())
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
        self.world
            .take_closest(self.nodes, &[action.clone(), sync], self.taken)
    }
}
