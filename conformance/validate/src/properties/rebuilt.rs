//! Checks that a replica that has lost its disk does not act as a voter before it is promoted. The rebuild is
//! tracked here, so that the check does not depend on what the replica says about itself.

use super::StepTaken;
use crate::by_node::ByNode;
use crate::property_list::{BrokenProperty, CheckCounts, Property};
use crate::replica::{ModelNode, ReplayedReplica};
use katakv_core::{Effect, Epoch, Index, Legacy, Log, Membership, MessageClass, NodeId, Payload, Role};
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Rebuilding {
    /// The rebuild id of each replica that has not been promoted yet.
    ids: ByNode<Option<u64>>,
    /// The rebuild ids that replicas have chosen in recorded steps.
    chosen: BTreeSet<u64>,
    /// For each replica, the latest epoch of an entry that a leader has replaced in its log.
    replaced: ByNode<Option<Epoch>>,
    /// Whether each replica last started as a voter with no entry of a later epoch than `replaced`. Up to
    /// 0.3.0, its peers could still expect it to have the replaced entry, so a recording of such a release
    /// may show a needless learner.
    seems_to_have_lost: ByNode<bool>,
}

impl Rebuilding {
    pub fn restarted(&mut self, node: &ModelNode, must_trust: bool) {
        self.seems_to_have_lost[node.id()] =
            node.membership().is_voter() && Some(node.log().last().epoch) <= self.replaced[node.id()];
        let rebuilding = &mut self.ids[node.id()];
        match node.membership() {
            Membership::Learner { rebuild_id } => *rebuilding = Some(rebuild_id),
            Membership::Original | Membership::Rebuilt { .. } if must_trust => *rebuilding = None,
            Membership::Original | Membership::Rebuilt { .. } => {}
        }
    }

    pub fn has(&self, node: NodeId) -> bool {
        self.ids[node].is_some()
    }

    /// Ends the replica's rebuild if the entry that it has committed at `index` promotes it.
    pub fn committed(&mut self, node: &ModelNode, index: Index) {
        self.ids[node.id()].take_if(|rebuild_id| {
            let promote = Payload::Promote {
                rebuild_id: *rebuild_id,
            };
            node.log()
                .entry(index)
                .is_some_and(|entry| entry.payload == promote)
        });
    }

    /// Notes a rebuild that begins in this step, when a restarted replica hears from a peer that it lacks
    /// something. A voter then becomes a learner, and a learner takes another rebuild id.
    pub fn note_rebuild_start(&mut self, step: &StepTaken<'_>) {
        let known = &mut self.ids[step.node.id()];
        if let Membership::Learner { rebuild_id } = step.node.membership()
            && (step.before.membership.is_voter() || known.is_some())
        {
            *known = Some(rebuild_id);
        }
    }

    pub fn check(&mut self, step: &StepTaken<'_>, checks: &mut CheckCounts) -> Result<(), BrokenProperty> {
        let id = step.node.id();
        if let now @ Membership::Learner { rebuild_id } = step.node.membership()
            && now != step.before.membership
        {
            checks.require(Property::LifeIdsUnique, self.chosen.insert(rebuild_id), || {
                format!("{id} begins a rebuild with the id {rebuild_id}, which an earlier one had")
            })?;
        }
        let before = &step.before;
        let log = step.node.log();
        if before.removal.is_none() && log.last().epoch < before.last.epoch {
            self.replaced[id] = self.replaced[id].max(Some(before.last.epoch));
        }
        let is_former = |replica: &ReplayedReplica| replica.rules.has_legacy(Legacy::RecordsVoidClaims);
        let is_known_fault = self.seems_to_have_lost[id] && step.replicas.get(id).is_some_and(is_former);
        let has_reason = before.is_new || before.joins || before.removal.is_some() || is_known_fault;
        if step.before.membership.is_voter() && !has_reason && !step.replicas.restored[step.node.id()] {
            let stays = step.node.membership().is_voter();
            checks.require(Property::NoNeedlessRebuild, stays, || {
                format!("{id} becomes a learner, with everything on its disk that it had synced")
            })?;
        }
        if self.ids[step.node.id()].is_none() {
            return Ok(());
        }
        let sent = || {
            step.effects.iter().filter_map(|effect| match effect {
                Effect::Send { message, .. } => Some(message),
                _ => None,
            })
        };
        let votes = sent().any(|message| message.class() == MessageClass::Vote);
        let counts = sent().any(|message| message.class() == MessageClass::Acknowledgement);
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
