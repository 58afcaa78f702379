//! Moves in the model: a fourth node, and an operator who wants it to replace a replica, or changes their mind.

use crate::transitions::action::Action;
use crate::transitions::system::{MEMBERS, NEWCOMER, System};
use crate::world::ledger::Ledger;
use crate::world::replica::Replica;
use crate::world::scope::Stage;
use crate::world::state::State;
use katakv_core::{NodeId, Regroup, Role, Timer};

impl System {
    /// What the operator may ask of a leader. Where the leader may not do it, nothing changes, and no budget is spent.
    pub(crate) fn enabled_moves(&self, replica: &Replica, ledger: &Ledger, actions: &mut Vec<Action>) {
        let (node, members) = (replica.node().id(), replica.node().members());
        if self.scope.moves == 0 || !matches!(replica.node().role(), Role::Leader(_)) {
            return;
        }
        let mut ask = |wish| actions.push(Action::Regroup { node, wish });
        let outsider = MEMBERS
            .into_iter()
            .chain([NEWCOMER])
            .find(|other| !members.contains(*other));
        match outsider {
            Some(to) if ledger.moves < self.scope.moves => {
                let leaving = self.scope.leaving.iter().copied().map(NodeId);
                leaving
                    .filter(|from| members.contains(*from))
                    .for_each(|from| ask(Regroup::Move { from, to }));
            }
            None if ledger.undos < self.scope.undos => ask(Regroup::Undo),
            _ => {}
        }
    }

    /// Whether the timer of this replica only makes it ask if it is still a member. That is bounded like a pre-vote.
    pub(crate) fn only_asks(&self, replica: &Replica) -> bool {
        let node = replica.node();
        self.scope.moves > 0 && !(node.membership().is_voter() && node.members().counts(node.id()))
    }

    /// Whether the prelude has come to the scope's stage of the first move. Messages may be in flight.
    pub(super) fn is_at_stage(&self, state: &State) -> bool {
        let leader = state.replica(MEMBERS[0]).node();
        match self.scope.stage {
            Some(Stage::Joint) => leader.members().is_joint(),
            Some(Stage::Last) => leader.members().contains(NEWCOMER) && leader.members().moving.is_none(),
            Some(Stage::Finished) | None => false,
        }
    }

    /// What the prelude does on its way there, when no message is in flight.
    pub(super) fn towards_stage(&self, state: &State) -> Option<Action> {
        self.scope.stage?;
        let (node, from, to) = (MEMBERS[0], NodeId(self.scope.leaving[0]), NEWCOMER);
        let (wish, timer) = (Regroup::Move { from, to }, Timer::Heartbeat);
        match state.ledger.moves {
            0 => Some(Action::Regroup { node, wish }),
            // The newcomer has to hear that its promotion is committed.
            _ => (state.replica(node).node().members().moving).map(|_| Action::Timeout { node, timer }),
        }
    }
}
