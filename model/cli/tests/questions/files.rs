//! Scopes and traces as files, and their limits.

use crate::{in_file, read, run, scope};
use katakv_core::Limits;
use katakv_model::expression::Expression;
use katakv_model_actors::{Scope, scopes};
use serde_json::Value;

fn parsed(text: &str) -> Result<Scope, String> {
    in_file(text, |path| scopes::chosen(&path.to_string_lossy(), "")).map_err(|error| error.to_string())
}

#[test]
fn the_printed_keys_have_the_values_that_they_have_when_they_are_left_out() {
    let printed = run(&["scopes", "--keys"], 0);
    let base = scope("base").fields();
    assert_eq!(parsed(&printed).unwrap().fields(), base);
    for key in base.keys() {
        let (before, _) = printed.split_once(&format!("\n{key} = ")).expect(key);
        let comment = before.lines().last().unwrap_or_default();
        assert!(comment.starts_with("# "), "{key} is not explained");
    }
}

#[test]
fn a_file_says_what_its_scope_is_for_and_when_its_search_ends() {
    let text = "description = 'mine'\nserver_limits = true\npre_votes = 1\nstates_max = 1\nseconds_max = 2\nmemory_mib_max = 3";
    let own = parsed(text).unwrap();
    assert_eq!((own.description, own.limits), ("mine", Limits::of_server()));
    let stop = own.stop;
    assert_eq!(
        (stop.states_max, stop.seconds_max, stop.memory_mib_max),
        (1, 2, 3)
    );
    assert_ne!(parsed("writes = 1").unwrap().limits, Limits::of_server());
    for (text, code, said) in [
        ("shows = ['a leader serves']", 0, "\"walks\": null"),
        ("shows = ['a session gets LOST']", 1, "a session gets LOST"),
        ("shows = ['a leader serve']", 2, "did you mean"),
        ("set = 'deep'\nseconds_max = 0", 3, "\"walks\": {"),
        ("set = 'depp'", 2, "full or deep"),
    ] {
        let printed = in_file(text, |path| {
            run(&["check", &path.to_string_lossy(), "--json"], code)
        });
        assert!(printed.contains(said), "{text}: {printed}");
    }
}

#[test]
fn find_diagram_and_mutants_take_a_file_and_other_bounds() {
    let dir = tempfile::tempdir().unwrap();
    let [file, drawn] = ["mine.toml", "path.trace"].map(|name| dir.path().join(name).display().to_string());
    std::fs::write(&file, "start = 'leading'\nlevels = ['leader']").unwrap();
    let (mutant, witness) = ("acknowledge-before-sync", "acknowledged at leader");
    let own = [&file, "--with", "writes=1"];
    run(
        &[&["diagram"], &own[..], &["--witness", witness, "-o", &drawn]].concat(),
        0,
    );
    for trace in [
        std::fs::read_to_string(&drawn).unwrap(),
        run(&[&["find"], &own[..], &[witness]].concat(), 0),
        run(
            &[&["mutants", mutant, "--trace", "--scope"], &own[..]].concat(),
            0,
        ),
    ] {
        assert_eq!(
            read(trace).unwrap()[0].scope,
            "base with levels=[Leader],start=Leading,writes=1"
        );
    }
}

#[test]
fn the_name_of_a_file_says_in_which_form_a_path_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let written = |name: &str| {
        let file = dir.path().join(name);
        run(
            &["find", "base", "n1.epoch == 1", "-o", &file.to_string_lossy()],
            0,
        );
        std::fs::read_to_string(file).unwrap()
    };
    let json = |text: &str| serde_json::from_str::<Value>(text).unwrap();
    let (text, plain) = (written("a.trace"), written("a.json"));
    assert!(
        text.contains("1. n1 ") && json(&plain)["scope"] == "base",
        "{text}"
    );
    assert_eq!(read(plain).unwrap(), read(text).unwrap());
    assert_eq!(json(&written("a.itf.json"))["#meta"]["format"], "ITF");
    assert!(written("a.svg").starts_with("<svg") && written("a.html").contains("<html"));
    run(&["find", "base", "true", "-o", "/no/such/folder/a.trace"], 1);
}

/// Each is tried at its limit in `specs/questions.md`, and just beyond.
#[test]
fn the_limits_are_those_of_the_manual() {
    let bounds = |text: String| scopes::chosen("base", &text).is_ok();
    let expression = |text: String| Expression::new(&text, &[], &[]).is_ok();
    let padded = |text: &str, bytes: usize| text.to_owned() + &" ".repeat(bytes - text.len());
    let beats = |steps: usize| {
        let beat = "n0 sends heartbeats\n".repeat(steps);
        format!("scope: base with start=leading,heartbeats=1\n{beat}")
    };
    let one_step = serde_json::json!(read(beats(1)).unwrap()[0]);
    let as_json = |steps: usize| {
        let mut trace = one_step.clone();
        trace["steps"] = vec![one_step["steps"][0].clone(); steps].into();
        trace.to_string()
    };
    type IsAccepted<'a> = &'a dyn Fn(usize) -> bool;
    let limits: [(_, _, IsAccepted<'_>); 10] = [
        ("8 writes", 8, &|count| bounds(format!("writes={count}"))),
        ("8 reads", 8, &|count| bounds(format!("reads={count}"))),
        ("100 epochs", 100, &|count| bounds(format!("epochs={count}"))),
        ("64 KiB", 64 << 10, &|bytes| {
            parsed(&padded("writes = 1", bytes)).is_ok()
        }),
        ("2,000 bytes", 2_000, &|bytes| {
            bounds(padded("writes=", bytes - 1) + "1")
        }),
        ("1,000 bytes", 1_000, &|bytes| expression(padded("true", bytes))),
        ("6 loops", 6, &|loops| {
            expression(vec!["nodes.all(n, true)"; loops].join("&&"))
        }),
        ("24 commas", 24, &|commas| {
            expression(format!("1 in [{}1]", "1,".repeat(commas)))
        }),
        ("10,000 steps", 10_000, &|steps| read(as_json(steps)).is_ok()),
        ("4 MiB as text", 4 << 20, &|bytes| {
            read(padded(&beats(1), bytes)).is_ok()
        }),
    ];
    for (words, limit, is_accepted) in limits {
        assert!(
            include_str!("../../../../specs/questions.md").contains(words),
            "{words}"
        );
        assert_eq!([limit, limit + 1].map(is_accepted), [true, false], "{words}");
    }
}

#[test]
fn prove_prints_its_text_or_its_questions() {
    assert_eq!(
        run(&["prove", "--protocol"], 0).trim_end(),
        katakv_model_proof::TEXT.trim_end()
    );
    assert!(run(&["prove", "--smt"], 0).contains("(check-sat)"));
    for (words, hint) in [
        (["--wrong", "-o", "all.svg"], "name it"),
        (["--wrong", "-o", "a.png"], ".svg or .html"),
        (["--json", "--wrong", "count-older-epoch"], "did you mean"),
    ] {
        assert!(
            run(&[&["prove"], &words[..]].concat(), 2).contains(hint),
            "{hint}"
        );
    }
}

#[test]
fn failover_means_the_renamed_scope_where_one_scope_is_needed() {
    let today = "crash-and-failover";
    let text = "scope: failover\n1. a client writes at n0, to be acknowledged at level leader\n";
    let trace = read(text).unwrap().remove(0);
    assert_eq!((&*trace.scope, trace.steps.len()), (today, 1));

    let json = serde_json::to_string(&trace).unwrap().replace(today, "failover");
    assert_eq!(read(json).unwrap()[0].cluster().unwrap().scope.name, today);

    let with_bounds = "crash-and-failover with writes=1";
    assert_eq!(scope("failover with writes=1").name, with_bounds);
    assert_eq!(
        parsed("extends = 'failover'\nwrites = 1").unwrap().name,
        with_bounds
    );

    let found: Value = serde_json::from_str(&run(&["find", "failover", "n0.serves", "--json"], 0)).unwrap();
    assert_eq!(found["scope"], today);
}

#[test]
fn a_folder_does_not_hide_the_scope_of_its_name() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("base")).unwrap();
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_katakv-model"));
    let output = command
        .args(["check", "base"])
        .current_dir(&folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}
