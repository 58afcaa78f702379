//! Partitions whose members change.

use super::{PropertyChecks, StepTaken, is_leader};
use crate::property_list::{BrokenProperty, Property};
use katakv_core::{Base, Effect, EntryId, Log, Members, Message, NodeId};

impl PropertyChecks {
    pub(super) fn check_move(
        &mut self,
        step: &StepTaken<'_>,
        has_committed: bool,
    ) -> Result<(), BrokenProperty> {
        let node = step.node;
        let id = step.node.id();
        if has_committed && is_leader(node) && node.group().is_some() {
            let epoch = node.log().epoch_at(node.commit()).unwrap_or_default();
            let at = EntryId::new(epoch, node.commit());
            let members = step.before.members;
            let holds = self.is_on_quorum(step, members, at);
            self.checks.require(Property::GroupsNeverDecideApart, holds, || {
                format!("{id} commits {at}, which no quorum of {members} has")
            })?;
        }
        let reports_removal = |effect: &Effect| {
            matches!(
                effect,
                Effect::Send {
                    message: Message::Dismissed { .. },
                    ..
                }
            )
        };
        if step.effects.iter().any(reports_removal) {
            self.checks.require(
                Property::DismissedStaysOut,
                node.epoch() == step.before.epoch,
                || format!("{id} enters the epoch of a replica that it knows to be removed"),
            )?;
        }
        let base = step.record().and_then(|record| record.base.as_ref());
        match (step.before.removal, base) {
            (Some((at, members)), Some(Base::Installed(_))) => self.check_removal(step, members, at),
            _ => Ok(()),
        }
    }

    /// Checks that a replica may remove its data, after learning that it is not one of the `members` as of
    /// `at`.
    fn check_removal(
        &mut self,
        step: &StepTaken<'_>,
        members: Members,
        at: EntryId,
    ) -> Result<(), BrokenProperty> {
        let id = step.node.id();
        self.leader_acks.note_given_up(id);
        // The history lacks any entries that were committed during a gap.
        let is_known = !step
            .replicas
            .incomplete
            .values()
            .any(|is_incomplete| *is_incomplete);
        let is_due = step.before.last <= at && (self.history.has(at) || !is_known);
        self.checks.require(Property::DismissedStaysOut, is_due, || {
            format!(
                "{id} removes its data as of {at}, which is not committed, or not the latest that it knows"
            )
        })?;
        let holds = self.is_on_quorum(step, members, at);
        self.checks.require(Property::MovingLosesNothing, holds, || {
            format!("{id} removes its data, and no quorum of {members} has the log up to {at}")
        })
    }

    /// Whether a quorum of `members` has the entry `at`. A learner counts, because it may have had the entry
    /// before it lost its disk or was removed.
    fn is_on_quorum(&self, step: &StepTaken<'_>, members: Members, at: EntryId) -> bool {
        members.quorum(|member: NodeId| step.replicas.has_copy(member, at) || self.rebuilding.has(member))
    }
}
