//! Runs a mutant's bug in a real node.

use katakv_core::{Correct, Effect, Input, Refusal, Reply, RequestBody, SessionRead, step};
use katakv_model_actors::{DynRules, MemNode, Mutation};
use katakv_node::driver::Replica;

/// Returns a step function with the mutant's decisions, and with its edits of inputs, effects and answers.
/// Those edits read `copy`, an in-memory copy of the replica. A mutant's bug in the disk, the store or
/// recovery has no effect here.
pub fn mutant_step_function(
    rules: &DynRules,
    mut copy: MemNode,
) -> impl FnOnce(&mut Replica, Input, &mut Vec<Effect>) {
    move |replica, mut input, effects| {
        let given = input.clone();
        rules.edit_input(&copy, &mut input);
        step(rules.rules(), replica, input.clone(), effects);
        // The copy cannot read a snapshot that is in the real store.
        if !matches!(
            &given,
            Input::Receive {
                message: katakv_core::Message::Snapshot { .. },
                ..
            }
        ) && copy.staged().is_none()
        {
            rules.step(&mut copy, given, &mut Vec::new());
        }
        rules.edit_effects(&input, &copy, effects);
        if let Input::Requests(requests) = &input
            && requests.iter().all(|request| request.id.0 > QUERY_IDS_ABOVE)
        {
            substitute_mutant_replies(rules, &copy, &input, effects);
        }
    }
}

/// The queries that the harness sends after each step have request ids above this one.
const QUERY_IDS_ABOVE: u64 = u64::MAX / 2;

/// Replaces the replies in `effects` by the mutant's answers to the queries in `input`, where those differ
/// from the correct answers.
pub fn substitute_mutant_replies(rules: &DynRules, node: &MemNode, input: &Input, effects: &mut [Effect]) {
    let Input::Requests(questions) = input else {
        return;
    };
    for effect in effects {
        if let Effect::Reply { request, reply } = effect
            && let Some(question) = questions.iter().find(|question| question.id == *request)
            && let Some(given) = answer(rules, node, &question.body)
            && Some(&given) != answer(&Correct, node, &question.body).as_ref()
        {
            *reply = given;
        }
    }
}

fn answer(rules: &dyn Mutation, node: &MemNode, question: &RequestBody) -> Option<Reply> {
    let log = node.log();
    let applied = node.applied();
    Some(match question {
        RequestBody::Read { key, seen } => match rules.session_read(log, applied, *seen) {
            SessionRead::Answer => Reply::value(node.store(), key, applied),
            SessionRead::NotCaughtUp => Refusal::NotCaughtUp { applied }.into(),
            SessionRead::Lost(range) => Reply::Lost(range),
        },
        RequestBody::Fate { at } => Reply::Fate {
            at: *at,
            fate: rules.fate(log, applied, *at),
            lost: None,
        },
        RequestBody::AwaitLevel { at, level } => rules.level_status(node, *at, *level),
        RequestBody::StaleRead { key } => rules.stale_read(node, key),
        _ => return None,
    })
}
