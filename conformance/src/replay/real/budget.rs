//! How often the scope still allows each step. Counted from the steps that real nodes have taken; the model's
//! own count is not used.

use katakv_core::{AckLevel, Epoch, NodeId, REPLICAS, Timer};
use katakv_model_lib::{Action, Scope, Start};

pub struct Budget {
    scope: Scope,
    /// The scope with what is left of each bound.
    pub left: Scope,
    clocks_ms: [u64; REPLICAS],
}

impl Budget {
    pub fn new(scope: Scope) -> Budget {
        Budget {
            scope,
            left: scope,
            clocks_ms: [0; REPLICAS],
        }
    }

    pub fn reset(&mut self) {
        *self = Budget::new(self.scope);
    }

    pub fn spend(&mut self, action: &Action) {
        let left = &mut self.left;
        let (bound, spent) = match action {
            Action::Write { count, .. } => (&mut left.writes, *count),
            Action::Transact { .. } => (&mut left.transactions, 1),
            Action::Read { .. } => (&mut left.reads, 1),
            Action::Crash { .. } => (&mut left.crashes, 1),
            Action::Timeout { timer, .. } => match timer {
                Timer::Heartbeat => (&mut left.heartbeats, 1),
                Timer::Election => (&mut left.pre_votes, 1),
            },
            Action::Transfer { .. } | Action::StepDown { .. } => (&mut left.transfers, 1),
            Action::Compact { .. } => (&mut left.compactions, 1),
            Action::Lose { .. } => (&mut left.losses.0, 1),
            Action::Tick { node } => {
                self.clocks_ms[usize::from(node.0)] += 1;
                (&mut left.ticks, 1)
            }
            Action::Expire { .. } => (&mut left.expiries, 1),
            // Without a bound, or the client's.
            _ => return,
        };
        *bound = bound.saturating_sub(spent);
    }

    /// Whether an armed timer may fire at a replica in `epoch`.
    pub fn may_fire(&self, timer: Timer, epoch: Epoch) -> bool {
        match timer {
            Timer::Heartbeat => self.left.heartbeats > 0,
            Timer::Election => {
                let may_ask = !self.scope.limits.pre_vote || self.left.pre_votes > 0;
                may_ask && self.may_campaign(epoch)
            }
        }
    }

    pub fn may_campaign(&self, epoch: Epoch) -> bool {
        epoch.0 < self.scope.epochs
    }

    /// The levels of writes. None, if the scope has only idempotent writes.
    pub fn levels(&self) -> &'static [AckLevel] {
        match self.scope.start {
            Start::Registered => &[],
            Start::Fresh | Start::Leading => self.scope.levels,
        }
    }

    pub fn clock_ms(&self, node: NodeId) -> u64 {
        self.clocks_ms[usize::from(node.0)]
    }

    /// Whether the model drops messages of epochs that the receiver's disk has passed. Not while a disk may
    /// still be lost: a rebuilt replica accepts them again.
    pub fn drops_stale(&self) -> bool {
        self.scope.drop_dead_messages && self.left.losses.0 == 0
    }
}
