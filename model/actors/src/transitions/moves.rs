//! The actions of moves: an operator replaces a replica by a further node, or undoes that move.

use crate::cluster::Cluster;
use crate::cluster::action::{Action, ControlInput};
use crate::cluster::state::State;
use crate::world::nodes::{JOINING, MEMBERS};
use crate::world::replica::Replica;
use crate::world::scope::Stage;
use katakv_core::{MembershipChange, NodeId, Role, Timer};
use std::sync::Arc;

impl Cluster {
    /// Adds the actions of moves, such as the operator's requests to a leader. A request that the leader
    /// refuses changes nothing, and spends no budget.
    pub(crate) fn enabled_moves(&self, replica: &Replica, state: &State, actions: &mut Vec<Action>) {
        if self.scope.moves == 0 {
            return;
        }
        let node = replica.node().id();
        let members = replica.node().members();
        let history = &state.history;
        let mut ask = |input| actions.push(Action::Ask { node, input });
        // A node may hear from any other node that the layout has changed, or may never hear it.
        if replica.node().is_new() && state.all().any(|other| other.node().committed_group().is_some()) {
            let facts = replica.member_change_facts();
            facts.map(ControlInput::Start).for_each(&mut ask);
        }
        // Only with more than four nodes must a replica ask other nodes whether it was removed. With four,
        // one of its own peers is always still a member.
        let may_be_removed =
            self.scope.nodes > 4 && replica.node().leader().is_none() && !replica.node().is_empty_learner();
        if may_be_removed && history.pre_votes < self.scope.pre_votes {
            let others = state
                .all()
                .map(|other| other.node())
                .filter(|other| !other.is_empty_learner());
            let non_members = others
                .map(|other| other.id())
                .filter(|id| *id != node && !members.contains(*id));
            non_members.map(ControlInput::AskIfRemoved).for_each(&mut ask);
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

    /// Whether this replica's election timer only makes it ask if it is still a member. `pre_votes` bounds
    /// such timeouts.
    pub(crate) fn only_asks_if_removed(&self, replica: &Replica) -> bool {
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

    /// The prelude's next action towards the scope's stage, when no message is in flight.
    pub(super) fn next_action_to_stage(&self, state: &State) -> Option<Action> {
        self.scope.stage?;
        let node = MEMBERS[0];
        let from = NodeId(self.scope.leaving[0]);
        let to = JOINING;
        let input = ControlInput::ChangeMembers(MembershipChange::Move { from, to });
        let timer = Timer::Heartbeat;
        match state.history.moves {
            0 => Some(Action::Ask { node, input }),
            // The joining replica has to hear that its promotion is committed.
            _ => (state.replica(node).node().members().moving).map(|_| Action::Timeout { node, timer }),
        }
    }

    /// The prelude's next action towards finishing the scope's `moved` moves, when no message is in flight.
    pub(super) fn next_action_to_finish_moves(&self, state: &State) -> Option<Action> {
        let leader = state
            .all()
            .map(|replica| replica.node())
            .find(|node| node.serving())?;
        let node = leader.id();
        let members = leader.committed_members();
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
