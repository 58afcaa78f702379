//! The steps of the code that the proof does not cover. They are told by what happens, never by a check that fails.

use super::view::{Cause, View};
use katakv_core::{Effect, Input, Message};

/// The protocol has no action for this step.
pub(super) fn has_no_action(before: &View, cause: Cause<'_>, after: &View, effects: &[Effect]) -> bool {
    // So old an epoch history no longer says where the log is in the tree.
    before.has_forgotten || after.has_forgotten || counts_by_its_store(before, cause, after, effects)
}

/// With `recall_attempts = 0`, a learner that has applied its promotion restarts as a voter, although the record of that was
/// lost. It acknowledges without that record, and its vote is not spent.
fn counts_by_its_store(before: &View, cause: Cause<'_>, after: &View, effects: &[Effect]) -> bool {
    let acknowledges = |effect: &Effect| {
        matches!(
            effect,
            Effect::Send {
                message: Message::Appended { .. },
                ..
            }
        )
    };
    let recorded = cause
        .synced
        .iter()
        .filter_map(|record| record.hard)
        .find(|hard| hard.membership.is_voter());
    after.is_promoted_by_store && (cause.input.is_none() || effects.iter().any(acknowledges))
        || before.is_promoted_by_store && recorded.is_some_and(|hard| hard.vote.is_none())
}

/// A rebuilt candidate gets a vote that names no log. It may have asked for that before its rebuild, so what
/// the vote claims is only assumed.
pub(super) fn trusts_a_vote(before: &View, cause: Cause<'_>) -> bool {
    before.votes.is_some()
        && !before.was_never_rebuilt
        && matches!(cause.input, Some(Input::Receive { message: Message::Vote { epoch }, .. }) if *epoch == before.epoch)
}
