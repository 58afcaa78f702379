//! The first screen of a counterexample in the Explorer: its three sentences, and what it marks.

use crate::guarantee_pages::{answer, view, view_at};
use katakv_core::{Correct, Effect, EntryId};
use katakv_model_actors::Action;
use katakv_model_actors::words::records::without_ids;
use katakv_model_mutants as mutants;
use katakv_model_mutants::CaughtBy;
use katakv_model_trace::Trace;
use katakv_model_ui::explain::{Explained, Explainer, lacked_path};
use serde_json::json;
use stateright::Model;
use std::assert_matches;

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
        .filter(|it| !matches!(it.caught_by, CaughtBy::Witness(_)));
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
        let (mutant, steps) = (explainer.cluster(), &explained.claimed.trace.steps);
        let correct = mutant.alike(mutant.scope, &Correct);
        let mut expected = Vec::new();
        for mistake in explained.mistakes.iter().filter(|it| it.is_in_step) {
            let (before, action) = (&explained.states[mistake.step - 1], &steps[mistake.step - 1]);
            let correct = correct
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
    let note = |class| words(between(&page, &format!("note upward {class}"), "<small>")[0]);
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

/// The page after each step with a mistake, of each counterexample.
fn mistaken_steps() -> impl Iterator<Item = (&'static str, String)> {
    counterexamples().flat_map(|(name, address, _, explained)| {
        let mistakes = explained.mistakes.into_iter();
        mistakes.map(move |it| (name, view_at(&address, it.step)))
    })
}

#[test]
fn a_correct_alternative_has_its_own_role_and_nothing_red() {
    let mut headings = 0;
    for (name, page) in mistaken_steps() {
        for row in between(&page, "<div class=\"right ", "</div>") {
            assert!(!row.contains("named"), "{name}: {row}");
            if row.contains("standing") {
                assert_eq!(
                    row.starts_with("leader "),
                    row.contains("<b>leader"),
                    "{name}: {row}"
                );
                headings += 1;
            }
        }
    }
    assert!(headings > 5, "{headings}");
}

/// The words in the first part of the stage that has this name.
fn part(page: &str, name: &str) -> String {
    words(between(page, &format!("data-name=\"{name}\""), "</div>")[0])
}

/// The page after a mutant's counterexample and one more step.
fn continued(mutant: &str, step: &str) -> String {
    let text = std::fs::read_to_string(format!("../../specs/traces/mutants/{mutant}.trace"));
    view(&address(&format!("{}{step}\n", text.expect("it is valid"))))
}

const REPLY: &str = "n0 → the client: written at e1:2, durable on 1";

#[test]
fn a_client_has_an_acknowledgement_only_when_it_has_arrived() {
    let in_flight = view(&opened("no-token-check"));
    assert_eq!(part(&in_flight, "acknowledged"), "acknowledged writesnone");
    let arrived = continued("no-token-check", REPLY);
    assert_eq!(part(&arrived, "acknowledged"), "acknowledged writese1:2v0");
}

#[test]
fn the_story_and_the_timeline_break_the_promise_in_the_same_step() {
    let pages = counterexamples().map(|(_, address, ..)| view(&address));
    for page in pages.chain([continued("no-token-check", REPLY)]) {
        let (before, _) = page.split_once("⚠ the promise is broken").unwrap();
        let broken = words(between(before, "class=\"number end\"", "</text>").last().unwrap());
        let sentence = between(&page, "<dd", "</dd>")[1];
        let (_, result) = sentence.split_once("as a result").unwrap();
        let told = between(result, "data-step=\"", "\"");
        assert!(
            told.first().is_none_or(|step| *step == broken),
            "{broken}: {sentence}"
        );
    }
}

#[test]
fn the_node_that_can_win_is_marked_with_the_members_by_which_it_goes() {
    let page = view(&opened("snapshot-without-members"));
    assert_eq!(between(&page, "<strong class=\"named\">", "<"), ["n0", "n1"]);
    let members = between(&page, "data-name=\"n1-members\"", "</div>")[0];
    assert!(members.ends_with("\"named\">n0 n1 n2</span>"), "{members}");
    assert_eq!(page.matches("<span class=\"named\">").count(), 1);
}

#[test]
fn a_delete_is_not_called_after_a_value() {
    let address = opened("quarantine-without-deletes");
    for page in [view_at(&address, 2), view(&address)] {
        let (first_screen, _) = page.split_once("banner below").unwrap();
        assert!(!words(first_screen).contains("v1"), "{}", words(first_screen));
        assert!(part(&page, "acknowledged").ends_with("e1:3delete"));
    }
}

#[test]
fn a_value_in_a_store_is_not_called_after_its_write() {
    let page = view(&opened("increment-forgets-value"));
    assert!(
        page.contains("holds [k=v1], where its log says [k=1v1]"),
        "{}",
        words(&page)
    );
}

#[test]
fn a_repeated_rebuild_id_is_shown_at_both_rebuilds_and_beside_the_correct_one() {
    for name in ["rebuild-id-used-again", "life-id-from-logs", "rules-of-0-2-0"] {
        let page = view(&opened(name));
        let ids = between(&page, "new rebuild, id ", "<");
        assert_matches!(ids[..], [first, second] if first == second, "{name}: {ids:?}");
        let drawn = between(&page, "rebuild</small><b>id ", "<");
        assert!(
            drawn.len() == 2 && drawn[0] == ids[0] && drawn[1] != ids[0],
            "{name}: {drawn:?}"
        );
    }
}

#[test]
fn each_message_that_can_be_delivered_is_on_the_stage_with_its_fields() {
    for (name, address, explainer, explained) in counterexamples() {
        let (cluster, state) = (explainer.cluster(), explained.states.last().unwrap());
        let page = view(&address);
        let fields = between(
            between(&page, "class=\"stage\"", "class=\"timeline\"")[0],
            "<small>",
            "</small>",
        );
        let mut next = Vec::new();
        cluster.enabled(state, &mut next);
        for action in explained.fair_next.clone().unwrap_or(next) {
            if let Action::Deliver { from, to, msg } = &action
                && state.find(*from).and(state.find(*to)).is_some()
                && cluster.next_state(state, action.clone()).is_some()
            {
                let expected = format!("{from} → {to}: {}", without_ids(&msg.to_string()));
                let is_it = |it: &&str| words(&format!(">{it}")) == format!("{expected} Deliver");
                assert!(fields.iter().any(is_it), "{name}: {expected}");
            }
        }
    }
    assert!(view(&opened("level-status-lost-from-log")).contains(">+1<small>n1 → n0: RequestVote e2"));
}

#[test]
fn a_wrong_message_has_the_words_of_the_stage() {
    let page = view(&opened("learner-confirms"));
    assert_eq!(between(&page, "wrong\" tabindex=\"0\">", "<"), ["You still lead"]);
    for (name, page) in mistaken_steps() {
        let timeline = between(&page, "<text class=\"", "</text>").concat();
        assert!(!timeline.contains("..="), "{name}");
    }
}

#[test]
fn each_client_has_its_own_token_and_lane_and_a_dropped_position_is_shown() {
    let page = view(&opened("merge-drops-doubt"));
    let tokens = Vec::from_iter(
        between(&page, "data-name=\"token\"", "</div>")
            .into_iter()
            .map(words),
    );
    assert_eq!(
        tokens,
        [
            "session tokene1:2 and e2:3",
            "session tokene2:3 and e3:3 dropped e1:2",
            "correcte1:2 and e3:3"
        ]
    );
    let lanes = between(&page, "<circle class=\"here\" cx=\"", "\"");
    assert_ne!(lanes[0], lanes[22]);
}

#[test]
fn a_mutant_without_a_counterexample_has_a_story_and_opens_where_it_leaves_the_correct_run() {
    for mutant in mutants::ALL
        .iter()
        .filter(|it| matches!(it.caught_by, CaughtBy::Witness(_)))
    {
        let name = mutant.name;
        let at_start = view(&format!("#/steps/0?scope={}&mutant={name}", mutant.scope));
        let page = view(&answer(json!({"ask": "open", "name": name})));
        let sentences = between(&page, "<dd", "</dd>");
        assert_eq!(sentences.len(), 3, "{name}");
        assert!(
            !words(sentences[0]).starts_with(mutant.caught_by.name()),
            "{name} has no promise"
        );
        let step = between(sentences[1], "data-step=\"", "\"")[0];
        let departure = lacked_path(mutant).unwrap();
        let number = match between(&departure, "The mistake is in step ", ":")[..] {
            [number] => number.parse().unwrap(),
            _ => {
                assert!(
                    departure.contains("The mistake comes before step 1"),
                    "{departure}"
                );
                0
            }
        };
        assert_eq!(step, number.to_string(), "{name}");
        let has_link = between(&at_start, "<dd", "</dd>")[1].contains(&format!("open={name}"));
        assert_eq!(has_link, number > 0, "{name}");
        assert!(!page.contains("is in none of these steps"), "{name}");
        assert!(
            page.contains("<text class=\"wrong\"") && !page.contains("promise is broken"),
            "{name}"
        );
        let correct = view(&between(sentences[0], "href=\"", "\"")[0].replace("&amp;", "&"));
        assert!(correct.contains("The protocol in"), "{name}");
    }
}

#[test]
fn a_wrong_truncation_is_marked_as_one() {
    let page = view(&opened("stale-append-truncates"));
    let marked = words(between(&page, "<text class=\"wrong\"", "</text>")[0]);
    assert!(marked.contains("n1 truncates “e1:3"), "{marked}");
}

#[test]
fn a_reader_is_not_shown_with_the_writes_of_another_client() {
    let page = view(&opened("reads-keep-old-token"));
    assert_eq!(part(&page, "acknowledged"), "acknowledged to other clientse1:2v0");
}

#[test]
fn a_standstill_marks_each_node_that_it_names() {
    let page = view(&opened("fresher-must-be-longer"));
    assert_eq!(between(&page, "<strong class=\"named\">", "<"), ["n0", "n1"]);
}
