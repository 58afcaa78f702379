//! Counts how often the scope still allows each step. The count comes from the steps that the real nodes have
//! taken, and not from the model's own count.

use super::node::node_index;
use katakv_core::{AckLevel, Correct, Epoch, Message, NodeId, REPLICAS, Timer};
use katakv_model_actors::{Action, ControlInput, DynRules, MemNode, Scope, Start};

#[derive(Clone)]
pub struct Budget {
    scope: Scope,
    /// A copy of the scope, in which each bound is reduced by what was spent.
    pub left: Scope,
    /// Whether any timeout has counted towards `pre_votes`. Until then, a learner that sends pre-votes gets
    /// one timeout even with a bound of 0.
    has_asked: bool,
    clocks_ms: [u64; 2 * REPLICAS],
    /// The model's rules. Under a mutant that acts on stale messages, the model keeps those messages.
    pub rules: &'static DynRules,
}

/// Whether the replica is a learner whose timeouts send pre-votes, and begin no epoch: it has campaigned, or
/// asks if it was removed.
fn asks_as_learner(replica: &MemNode) -> bool {
    let has_campaigned = replica.hard().vote == Some(replica.id());
    let may_be_removed = replica.start_id().is_some() && !replica.is_empty_learner();
    (has_campaigned || may_be_removed) && !replica.membership().is_voter() && !replica.checks_rollback()
}

impl Budget {
    pub fn new(scope: Scope) -> Budget {
        Budget {
            scope,
            left: scope,
            has_asked: false,
            clocks_ms: [0; 2 * REPLICAS],
            rules: &Correct,
        }
    }

    pub fn reset(&mut self) {
        *self = Budget::new(self.scope);
    }

    /// Charges `action` to its bound. `replica` is the state of its node before the step.
    pub fn spend(&mut self, action: &Action, replica: &MemNode) {
        let asks =
            self.scope.limits.pre_vote || self.only_checks_membership(replica) || asks_as_learner(replica);
        let left = &mut self.left;
        let (bound, spent) = match action {
            Action::Write { count, .. } => (&mut left.writes, *count),
            Action::Transact { .. } => (&mut left.transactions, 1),
            Action::Read { .. } => (&mut left.reads, 1),
            Action::Crash { .. } => (&mut left.crashes, 1),
            Action::Timeout { timer, .. } => match timer {
                Timer::Heartbeat => (&mut left.heartbeats, 1),
                Timer::Election => {
                    self.has_asked |= asks;
                    (&mut left.pre_votes, asks.into())
                }
            },
            Action::Transfer { .. } | Action::StepDown { .. } => (&mut left.transfers, 1),
            Action::Ask {
                input: ControlInput::AskIfRemoved(_),
                ..
            } => (&mut left.pre_votes, 1),
            Action::Compact { .. } => (&mut left.compactions, 1),
            Action::Lose { .. } => (&mut left.losses.0, 1),
            Action::Tick { node } => {
                self.clocks_ms[node_index(*node)] += 1;
                (&mut left.ticks, 1)
            }
            Action::Expire { .. } => (&mut left.expiries, 1),
            // The other steps have no bound, or count towards the client's.
            _ => return,
        };
        *bound = bound.saturating_sub(spent);
    }

    /// Whether `replica` may not campaign, and at most asks whether it is still a member.
    fn only_checks_membership(&self, replica: &MemNode) -> bool {
        self.scope.moves > 0 && !(replica.membership().is_voter() && replica.members().counts(replica.id()))
    }

    /// Whether an armed timer may fire.
    pub fn may_fire(&self, timer: Timer, replica: &MemNode) -> bool {
        match timer {
            Timer::Heartbeat => self.left.heartbeats > 0,
            Timer::Election if self.only_checks_membership(replica) => {
                self.left.pre_votes > 0 && !replica.is_empty_learner()
            }
            Timer::Election => {
                let may_ask = match (self.scope.limits.pre_vote, asks_as_learner(replica)) {
                    (true, _) => self.left.pre_votes > 0,
                    (false, true) => {
                        self.left.pre_votes > 0 || (self.scope.pre_votes == 0 && !self.has_asked)
                    }
                    (false, false) => true,
                };
                may_ask && self.may_campaign(replica.epoch())
            }
        }
    }

    pub fn may_campaign(&self, epoch: Epoch) -> bool {
        epoch.0 < self.scope.epochs
    }

    /// The levels at which clients may write. The result is empty if the scope has only idempotent writes.
    pub fn levels(&self) -> &'static [AckLevel] {
        match self.scope.start {
            Start::Registered => &[],
            Start::Fresh | Start::Leading => self.scope.levels,
        }
    }

    pub fn clock_ms(&self, node: NodeId) -> u64 {
        self.clocks_ms[node_index(node)]
    }

    /// Whether the model drops `message` as outdated, given that the receiver `to` has synced `epoch`.
    ///
    /// The model drops nothing while a disk may still be lost, because a rebuilt replica accepts old messages
    /// again. It also keeps the messages that are answered in any epoch: a removed replica gets an answer,
    /// and an empty learner gives one.
    pub fn drops_as_stale(&self, message: &Message, to: &MemNode, epoch: Epoch) -> bool {
        let is_answered = match message {
            Message::PreVote { .. } | Message::RequestVote { .. } => self.scope.moves > 0,
            Message::Append { .. } => to.is_empty_learner() && to.start_id().is_some(),
            _ => false,
        };
        let is_ignored = message.is_stale(epoch) && self.rules.rules().ignores_stale_epoch(message, epoch);
        self.scope.drop_dead_messages && self.left.losses.0 == 0 && is_ignored && !is_answered
    }
}
