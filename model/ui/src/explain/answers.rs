//! Finds a mistake that is not in any step. In every state, properties ask each replica what it would answer
//! or decide, and a mutant may give a wrong answer.

use katakv_core::{AckLevel, EntryId, Epoch, Index, Log, Reply, SessionRead, Store};
use katakv_model_actors::{Cluster, MemNode, State};
use katakv_model_search::decisions;

/// What a replica would say if it were asked.
#[derive(PartialEq)]
struct Answer {
    /// The method of `Mutation` that gives the answer.
    method: &'static str,
    /// The question, as the words that follow “were asked”.
    question: String,
    about: Option<EntryId>,
    answer: String,
}

/// Finds an answer in `state` that differs from the correct one, and returns a sentence on each. Prefers an
/// answer about an entry and a node that the `violation` names.
pub(super) fn wrong_answer(
    mutant: &Cluster,
    correct: &Cluster,
    state: &State,
    violation: &str,
) -> Option<[String; 2]> {
    let mut told = Vec::new();
    for node in state.all().map(|replica| replica.node()) {
        let id = node.id().to_string();
        let place = violation.find(&id).unwrap_or(usize::MAX);
        for (wrong, right) in answers(mutant, state, node)
            .into_iter()
            .zip(answers(correct, state, node))
        {
            if wrong != right {
                let Answer {
                    method,
                    question,
                    about,
                    answer,
                } = wrong;
                let is_named = about.is_none_or(|entry| violation.contains(&entry.to_string()));
                let text = [
                    format!("if {id} were asked {question}, it would say “{answer}”."),
                    format!("The correct answer is “{}” (`{method}`).", right.answer),
                ];
                told.push(((!is_named, place), text));
            }
        }
        let electors = |cluster: &Cluster| {
            cluster
                .rules
                .rules()
                .electors(node.members(), node.committed_members())
        };
        if let Some(decision) = decisions::decisive(mutant, electors) {
            let is_named = [" lacks that entry but can win", " holds it and can still win"]
                .iter()
                .any(|words| violation.contains(&format!("{id}{words}")));
            told.push((
                (!is_named, place),
                decision.told(&format!("{id}, if it campaigns,")),
            ));
        }
    }
    told.into_iter()
        .min_by_key(|(rank, _)| *rank)
        .map(|(_, text)| text)
}

fn answers(cluster: &Cluster, state: &State, node: &MemNode) -> Vec<Answer> {
    let rules = cluster.rules;
    let mut answers = Vec::new();
    let mut add = |method, question, about, answer| {
        answers.push(Answer {
            method,
            question,
            about,
            answer,
        })
    };
    let applied = match node.applied() {
        EntryId::ZERO => "having applied nothing".to_owned(),
        applied => format!("having applied up to {applied}"),
    };
    for ack in &state.history.acks {
        let answer = match rules.session_read(node.log(), node.applied(), ack.at) {
            SessionRead::Answer => {
                let found = node.store().get(cluster.key());
                found.map_or("no value".to_owned(), |found| found.value.to_string())
            }
            SessionRead::NotCaughtUp => "not caught up".to_owned(),
            SessionRead::Lost(range) => format!("LOST {range}"),
        };
        let question = format!(
            "for the key by the session that wrote v{} ({}), {applied}",
            ack.write, ack.at
        );
        add("session_read", question, Some(ack.at), answer);
    }
    // Ask about every entry id that exists, or that could come next.
    let nodes = || state.all().map(|replica| replica.node());
    let epochs = 1 + nodes().map(|node| node.epoch().0).max().unwrap_or_default();
    let indexes = 1 + nodes()
        .map(|node| node.log().last().index.0)
        .max()
        .unwrap_or_default();
    for at in (1..=epochs)
        .flat_map(|epoch| (1..=indexes).map(move |index| EntryId::new(Epoch(epoch), Index(index))))
    {
        let there = node
            .log()
            .epoch_at(at.index)
            .map(|epoch| EntryId::new(epoch, at.index).to_string());
        let knows = format!(
            "{applied}, with {} at that index",
            there.as_deref().unwrap_or("no entry")
        );
        let fate = rules.fate(node.log(), node.applied(), at).to_string();
        add("fate", format!("for the fate of {at}, {knows}"), Some(at), fate);
        for level in [AckLevel::Leader, AckLevel::Quorum, AckLevel::All] {
            let status = match rules.level_status(node, at, level) {
                written @ Reply::Written { .. } => format!("yes: {written}"),
                other => format!("no: {other}"),
            };
            add(
                "level_status",
                format!("whether {at} has reached level {level}, {knows}"),
                Some(at),
                status,
            );
        }
    }
    let now_ms = state.replica(node.id()).clock_ms();
    for request in katakv_model_actors::properties::requests_on_overdue_keys(node, now_ms) {
        let waits = rules.awaits_expiry(node, &request, now_ms);
        let question = format!("whether “{request}” must wait for an expiry, {applied}");
        add(
            "awaits_expiry",
            question,
            None,
            if waits { "yes" } else { "no" }.to_owned(),
        );
    }
    if cluster.scope.transactions > 0 {
        let key = cluster.key();
        let since = node.applied();
        let confirms = rules.confirms(node, &[(key.clone(), katakv_core::Absence { since })].into());
        let question = format!(
            "whether {key} has been absent since {since}, by its log up to {}",
            node.log().last()
        );
        add(
            "confirms",
            question,
            None,
            if confirms { "yes" } else { "no" }.to_owned(),
        );
    }
    let stale = rules.stale_read(node, cluster.key()).to_string();
    add("stale_read", format!("for a stale read, {applied}"), None, stale);
    answers
}
