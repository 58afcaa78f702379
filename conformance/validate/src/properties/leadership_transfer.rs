//! Leadership transfers.

use super::StepTaken;
use crate::property_list::{BrokenProperty, CheckCounts, Property};
use katakv_core::{Effect, Entry, Log, Message, NodeId, Payload, Role};

pub fn check(step: &StepTaken<'_>, checks: &mut CheckCounts) -> Result<(), BrokenProperty> {
    let node = step.node;
    let before = &step.before;
    if before.is_transferring && node.transfer_target().is_some() {
        let appended = node
            .log()
            .entries_after(before.last.index, usize::MAX, usize::MAX);
        let is_promotion = |entry: &Entry| matches!(entry.payload, Payload::Promote { .. });
        let write = appended.iter().find(|entry| !is_promotion(entry));
        checks.require(Property::NoWriteDuringTransfer, write.is_none(), || {
            let last = node.log().last();
            format!("{} appends {last} while it transfers leadership", node.id())
        })?;
    }
    if let Some(leader_epoch) = before.transfer_epoch {
        let ignores_old = before.epoch <= leader_epoch || node.epoch() == before.epoch;
        checks.require(Property::OnlyALeaderTransfers, ignores_old, || {
            let id = node.id();
            let epoch = node.epoch();
            format!("{id} campaigns in {epoch} because the leader of {leader_epoch} asked it to")
        })?;
    }
    for effect in step.effects {
        if let Effect::Send {
            to,
            message: Message::TimeoutNow { .. },
        } = effect
        {
            check_target(step, *to, checks)?;
        }
    }
    Ok(())
}

/// The target must have the leader's whole log on disk, and every write that waits at the leader must be applied.
fn check_target(
    step: &StepTaken<'_>,
    target: NodeId,
    checks: &mut CheckCounts,
) -> Result<(), BrokenProperty> {
    let leader = step.node;
    let Some(replica) = step
        .replicas
        .get(target)
        .filter(|_| !step.replicas.incomplete[target])
    else {
        return Ok(());
    };
    let (hard, log) = replica.durable.state();
    // The leader may not know yet that the target is being rebuilt, or that the target's disk has rolled
    // back. Such a target does not campaign.
    let is_excused = !hard.membership.is_voter() || step.replicas.restored[target];
    let has_all = is_excused || hard.epoch > leader.epoch() || log.last() == leader.log().last();
    let is_idle = match leader.role() {
        Role::Leader(leadership) => {
            (leadership.pending.iter()).all(|write| write.index <= leader.applied().index)
        }
        _ => true,
    };
    checks.require(Property::TransferTargetCaughtUp, has_all && is_idle, || {
        let id = leader.id();
        format!(
            "{id} asks {target} to campaign, which lacks entries, or {id} has a write that is not applied"
        )
    })
}
