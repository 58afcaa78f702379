//! The command line: exit codes, output and errors.

pub(crate) use crate::program::output;
use std::fs::File;
use std::net::TcpListener;
use std::process::{Command, Stdio};

/// Runs `katakv-model`, and checks the exit code. Returns the result, or else the error.
pub(crate) fn run(args: &[&str], code: i32) -> String {
    let (ended, stdout, stderr) = output(args);
    assert_eq!(ended, Some(code), "{args:?}: {stdout}{stderr}");
    // A verdict goes to stdout, even a bad one.
    if stderr.contains("error: ") {
        stderr
    } else {
        stdout
    }
}

#[test]
fn check_prints_a_table() {
    let table = run(&["check", "tiny"], 0);
    assert!(
        table.contains(" properties hold, ") && table.contains("election safety"),
        "{table}"
    );
}

#[test]
fn check_counts_what_was_not_exercised_and_ends_with_its_verdict() {
    let rows = |text: &str| text.matches("  not exercised\n").count();
    let idle = rows(&run(&["check", "base", "--verbose"], 0));
    let text = run(&["check", "base"], 0);
    assert_eq!(rows(&text), 0, "{text}");
    assert!(
        text.contains(&format!("\n{idle} properties were not exercised")),
        "{text}"
    );
    let last = text.lines().last().unwrap();
    assert!(last.starts_with("No property is violated"), "{text}");
}

#[test]
fn check_prints_json() {
    let found: serde_json::Value =
        serde_json::from_str(&run(&["check", "tiny", "--json"], 0)).expect("it is JSON");
    assert_eq!(found["verdict"], "holds");
    assert_eq!(found["scopes"][0]["scope"], "tiny");
    assert_eq!(found["scopes"][0]["exhausted"], true);
}

#[test]
fn shares_have_other_scopes_and_other_walks() {
    let share = |shard| {
        let words = [
            "check",
            "tiny",
            "init-early",
            "storm",
            "--seconds",
            "1",
            "--json",
            "--shard",
            shard,
        ];
        let output = Command::new(env!("CARGO_BIN_EXE_katakv-model"))
            .args(words)
            .output()
            .unwrap();
        let found: serde_json::Value = serde_json::from_slice(&output.stdout).expect("it is JSON");
        let scopes = found["scopes"].as_array().unwrap().clone();
        assert_eq!((scopes.len(), &scopes[1]["scope"]), (2, &"storm".into()));
        (scopes[0]["scope"].clone(), scopes[1]["walks"]["from"].clone())
    };
    assert_eq!(share("1/2"), ("tiny".into(), 0.into()));
    assert_eq!(share("2/2"), ("init-early".into(), (1_u64 << 40).into()));
    run(&["check", "tiny", "--shard", "2/2"], 2);
}

/// Random walks never see every state.
#[test]
fn a_search_that_is_not_exhausted_has_an_exit_code_and_proves_nothing() {
    let output = Command::new(env!("CARGO_BIN_EXE_katakv-model"))
        .args(["check", "storm", "--seconds", "0"])
        .output()
        .expect("the binary runs");
    let table = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(3), "{table}");
    assert!(
        table.contains("not decided, because storm was not exhausted"),
        "{table}"
    );
    assert!(!table.contains("  holds"), "{table}");
}

#[test]
fn a_deep_scope_gets_random_walks_unless_its_actors_are_asked_for() {
    for (more, has_walks) in [("--seed=1", true), ("--actors", false)] {
        let printed = run(&["check", "storm", "--seconds", "0", "--json", more], 3);
        let found: serde_json::Value = serde_json::from_str(&printed).unwrap();
        assert_eq!(!found["scopes"][0]["walks"].is_null(), has_walks, "{more}");
    }
}

#[test]
fn mutants_prints_counterexamples() {
    let text = run(&["mutants", "acknowledge-before-sync", "--trace"], 0);
    let lines: Vec<&str> = text.lines().collect();
    assert!(lines[0].starts_with("acknowledge-before-sync: "), "{text}");
    let first = lines
        .iter()
        .position(|line| line.starts_with("   1. "))
        .expect(&text);
    let [step, outcome, violation] = [0, 1, 2].map(|below| lines[first + below]);
    assert_eq!(
        step,
        "   1. a client writes at n0, to be acknowledged at level leader"
    );
    assert!(
        outcome.ends_with("acknowledges the write v0 (e1:2) at level leader."),
        "{text}"
    );
    assert!(violation.starts_with("      After this, “"), "{text}");
}

/// One copy of a committed write is soon seen to be too few. It takes a failover until a leader lacks it.
#[test]
fn mutants_prints_the_path_to_a_named_property() {
    let (mutant, property) = ("commit-on-one-copy", "leader completeness");
    let nearest = run(&["mutants", mutant, "--trace"], 0);
    assert!(
        nearest.contains("could elect a leader without it") && !nearest.contains(property),
        "{nearest}"
    );
    let text = run(&["mutants", mutant, "--until", property], 0);
    assert!(
        text.contains("“leader completeness” is violated: n1 leads epoch 2"),
        "{text}"
    );
    assert!(text.lines().count() > nearest.lines().count(), "{text}");
}

#[test]
fn wrong_usage_ends_with_two_and_a_hint() {
    for (args, hint) in [
        (&["check", "tyni"][..], "did you mean \"tiny\"?"),
        (&["check", "--nonsense"], "--help"),
        (&["nonsense"], "--help"),
        (&["mutants", "vote-not-persistd"], "vote-not-persisted"),
        (
            &["mutants", "no-owner-check", "--until", "election"],
            "election safety",
        ),
        (&["mutants", "--until", "log matching"], "MUTANT"),
        (&["explore", "--actors"], "<SCOPE|"),
        (&["explore", "nonsense"], "`katakv-model scopes` lists them"),
        (&["explore", "standard"], "standard is a set of scopes"),
        (&["find", "quick", "true"], "quick is a set of scopes"),
        (&["explore", "tiny", "--mutant", "not-persisted"], "did you mean"),
        (&["explore", "--trace", "src/main.rs"], "names no scope"),
        (&["diagram", "nonsense", "-o", "x.svg"], "no file"),
        (&["diagram", "tiny", "-o", "x.svg"], "--witness"),
        (
            &["diagram", "tiny", "--witness", "nonsense", "-o", "x.svg"],
            "a leader serves",
        ),
        (&["diagram", "no-token-check", "-o", "x.png"], ".html"),
        (&["diagram", "src/main.rs", "-o", "x.svg"], "names no scope"),
        (
            &["diagram", "no-token-check", "--trace", "1", "-o", "x.svg"],
            "only one trace",
        ),
    ] {
        let error = run(args, 2);
        assert!(error.contains(hint), "{args:?}: {error}");
    }
}

#[test]
fn golden_does_not_begin_a_specification_in_another_folder() {
    let error = run(&["golden", "--check", "--specs", "no-such-folder"], 1);
    assert!(error.contains("there is no folder no-such-folder"), "{error}");
}

#[test]
fn serving_prints_a_counterexample_and_how_to_open_it() {
    let text = run(&["serving", "--mutant", "suspect-follower-serves"], 1);
    let open = "katakv-model serving replica --mutant suspect-follower-serves --explore";
    for said in [
        "answers reads. Under the correct rules, it ",
        "changes to: suspect store, refuses reads",
        " answers reads from its suspect store.\nFor a client: ",
        open,
    ] {
        assert!(text.contains(said), "{text}");
    }
    let error = run(&["serving", "connection", "--mutant", "halt-never-ends"], 2);
    assert!(error.contains("halt-never-ends"), "{error}");
    assert!(run(&["serving", "--explore"], 2).contains("required"));
}

#[test]
fn a_mix_that_never_triggers_its_mutant_is_undecided() {
    let line = "mix --scopes 0 --shard 1/78 --json --mutant no-joint-stage";
    let said = run(&Vec::from_iter(line.split(' ')), 3);
    assert!(said.contains(r#""verdict": "not exhausted""#), "{said}");
}

#[test]
fn explore_names_a_port_that_is_in_use() {
    let taken = TcpListener::bind("127.0.0.1:0").expect("there is a free port");
    let port = taken.local_addr().expect("it is bound").port().to_string();
    let error = run(&["explore", "tiny", "--port", &port], 1);
    assert!(
        error.contains(&port) && error.contains("cannot listen"),
        "{error}"
    );
}

#[test]
fn a_result_that_cannot_be_printed_is_an_error_but_a_closed_pipe_is_quiet() {
    let run = |stdout: Stdio| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_katakv-model"));
        let output = command.arg("scopes").stdout(stdout).output();
        let output = output.expect("the binary runs");
        (
            output.status.code(),
            String::from_utf8_lossy(&output.stderr).into_owned(),
        )
    };
    let full = File::options().write(true).open("/dev/full");
    let (code, error) = run(full.expect("Linux has it").into());
    assert_eq!(code, Some(1));
    assert!(error.contains("cannot print the result"), "{error}");

    let (reader, writer) = std::io::pipe().expect("there is a pipe");
    drop(reader);
    let (_, error) = run(writer.into());
    assert_eq!(error, "");
}

#[test]
fn lists_are_complete() {
    let list = run(&["scopes"], 0);
    assert!(
        katakv_model_actors::scopes::all()
            .iter()
            .all(|scope| list.contains(scope.name))
    );
    let list = run(&["properties"], 0);
    assert!(
        katakv_model_actors::properties::ALL
            .iter()
            .all(|property| list.contains(property.name))
    );
}

#[test]
fn shells_complete_the_command() {
    let script = run(&["completions", "bash"], 0);
    assert!(
        script.contains("katakv-model") && script.contains("mutants"),
        "{script}"
    );
}

#[test]
fn scopes_can_be_left_out_but_not_all() {
    let check = |except| {
        let mut program = std::process::Command::new(env!("CARGO_BIN_EXE_katakv-model"));
        program
            .args(["check", "tiny", "three-epochs", "--except", except])
            .output()
            .unwrap()
    };
    let table = String::from_utf8(check("three-epochs").stdout).unwrap();
    assert!(
        table.contains("1 of 1 scopes exhausted") && table.contains("tiny"),
        "{table}"
    );
    assert_eq!(check("full").status.code(), Some(2));
    for except in ["tiny", "tiny with crashes=0"] {
        run(&["check", "tiny", "--with", "crashes=0", "--except", except], 2);
    }
}
