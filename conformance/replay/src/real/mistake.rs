//! A mutant's mistake, built into a real node.

use katakv_core::{Correct, Effect, Input, Refusal, Reply, RequestBody, SessionRead, step};
use katakv_model_actors::{DynRules, MemNode, Mutation};
use katakv_node::driver::Replica;

/// A step with the mutant's decisions, and with its edits of inputs, effects and answers. These look at `copy`, which is the
/// replica in memory. A mistake of the disk, of the store or of recovery is not built in.
pub fn with_mistake(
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
            && requests.iter().all(|request| request.id.0 > QUESTIONS_ABOVE)
        {
            answer_as(rules, &copy, &input, effects);
        }
    }
}

/// The ids of the questions that the harness asks after each step.
const QUESTIONS_ABOVE: u64 = u64::MAX / 2;

/// Gives the questions in `input` the mutant's answers, where these are not the correct ones.
pub fn answer_as(rules: &DynRules, node: &MemNode, input: &Input, effects: &mut [Effect]) {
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
    let (log, applied) = (node.log(), node.applied());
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
