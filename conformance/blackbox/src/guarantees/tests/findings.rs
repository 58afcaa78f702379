//! A finding is told, drawn, saved, replayed and explored.

use super::*;
use crate::guarantees::explore::{Move, YourNode};
use crate::guarantees::path::Path;
use crate::tests::path;
use katakv_model_actors::world::digest::digest;
use katakv_model_process::text::joined;
use katakv_model_search::check;
use stateright::Model;

/// A file of the first format. It must be replayed for good.
const SAVED: &str = "conformance/blackbox/src/guarantees/tests/forgotten-vote.json";
const MISTAKE: &str = "vote-is-forgotten-in-a-crash";

#[test]
fn a_finding_is_shrunk_to_what_it_needs() {
    let program = example(&[["copies == REPLICAS", "copies >= 1"]]);
    let dir = tempfile::tempdir().unwrap();
    let verdict = plan(1, 50_000).search(&program).unwrap();
    let (text, json) = verdict.tell(dir.path());
    // An election, a committed barrier, the put and its sync.
    let steps = json["finding"]["path"]["steps"].as_array().unwrap();
    assert_eq!(steps.len(), 11, "{text}");
    let writes = &steps[9]["writes"];
    assert!(writes[0]["id"] == 1 && writes[1].is_null(), "{text}");
    assert!(
        text.contains("\n        put v1: written e") && text.contains("durability  BROKEN"),
        "{text}"
    );
    assert!(
        text.contains("sessions    not tested: the finding has ended the search"),
        "{text}"
    );
    let failed = verdict
        .cases()
        .into_iter()
        .filter(|case| case.verdict == check::Verdict::Fails);
    assert_eq!(Vec::from_iter(failed.map(|case| case.name)), ["durability"]);

    let (again, replayed) = told(
        &plan(0, 1)
            .replay(&program, &dir.path().join("finding.json"))
            .unwrap(),
    );
    assert_eq!(
        replayed["finding"]["summary"], json["finding"]["summary"],
        "{again}"
    );
}

#[test]
fn a_finding_is_saved_before_it_is_shrunk() {
    let dir = tempfile::tempdir().unwrap();
    let plan = Plan {
        output: Some(dir.path().join("new")),
        ..plan(1, 1000)
    };
    let (_, json) = told(&plan.search(&variant(MISTAKE)).unwrap());
    let saved = Path::read(&dir.path().join("new/finding.json")).unwrap();
    assert_eq!(json["finding"]["steps_before_shrinking"], saved.steps.len());
}

#[test]
fn a_saved_finding_is_a_regression_test() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("finding.json");
    let saved = std::fs::read_to_string(path(SAVED)).unwrap() + "\n\n";
    std::fs::write(&file, &saved).unwrap();
    let (text, json) = plan(0, 1)
        .replay(&variant(MISTAKE), &file)
        .unwrap()
        .tell(dir.path());
    assert_eq!(json["finding"]["kind"], "one-leader");
    assert_eq!(json["replayed"]["unchanged"], json["replayed"]["saved"]);
    assert_eq!(text.matches("leads epoch 1\n").count(), 2, "{text}");
    assert_eq!(
        std::fs::read_to_string(&file).unwrap(),
        saved,
        "the file was overwritten"
    );

    let page = std::fs::read_to_string(dir.path().join("finding.html")).unwrap();
    assert!(page.contains(r#""opens_at_end":true"#) && !page.contains("asks for pre-votes"));

    let (text, json) = told(&plan(0, 1).replay(&example(&[[""; 2]; 0]), &file).unwrap());
    assert_eq!(json["result"], "nothing found", "{text}");
    assert!(
        json["replayed"]["unchanged"].as_u64() < json["replayed"]["saved"].as_u64(),
        "{text}"
    );
    let skipped = json["replayed"]["skipped"][0].as_str().unwrap();
    assert!(text.contains("SKIPPED") && text.contains(skipped), "{text}");
    assert!(
        text.contains("progress    nothing found; recoveries: 1"),
        "{text}"
    );
}

#[test]
fn a_replay_finds_the_bug_again_after_messages_or_timers_were_renamed() {
    let fixed = read("conformance/examples/node/node.py");
    let buggy = fixed.replace(r#"record["epoch"], record["vote"]"#, r#"record["epoch"], None"#);
    let exchanged = |source: &str, one: &str, other: &str| {
        let [one, other] = [one, other].map(|name| format!("\"{name}\""));
        let parts = source.split(&one).map(|part| part.replace(&other, &one));
        Vec::from_iter(parts).join(&other)
    };
    let with_timers = |source: String, timers: &str| {
        let answer = r#"        self.output["leads"]"#;
        let offers = format!(r#"        self.output["offers"] = {{"timers": {timers}}}"#);
        source.replace(answer, &format!("{offers}\n{answer}"))
    };
    let renamed = |source: &str| {
        let (elect, swapped) = (
            r#"{"elect": 10, "heartbeat": 1}"#,
            r#"{"heartbeat": 10, "election": 1}"#,
        );
        let sources = [
            exchanged(source, "request_vote", "campaign"),
            with_timers(exchanged(source, "election", "elect"), elect),
            exchanged(source, "request_vote", "vote"),
            exchanged(source, "vote", "pre_voted"),
            with_timers(exchanged(source, "election", "heartbeat"), swapped),
        ];
        let replay = |source: String| plan(0, 1).replay(&script("python3", &source), &path(SAVED));
        sources.into_iter().map(move |source| replay(source).unwrap())
    };
    for verdict in renamed(&buggy) {
        let (text, json) = told(&verdict);
        assert_eq!(json["finding"]["kind"], "one-leader", "{text}");
    }
    // A guess may miss the bug, so a node that has a new name in place of a saved one does not pass.
    for verdict in renamed(&fixed).take(2) {
        let (text, json) = told(&verdict);
        assert!(!verdict.passes() && json["result"] == "undecided", "{text}");
        assert!(text.contains("rename it in the file too"), "{text}");
        assert!(
            verdict
                .cases()
                .iter()
                .any(|it| it.verdict == check::Verdict::Fails)
        );
    }
}

/// The node still uses every saved name of a message.
#[test]
fn a_replay_does_not_pass_after_fields_were_renamed_or_messages_have_exchanged_their_names() {
    let fields: &[_] = &[
        ["last=self.log", "tail=self.log"],
        [r#"message["last"]"#, r#"message["tail"]"#],
    ];
    let messages: &[_] = &[
        [r#""request_vote""#, r#""former""#],
        [r#", "vote")"#, r#", "request_vote")"#],
        [r#"case "vote""#, r#"case "request_vote""#],
        [r#""former""#, r#""vote""#],
    ];
    let mut source = read("conformance/examples/node/node.py");
    for renames in [fields, messages] {
        source = renames
            .iter()
            .fold(source, |source, [old, new]| source.replace(old, new));
        let verdict = plan(0, 1).replay(&script("python3", &source), &path(SAVED));
        let (text, json) = told(&verdict.unwrap());
        assert_eq!(json["result"], "undecided", "{text}");
    }
}

/// The path has every kind of step. With UPDATE_GOLDENFILES=1 this test writes the file again.
#[test]
fn a_path_is_told_and_drawn_with_the_nodes_own_words() {
    let dir = tempfile::tempdir().unwrap();
    let program = example(&[["or at.epoch > seen.epoch:", "or self.epoch > seen.epoch:"]]);
    let saved = path("conformance/blackbox/src/guarantees/tests/false-lost.json");
    let (text, _) = plan(0, 1).replay(&program, &saved).unwrap().tell(dir.path());
    let page = std::fs::read_to_string(dir.path().join("finding.html")).unwrap();
    let data = page
        .split_once(r#"id="data">"#)
        .unwrap()
        .1
        .split_once("</script>")
        .unwrap()
        .0;
    let steps = data.parse::<Value>().unwrap()["steps"].take();
    let steps = joined(steps.as_array().unwrap(), "\n");
    let picture = digest(&std::fs::read(dir.path().join("finding.svg")).unwrap());
    let text = text.replace(dir.path().to_str().unwrap(), "DIR");
    let golden = format!("{text}\n\n{steps}\n\nThe digest of the picture: {picture}\n");
    let file = saved.with_extension("txt");
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        std::fs::write(&file, &golden).unwrap();
    }
    assert!(std::fs::read_to_string(file).unwrap() == golden, "{golden}");
}

#[test]
fn each_step_shows_what_the_node_has_logged_in_it() {
    let logs = [
        "        return self.output\n",
        "        print('input', event['seq'], event['type'], file=sys.stderr)\n        return self.output\n",
    ];
    let forgets = [r#"record["epoch"], record["vote"]"#, r#"record["epoch"], None"#];
    let dir = tempfile::tempdir().unwrap();
    let verdict = plan(0, 1).replay(&example(&[logs, forgets]), &path(SAVED));
    let (text, _) = verdict.unwrap().tell(dir.path());
    let lines = Vec::from_iter(text.lines().map(str::trim));
    let logged = lines.iter().filter(|line| line.contains(" logs: ")).count();
    assert_eq!(
        logged,
        3 + Path::read(&path(SAVED)).unwrap().steps.len(),
        "{text}"
    );
    let first = lines
        .iter()
        .position(|line| line.starts_with("1. the timer"))
        .unwrap();
    assert_eq!(lines[first - 1], "n2 logs: input 0 start");
    assert!(lines[first + 1].ends_with(" logs: input 1 timeout"), "{text}");
    let page = std::fs::read_to_string(dir.path().join("finding.html")).unwrap();
    assert!(page.contains(" logs: input 1 timeout"));
}

#[test]
fn a_search_that_keeps_going_reports_each_finding_once() {
    let program = example(&[
        ["copies == REPLICAS", "copies >= 1"],
        [
            "        if prev <= follower.matched or",
            "        assert prev < 1, f'rejected at {prev}'\n        if prev <= follower.matched or",
        ],
    ]);
    let plan = Plan {
        keeps_going: true,
        offers: Map::from_iter([("reads".to_owned(), json!("none"))]),
        ..plan(1, 1500)
    };
    let dir = tempfile::tempdir().unwrap();
    let verdict = plan.search(&program).unwrap();
    let (text, json) = verdict.tell(dir.path());
    let findings = json["findings"].as_array().unwrap();
    let mut kinds = Vec::from_iter(findings.iter().map(|finding| finding["kind"].as_str().unwrap()));
    kinds.sort_unstable();
    assert_eq!(kinds, ["durability", "exits"], "{text}");
    assert_eq!(json["finding"], findings[0]);
    assert!(text.contains("one-leader  nothing found"), "{text}");
    assert!(Path::read(&dir.path().join("finding-2.json")).is_ok());
}

#[test]
fn the_path_of_the_manual_is_replayed_however_an_editor_saves_it() {
    let page = crate::tests::read("specs/your-code/your-node.md");
    let (_, rest) = page.split_once("```json\n").unwrap();
    let marked = format!("\u{feff}{}", rest.split_once("```").unwrap().0);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("path.json");
    let wide = Vec::from_iter(marked.encode_utf16().flat_map(u16::to_le_bytes));
    for bytes in [marked.as_bytes(), &wide] {
        std::fs::write(&file, bytes).unwrap();
        let (text, json) = told(&plan(0, 1).replay(&variant(MISTAKE), &file).unwrap());
        assert_eq!(json["finding"]["kind"], "one-leader", "{text}");
    }
}

#[test]
fn a_file_that_is_no_finding_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("finding.json");
    let error = || format!("{:#}", Path::read(&file).unwrap_err());
    assert!(error().contains("cannot read"));
    let with = |step| format!(r#"{{"format":1,"limits":{{}},"seed":0,"steps":[{step}]}}"#);
    for (text, words) in [
        ("scope: tiny".to_owned(), "give --replay a finding.json"),
        (r#"{"format":2}"#.to_owned(), "it has format 2"),
        (
            with(r#"{"type":"crash","node":3,"keep":0}"#),
            "step 1 names a replica other",
        ),
        (
            with(r#"{"type":"deliver","from":3,"to":0,"message":0}"#),
            "step 1 names a replica other",
        ),
    ] {
        std::fs::write(&file, text).unwrap();
        assert!(error().contains(words), "{}", error());
    }
}

#[test]
fn a_nodes_text_stays_text() {
    let markup = "</script><img src=x>\\x1b[2J";
    let program = answering(&format!(
        "{{'leads': 1 if event['type'] == 'message' else None, \
           'records': ['{markup}'] * (event['seq'] == 0), \
           'timer': '{markup}', 'offers': {{'timers': {{'{markup}': 1}}, 'limits': {{'{markup}': [1]}}}}, \
           'messages': [{{'to': to, 'message': {{'type': '{markup}'}}}} \
                        for to in (0, 1) if event['type'] == 'timeout']}}"
    ));
    let dir = tempfile::tempdir().unwrap();
    let (text, json) = plan(0, 1).search(&program).unwrap().tell(dir.path());
    assert!(
        json["finding"]["kind"] == "one-leader" && !text.contains('\x1b'),
        "{text}"
    );
    let page = std::fs::read_to_string(dir.path().join("finding.html")).unwrap();
    assert!(page.contains("&lt;img") && !page.contains("<img"));
}

#[test]
fn the_explorer_follows_a_finding_and_takes_other_steps() {
    let saved = Path::read(&path(SAVED)).unwrap();
    let model = YourNode::new(&variant(MISTAKE), &saved).unwrap();
    assert_eq!(model.choices(), Some(vec![0; saved.steps.len() + 1]));
    let violated = |state| {
        let violated = model
            .properties()
            .into_iter()
            .filter(|it| !(it.condition)(&model, &state));
        Vec::from_iter(violated.map(|property| property.name))
    };
    let end = saved.steps.len();
    assert_eq!(violated(end), ["one-leader"]);
    assert!(violated(end - 1).is_empty() && model.next_steps(&end).is_empty());

    let moves = Vec::from_iter(saved.steps.iter().cloned().map(Move::Step));
    let page = |moves: &[Move]| {
        model
            .as_svg(stateright::Path::from_actions(&model, 0, moves).unwrap())
            .unwrap()
    };
    assert!(page(&moves[..1]).contains("No answer on this path breaks a guarantee"));
    assert!(page(&moves).contains("<p class=\"broken\">The guarantee “an epoch has one leader”"));

    let step = |state, words: &str| {
        let mut steps = model.next_steps(&state).into_iter();
        steps
            .find(|(step, _)| model.format_action(step).starts_with(words))
            .unwrap()
            .1
    };
    let recovered = step(step(step(0, "n1 crashes"), "clients ask n2"), "the faults end");
    assert!(violated(recovered).is_empty() && model.next_steps(&recovered).is_empty());
}
