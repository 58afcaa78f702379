//! The first screen of a counterexample in the Explorer: its three sentences, and what it marks.

use crate::guarantee_pages::{answer, view, view_at};
use katakv_core::{Effect, EntryId, Sound};
use katakv_model::mutants::{self, Killer};
use katakv_model::{Action, Trace};
use katakv_model_show::explain::{Explained, Explainer};
use serde_json::json;

/// Each piece of `markup` from after `start` to before `end`.
fn between<'a>(markup: &'a str, start: &str, end: &str) -> Vec<&'a str> {
    let pieces = markup.split(start).skip(1);
    Vec::from_iter(pieces.map(|piece| piece.split_once(end).expect("it ends").0))
}

/// The text in markup that begins within a tag.
fn words(markup: &str) -> String {
    let texts = markup.split('<').filter_map(|tag| Some(tag.split_once('>')?.1));
    String::from_iter(texts).replace("&#39;", "'")
}

fn address(trace: &str) -> String {
    answer(json!({"ask": "read", "name": "a", "text": trace}))
}

/// The name, the address and the explanation of each mutant's counterexample.
fn counterexamples() -> impl Iterator<Item = (&'static str, String, Explainer, Explained)> {
    let with_path = mutants::ALL
        .iter()
        .filter(|it| !matches!(it.killed_by, Killer::Witness(_)));
    with_path.map(|mutant| {
        let text = std::fs::read_to_string(format!("../../specs/traces/mutants/{}.trace", mutant.name))
            .expect("the counterexample is valid");
        let explainer = Explainer::of(&Trace::from_text(&text).expect("the counterexample is valid"))
            .expect("the counterexample is valid");
        let explained = explainer.explain().expect("the counterexample is valid");
        (mutant.name, address(&text), explainer, explained)
    })
}

#[test]
fn each_story_has_three_sentences_without_notation_and_names_the_steps_of_its_mistakes() {
    for (name, address, _, explained) in counterexamples() {
        let page = view(&address);
        let sentences = between(&page, "<dd", "</dd>");
        assert_eq!(sentences.len(), 3, "{name}");
        for sentence in sentences.iter().map(|it| words(it)) {
            assert!(
                sentence.ends_with('.') && !sentence.contains(". "),
                "{name}: {sentence}"
            );
            let mut all = sentence
                .split(' ')
                .map(|it| it.trim_matches(|it: char| !it.is_alphanumeric()));
            let notation =
                all.find(|it| it.parse::<EntryId>().is_ok() || ["prev", "matched", "barrier"].contains(it));
            assert_eq!(notation, None, "{name}: {sentence}");
        }
        let (cause, _) = sentences[1].split_once("as a result").expect(name);
        let mistaken = explained.mistakes.iter().filter(|it| it.is_in_step);
        assert_eq!(
            between(cause, "data-step=\"", "\""),
            Vec::from_iter(mistaken.map(|it| it.step.to_string()))
        );
    }
}

#[test]
fn a_message_is_marked_as_wrong_only_if_the_correct_protocol_does_not_send_it() {
    let mut marked = 0;
    for (name, address, explainer, explained) in counterexamples() {
        let (mutant, steps) = (explainer.system(), &explained.claimed.trace.steps);
        let sound = mutant.alike(mutant.scope, &Sound);
        let mut expected = Vec::new();
        for mistake in explained.mistakes.iter().filter(|it| it.is_in_step) {
            let (before, action) = (&explained.states[mistake.step - 1], &steps[mistake.step - 1]);
            let correct = sound
                .perform(before, action)
                .map(|it| it.effects)
                .unwrap_or_default();
            for effect in mutant.perform(before, action).unwrap().effects.iter() {
                match effect {
                    _ if correct.contains(effect) => {}
                    Effect::Send { to, .. } => expected.push(format!("{} → {to}", action.node())),
                    Effect::Reply { .. } => expected.push(format!("{} → client", action.node())),
                    Effect::Persist(_) | Effect::Arm(_) => {}
                }
            }
            if let Action::ClientRequest { node } = action {
                expected.push(format!("client → {node}"));
            }
        }
        let page = view(&address);
        let arrows = between(&page, "<g class=\"wrong\"", ":");
        assert_eq!(
            Vec::from_iter(arrows.iter().map(|it| words(it))),
            expected,
            "{name}"
        );
        marked += arrows.len();
        // Each wrong output has the correct one below it.
        let timeline = between(&page, "<text class=\"", "\"");
        let pairs = timeline.windows(2).filter(|it| *it == ["wrong", "right"]);
        assert_eq!(pairs.count(), explained.mistakes.len(), "{name}");
    }
    assert!(marked > 50, "{marked}");
}

#[test]
fn a_check_mark_means_committed() {
    for (name, address, _, explained) in counterexamples() {
        let page = view(&address);
        for node in explained.states.last().unwrap().all().map(|it| it.node()) {
            let log = between(&page, &format!("data-name=\"{}-log\"", node.id()), "</div>")[0];
            for cell in between(log, "<i class", "</i>") {
                let id: EntryId = cell.split(['>', '<']).nth(1).unwrap().parse().unwrap();
                assert_eq!(cell.contains('✓'), id.index <= node.commit(), "{name}: {cell}");
            }
        }
    }
}

fn opened(mutant: &str) -> String {
    address(
        &std::fs::read_to_string(format!("../../specs/traces/mutants/{mutant}.trace")).expect("it is valid"),
    )
}

#[test]
fn the_stage_has_the_whole_wrong_answer_beside_the_correct_one() {
    let page = view_at(&opened("reads-keep-old-token"), 7);
    let note = |class| words(between(&page, &format!("note upward {class}"), "</i>")[0]);
    assert_eq!(
        [note("wrong"), note("right")],
        ["v0, as of e0:0", "v0, as of e1:2"]
    );
    // The client takes steps 4, 8, 9 and 11, and its lane is the first.
    let lanes = between(&page, "<circle class=\"here\" cx=\"", "\"");
    let first = lanes.iter().min_by_key(|x| x.parse::<u32>().unwrap()).unwrap();
    let of_client = (1..).zip(&lanes).filter(|(_, x)| *x == first);
    assert_eq!(Vec::from_iter(of_client.map(|(step, _)| step)), [4, 8, 9, 11]);
}

#[test]
fn without_a_mistake_the_named_entry_is_marked_where_it_arises() {
    let page = view(&address(
        "scope: server\nalways: n1.last < 2 || 'e1:2' == ''\n\
         a client writes at n0, to be acknowledged at level quorum\n\
         n0 → n1: Append e1 prev e1:1 commit 1 entries [e1:2] durable 1: put k=v0",
    ));
    let lines = Vec::from_iter(between(&page, "<text class=\"", "</text>").into_iter().map(words));
    assert!(
        lines
            .join("|")
            .contains("a client writes at n0|e1:2 first appears here|2|"),
        "{lines:?}"
    );
    assert_eq!(page.matches("unsynced named\">e1:2").count(), 2);
    assert!(page.contains("Your own property") && !page.contains("For a client"));
}
