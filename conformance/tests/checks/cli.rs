//! The command line: exit codes, the checks on three real processes, and simulated clusters.

pub(super) use crate::programs::{output, program, run};
use std::path::Path;
use std::process::Command;

fn path(dir: &Path) -> &str {
    dir.to_str().expect("a temporary path is text")
}

/// Another process writes the program: a child of another test could inherit the open file, which then cannot be run.
pub(super) fn install(program: &Path, script: &str) {
    let text = program.with_extension("txt");
    std::fs::write(&text, script).expect("the folder is writable");
    let installed = Command::new("install").arg(text).arg(program).status();
    assert!(installed.expect("install runs").success());
}

#[test]
fn three_processes_fail_over() {
    let data_dir = tempfile::tempdir().unwrap();
    let (code, out, err) = run(&["failover", "--kills", "2", "--data", path(data_dir.path())]);
    assert_eq!(code, 0, "{out}{err}");
    assert_eq!(err.matches("kill -9").count(), 2, "{err}");
    assert!(out.contains("after 2 kills"), "{out}");
}

#[test]
#[ignore = "the main job runs the same; this is for `mutate`, which runs only tests"]
fn the_recording_of_a_lifecycle_is_valid() {
    let data_dir = tempfile::tempdir().unwrap();
    let (code, out, err) = run(&["lifecycle", "--data", path(data_dir.path())]);
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.ends_with(" recorded events agree with the model.\n"), "{out}");
}

#[test]
fn a_search_of_seeds_says_how_many_it_has_run() {
    let (code, out, err) = run(&["simulate", "--seeds", "1", "--json"]);
    assert_eq!(code, 0, "{out}{err}");
    let found: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert_eq!(found["runs"], 1, "{out}");
    assert!(found["operations"].as_u64() > Some(0), "{out}");
}

#[test]
#[ignore = "the main job runs the same; this is for `mutate`, which runs only tests"]
fn simulated_clusters_keep_every_guarantee() {
    let (code, out, err) = run(&["simulate", "--seeds", "8", "--json"]);
    assert_eq!(code, 0, "{out}{err}");
    let found: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert_eq!(found["runs"], 8, "{out}");
    assert!(found["operations"].as_u64() > Some(1000), "{out}");
}

#[test]
fn an_unknown_scope_is_an_error_with_a_suggestion() {
    for command in ["replay", "generate"] {
        let (code, _, err) = run(&[command, "take-over"]);
        assert_eq!(code, 2);
        assert!(err.contains("takeover"), "{err}");
    }
}

#[test]
fn a_picture_has_a_name_that_says_what_it_is() {
    let data_dir = tempfile::tempdir().unwrap();
    let file = data_dir.path().join("x.png");
    let (code, _, err) = run(&["simulate", "--seed", "7", "--picture", path(&file)]);
    assert_eq!(code, 2, "{err}");
    assert!(err.contains("ends in .svg") && !file.exists(), "{err}");
}

#[test]
fn a_share_without_work_is_an_error() {
    for command in [
        ["replay", "tiny", "--shard", "1000000/1000000"],
        ["simulate", "--seeds=1", "--shard", "2/2"],
        ["matrix", "--only=first-attempt-named", "--shard", "2/2"],
    ] {
        let (code, out, err) = run(&command);
        assert_eq!(code, 1, "{out}{err}");
        assert!(err.contains("nothing would be checked"), "{err}");
    }
}

#[test]
fn what_does_not_exist_is_an_error_before_the_work_begins() {
    for (command, hint) in [
        (
            &["matrix", "--only", "nonsense"][..],
            "no seeded bug has such a name",
        ),
        (
            &["validate", "no-such-directory"],
            "no-such-directory is no directory",
        ),
        (
            &["replay", "--generated", "vote_late", "--all-pairs"],
            "--all-pairs runs only outages",
        ),
        (&["report", "/dev/null/page"], "cannot create /dev/null/page"),
    ] {
        let (code, out, err) = run(command);
        assert_eq!(code, 1, "{out}{err}");
        assert!(err.contains(hint), "{err}");
    }
}

#[test]
fn a_junit_file_that_cannot_be_written_is_reported_once() {
    for command in [
        &["replay", "base", "--trace=0"][..],
        &["validate", "no-such-directory"],
    ] {
        let (code, _, err) = run(&[command, &["--junit", "/dev/null/junit.xml"]].concat());
        assert_eq!((code, err.matches("cannot write").count()), (1, 1), "{err}");
    }
}

#[test]
fn a_file_without_traces_is_an_error_that_names_the_line() {
    let data_dir = tempfile::tempdir().unwrap();
    let file = data_dir.path().join("traces.jsonl");
    std::fs::write(&file, "{}\n").unwrap();
    let (code, _, err) = run(&["replay", "--traces", path(&file)]);
    assert_eq!(code, 1);
    assert!(err.contains("traces.jsonl:1: not a trace"), "{err}");
}

#[test]
fn one_generated_trace_can_be_replayed() {
    let data_dir = tempfile::tempdir().unwrap();
    let file = data_dir.path().join("traces.jsonl");
    let (code, _, err) = run(&["generate", "takeover", "--output", path(&file)]);
    assert_eq!(code, 0, "{err}");
    let (code, out, err) = run(&["replay", "--traces", path(&file), "--trace", "7"]);
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("1 trace, "), "{out}");
}

/// Real nodes are correct, so they diverge from a mutant of the model.
#[test]
fn a_divergence_is_a_failure_and_is_drawn() {
    let dir = tempfile::tempdir().unwrap();
    let trace = r#"{"scope":"tiny","mutant":"early-vote-request","steps":[{"Timeout":{"node":0,"timer":"Election"}}]}"#;
    std::fs::write(dir.path().join("traces.jsonl"), trace).unwrap();
    let mut replay = program();
    replay.args(["replay", "--traces", "traces.jsonl"]);
    let (code, out, err) = output(replay.current_dir(dir.path()));
    let text = out + &err;
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("model and real nodes diverge"), "{text}");
    assert!(dir.path().join("divergence.html").exists(), "{text}");
    let saved = std::fs::read_to_string(dir.path().join("divergence.json")).unwrap();
    assert!(
        saved.contains(r#""failure":"n0 has other effects\n  model: "#),
        "{saved}"
    );
}

/// Before the checks begin, since these take minutes.
#[test]
fn a_file_without_a_matrix_is_an_error_at_once() {
    let data_dir = tempfile::tempdir().unwrap();
    let page = data_dir.path().join("page");
    for (file, hint) in [
        ("Cargo.toml", "is not what `matrix --json` prints"),
        ("nowhere.json", "cannot read"),
    ] {
        let (code, out, err) = run(&["report", path(&page), "--matrix", file]);
        assert_eq!(code, 1, "{out}{err}");
        assert!(err.contains(hint) && out.is_empty(), "{out}{err}");
    }
    assert!(!page.exists());
}

#[test]
fn a_counterexample_is_replayed_with_its_mistake_and_without() {
    let dir = tempfile::tempdir().unwrap();
    let trace = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../specs/traces/mutants/vote-not-persisted.trace"
    );
    let mut replay = program();
    replay.args(["replay", "--traces", trace, "--junit", "replay.xml"]);
    let (code, out, err) = output(replay.current_dir(dir.path()));
    assert_eq!(code, 1, "{out}{err}");
    for said in [
        "take all 11 steps",
        "n0 and n2 both lead",
        "Correct nodes part from it at step ",
        "model: records “epoch 1”\n  node:  records “vote n0 in e1”\n",
    ] {
        assert!(out.contains(said), "{said}: {out}");
    }
    let junit = std::fs::read_to_string(dir.path().join("replay.xml")).unwrap();
    assert!(
        junit.contains("name=\"replay\"><failure message=\"DIVERGED"),
        "{junit}"
    );
}

#[test]
fn a_saved_counterexample_passes_only_with_the_ending_that_is_expected() {
    let dir = tempfile::tempdir().unwrap();
    let scope = "base with start=leading,writes=1,losses=2,losses_at_once=true";
    let cluster = katakv_model_actors::Cluster::new(
        katakv_model_actors::scopes::find(scope).unwrap(),
        &katakv_core::Correct,
    );
    let lost = katakv_model_search::shortest::counterexample(&cluster, None, |_| {}).unwrap();
    std::fs::write(dir.path().join("lost"), serde_json::to_string(&lost).unwrap()).unwrap();
    std::fs::write(dir.path().join("harmless"), "scope: base\nn0 hears no leader\n").unwrap();
    let idle = "scope: base\nmutant: commit-on-one-copy\nn0 hears no leader\n";
    std::fs::write(dir.path().join("idle"), idle).unwrap();
    let mutant = include_str!("../../../specs/traces/mutants/vote-not-persisted.trace");
    std::fs::write(dir.path().join("mutant"), mutant).unwrap();
    let cycle = include_str!("../../../specs/traces/mutants/heartbeat-delays-the-question.trace");
    std::fs::write(dir.path().join("cycle"), cycle).unwrap();
    let greeting = r#"{"ok": {"protocol": 1, "version": "0.9.0"}}"#;
    install(
        &dir.path().join("dies"),
        &format!("#!/bin/sh\necho '{greeting}'\n"),
    );
    for (args, expected, said) in [
        ("cycle --expect violation", 0, "can repeat for ever"),
        ("lost", 1, "add --expect violation"),
        ("lost --expect violation", 0, "quorum acknowledgements durable"),
        ("lost --expect divergence", 1, "no mutant's"),
        (
            "harmless --expect violation",
            1,
            "no built-in property is violated",
        ),
        ("mutant --expect violation", 0, "both lead"),
        ("mutant --expect divergence", 0, "leave it at step"),
        (
            "mutant --expect divergence --binary ./dies",
            1,
            "has ended without an answer",
        ),
        ("idle --expect divergence", 1, "every step of the mutant"),
    ] {
        let mut replay = program();
        replay
            .args(["replay", "--junit", "replay.xml", "--traces"])
            .args(args.split(' '));
        let (code, out, err) = output(replay.current_dir(dir.path()));
        assert!(code == expected && out.contains(said), "{args}: {out}{err}");
        let junit = std::fs::read_to_string(dir.path().join("replay.xml")).unwrap();
        assert_eq!(junit.contains("<failure"), expected == 1, "{args}: {junit}");
    }
    let (code, _, err) = output(program().args(["replay", "--generated", "--expect", "violation"]));
    assert_eq!(code, 2, "{err}");
}

#[test]
fn a_replay_says_what_its_trace_claims() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("cycle.trace");
    let trace = "scope: base\neventually: n1.serves\nThe faults end: n1 stays away\nn0 hears no leader\n";
    std::fs::write(&file, trace).unwrap();
    let (code, out, err) = run(&["replay", "--traces", path(&file)]);
    assert_eq!(code, 0, "{out}{err}");
    assert!(
        out.contains("eventually `n1.serves`") && out.contains("n1 stays away"),
        "{out}"
    );
}

/// The `katakv` that was built with this test.
fn katakv() -> std::path::PathBuf {
    Path::new(env!("CARGO_BIN_EXE_katakv-conformance")).with_file_name("katakv")
}

/// These have a crash, a snapshot, a lost disk, a client, a key that expires, and a transaction with two keys.
#[test]
fn processes_of_another_program_follow_traces() {
    let dir = tempfile::tempdir().unwrap();
    let witnesses = Path::new(env!("CARGO_MANIFEST_DIR")).join("../specs/traces/witnesses");
    for name in [
        "a-crash-loses-an-unsynced-record",
        "a-store-installs-a-snapshot-at-recovery",
        "a-rebuilt-replica-votes",
        "the-client-gets-lost",
        "a-key-expires",
        "a-transaction-is-applied",
    ] {
        let file = format!("{name}.trace");
        std::fs::copy(witnesses.join(&file), dir.path().join(file)).unwrap();
    }
    let (code, out, err) = run(&[
        "replay",
        "--traces",
        path(dir.path()),
        "--binary",
        path(&katakv()),
    ]);
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("6 traces"), "{out}");
}

#[test]
fn a_program_that_does_something_else_is_found_out() {
    let dir = tempfile::tempdir().unwrap();
    let wrong = dir.path().join("wrong");
    let script = format!(
        "#!/bin/sh\n'{}' lockstep | sed -u s/Heartbeat/Election/\n",
        katakv().display()
    );
    install(&wrong, &script);
    let trace = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../specs/traces/witnesses/a-leader-serves.trace"
    );
    for (binary, said) in [
        (path(&wrong), "has other effects"),
        ("/bin/true", "cannot be stepped"),
    ] {
        let mut replay = program();
        replay.args(["replay", "--traces", trace, "--binary", binary]);
        let (code, out, err) = output(replay.current_dir(dir.path()));
        assert_eq!(code, 1, "{out}{err}");
        assert!(out.contains(said) || err.contains(said), "{out}{err}");
    }
}

#[test]
fn a_line_that_a_stepped_node_cannot_take_gets_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let setup =
        |id: u8| serde_json::json!({"dir": dir.path(), "id": id, "limits": katakv_core::Limits::default()});
    let open = format!("{}\n", serde_json::json!({"open": setup(0)}));
    for (lines, said) in [
        ("hello".to_owned(), "no command"),
        ("\"sync\"".to_owned(), "send `open` first"),
        (serde_json::json!({"open": setup(3)}).to_string(), "3 nodes"),
        (open.clone() + r#"{"state":10}"#, "10 partitions"),
        (open + r#"{"handle":[0,{"Synced":9}]}"#, "is this step possible"),
    ] {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, lines).unwrap();
        let (code, out, err) = output(
            Command::new(katakv())
                .arg("lockstep")
                .stdin(file.reopen().unwrap()),
        );
        assert!(
            code == 1 && out.contains(said) && !err.contains("panic"),
            "{code} {out}{err}"
        );
    }
}
