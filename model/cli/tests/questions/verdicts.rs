//! What has failed, or was not finished, never ends with the exit code 0.

use crate::{in_file, run};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read};
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Stdio};

fn program(words: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_katakv-model"));
    command.args(words.split(' '));
    command
}

fn press_ctrl_c(program: &Child) {
    let sent = Command::new("kill")
        .args(["-INT", &program.id().to_string()])
        .status();
    assert!(sent.is_ok_and(|status| status.success()));
}

#[test]
fn a_search_that_is_stopped_names_the_bounds_to_lower() {
    for limit in ["--memory-mib=1", "--seconds=0"] {
        for search in [&["check", "main"][..], &["find", "main", "writes == 7"]] {
            let printed = run(&[search, &[limit]].concat(), 3);
            for said in [
                "not exhausted",
                "still queued",
                "states a second",
                "--with epochs=1",
            ] {
                assert!(printed.contains(said), "{search:?} {limit}: {printed}");
            }
            assert!(!printed.contains("does not show"), "{printed}");
        }
    }
}

#[test]
fn a_violated_expression_ends_the_search_or_is_told_before_it_goes_on() {
    let early = "nodes.all(n, n.epoch == 0)";
    let found: Value =
        serde_json::from_str(&run(&["check", "main", "--json", "--always", early], 1)).unwrap();
    assert!(found["scopes"][0]["unique"].as_u64().unwrap() < 10_000, "{found}");
    assert_eq!(found["properties"]["election safety"], "not exhausted");
    let printed = run(&["check", "base", "--always", early, "--always", "true"], 1);
    let place = |words| {
        printed
            .find(words)
            .unwrap_or_else(|| panic!("{words}: {printed}"))
    };
    assert!(place("VIOLATED") < place("does not hold: n") && place("does not hold: n") < place("exhausted,"));
}

#[test]
fn ctrl_c_prints_what_is_known_so_far() {
    let mut search = program("check storm --seconds 100 --verbose");
    let mut search = search
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut output = BufReader::new(search.stdout.take().unwrap());
    assert!(
        output
            .by_ref()
            .lines()
            .any(|line| line.unwrap().starts_with("scope"))
    );
    press_ctrl_c(&search);
    let rest = std::io::read_to_string(output).unwrap();
    assert_eq!(search.wait().unwrap().code(), Some(130), "{rest}");
    // The search may not have begun yet.
    assert!(
        rest.contains("election safety") && !rest.contains("  holds"),
        "{rest}"
    );
}

#[test]
fn junit_and_json_have_the_verdict_of_the_exit_code() {
    // The words of JUnit for it, and of JSON.
    for (words, code, in_junit, in_json) in [
        ("check base", 0, "failures=\"0\"", "\"verdict\": \"holds\"\n}"),
        (
            "check tiny --mutant acknowledge-before-sync",
            1,
            "<failure",
            "\"verdict\": \"fails\"\n}",
        ),
        (
            "check base --eventually false",
            1,
            "<failure",
            "\"verdict\": \"fails\"\n}",
        ),
        (
            "check main --seconds 0",
            3,
            "<skipped",
            "\"verdict\": \"not exhausted\"\n}",
        ),
        (
            "mutants acknowledge-before-sync",
            0,
            "failures=\"0\"",
            "\"as_expected\": true",
        ),
        (
            "mutants acknowledge-before-sync --scope base",
            1,
            "<failure",
            "\"as_expected\": false",
        ),
    ] {
        in_file("", |file| {
            let command = format!("{words} --json --junit {}", file.display());
            let json = run(&Vec::from_iter(command.split(' ')), code);
            let junit = std::fs::read_to_string(file).unwrap();
            assert!(junit.contains(in_junit), "{words}: {junit}");
            assert!(json.contains(in_json), "{words}: {json}");
        });
    }
    run(
        &[
            "mutants",
            "no-token-check",
            "--scope",
            "base",
            "--until",
            "log matching",
        ],
        1,
    );
}

#[test]
fn the_walks_are_those_of_the_given_seed_and_number() {
    let found = run(
        &[
            "check",
            "storm",
            "--seconds=0",
            "--seed=7",
            "--first-walk=9",
            "--json",
        ],
        3,
    );
    let found: Value = serde_json::from_str(&found).unwrap();
    let walks = &found["scopes"][0]["walks"];
    assert_eq!([&walks["seed"], &walks["from"]], [7, 9]);
}

/// A stand-in for z3 gives the same answer to every question.
#[test]
fn a_solver_that_is_silent_unsure_or_finds_everything_impossible_proves_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let z3 = dir.path().join("z3");
    // This process does not write it: a child of another test could inherit the open file, which then cannot be run.
    let script = "#!/bin/sh\n[ $1 = --version ] && exec echo Z3 version 0.1\n\
                  exec sed -n \"s/.*(check-sat).*/$ANSWER\"";
    let written = in_file(script, |file| Command::new("cp").arg(file).arg(&z3).status());
    assert!(written.unwrap().success());
    std::fs::set_permissions(&z3, PermissionsExt::from_mode(0o700)).unwrap();
    let path = format!("{}:{}", dir.path().display(), std::env::var("PATH").unwrap());
    let mut outputs = BTreeMap::new();
    for (words, answer, code, said) in [
        ("prove", "/", 1, "0 answers to"),
        ("prove", "what/p", 1, "it has answered `what`"),
        (
            "prove",
            "unknown/p",
            3,
            "not decided by Z3 version 0.1: `(the start): ",
        ),
        (
            "prove",
            "unknown/p",
            3,
            "; not decided: an elector keeps its vote",
        ),
        ("prove --wrong", "unknown/p", 3, "not decided: Z3 version 0.1"),
        ("prove", "unsat/p", 1, "NEVER POSSIBLE"),
        ("prove --json", "unsat/p", 1, "\"holds\": false"),
        ("prove --wrong", "unsat/p", 1, "NOT REFUTED"),
        (
            "prove --wrong count-older-epochs --json",
            "unsat/p",
            1,
            "\"counterexample\": null",
        ),
    ] {
        let output = outputs
            .entry((words, answer))
            .or_insert_with(|| {
                program(words)
                    .envs([("PATH", &*path), ("ANSWER", answer)])
                    .output()
                    .unwrap()
            })
            .clone();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{words}: {printed}");
        assert!(printed.contains(said), "{words}: {printed}");
    }
}
