//! Messages that arrive much later than all others, such as a reply to a replica's earlier leadership.
//!
//! When a walk drops a message, it only sets the message aside. The newest such message of each kind on each
//! link is kept.

use super::Schedule;
use super::situation::Moment;
use crate::guarantees::world::{InFlightMessage, World};
use std::collections::HashSet;

/// On average, late messages arrive after one in this many elections, and after one in
/// `STEPS_PER_LATE_DELIVERY` other steps.
const ELECTIONS_PER_LATE_DELIVERY: usize = 2;
const STEPS_PER_LATE_DELIVERY: usize = 100;

/// Sets aside the messages that are `chosen`, and drops those that they supersede.
pub(super) fn set_aside(world: &mut World, chosen: impl Fn(&InFlightMessage) -> bool) {
    for letter in &mut world.network {
        letter.is_aside |= chosen(letter);
    }
    let aside = world.network.iter().filter(|letter| letter.is_aside);
    let kept = newest_of_each_kind(aside);
    world
        .network
        .retain(|letter| !letter.is_aside || kept.contains(&letter.number));
}

/// The numbers of the newest message of each kind on each link. `letters` must be ordered oldest first.
fn newest_of_each_kind<'a>(letters: impl DoubleEndedIterator<Item = &'a InFlightMessage>) -> HashSet<usize> {
    let mut seen = HashSet::new();
    let is_newest = |letter: &&InFlightMessage| seen.insert((letter.from, letter.to, letter.message.kind));
    HashSet::from_iter(letters.rev().filter(is_newest).map(|letter| letter.number))
}

impl Schedule {
    /// Occasionally plans to deliver to `node` the messages that were set aside, and duplicates of those that
    /// it has received.
    pub(super) fn plan_late_messages(&mut self, world: &World, node: u8, moment: Option<Moment>) {
        let rarity = match moment {
            Some(Moment::Wins) => ELECTIONS_PER_LATE_DELIVERY,
            _ => STEPS_PER_LATE_DELIVERY,
        };
        if self.rng.below(rarity) > 0 {
            return;
        }
        let is_old =
            |letter: &&InFlightMessage| letter.to == node && (letter.is_aside || letter.is_delivered);
        let old = world.network.iter().filter(is_old);
        let newest = newest_of_each_kind(old.clone());
        let late = old.filter(|letter| newest.contains(&letter.number));
        self.planned.extend(late.map(InFlightMessage::delivery));
    }
}
