//! What a replica that has lost its disk must not do before it is a voter again. This is tracked here, so
//! that the check does not depend on what the replica says about itself.

use super::StepTaken;
use super::list::{BrokenProperty, CheckCounts, Property};
use crate::validate::by_node::ByNode;
use crate::validate::replica::ModelNode;
use katakv_core::{Effect, Index, Log, Membership, Message, NodeId, Payload, Role};

/// The rebuild id of each replica that is not a voter again.
#[derive(Default)]
pub struct Rebuilding(ByNode<Option<u64>>);

impl Rebuilding {
    pub fn restarted(&mut self, node: &ModelNode, must_trust: bool) {
        let rebuilding = &mut self.0[node.id()];
        match node.membership() {
            Membership::Learner { rebuild_id } => *rebuilding = Some(rebuild_id),
            Membership::Original | Membership::Rebuilt { .. } if must_trust => *rebuilding = None,
            Membership::Original | Membership::Rebuilt { .. } => {}
        }
    }

    pub fn has(&self, node: NodeId) -> bool {
        self.0[node].is_some()
    }

    /// The entry at `index` is committed in the replica's log. It may be the one that promotes it.
    pub fn committed(&mut self, node: &ModelNode, index: Index) {
        self.0[node.id()].take_if(|rebuild_id| {
            let promote = Payload::Promote {
                rebuild_id: *rebuild_id,
            };
            node.log()
                .entry(index)
                .is_some_and(|entry| entry.payload == promote)
        });
    }

    /// A restarted replica hears from a peer that it lacks something. A voter becomes a learner, and a learner takes
    /// another rebuild id.
    pub fn begun(&mut self, step: &StepTaken<'_>) {
        let known = &mut self.0[step.node.id()];
        if let Membership::Learner { rebuild_id } = step.node.membership()
            && (step.before.is_voter || known.is_some())
        {
            *known = Some(rebuild_id);
        }
    }

    pub fn check(&self, step: &StepTaken<'_>, checks: &mut CheckCounts) -> Result<(), BrokenProperty> {
        let id = step.node.id();
        let has_reason = step.before.is_new || step.before.joins || step.before.dismissal.is_some();
        if step.before.is_voter && !has_reason && !step.replicas.restored[step.node.id()] {
            let stays = step.node.membership().is_voter();
            checks.require(Property::NoNeedlessRebuild, stays, || {
                format!("{id} becomes a learner, with everything on its disk that it had synced")
            })?;
        }
        if self.0[step.node.id()].is_none() {
            return Ok(());
        }
        let sent = || {
            step.effects.iter().filter_map(|effect| match effect {
                Effect::Send { message, .. } => Some(message),
                _ => None,
            })
        };
        let votes = sent().any(|message| matches!(message, Message::Vote { .. } | Message::PreVoted { .. }));
        let counts =
            sent().any(|message| matches!(message, Message::Appended { .. } | Message::Confirmed { .. }));
        let follows = matches!(step.node.role(), Role::Follower { .. });
        let early = "before it has committed its promotion";
        checks.require(Property::LearnerNeverVotes, !votes, || {
            format!("{id} votes {early}")
        })?;
        checks.require(Property::LearnerNeverCounted, !counts, || {
            format!("{id} acknowledges or confirms {early}")
        })?;
        checks.require(Property::LearnerNeverCampaigns, follows, || {
            format!("{id} campaigns or leads {early}")
        })
    }
}
