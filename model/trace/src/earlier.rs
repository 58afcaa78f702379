//! Remarks that remind a reader of the earlier steps that explain a step.

use katakv_core::{Effect, Epoch, Role};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::{Action, Replica};

/// The remarks on `step`, which follows the steps `earlier`.
pub(crate) fn step_remarks(earlier: &[Step<'_>], step: &Step<'_>) -> impl Iterator<Item = String> + use<> {
    [
        late_message_remark(earlier, step),
        second_leader_remark(earlier, step),
    ]
    .into_iter()
    .flatten()
}

/// A remark if `step` delivers a message that was sent before its sender or receiver restarted.
fn late_message_remark(earlier: &[Step<'_>], step: &Step<'_>) -> Option<String> {
    let (from, to, message) = step.delivered()?;
    let message = message.clone();
    let send = Effect::Send { to, message };
    let numbered = || (1..).zip(earlier);
    let sources =
        numbered().filter(|(_, it)| it.action.node() == from && it.transition.effects.contains(&send));
    // Say nothing if two equal messages were sent, because either may be the one that arrives.
    let [(sent, _)] = Vec::from_iter(sources)[..] else {
        return None;
    };
    let (number, restart) = numbered()
        .skip(sent)
        .find(|(_, it)| is_restart(it.action) && [from, to].contains(&it.action.node()))?;
    let node = restart.action.node();
    Some(format!(
        "This message is from step {sent}, before {node} restarted in step {number}."
    ))
}

pub(crate) fn is_restart(action: &Action) -> bool {
    matches!(action, Action::Crash { .. } | Action::Lose { .. })
}

fn second_leader_remark(earlier: &[Step<'_>], step: &Step<'_>) -> Option<String> {
    let epoch = won_epoch(step)?;
    let (number, first) = (1..).zip(earlier).find(|(_, it)| won_epoch(it) == Some(epoch))?;
    let leader = first.action.node();
    Some(format!(
        "Epoch {} is won again: {leader} won it in step {number}.",
        epoch.0
    ))
}

fn won_epoch(step: &Step<'_>) -> Option<Epoch> {
    let (before, after) = step.replica()?;
    let leads = |replica: &Replica| matches!(replica.node().role(), Role::Leader(_));
    (leads(after) && !leads(before)).then(|| after.node().epoch())
}
