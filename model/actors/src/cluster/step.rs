//! A transition, and how properties and witnesses see it.

use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::world::network::Msg;
use crate::world::replica::Replica;
use katakv_core::{Base, Effect, Input, Membership, Message, NodeId, Reply, Role};
use std::sync::Arc;

/// The result of an action.
pub struct Transition {
    /// The state after the action.
    pub state: State,
    /// The input of the replica, if the action gives it one. A crash does not: the replica recovers instead.
    /// On disks that sync at once, `Synced` inputs follow until every record is synced.
    pub input: Option<Arc<Input>>,
    /// The effects of the replica's step, in order.
    pub effects: Arc<[Effect]>,
}

/// The step that has led to a state: the state before it, and its action. The first state of a scope has
/// none.
pub type Arrival<'a> = Option<(&'a State, &'a Action)>;

/// A transition with the state before it.
pub struct Step<'a> {
    /// The state before the step.
    pub before: &'a State,
    /// The action that is taken.
    pub action: &'a Action,
    /// The result of the action.
    pub transition: &'a Transition,
}

impl<'a> Step<'a> {
    /// The replica that the step happens at, before and after it. A step of the client or the router has
    /// none.
    pub fn replica(&self) -> Option<(&'a Replica, &'a Replica)> {
        let node = self.action.node();
        Some((self.before.find(node)?, self.transition.state.find(node)?))
    }

    /// The message between replicas that the step delivers: its sender, its receiver, and what it says.
    pub fn delivered(&self) -> Option<(NodeId, NodeId, &'a Message)> {
        match self.action {
            Action::Deliver {
                from,
                to,
                msg: Msg::Peer(message),
            } => Some((*from, *to, message)),
            _ => None,
        }
    }

    /// The effects of the replica, in order.
    pub fn effects(&self) -> impl Iterator<Item = &Effect> {
        self.transition.effects.iter()
    }

    /// The new beginnings of its log that the replica persists, after a compaction or a snapshot.
    pub(crate) fn persisted_bases(&self) -> impl Iterator<Item = &Base> {
        self.effects().filter_map(|effect| match effect {
            Effect::Persist(record) => record.base.as_ref(),
            _ => None,
        })
    }

    /// The numbers of entries in quarantine: on the store's disk and in the synced log before the step, and
    /// in the store after it.
    pub(crate) fn quarantine_sizes(&self) -> Option<[usize; 3]> {
        let (before, after) = self.replica()?;
        Some([
            before.flushed().in_quarantine().len(),
            before.disk().quarantined().len(),
            after.node().store().in_quarantine().len(),
        ])
    }

    /// The replica's role, before and after.
    pub(crate) fn role_before_and_after(&self) -> Option<(&'a Role, &'a Role)> {
        let (before, after) = self.replica()?;
        Some((before.node().role(), after.node().role()))
    }

    /// The replica's membership, before and after.
    pub(crate) fn membership_before_and_after(&self) -> Option<(Membership, Membership)> {
        let (before, after) = self.replica()?;
        Some((before.node().membership(), after.node().membership()))
    }

    /// Whether the replica was a voter, and is a learner now.
    pub(crate) fn becomes_learner(&self) -> bool {
        self.membership_before_and_after()
            .is_some_and(|(before, after)| before.is_voter() && !after.is_voter())
    }

    pub(crate) fn replies(&self, is_it: impl Fn(&Reply) -> bool) -> bool {
        self.effects()
            .any(|effect| matches!(effect, Effect::Reply { reply, .. } if is_it(reply)))
    }

    /// The first message that the replica sends and that satisfies the predicate, with its receiver.
    pub(crate) fn sent(&self, is_it: impl Fn(&Message) -> bool) -> Option<(NodeId, &Message)> {
        self.effects().find_map(|effect| match effect {
            Effect::Send { to, message } if is_it(message) => Some((*to, message)),
            _ => None,
        })
    }

    pub(crate) fn sends(&self, is_it: impl Fn(&Message) -> bool) -> bool {
        self.sent(is_it).is_some()
    }
}
