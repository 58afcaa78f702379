//! The numbered sentence of a step. The text of some actions names their usual result, such as "sends
//! heartbeats". A step that lacks that result gets other words.

use katakv_core::{Effect, Message, Role};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::{Action, Cluster, Replica, State};

/// Whether a step has had its usual result. Gets the replica after the step, and the step's effects.
type HasResult = fn(&Replica, &[Effect]) -> bool;

/// For each usual result: the ending of the action's text that names it, the ending for a mere attempt, and a
/// test for whether a step has the result.
const USUAL_RESULTS: [(&str, &str, HasResult); 8] = [
    ("and restarts", "and tries to restart", |it, _| !it.refused()),
    ("its log compacted", "it tries to compact its log", |it, _| {
        !it.refused()
    }),
    ("steps down", "is told to step down", |it, _| {
        !matches!(it.node().role(), Role::Leader(_))
    }),
    ("is rebuilt", "has to be rebuilt", |it, _| {
        !it.node().membership().is_voter()
    }),
    (" and campaigns", "", |it, _| {
        matches!(it.node().role(), Role::Candidate { .. })
    }),
    (" sends heartbeats", "'s heartbeat timer fires", |_, effects| {
        sends(effects, |it| matches!(it, Message::Append { .. }))
    }),
    (" and asks for pre-votes", "", |_, effects| {
        sends(effects, |it| matches!(it, Message::PreVote { .. }))
    }),
    (" and asks again what it had promised", "", |_, effects| {
        sends(effects, |it| matches!(it, Message::Restarted { .. }))
    }),
];

fn sends(effects: &[Effect], is_it: fn(&Message) -> bool) -> bool {
    effects
        .iter()
        .any(|effect| matches!(effect, Effect::Send { message, .. } if is_it(message)))
}

pub(crate) fn step_sentence(step: &Step<'_>) -> String {
    corrected_sentence(step.action.describe(step.before), step)
}

/// The sentence of a step as a list abbreviates it, without details such as the record that is synced.
pub fn short_text(cluster: &Cluster, before: &State, action: &Action) -> String {
    let usual = action.to_string();
    match &attempt_wording(&usual).and_then(|_| cluster.perform(before, action)) {
        Some(transition) => corrected_sentence(
            usual,
            &Step {
                before,
                action,
                transition,
            },
        ),
        None => usual,
    }
}

fn corrected_sentence(usual: String, step: &Step<'_>) -> String {
    match (attempt_wording(&usual), step.replica()) {
        (Some((words, has_result)), Some((_, after))) if !has_result(after, &step.transition.effects) => {
            words
        }
        _ => usual,
    }
}

/// Every sentence that is read as `action`: in full, as the Explorer abbreviates it, and as an attempt.
pub(crate) fn accepted_sentences(action: &Action, before: &State) -> Vec<String> {
    let mut texts = vec![action.describe(before), action.to_string()];
    texts.extend(attempt_wording(&texts[0]).map(|(words, _)| words));
    texts
}

fn attempt_wording(sentence: &str) -> Option<(String, HasResult)> {
    USUAL_RESULTS.into_iter().find_map(|(result, words, has_result)| {
        Some((sentence.strip_suffix(result)?.to_owned() + words, has_result))
    })
}
