//! A trace says which question it answers, in every form.

use crate::{in_file, run};
use katakv_model::expression::Cel;
use katakv_model_trace::{Claimed, Question, Trace};
use katakv_model_ui::explain::{Explained, Explainer};
use serde_json::{Value, json};

fn claimed(text: &str) -> Result<Claimed, String> {
    let read = in_file(text, |path| {
        Claimed::read(path).map_err(|error| error.to_string())
    });
    Ok(read?.remove(0))
}

/// The first trace of `text`, with its claim evaluated.
pub fn explained(text: &str) -> Explained {
    let explainer = Explainer::new(claimed(text).expect(text), &Cel(&[]));
    explainer.expect(text).explain().expect(text)
}

/// What `command` prints, and what it writes to a file with this `ending`.
pub fn written(command: &[&str], ending: &str, code: i32) -> [String; 2] {
    let dir = tempfile::tempdir().expect("there is room");
    let file = dir.path().join(format!("path.{ending}"));
    let printed = run(&[command, &["-o", &file.to_string_lossy()]].concat(), code);
    [printed, std::fs::read_to_string(file).expect(ending)]
}

#[test]
fn every_search_writes_its_claim_and_every_form_keeps_it() {
    let gap = [
        "liveness",
        "a committed write reaches every replica",
        "--mutant",
        "heartbeat-hides-a-gap",
    ];
    for (command, code, words) in [
        (
            &["check", "base", "--always", "n1.epoch == 0"][..],
            1,
            "n1.epoch == 0",
        ),
        (
            &[
                "check",
                "base",
                "--one-away",
                "--whenever",
                "true",
                "--eventually",
                "n1.serves",
            ],
            1,
            "n1.serves",
        ),
        (&["find", "base", "n1.serves"], 0, "n1.serves"),
        (
            &[
                "mix",
                "--shard",
                "999/999",
                "--scopes",
                "2",
                "--always",
                "last.kind != 'timeout'",
            ],
            1,
            "last.kind",
        ),
        (
            &[&gap[..], &["--with", "crashes=0,disks=immediate"]].concat(),
            1,
            "reaches every replica",
        ),
    ] {
        let command = [command, &["--show", "n1.commit"]].concat();
        let [printed, text] = written(&command, "trace", code);
        let found = claimed(&text).unwrap();
        assert!(
            found
                .claim
                .question
                .as_ref()
                .is_some_and(|it| it.to_string().contains(words)),
            "{text}"
        );
        assert_eq!(explained(&text).failure().is_some(), code == 1, "{text}");
        assert_eq!(
            text.matches("# n1.commit = ").count(),
            found.trace.steps.len() + 1,
            "{text}"
        );
        let json = run(&[&command[..], &["--json"]].concat(), code);
        let as_form = |ending| {
            in_file(&text, |file| {
                written(&["diagram", &file.to_string_lossy()], ending, 0)[1].clone()
            })
        };
        for form in [
            printed,
            json,
            as_form("json"),
            as_form("trace"),
            as_form("itf.json"),
        ] {
            assert_eq!(claimed(&form).as_ref(), Ok(&found), "{form}");
        }
        // A program of an older release reads the steps.
        assert_eq!(
            serde_json::from_str::<Trace>(&as_form("json")).unwrap(),
            found.trace
        );
        let itf: Value = serde_json::from_str(&as_form("itf.json")).unwrap();
        assert_eq!(itf["#meta"]["claim"], json!(found.claim));
        assert_eq!(itf["loop"], json!(found.claim.run.and_then(|run| run.cycle_from)));
        for picture in ["svg", "html"].map(as_form) {
            assert!(
                picture.contains(words) && picture.contains("n1.commit = "),
                "{command:?}"
            );
            assert_eq!(picture.contains("class=\"violations\""), code == 1, "{command:?}");
        }
    }
}

#[test]
fn a_cycle_leads_back_to_the_same_replicas() {
    let [_, itf] = written(
        &["check", "base", "--whenever", "true", "--eventually", "false"],
        "itf.json",
        1,
    );
    let itf: Value = serde_json::from_str(&itf).unwrap();
    let (states, first) = (
        itf["states"].as_array().unwrap(),
        itf["loop"].as_u64().unwrap() as usize,
    );
    for name in ["nodes", "messages"] {
        assert_eq!(states[first - 1][name], states[states.len() - 1][name]);
    }
}

#[test]
fn a_path_that_violates_nothing_is_not_red() {
    let [_, picture] = written(&["find", "reader", "last.kind == 'heartbeat'"], "svg", 0);
    assert!(!picture.contains("class=\"violations\"") && !picture.contains("class=\"cycle\""));
    let edited = explained("scope: base\nalways: `n1.epoch == 0`\nn0 hears no leader");
    assert_eq!(edited.failure(), None);
}

#[test]
fn the_cycle_of_an_older_trace_is_found_again() {
    let today = include_str!("../../../../specs/traces/mutants/waits-for-every-peer.trace");
    let is_old = |line: &&str| {
        !["eventually:", "The faults end", "The cycle"]
            .iter()
            .any(|new| line.contains(new))
    };
    let older = Vec::from_iter(today.lines().filter(is_old)).join("\n");
    assert_eq!(claimed(&older).unwrap().claim.question, None);
    assert_eq!(explained(&older).claimed, claimed(today).unwrap());
}

#[test]
fn any_text_of_an_expression_is_read_again() {
    for text in [
        "n0.value != ' # '",
        "true // a remark\n&& true",
        "n0.value != '`'",
        "\"a\" == \"a\"",
    ] {
        let trace = Claimed::new(
            Trace::new("base", None, Vec::new()),
            Question::Always(text.to_owned()),
        );
        assert_eq!(claimed(&trace.printed(&[], &[]).unwrap()), Ok(trace));
    }
}

#[test]
fn a_claim_that_cannot_be_meant_is_an_error() {
    let beyond = json!({"question": {"eventually": {"goal": "true"}}, "run": {"faulty_steps": 1}});
    for (text, hint) in [
        (
            "scope: base\nalways: true\nfind: true".to_owned(),
            ":3: not a trace: a trace answers one question",
        ),
        (
            "scope: base\nwhenever: true".to_owned(),
            "needs a line `eventually:`",
        ),
        (
            "scope: base\neventually: true\nThe cycle begins".to_owned(),
            "only after the faults end",
        ),
        (
            "scope: base\neventually: true\nThe faults end\nThe cycle begins".to_owned(),
            "a cycle has a step",
        ),
        (
            "scope: base\neventually: true\nThe faults end: n9 stays away".to_owned(),
            "name the node",
        ),
        (
            json!({"scope": "base", "steps": [], "claim": beyond}).to_string(),
            "within the trace",
        ),
        (
            json!({"scope": "base", "steps": [], "claim": {"question": 1}}).to_string(),
            "its claim",
        ),
    ] {
        let error = claimed(&text).unwrap_err();
        assert!(error.contains(hint), "{text}: {error}");
    }
    let error = in_file("scope: base\nalways: n0.comit > 0", |file| {
        run(&["diagram", &file.to_string_lossy(), "-o", "never.svg"], 2)
    });
    assert!(error.contains("did you mean \"commit\""), "{error}");
}

#[test]
fn the_bounds_of_ones_own_finding_are_lowered() {
    let printed = run(
        &[
            "mix",
            "--shard",
            "999/999",
            "--scopes",
            "9",
            "--always",
            "nodes.all(n, n.epoch < 3)",
        ],
        1,
    );
    let scope = explained(&printed).claimed.trace.scope;
    assert!(
        scope.contains("epochs=3") && scope.matches('=').count() <= 4,
        "{scope}"
    );
}
