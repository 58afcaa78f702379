//! Searches that go on for long: in a livelock, with a nondeterministic node, and through scenarios.

use crate::support::*;
use serde_json::json;

#[test]
fn a_livelock_is_undecided_within_the_steps_and_its_replay_decides() {
    let echoes = answering("{'offers': {'links': 'unordered'}, 'messages': [{'to': 0, 'message': 0}] * 2}");
    let (verdict, dir) = (
        plan(0, 500).search(&echoes).unwrap(),
        tempfile::tempdir().unwrap(),
    );
    let (text, json) = verdict.tell(dir.path());
    assert!(!verdict.passes() && verdict.findings.is_empty(), "{text}");
    assert!(json["result"] == "undecided" && json["steps"] == 7500, "{json}");
    assert!(text.contains("progress    not tested: undecided"), "{text}");
    let replayed = plan(0, 500).replay(&echoes, &dir.path().join("undecided.json"));
    assert_eq!(told(&replayed.unwrap()).1["finding"]["kind"], "progress");
}

#[test]
fn a_finding_is_shrunk_and_replayed_although_no_message_is_sent_twice() {
    let forgets = [r#"record["epoch"], record["vote"]"#, r#"record["epoch"], None"#];
    let program = offering("{'deterministic': False}", &[STAMPS[0], STAMPS[1], forgets]);
    let (text, json) = search(&program, 1000);
    let finding = &json["finding"];
    assert_eq!(finding["replays"], json!({"tried": 10, "repeated": 10}), "{text}");
    assert!(
        finding["steps"].as_u64() < finding["steps_before_shrinking"].as_u64(),
        "{text}"
    );
}

#[test]
fn scenarios_reach_their_goals_with_three_syncs_for_a_vote() {
    for traits in ["", "no-leads ticks"] {
        let (text, json) = assert_nothing_found(&blocking(traits), 5000);
        let scenarios = json["scenarios"].as_array().unwrap();
        let reached = scenarios
            .iter()
            .filter(|scenario| scenario["reached"].as_u64() > Some(0));
        assert!(reached.count() == 3 && !text.contains("goal"), "{traits}: {text}");
    }
}
