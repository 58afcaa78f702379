//! The sentences of some actions name the usual result. A step of a wrong protocol may not have it.

use katakv_core::Role;
use katakv_model_lib::{Action, Replica, State};

type HasResult = fn(&Replica) -> bool;

/// The end of such a sentence, the words for the mere attempt, and whether a replica has the result.
const RESULTS: [(&str, &str, HasResult); 4] = [
    ("and restarts", "and tries to restart", |it| !it.refused()),
    ("its log compacted", "it tries to compact its log", |it| {
        !it.refused()
    }),
    ("steps down", "is told to step down", |it| {
        !matches!(it.node().role(), Role::Leader(_))
    }),
    ("is rebuilt", "has to be rebuilt", |it| {
        !it.node().membership().is_voter()
    }),
];

/// The sentence of a step that has led from `before` to `after`.
pub fn step_text(action: &Action, before: &State, after: &State) -> String {
    let usual = action.describe(before);
    match (attempt(&usual), after.find(action.node())) {
        (Some((words, has_result)), Some(replica)) if !has_result(replica) => words,
        _ => usual,
    }
}

/// Every sentence that is read as `action`: in full, as the Explorer abbreviates it, and as an attempt.
pub(crate) fn readings(action: &Action, before: &State) -> Vec<String> {
    let mut texts = vec![action.describe(before), action.to_string()];
    texts.extend(attempt(&texts[0]).map(|(words, _)| words));
    texts
}

fn attempt(sentence: &str) -> Option<(String, HasResult)> {
    RESULTS.into_iter().find_map(|(result, words, has_result)| {
        Some((sentence.strip_suffix(result)?.to_owned() + words, has_result))
    })
}
