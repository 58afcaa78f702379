//! Games of high-level commands: their steps, the harm that they find, and the sandbox that shows them.

mod golden;
mod lessons;

use crate::explorer::{address, explorer};
pub(crate) use crate::playing::{futures, game, request};
use crate::{COUNTEREXAMPLE, read, run, scope};
use katakv_model::expression::Cel;
use katakv_model_actors::scopes::{self, playable};
use katakv_model_search::play::Command;
use katakv_model_trace::Trace;
use katakv_model_ui::explore::Explorer;
use serde_json::json;

#[test]
fn every_scope_has_a_playable_one_that_its_name_describes() {
    for playable in scopes::all().into_iter().map(playable) {
        assert_eq!(scope(playable.name).fields(), playable.fields());
        assert!(playable.shows.is_empty() && playable.unsteady.is_empty() && !playable.recoverability);
    }
    let name = |name| playable(scope(name)).name;
    assert_eq!(name("production with client=none,no_ops=true"), "sandbox");
    assert_eq!(name("sandbox with writes=1"), "sandbox with writes=1");
    assert_eq!(
        name(
            "production with client=none,compactions=9,expiries=1,losses=1,reads=1,retries=1,\
             start=Registered,ticks=1,transactions=2,transfers=1"
        ),
        "sandbox with compactions=9,expiries=8,losses=[8,[Disk]],reads=8,retries=8,start=Registered,\
         ticks=8,transactions=2,transfers=8,writes=6"
    );
    for bound in ["writes=201", "increments=true", "reads=1", "start=Registered"] {
        assert!(scopes::with(scope("sandbox"), bound).is_err(), "{bound}");
    }
}

#[test]
fn a_write_at_level_leader_may_be_lost_but_not_unsynced_or_in_silence() {
    for (mutant, commands, words) in [
        (
            "write-hides-a-loss",
            "isolate-n0_put-leader_wait_put-quorum_get-n1",
            "is not told",
        ),
        (
            "acknowledge-before-sync",
            "stall-n0_isolate-n0_put-leader_kill-n0_wait_get-n1",
            "leader's crash",
        ),
    ] {
        let harm = |mutant| game("sandbox", mutant, commands).current.client.harm;
        assert!(
            harm(Some(mutant)).unwrap().to_string().contains(words),
            "{mutant}"
        );
        assert_eq!(harm(None), None);
    }
    let synced = game("sandbox", None, "isolate-n0_put-leader_kill-n0_wait_get-n1");
    assert_eq!(synced.current.client.harm, None);
}

#[test]
fn two_leaders_end_in_a_lost_write() {
    let printed = run(&["mutants", "vote-not-persisted", "--harm"], 0);
    for words in [
        "# An acknowledged write is gone",
        "# With the bug:",
        "# Without the bug:",
        "# Action 1: ",
    ] {
        assert!(
            printed.lines().take(24).any(|line| line.contains(words)),
            "{printed}"
        );
    }
    let shortest = Trace::from_text(COUNTEREXAMPLE).unwrap();
    assert!(read(printed).unwrap()[0].steps.starts_with(&shortest.steps));
}

#[test]
fn the_flag_obeys_other_bounds_and_says_when_it_finds_no_harm() {
    let printed = run(&["mutants", "no-token-check", "--harm", "--with=window=7"], 0);
    assert!(
        printed.contains("window=7") && printed.contains("A read is stale"),
        "{printed}"
    );
    let printed = run(&["mutants", "last-publication-wins", "--harm"], 0);
    assert!(printed.contains("# No harm to a client was found"), "{printed}");
}

#[test]
fn the_search_goes_on_from_the_game_and_falls_back_to_a_violation() {
    let found = explorer(request("harm", Some("no-token-check"), "isolate-n2_put-quorum"));
    assert_eq!(found["answer"]["commands"], "isolate-n2_put-quorum_get-n2");

    let start = Trace::new("sandbox", Some("pre-vote-against-a-leader"), Vec::new());
    let search = |commands| futures(&start, commands).search(100, &mut |_| Ok(())).unwrap();
    let found = Command::join(&search("").unwrap());
    assert!(futures(&start, &found).wrong.violations()[0].contains("a connected leader stays"));
    assert_eq!(search(&found), None);
}

/// The sandbox's budgets must last for ten minutes of play, with an action every three seconds, and a
/// failover or a network partition twice a minute.
#[test]
fn ten_minutes_of_play_spend_no_budget() {
    let round = |number: usize| {
        let (fault, repair) = [("kill", "restart"), ("isolate", "reconnect")][number % 2];
        format!("put-quorum_{fault}_wait_get-n0_{repair}-n0_{repair}-n1_{repair}-n2_wait_timeout-n1_get-n2_")
    };
    let game = game("sandbox", None, &String::from_iter((0..20).map(round)));
    assert_eq!(game.turns.iter().find_map(|turn| turn.refusal), None);
    assert_eq!((game.violated_at, &game.current.client.harm), (None, &None));
    assert!(game.turns[199].answers()[0].contains("v19"));
}

/// Keeps `played-in-the-sandbox.trace` up to date, because the conformance suite replays it on real nodes.
#[test]
fn the_saved_game_is_what_the_sandbox_plays() {
    let saved = include_str!("../../../../../specs/traces/saved/played-in-the-sandbox.trace");
    let commands = saved.lines().find_map(|line| line.strip_prefix("# do=")).unwrap();
    let played = explorer(request("trace", None, commands));
    assert_eq!(read(played["answer"].as_str().unwrap()), Ok(read(saved).unwrap()));
}

#[test]
fn a_wrong_game_gets_an_error_that_needs_no_command_line() {
    let base = json!({"scope": "base"});
    let find = |text| json!({"ask": "find", "text": text, "renews": false, "setting": base, "path": [0]});
    for (request, words) in [
        (request("board", None, "kill-n9"), "“kill-n9” is no action"),
        (request("board", None, "wait.x"), "“wait.x” is no action"),
        (
            request("board", None, &"get_".repeat(1001)),
            "at most 1000 actions",
        ),
        (request("futures", None, ""), "only one future"),
        (
            request("futures", Some("no-owner-check"), &"timeout_".repeat(201)),
            "at most 1000 steps",
        ),
        (
            json!({"ask": "lesson", "lesson": 0, "scene": 0}),
            "no such lesson",
        ),
        (json!({"ask": "lesson", "lesson": 1, "scene": 4}), "no such scene"),
        (
            json!({"ask": "next", "setting": {"scope": "zzz"}}),
            "the link is complete",
        ),
        (
            json!({"ask": "next", "setting": {"scope": "x".repeat(200) + "y"}}),
            "x\\\"; check",
        ),
        (find("n0.zzz == 1"), "commit, "),
        (find("zzz(n0)"), "size"),
    ] {
        let error = explorer(request)["error"].to_string();
        assert!(
            error.contains(words) && !error.contains("katakv-model"),
            "{error}"
        );
    }
}

#[test]
fn a_limit_says_what_it_counts() {
    let printed = run(&["mutants", "queue-bound-off-by-one", "--trace"], 0);
    assert!(
        printed.contains("the number of waiting writes, now 1,"),
        "{printed}"
    );
}

#[test]
fn the_saved_path_is_whole_whichever_step_is_selected() {
    let opened = explorer(json!({"ask": "open", "name": "commit-on-one-copy"}));
    let (scope, path) = address(&opened["answer"]);
    let setting = json!({"scope": scope, "mutant": "commit-on-one-copy"});
    let saved = |now: usize| {
        let view =
            explorer(json!({"ask": "view", "setting": setting, "path": path, "now": now, "width": 900}));
        let (_, link) = view["answer"]
            .as_str()
            .unwrap()
            .split_once("href=\"data:")
            .unwrap();
        link.split_once('"').unwrap().0.to_owned()
    };
    assert_eq!(saved(1), saved(path.len() - 1));
}

#[test]
fn a_counterexample_explains_its_words_and_shows_no_ids() {
    let text = include_str!("../../../../../specs/traces/mutants/promoted-when-appended.trace");
    let opened = explorer(json!({"ask": "read", "name": "", "text": text}));
    let (scope, path) = address(&opened["answer"]);
    let setting = json!({"scope": scope, "mutant": "promoted-when-appended"});
    let ask = |ask| explorer(json!({"ask": ask, "setting": setting, "path": path, "now": 10, "width": 900}));
    let view = ask("view")["answer"].to_string();
    let (shown, _) = view.split_once("Save this path").unwrap();
    for words in [
        "A learner is a new",
        "The correct answer is no.",
        "promote the learner",
        "run-on",
    ] {
        assert!(shown.contains(words), "{words}: {shown}");
    }
    assert!(
        !shown.contains("The quarantine") && !shown.contains("rebuild 1"),
        "{shown}"
    );
    assert!(ask("taken")["answer"][9].to_string().contains("n1 syncs"));
}

#[test]
fn the_page_sees_the_progress_of_a_search_and_can_stop_it() {
    let explorer = Explorer {
        language: &Cel(&[]),
        saved: |_| None,
    };
    let mut lines = Vec::new();
    explorer.answer(&request("harm", None, "").to_string(), &mut |line| {
        lines.push(line.to_owned());
        lines.len() < 2
    });
    assert_eq!(
        lines[1..],
        [
            r#"{"progress":{"walks":50}}"#,
            r#"{"error":"the search was stopped"}"#
        ]
    );
}

#[test]
fn a_loss_that_the_correct_protocol_reports_is_explained() {
    for (put, mutant, count) in [
        ("leader", "no-owner-check", 1),
        ("quorum", "commit-on-one-copy", 0),
    ] {
        let futures = explorer(request(
            "futures",
            Some(mutant),
            &format!("put-{put}.1_kill_wait_get"),
        ));
        assert_eq!(
            futures["answer"]["markup"]
                .as_str()
                .unwrap()
                .matches("it may be lost")
                .count(),
            count
        );
    }
}

#[test]
fn the_trace_of_a_game_keeps_its_token_and_its_harm() {
    for mutant in [None, Some("fallback-drops-token")] {
        let played = game("sandbox", mutant, "stall-n2_put-quorum_kill-n1_get-n1");
        let opened = futures(&played.trace, "").wrong.current.client;
        assert_eq!(opened.harm.is_some(), mutant.is_some());
    }
    let played = game("sandbox", None, "put-quorum_kill_wait_get");
    let opened = futures(&played.trace, "").wrong.current.client;
    assert_eq!(opened.token.newest.to_string(), "e2:3");
}

#[test]
fn twenty_leaders_can_be_isolated() {
    let round = "isolate_wait_reconnect-n0_reconnect-n1_reconnect-n2_wait_";
    let game = game("sandbox", None, &round.repeat(20));
    assert_eq!(game.turns.iter().find_map(|turn| turn.refusal), None);
}

#[test]
fn a_board_after_a_path_says_what_it_leaves_out() {
    let mut request = request("board", None, "");
    request["setting"] = json!({"scope": "votes", "always": ["n1.epoch == 0"]});
    request["path"] = json!([0, 1]);
    let board = explorer(request).to_string();
    for words in ["does not evaluate your own", "no fault lasts", "and restarts"] {
        assert!(board.contains(words), "{words}");
    }
}
