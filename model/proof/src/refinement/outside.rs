//! The steps of the code that the proof does not cover. They are recognised by what happens in them, and
//! never by a failed check.

use super::view::{Cause, View};
use katakv_core::{Effect, Input, Message};

/// Whether the protocol has no action for this step.
pub(super) fn has_no_action(before: &View, cause: Cause<'_>, after: &View, effects: &[Effect]) -> bool {
    // A log that has forgotten its oldest epochs can no longer be located in the tree of entries.
    before.has_forgotten || after.has_forgotten || counts_by_its_store(before, cause, after, effects)
}

/// Whether the replica acts as a voter only because its store has applied its promotion. With
/// `recall_attempts = 0`, such a learner restarts as a voter, although the record of the change was lost. It
/// acknowledges without that record, and its vote is not spent.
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

/// Whether a rebuilt candidate gets a vote that names no log. The candidate may have asked for that vote
/// before its rebuild, so what the vote claims is only assumed.
pub(super) fn trusts_a_vote(before: &View, cause: Cause<'_>) -> bool {
    before.votes.is_some()
        && !before.was_never_rebuilt
        && matches!(cause.input, Some(Input::Receive { message: Message::Vote { epoch }, .. }) if *epoch == before.epoch)
}
