//! A step in words. Saved traces, diagrams and the sandbox all get their sentences here.
//!
//! Each phrase is derived from what the step has done: its effects, and the states before and after it.

use crate::{decision, outcome, wording};
use katakv_core::{Effect, Message, NodeId, Timer};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::words::records::without_ids;
use katakv_model_actors::words::subject;
use katakv_model_actors::{Action, Cluster, State};
use katakv_model_process::text::{clauses, listed};
use std::collections::{BTreeMap, BTreeSet};

/// A step and its results, in words.
pub struct Description {
    /// What happens, such as a delivery. A trace is read back from this text.
    pub event: String,
    subject: String,
    results: Vec<String>,
    routine: Vec<String>,
    decision: Option<String>,
}

impl Description {
    /// Describes the step by `action` from `before`.
    ///
    /// # Panics
    /// If that step is not possible.
    pub fn of(cluster: &Cluster, before: &State, action: &Action) -> Description {
        let transition = &cluster.perform(before, action).expect("the step is possible");
        let step = Step {
            before,
            action,
            transition,
        };
        Description {
            event: wording::step_sentence(&step),
            subject: subject(action),
            results: outcome::result_phrases(cluster, &step),
            routine: routine_phrases(&step),
            decision: decision::decision_phrase(cluster, &step),
        }
    }

    /// Leaves the restart out of a crash, for a node that the sandbox keeps down.
    pub fn without_restart(mut self) -> Description {
        self.event
            .truncate(self.event.rfind(", and ").unwrap_or(self.event.len()));
        self.results.retain(|phrase| phrase.starts_with("loses"));
        self.routine.clear();
        self
    }

    /// A sentence with only the node's decision, such as why it denies a vote. A diagram draws the rest.
    pub fn decision(&self) -> Option<String> {
        self.sentence(&self.decision)
    }

    /// The important results and the decision.
    pub fn outcome(&self) -> Option<String> {
        self.sentence(self.results.iter().chain(&self.decision))
    }

    /// A sentence with all results of the step, including its messages.
    pub fn in_full(&self) -> Option<String> {
        self.sentence(self.results.iter().chain(&self.decision).chain(&self.routine))
    }

    fn sentence<'a>(&self, phrases: impl IntoIterator<Item = &'a String>) -> Option<String> {
        let text = clauses(phrases);
        (!text.is_empty()).then(|| without_ids(&format!("{} {text}.", self.subject)))
    }
}

/// Phrases for the routine results of a step: a replica's messages, its timer, and a leader's bookkeeping.
fn routine_phrases(step: &Step<'_>) -> Vec<String> {
    let Some((before, after)) = step
        .replica()
        .filter(|(before, after)| before.refused() == after.refused())
    else {
        return Vec::new();
    };
    let mut phrases = Vec::new();
    if let Some((from, _, message)) = step.delivered() {
        let [old, new] = [before, after].map(|it| Some(it.node().progress_of(from)?.matched));
        if let Some(index) = new.filter(|_| old.is_some() && new > old) {
            phrases.push(format!("notes that {from} has matched index {index}"));
        }
        if step.transition.effects.contains(&Effect::Arm(Timer::Election)) {
            phrases.push("resets its election timer".to_owned());
        }
        let is_denial = matches!(message, Message::PreVote { .. } | Message::RequestVote { .. });
        if !is_denial && before.node() == after.node() && step.transition.effects.is_empty() {
            phrases.push("changes nothing".to_owned());
        }
    }
    for (kind, receivers) in receivers_by_kind(decision::sent_messages(step)) {
        phrases.push(format!("sends {kind} to {}", listed(receivers)));
    }
    for kind in receivers_by_kind(decision::newly_held_messages(before.node(), after.node())).keys() {
        phrases.push(format!("holds back {kind} until its disk has synced"));
    }
    phrases
}

/// The receivers of each kind of message.
fn receivers_by_kind<'a>(
    messages: impl Iterator<Item = (NodeId, &'a Message)>,
) -> BTreeMap<String, BTreeSet<NodeId>> {
    let mut kinds = BTreeMap::<_, BTreeSet<_>>::new();
    for (to, message) in messages {
        let kind = String::from_iter(message.to_string().split(' ').next());
        kinds.entry(kind).or_default().insert(to);
    }
    kinds
}
