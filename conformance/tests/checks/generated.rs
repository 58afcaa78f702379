//! The commands for generated tests and for whole servers. The tests themselves are the program `traces`.

use super::cli::{install, run};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;

fn replay(args: &[&str], expected: i32) -> Value {
    let (code, out, err) = run(&[&["replay", "--json"], args].concat());
    assert_eq!(code, expected, "{out}{err}");
    serde_json::from_str(&out).expect("it is JSON")
}

#[test]
fn generated_tests_are_chosen_by_guarantee_and_name() {
    let found = replay(&["--generated", "only the fresher follower"], 0);
    assert_eq!([&found["traces"], &found["on_servers"]], [2, 1], "{found}");
    assert!(found["transitions"].as_u64() > Some(0), "{found}");

    let found = replay(
        &["--guarantee", "replication", "--generated", "election-timer-late"],
        0,
    );
    assert_eq!([&found["traces"], &found["on_servers"]], [1, 0], "{found}");
    assert_eq!(
        Vec::from_iter(found["not_followed"].as_object().unwrap().values()),
        [1]
    );

    let (code, _, err) = run(&[
        "replay",
        "--guarantee",
        "replication",
        "--generated",
        "failover::",
    ]);
    assert!(code == 1 && err.contains("no generated test has"), "{err}");
}

#[test]
fn a_trace_that_servers_cannot_follow_is_counted_and_does_not_pass() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("two.trace");
    let text = "scope: tiny\n1. n0 hears no leader\n\nscope: expiry\n1. the clock of n0 advances by one\n";
    fs::write(&file, text).unwrap();
    let args = ["--servers", "--traces", file.to_str().unwrap(), "--trace=1"];
    let found = replay(&args[..3], 0);
    assert_eq!([&found["traces"], &found["steps"]], [1, 1], "{found}");
    assert_eq!(
        Vec::from_iter(found["not_followed"].as_object().unwrap().values()),
        [1]
    );
    assert_eq!(replay(&args, 1)["traces"], 0);
}

#[test]
fn a_saved_trace_runs_on_whole_servers_with_its_setup() {
    let dir = tempfile::tempdir().unwrap();
    let save = |name: &str, outage: Option<&str>| {
        let mut trace = json!(katakv_model_trace::Trace::new("server", None, Vec::new()));
        trace["servers"] = json!({"seed": 1, "through_redis": true, "outage": outage});
        fs::write(dir.path().join(name), trace.to_string()).unwrap();
    };
    let folder = dir.path().to_str().unwrap();
    save("a.json", None);
    assert_eq!(replay(&["--traces", folder], 0)["engine"], "servers");

    fs::write(
        dir.path().join("b.trace"),
        "scope: server\n1. n1 hears no leader\n",
    )
    .unwrap();
    let found = replay(&["--traces", folder], 0);
    assert_eq!(
        [&found["engine"], &found["servers"]["engine"]],
        ["lockstep", "servers"]
    );

    save("a.json", Some("the leader is stopped"));
    replay(&["--traces", folder], 0);

    save("a.json", Some("a flood"));
    let (code, _, err) = run(&["replay", "--traces", folder]);
    assert!(code == 1 && err.contains("kill during catch-up"), "{err}");
}

#[test]
fn an_outage_runs_by_its_name_and_is_a_junit_case() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let junit = file.path().to_str().unwrap();
    let name = "replication::outage::clock_jump_during_flush_with_cookies::on_servers";
    replay(&["--generated", name, "--junit", junit], 0);
    let xml = fs::read_to_string(junit).unwrap();
    for said in [r#"tests="1" failures="0""#, "<testcase time=", name] {
        assert!(xml.contains(said), "{xml}");
    }
}

#[test]
fn the_list_names_the_tests_that_would_run() {
    let (code, out, _) = run(&["replay", "--generated", "only the fresher follower", "--list"]);
    let ran = replay(&["--generated", "only the fresher follower"], 0);
    let names = Vec::from_iter(ran["tests"].as_object().unwrap().keys());
    assert_eq!(code, 0);
    assert_eq!(Vec::from_iter(out.lines()), names);
}

#[test]
fn another_program_takes_the_tests_of_lockstep_and_each_failure_is_reported() {
    let katakv = Path::new(env!("CARGO_BIN_EXE_katakv-conformance")).with_file_name("katakv");
    let binary = ["--binary", katakv.to_str().unwrap()];
    let found = replay(
        &[&["--generated", "only the fresher follower"], &binary[..]].concat(),
        0,
    );
    assert_eq!([&found["traces"], &found["on_servers"]], [1, 0], "{found}");
    let (code, _, err) = run(&[&["replay", "--generated", "::outage::"], &binary[..]].concat());
    assert!(code == 1 && err.contains("Leave out --binary"), "{err}");

    // This program introduces itself once, and then never starts again.
    let dir = tempfile::tempdir().unwrap();
    let (script, mark) = (dir.path().join("once.sh"), dir.path().join("started"));
    let text = format!("#!/bin/sh\nmkdir {mark:?} 2> /dev/null && exec {katakv:?} \"$@\"\n");
    install(&script, &text);
    let said = |flags: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_katakv-conformance"));
        command.args(["replay", "--generated", "failover::branch::", "--binary"]);
        let output = command
            .arg(&script)
            .args(flags)
            .current_dir(&dir)
            .output()
            .unwrap();
        fs::remove_dir(&mark).unwrap();
        assert_eq!(output.status.code(), Some(1));
        String::from_utf8(output.stdout).unwrap()
    };
    let (stopped, whole) = (said(&[]), said(&["--keep-going"]));
    assert!(stopped.contains(" not run. To run those too"), "{stopped}");
    assert!(whole.ends_with(" failed, 0 passed.\n"), "{whole}");
    assert!(whole.matches("\nFAILED  ").count() > stopped.matches("\nFAILED  ").count());
}

#[test]
#[ignore = "it searches for a minute; the part `golden` of CI runs it"]
fn the_stored_traces_are_those_that_generate_selects() {
    let dir = tempfile::tempdir().unwrap();
    for name in katakv_model_actors::scopes::GUARANTEES.iter().map(|it| it.name) {
        let file = dir.path().join(name);
        let (code, out, err) = run(&["generate", "--guarantee", name, "-o", file.to_str().unwrap()]);
        assert_eq!(code, 0, "{out}{err}");
        let stored = format!("{}/generated/{name}.trace", env!("CARGO_MANIFEST_DIR"));
        let is_current = fs::read(file).unwrap() == fs::read(&stored).unwrap();
        assert!(is_current, "{stored} is outdated: run `.ci/regenerate`");
    }
}

#[test]
fn whole_servers_refuse_what_they_would_ignore() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("divergence.json");
    let saved = json!({"scope": "tiny", "mutant": null, "steps": [], "partition": 1, "segment_bytes": 214, "server_steps": []});
    fs::write(&file, saved.to_string()).unwrap();
    let path = file.to_str().unwrap();
    for (args, expected) in [
        (["--traces", path], "only Lockstep"),
        (["--data", path], "simulated disks"),
    ] {
        let (code, _, err) = run(&[&["replay", "--servers"], &args[..]].concat());
        assert!(code == 1 && err.contains(expected), "{args:?}: {err}");
    }
}

#[test]
fn a_replay_says_what_it_leaves_out() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().to_str().unwrap();
    fs::write(dir.path().join("cut.trace"), "scope: tiny\n").unwrap();
    fs::write(
        dir.path().join("other.txt"),
        "scope: tiny\n1. n0 hears no leader\n",
    )
    .unwrap();
    let (code, _, err) = run(&["replay", "--traces", folder]);
    assert!(
        code == 1 && err.contains("no trace has a step") && err.contains("other.txt is skipped"),
        "{err}"
    );
    for flag in ["--list", "--keep-going", "--all-pairs"] {
        assert_eq!(run(&["replay", "tiny", flag]).0, 2, "{flag}");
    }
}
