//! Tests that each lesson shows the event that it teaches, and that its buggy variant harms the client.

use super::game;
use crate::explorer::explorer;
use katakv_core::NodeId;
use katakv_model_actors::Action;
use katakv_model_search::play::Game;
use katakv_model_search::scenarios;
use katakv_model_ui::explore::Test;
use serde_json::{Value, json};
use std::assert_matches;
use std::collections::HashMap;

/// What the page gets for each scene of a lesson.
fn scenes(lesson: usize) -> Vec<Value> {
    let ask = |scene| explorer(json!({"ask": "lesson", "lesson": lesson, "scene": scene}));
    Vec::from_iter((0..).map_while(|scene: usize| ask(scene).get("answer").cloned()))
}

/// The keys and values in the address of a scene's game.
fn query(scene: &Value) -> HashMap<String, String> {
    let address = scene["address"].as_str().expect("it is text");
    let query = address.trim_start_matches("#/play/0?");
    url::form_urlencoded::parse(query.as_bytes())
        .into_owned()
        .collect()
}

fn played(scene: &Value) -> Game {
    let query = query(scene);
    game(
        &query["scope"],
        query.get("mutant").map(String::as_str),
        &query["do"],
    )
}

/// The sandbox after `commands`, with all its frames.
fn board(scope: &str, commands: &str) -> Value {
    let request = json!({
        "ask": "play", "want": "board", "setting": {"scope": scope}, "path": [0], "commands": commands,
        "shown": {"turns": 0, "steps": 0},
    });
    explorer(request)["answer"].take()
}

/// The words in the part of a picture that has this name.
fn words_in(markup: &str, name: &str) -> Option<String> {
    let (_, rest) = markup.split_once(&format!("data-name=\"{name}\""))?;
    let (part, _) = rest.split_once("</div>")?;
    let texts = part.split('<').filter_map(|tag| Some(tag.split_once('>')?.1));
    Some(Vec::from_iter(texts.flat_map(str::split_whitespace)).join(" "))
}

/// Checks that the correct game has these `events` in order, and that the wrong one does this `harm`.
/// Returns the correct game.
fn lesson(number: usize, events: &[&str], harm: &str) -> Game {
    let games = Vec::from_iter(scenes(number).iter().map(played));
    let [.., correct, wrong] = &games[..] else {
        panic!("the correct protocol comes first")
    };
    assert_eq!((correct.violated_at, &correct.current.client.harm), (None, &None));
    let scenario = &scenarios::ALL[number - 1];
    assert_eq!(scenario.missed_by(&correct.cluster, &correct.trace.steps), None);
    let lines = Vec::from_iter(correct.turns.iter().flat_map(|turn| {
        let steps = turn
            .steps
            .clone()
            .map(|step| correct.trace.steps[step - 1].to_string());
        steps.chain(turn.answers())
    }));
    let mut rest = lines.iter();
    for event in events {
        assert!(rest.any(|line| line.contains(event)), "{event}: {lines:#?}");
    }
    let suffered = format!("{:?}", wrong.current.client.harm);
    assert!(suffered.contains(harm), "{suffered}");
    assert!(wrong.violated_at.is_some() || harm == "NoAnswer");
    assert!(
        games
            .iter()
            .flat_map(|game| &game.turns)
            .all(|turn| turn.refusal.is_none())
    );
    for game in &games {
        let answers = game.current.client.answers().join("\n");
        assert!(
            !answers.contains("another session"),
            "a lesson has one client: {answers}"
        );
    }
    correct.clone()
}

const GONE: &str = "An acknowledged write is gone";

#[test]
fn the_leader_crashes_right_after_acknowledging() {
    let game = lesson(
        1,
        &[
            "n0: acknowledged",
            "n0 crashes",
            "n0: v0",
            "level quorum",
            "n0 crashes",
            "n1: v1",
        ],
        GONE,
    );
    let acknowledged = game
        .states
        .iter()
        .position(|state| !state.history.acks.is_empty());
    assert_matches!(game.trace.steps[acknowledged.unwrap()], Action::Crash { .. });
}

#[test]
fn the_window_of_a_slow_follower_fills_and_slides() {
    let game = lesson(
        2,
        &["acknowledged as e1:4", "n2 syncs", "n0 → n2: Append e1 prev e1:3"],
        GONE,
    );
    let mut windows = Vec::from_iter(game.states.iter().map(|state| {
        let (_, slow) = state.replica(NodeId(0)).node().followers().last().unwrap();
        Vec::from_iter(slow.in_flight.iter().map(|index| index.0))
    }));
    windows.dedup();
    assert_eq!(json!(windows), json!([[], [2], [2, 3], [3, 4], [4], []]));
}

#[test]
fn heartbeats_stop_and_a_timer_fires() {
    let events = [
        "n0 sends heartbeats",
        "n0 → n1",
        "n1 hears no leader",
        "Vote e2",
        "e2:3 unknown",
    ];
    lesson(3, &events, "NoAnswer");
}

#[test]
fn the_stale_follower_campaigns_first() {
    let events = [
        "acknowledged as e1:2",
        "n0 crashes",
        "n2 → n1: RequestVote e2 last e1:1",
        "n2 → n1: Vote e3",
        "n2: v0",
    ];
    lesson(4, &events, GONE);
}

#[test]
fn one_write_survives_and_the_client_is_told_of_the_other() {
    let events = [
        "acknowledged as e1:2",
        "acknowledged as e1:3",
        "n0 crashes",
        "e1:3 → n1: LOST",
        "n1: v0",
    ];
    let game = lesson(5, &events, GONE);
    assert_eq!(
        game.current
            .state
            .replica(NodeId(0))
            .node()
            .store()
            .in_quarantine()
            .len(),
        1
    );
}

#[test]
fn the_client_asks_a_follower_that_is_behind() {
    lesson(
        6,
        &[
            "the router forgets",
            "n2: refused: not caught up",
            "n0: v1",
            "n2: v1",
        ],
        "A read is stale",
    );
}

#[test]
fn the_replica_is_down_and_another_answers() {
    lesson(
        7,
        &[
            "n0: v1",
            "n0 crashes",
            "no answer from n0",
            "n2: refused",
            "n2: v1",
        ],
        "A read is stale",
    );
}

#[test]
fn each_picture_shows_what_its_sentence_says() {
    let mut wrong = Vec::new();
    for scene in (1..=7).flat_map(scenes) {
        for slide in scene["slides"].as_array().unwrap() {
            let shows = slide["shows"].as_object().unwrap();
            assert!(!shows.is_empty(), "a sentence points at nothing: {slide}");
            for (name, expected) in shows {
                let words = words_in(slide["markup"].as_str().unwrap(), name).unwrap_or_default();
                if !words.ends_with(expected.as_str().unwrap()) {
                    wrong.push(format!("{name} is “{words}” in {}", slide["shows"]));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn only_a_node_that_is_down_has_no_answer_for_good() {
    for scene in (1..=7).flat_map(scenes) {
        for slide in scene["slides"].as_array().unwrap() {
            let words = |name: &str| words_in(slide["markup"].as_str().unwrap(), name).unwrap_or_default();
            for node in ["n0", "n1", "n2"] {
                let is_final = words(&format!("{node}-request")).ends_with("no answer");
                assert!(!is_final || words(node).ends_with("down"), "{}", slide["shows"]);
            }
        }
    }
}

#[test]
fn the_board_shows_what_a_caption_points_at() {
    for (lesson, scene, shown) in [
        (1, 1, "n0 leads."),
        (2, 0, "<th>n2</th><td>1</td><td>4</td><td>2 of 2</td>"),
        (2, 1, "<th>n2</th><td>4</td><td>5</td><td>0 of 2</td>"),
        (4, 0, "does not vote for n2: its log is fresher"),
        (4, 2, "Votes in e4:</b> n0 for n0, n1 for n0, n2 for n2"),
        (4, 2, "n1 does not vote for n2: it has already voted for n0"),
        (6, 0, "The router knows:</b> “n0 leads”"),
        (6, 1, "The router knows:</b> no leader"),
    ] {
        let query = query(&scenes(lesson)[scene]);
        let board = board(&query["scope"], &query["do"]);
        assert!(board["markup"].to_string().contains(shown), "{shown}");
    }
}

#[test]
fn a_packet_is_named_after_its_request() {
    for (commands, label) in [
        ("put-all.0", "put"),
        ("get-n0", "get"),
        ("put-all_fate-n0", "request"),
    ] {
        let board = board("sandbox", commands);
        let network = board["frames"].as_array().unwrap().last().unwrap()["parts"][0].to_string();
        assert!(network.contains(&format!(">{label}</i>")), "{network}");
    }
}

#[test]
fn the_start_page_links_to_each_lesson() {
    let page = explorer(json!({"ask": "start"})).to_string();
    assert_eq!(page.matches("#/play?lesson=").count(), 7);
}

#[test]
fn the_manual_leads_from_each_lesson_to_its_mutant_and_what_catches_that() {
    let page = include_str!("../../../../../specs/protocol.md");
    let table = page
        .lines()
        .skip_while(|line| !line.starts_with("| lesson | mutant |"));
    let rows = Vec::from_iter(table.skip(2).take_while(|line| !line.is_empty()));
    assert_eq!(rows.len(), scenarios::ALL.len());
    for (number, row) in (1..).zip(rows) {
        let names = Vec::from_iter(row.split('`').skip(1).step_by(2));
        let [mutant, catcher, test] = names[..] else {
            panic!("{row}")
        };
        assert!(row.starts_with(&format!("| {number} |")), "{row}");
        assert_eq!(query(scenes(number).last().unwrap())["mutant"], mutant);
        assert_eq!(
            katakv_model_mutants::find(mutant).unwrap().caught_by.name(),
            catcher
        );
        let is_named_after = |name: &str| test.ends_with(&name.replace(['-', ' '], "_"));
        assert!(is_named_after(mutant) || is_named_after(catcher), "{row}");
        assert_eq!(Test::named(test).map(|it| it.name), Ok(test));
    }
}
