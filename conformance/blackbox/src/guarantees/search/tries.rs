//! Decides after which steps of a walk the search tries a branch.

use super::{PathTip, PathWithViolation, Round, Search};
use crate::guarantees::action::Action;
use crate::guarantees::offers::{MEMBERS_MIN, REPLICAS_MAX};
use crate::guarantees::recovery::{
    Fault, fail_over, provoke_split_brain, read_at_deposed_leader, resize_cluster, write_to_rival_leaders,
};
use crate::guarantees::schedule::Moment;
use crate::guarantees::world::World;
use crate::lines::Level;
use katakv_model_actors::world::digest::digest;
use katakv_model_search::mix::rng::Rng;
use std::collections::{BTreeSet, HashMap};

/// The search tries one failover per this many steps, and one split per `SPLIT_EVERY` steps.
const FAILOVER_EVERY: usize = 100;
const SPLIT_EVERY: usize = 200;

/// A long branch counts as one try per this many steps. Otherwise it would leave no time for the walks.
const TRY_STEPS: usize = 50;

/// How often a branch was tried in each kind of state. All kinds get the same share, so a rare kind is tried
/// each time.
#[derive(Default)]
pub struct BranchAttempts(HashMap<u64, usize>);

impl BranchAttempts {
    fn is_due(&self, kind: u64, all: usize) -> bool {
        self.0.get(&kind).is_none_or(|tries| *tries <= all / self.0.len())
    }

    fn count(&mut self, kind: u64, steps: usize) {
        *self.0.entry(kind).or_default() += (steps / TRY_STEPS).max(1);
    }
}

impl Search<'_> {
    /// Tries the branches that are due after `action`, which has led to `end`.
    pub(super) fn try_branches(
        &mut self,
        round: &Round,
        end: &PathTip,
        action: &Action,
        moment: Option<Moment>,
    ) -> Result<(), PathWithViolation> {
        let moment = moment.filter(|moment| *moment != Moment::BetweenSyncs);
        let has_won = moment == Some(Moment::Wins);
        if has_won {
            self.try_rivalry(round, end, action.node())?;
        }
        if moment.is_some() {
            self.try_failover(round, end, action.node())?;
        }
        if moment.is_some() || matches!(action, Action::Members { .. } | Action::Crash { .. }) {
            self.try_split(round, end, has_won)?;
        }
        Ok(())
    }

    /// Tries a failure of the leader right after this step of `node`. A state in which that loses a write may
    /// last for only one step.
    fn try_failover(&mut self, round: &Round, end: &PathTip, node: u8) -> Result<(), PathWithViolation> {
        let before = self.steps();
        let kind = end.habits.last_step_digest(&end.world, node);
        let Some(kind) = kind.filter(|kind| {
            self.failovers
                .is_due(*kind, (before - self.sequence_steps) / FAILOVER_EVERY)
        }) else {
            return Ok(());
        };
        let away = end.habits.last_to_lead().unwrap_or(node);
        if end.world.setup.offers.has_fresh_reads() && before.is_multiple_of(2) {
            self.branch(round, end, |world, nodes, steps| {
                read_at_deposed_leader(world, nodes, away, steps)
            })?;
        }
        let outcome = self.branch(round, end, |world, nodes, steps| {
            fail_over(world, nodes, away, steps)
        });
        self.failovers.count(kind, self.steps() - before);
        outcome
    }

    /// Tries to let both the `winner` and an earlier leader continue. If the node does not report who leads,
    /// nothing else reveals two leaders in one epoch.
    fn try_rivalry(&mut self, round: &Round, end: &PathTip, winner: u8) -> Result<(), PathWithViolation> {
        let earlier = end
            .world
            .nodes()
            .find(|node| *node != winner && end.habits.seems_to_lead(*node));
        match earlier.filter(|_| end.world.checker.leaders.is_empty()) {
            Some(earlier) => self.branch(round, end, |world, nodes, steps| {
                write_to_rival_leaders(world, nodes, [earlier, winner], steps)
            }),
            None => Ok(()),
        }
    }

    /// Tries lasting faults after a single membership change. Most walks request so many changes that no
    /// majority is known to remain.
    pub(super) fn try_resize(&mut self, round: &Round, start: &PathTip) -> Result<(), PathWithViolation> {
        let setup = &start.world.setup;
        if !setup.changes_members() || self.has_stalled() {
            return Ok(());
        }
        let one = start.world.ring_successor(0, self.effort.rounds);
        let mut faults = vec![
            Fault::Away(one),
            Fault::Cut([one, start.world.ring_successor(one, 1)]),
        ];
        let mut path = round.path(start);
        self.branch(round, start, |world, nodes, steps| {
            resize_cluster(world, nodes, steps)?;
            faults.retain(|fault| world.checker.has_acknowledged() && fault.allows_progress(world));
            path.steps.clone_from(steps);
            Ok(())
        })?;
        path.recovery = Some(Level::Quorum);
        for fault in faults {
            path.lasting = Some(fault);
            self.follow(&path, &setup.offers)?;
        }
        Ok(())
    }

    /// Tries a network split in the state `end`. Prefers a split that may leave a majority on each side.
    fn try_split(&mut self, round: &Round, end: &PathTip, has_won: bool) -> Result<(), PathWithViolation> {
        let world = &end.world;
        let Some(leader) = end.habits.leader().filter(|_| world.setup.changes_members()) else {
            return Ok(());
        };
        let before = self.steps();
        let mut rng = Rng::new([before as u64]);
        // The leader's side may get one new replica.
        let count = REPLICAS_MAX.min(world.replicas.len() + 1) as u8;
        let sets =
            (0..1 << count).map(|bits| BTreeSet::from_iter((0..count).filter(|id| bits >> id & 1 == 1)));
        let sides = sets.filter(|side| side.contains(&leader) && (MEMBERS_MIN..=3).contains(&side.len()));
        let rated = sides.map(|side| (split_brain_rating(world, leader, &side), rng.word(), side));
        let (danger, _, side) = rated.max().expect("the leader has peers");
        let kind = digest(&(has_won, danger));
        if !self
            .splits
            .is_due(kind, (before - self.sequence_steps) / SPLIT_EVERY)
        {
            return Ok(());
        }
        let outcome = self.branch(round, end, |world, nodes, steps| {
            provoke_split_brain(world, nodes, leader, &side, steps)
        });
        self.splits.count(kind, self.steps() - before);
        outcome
    }
}

/// Rates a split in which the `leader` keeps at least half of its members, while a replica on the other side
/// has a majority of the members that it knows. The rating is the leader's margin, then how many members only
/// that replica knows, and then how many only the leader knows. `None` for any other split.
fn split_brain_rating(world: &World, leader: u8, side: &BTreeSet<u8>) -> Option<[usize; 3]> {
    let led = world.replica(leader).members()?;
    let margin = (2 * (led & side).len()).checked_sub(led.len())?;
    let others = world.nodes().filter(|node| !side.contains(node));
    let views = others.filter_map(|node| world.replica(node).members().filter(|view| view.contains(&node)));
    let rivals = views.filter(|view| 2 * (*view - side).len() > view.len());
    rivals
        .map(|view| [margin, (view - led).len(), (led - view).len()])
        .max()
}
