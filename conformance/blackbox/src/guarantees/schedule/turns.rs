//! Divides a walk into turns. Chooses who gets to lead next, and which faults hit the other replicas.

use super::Schedule;
use super::situation::{Habits, Moment};
use super::weights::Choice;
use crate::guarantees::action::Action;
use crate::guarantees::world::World;

/// The possible lengths of a turn, in steps.
const TURN_STEPS: [usize; 5] = [16, 24, 32, 48, 80];

/// A turn ends once its replica has campaigned more than this many times.
const CAMPAIGNS_MAX: usize = 4;

/// A leader [comes back](Schedule::crash_and_reelect) at one in this many opportunities.
const REELECTION_EVERY: usize = 6;

/// A part of a walk in which only one replica may start an election. The previous leader is usually cut off.
pub struct Turn {
    pub node: u8,
    /// The turn ends when its replica reaches this moment, or else after `steps` steps.
    pub until: Option<Moment>,
    steps: usize,
    campaigns: usize,
}

impl Schedule {
    pub(super) fn begin_turn(&mut self, world: &mut World, habits: &Habits) {
        let count = world.replicas.len();
        let before = habits
            .last_to_lead()
            .unwrap_or_else(|| self.rng.below(count) as u8);
        // Each peer is three times as likely as the same replica again.
        let node = world.ring_successor(before, self.rng.below(3 * count - 2).div_ceil(3));
        let other = self.random_peer(world, node);
        let voter = world.nodes().find(|voter| ![before, node].contains(voter));
        let voter = voter.expect("there are at least three replicas");
        // Sometimes crash a voter of the previous turn: its leader, or a third replica. Both must remember
        // their votes.
        let crashing = match self.rng.below(8) {
            0 | 1 => Some(voter),
            2 if node != before => Some(before),
            _ => None,
        };
        self.cuts.heal_all(world, &mut self.rng);
        match self.rng.below(8) {
            0 => {}
            _ if crashing == Some(before) => self.cuts.isolate(world, voter, node, &mut self.rng),
            1..6 if node != before => self.cuts.isolate(world, before, node, &mut self.rng),
            _ => self.cuts.isolate(world, other, node, &mut self.rng),
        }
        if self.rng.below(2) == 0 {
            self.planned.push_back(Action::Read {
                node: before,
                key: None,
            });
        }
        // No follower gets a write that the old leader accepts now, so the logs diverge.
        if habits.seems_to_lead(before) && self.rng.below(3) == 0 {
            let put = self.draw_action(world, Choice::Put(before));
            self.planned.push_back(put);
        }
        if habits.seems_to_lead(before) && world.setup.changes_members() && self.rng.below(2) == 0 {
            self.planned
                .extend(super::change_members(world, before, &mut self.rng));
        }
        self.plan_pending_crash();
        if let Some(crashing) = crashing {
            self.plan_crash(world, crashing);
        }
        // A replaced leader may never learn of its successor, so usually restart it before its turn.
        if habits.seems_to_lead(node) && self.rng.below(6) > 0 {
            self.plan_crash(world, node);
        }
        let moments = [
            Moment::Wins,
            Moment::Wins,
            Moment::Reveals,
            Moment::Reveals,
            Moment::Acknowledges,
        ];
        self.turn = Some(Turn {
            node,
            until: moments.get(self.rng.below(moments.len() + 2)).copied(),
            steps: world.scale_to_cluster(self.rng.one_of(&TURN_STEPS)),
            campaigns: 0,
        });
    }

    /// Crashes the leader `node`, which loses records that `peer` may just have acknowledged, and lets it
    /// lead again without that peer. Its log is then shorter, so the peer's late messages no longer match it.
    fn crash_and_reelect(&mut self, world: &mut World, node: u8, peer: u8) {
        self.cuts.heal_all(world, &mut self.rng);
        self.cuts.isolate(world, peer, node, &mut self.rng);
        self.doomed = None;
        self.planned.push_back(Action::Crash { node, keep: 0 });
        self.turn = Some(Turn {
            node,
            until: None,
            steps: world.scale_to_cluster(self.rng.one_of(&TURN_STEPS)),
            campaigns: 0,
        });
    }

    pub(super) fn continue_turn(
        &mut self,
        world: &mut World,
        habits: &Habits,
        action: &Action,
        moment: Option<Moment>,
    ) {
        if let (Some(Moment::Hears), Action::Deliver { from, to, .. }) = (moment, action)
            && world.replica(*to).unsynced() > 0
            && self.loaded.is_none()
            && !self.is_calm
            && self.rng.below(REELECTION_EVERY) == 0
        {
            return self.crash_and_reelect(world, *to, *from);
        }
        let Some(turn) = &mut self.turn else { return };
        let node = turn.node;
        let campaigns = matches!(action, Action::Timeout { .. }) && !habits.seems_to_lead(action.node());
        turn.campaigns += usize::from(campaigns && action.node() == node);
        turn.steps -= 1;
        let has_arrived = action.node() == node && moment.is_some() && moment == turn.until;
        // Sometimes wait for a later acknowledgement, which has more history behind it than the first one.
        let has_arrived = has_arrived && (moment != Some(Moment::Acknowledges) || self.rng.below(2) == 0);
        if has_arrived || turn.steps == 0 || turn.campaigns > CAMPAIGNS_MAX {
            self.begin_turn(world, habits);
        } else if campaigns && turn.campaigns == 2 {
            // Sometimes restart the voters. With pre-votes or leases, a replica refuses to vote for as long
            // as it remembers a leader.
            let is_voter = |voter: &u8| *voter != node && self.cuts.connects(node, *voter);
            let voters = Vec::from_iter(world.nodes().filter(is_voter).take(world.replicas.len() / 2));
            if !voters.is_empty() && self.rng.below(2) == 0 {
                voters.into_iter().for_each(|voter| self.plan_crash(world, voter));
            }
        }
    }
}
