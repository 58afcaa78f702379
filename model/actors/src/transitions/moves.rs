//! Moves in the model: further nodes, and an operator who wants one to replace a replica, or changes their mind.

use crate::cluster::Cluster;
use crate::cluster::action::{Action, ControlInput};
use crate::cluster::state::State;
use crate::world::nodes::{JOINING, MEMBERS};
use crate::world::replica::Replica;
use crate::world::scope::Stage;
use katakv_core::{MembershipChange, NodeId, Role, Timer};
use std::sync::Arc;

impl Cluster {
    /// What the operator may ask of a leader. Where the leader may not do it, nothing changes, and no budget is spent.
    pub(crate) fn enabled_moves(&self, replica: &Replica, state: &State, actions: &mut Vec<Action>) {
        if self.scope.moves == 0 {
            return;
        }
        let (node, members, history) = (replica.node().id(), replica.node().members(), &state.history);
        let mut ask = |input| actions.push(Action::Ask { node, input });
        // A node may hear from any other one that the layout has changed, or never.
        if replica.node().is_new() && state.all().any(|other| other.node().committed_group().is_some()) {
            let facts = replica.learns_of_change();
            facts.map(ControlInput::Start).for_each(&mut ask);
        }
        // With four nodes, one of its own peers is always still a member.
        let is_adrift =
            self.scope.nodes > 4 && replica.node().leader().is_none() && !replica.node().is_empty_learner();
        if is_adrift && history.pre_votes < self.scope.pre_votes {
            let others = state
                .all()
                .map(|other| other.node())
                .filter(|other| !other.is_empty_learner());
            let strangers = others
                .map(|other| other.id())
                .filter(|id| *id != node && !members.contains(*id));
            strangers.map(ControlInput::AskIfRemoved).for_each(&mut ask);
        }
        match members.moving {
            _ if !matches!(replica.node().role(), Role::Leader(_)) => {}
            None if history.moves < self.scope.moves => {
                let nodes = MEMBERS.into_iter().chain(self.scope.joining_nodes());
                for to in nodes.filter(|other| !members.contains(*other)) {
                    let leaving = self.scope.leaving.iter().copied().map(NodeId);
                    leaving.filter(|from| members.contains(*from)).for_each(|from| {
                        ask(ControlInput::ChangeMembers(MembershipChange::Move { from, to }))
                    });
                }
            }
            Some(_) if history.undos < self.scope.undos => {
                ask(ControlInput::ChangeMembers(MembershipChange::Undo))
            }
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
            Some(Stage::Last) => leader.members().contains(JOINING) && leader.members().moving.is_none(),
            Some(Stage::Finished) | None => false,
        }
    }

    /// What the prelude does on its way there, when no message is in flight.
    pub(super) fn towards_stage(&self, state: &State) -> Option<Action> {
        self.scope.stage?;
        let (node, from, to) = (MEMBERS[0], NodeId(self.scope.leaving[0]), JOINING);
        let (input, timer) = (
            ControlInput::ChangeMembers(MembershipChange::Move { from, to }),
            Timer::Heartbeat,
        );
        match state.history.moves {
            0 => Some(Action::Ask { node, input }),
            // The joining replica has to hear that its promotion is committed.
            _ => (state.replica(node).node().members().moving).map(|_| Action::Timeout { node, timer }),
        }
    }

    /// What the prelude does next, until the moves that the scope begins after are over. No message is in flight.
    pub(super) fn towards_moved(&self, state: &State) -> Option<Action> {
        let leader = state
            .all()
            .map(|replica| replica.node())
            .find(|node| node.serving())?;
        let (node, members) = (leader.id(), leader.committed_members());
        let mut moves = MEMBERS
            .into_iter()
            .rev()
            .zip(self.scope.joining_nodes())
            .take(self.scope.moved.into());
        let (from, to) = moves.find(|(from, _)| !state.replica(*from).node().is_empty_learner())?;
        let timeout = |node, timer| Action::Timeout { node, timer };
        let knows = |replica: &Arc<Replica>| {
            !members.contains(replica.node().id()) || replica.node().commit() == leader.commit()
        };
        Some(match members.moving {
            None if members.contains(from) => Action::Ask {
                node,
                input: ControlInput::ChangeMembers(MembershipChange::Move { from, to }),
            },
            None if state.all().all(knows) => timeout(from, Timer::Election),
            _ => timeout(node, Timer::Heartbeat),
        })
    }
}
