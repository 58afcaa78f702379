//! A user's own scopes, questions and traces.

mod claims;
mod contrasts;
mod expressions;
mod files;
mod games;
mod guarantee_pages;
mod library;
mod limits;
mod liveness;
mod naive_liveness;
mod one_graph;
mod onward;
mod rollbacks;
mod sentences;
mod steps;
mod stories;
mod suggested;
mod two_clients;
mod verdicts;
mod why;

#[path = "../support/explorer.rs"]
mod explorer;
#[allow(dead_code, reason = "the questions and the sweeps each use a part")]
#[path = "../support/phrases/mod.rs"]
mod phrases;
#[path = "../support/playing.rs"]
mod playing;

use katakv_allocator as _;
use katakv_core::Correct;
use katakv_model::question::{Answer, Question};
use katakv_model_actors::{Cluster, Scope, State, scopes};
use katakv_model_mutants as mutants;
use katakv_model_search::check::ScopeReport;
use katakv_model_search::verdicts::PropertyVerdict;
use katakv_model_search::{check, shortest};
use katakv_model_trace::Trace;
use katakv_model_ui::diagram;
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;

const COUNTEREXAMPLE: &str = include_str!("../../../../specs/traces/mutants/vote-not-persisted.trace");

fn scope(name: &str) -> Scope {
    scopes::chosen(name, "").expect("it is a scope")
}

fn checked(scope: Scope) -> ScopeReport {
    check::exhaust(Cluster::new(scope, &Correct), 1, |_| {})
}

/// What `read` makes of a file with these bytes.
fn in_file<T>(bytes: impl AsRef<[u8]>, read: impl Fn(&Path) -> T) -> T {
    let file = tempfile::NamedTempFile::new().expect("there is room");
    std::fs::write(&file, bytes).expect("there is room");
    read(file.path())
}

fn read(bytes: impl AsRef<[u8]>) -> Result<Vec<Trace>, String> {
    in_file(bytes, |path| Trace::read(path).map_err(|error| error.to_string()))
}

/// What the program prints, or its error if `code` is that of wrong usage.
fn run(args: &[&str], code: i32) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_katakv-model"))
        .args(args)
        .output();
    let output = output.expect("the binary runs");
    assert_eq!(output.status.code(), Some(code), "{args:?}: {output:?}");
    String::from_utf8(if code == 2 { output.stderr } else { output.stdout }).expect("it is text")
}

#[test]
fn a_property_holds_only_where_its_subject_has_occurred() {
    let verdicts = |name| {
        let reports = [checked(scope(name))];
        ["election safety", "read your writes", "linearizable"]
            .map(|of| PropertyVerdict::of(of, &reports).word())
    };
    assert_eq!(verdicts("tiny"), ["holds", "holds", "not exercised"]);
    assert_eq!(
        verdicts("tiny with writes=0"),
        ["holds", "not exercised", "not exercised"]
    );
    let found: Value = serde_json::from_str(&run(&["check", "base", "--json"], 0)).unwrap();
    assert_eq!(found["properties"]["no key expires early"], "not exercised");
}

#[test]
fn a_file_and_flags_give_the_same_scope_and_its_name_gives_it_again() {
    let name = "tiny with levels=[Leader,All],losses=[1,[{Latest=1}]],window=2";
    let flags = "Window = 2, levels=[leader, ALL],losses=[1,[{Latest=1}]]";
    assert_eq!(scopes::chosen("tiny", flags).unwrap().name, name);
    let file = "\u{feff}# mine\r\nExtends = 'Tiny'\r\nDescription = 'mine'\r\n\
        window = 2\r\nlevels = ['leader', 'all']\r\nlosses = [1, [{ Latest = 1 }]]";
    let read = in_file(file, |path| scope(&path.to_string_lossy()));
    assert_eq!((read.name, read.limits.window), (name, 2));
    assert_eq!(scope(name).fields(), read.fields());
    assert!(read.shows.is_empty(), "nobody has said what it must show");
    for (bounds, hint) in [
        ("wirtes=1", "did you mean \"writes\"?"),
        ("writes=many", "writes: "),
        ("writes=9", "at most 8 writes"),
        ("writes", "as in `writes=3"),
        ("handovers=1", "need a `client`"),
        ("retries=1", "start=Registered"),
    ] {
        let error = scopes::chosen("tiny", bounds).unwrap_err().to_string();
        assert!(error.contains(hint), "{bounds}: {error}");
    }
}

#[test]
fn an_answer_is_a_shortest_path_or_unreachable_or_open() {
    let ask = |scope, text| Question::new(text).and_then(|question| question.ask(scope, &Correct, |_| {}));
    let steps = |text| match ask(scope("base"), text).unwrap() {
        Answer::Found(steps) => Some(steps.len()),
        Answer::Unreachable(_) => None,
        Answer::NotExhausted(_) => panic!("{text}"),
    };
    // A search that took renamed states for the same would find only one of the three.
    for text in [
        "n0.role == 'candidate'",
        "n2.role == 'candidate'",
        "nodes[1].vote != ''",
    ] {
        assert_eq!(steps(text), Some(1), "{text}");
    }
    assert_eq!(steps("a leader serves"), steps("nodes.exists(n, n.serves)"));
    assert_eq!(steps("nodes.filter(n, n.role == 'leader').size() > 1"), None);
    let mut small = scope("tiny");
    small.stop.states_max = 50;
    assert!(matches!(ask(small, "writes == 2"), Ok(Answer::NotExhausted(_))));
    let (deep, long) = (
        "(".repeat(400) + "true" + &")".repeat(400),
        "true || ".repeat(200),
    );
    for (text, hint) in [
        ("n0.rol == 1", "rol"),
        ("n3.serves", "n3"),
        ("n0.commit", "neither true nor false"),
        ("n0.commit >", "cannot read"),
        ("a leader serve", "did you mean"),
        (&deep, "cannot read"),
        (&long, "at most 1000 bytes"),
    ] {
        let error = ask(small, text).err().expect(text).to_string();
        assert!(error.contains(hint), "{text}: {error}");
    }
}

#[test]
fn a_property_of_ones_own_fails_with_a_path() {
    run(
        &["check", "base", "--always", "nodes.all(n, n.applied <= n.commit)"],
        0,
    );
    let printed = run(&["check", "base", "--always", "n1.epoch == 0"], 1);
    assert_eq!(read(printed).unwrap()[0].steps.len(), 1);
}

#[test]
fn an_edited_trace_is_the_same_trace() {
    let clean = read(COUNTEREXAMPLE).unwrap();
    assert_eq!((clean[0].steps.len(), clean[0].mutant.is_some()), (11, true));
    for (from, to) in [
        (". n", ".\tn"),
        (". n", " n"),
        (". n", ") n"),
        ("   1. ", ""),
        ("mutant:", "Mutant :"),
        ("scope:", "  SCOPE:"),
        ("→", "->"),
        ("\n", "\r\n"),
        ("\n", "\r"),
        ("\n", "  # a comment\n\n"),
        ("What", "\u{feff}What"),
        ("scope: votes", "Scope: Votes"),
        ("mutant: vote", "Mutant: VOTE"),
    ] {
        assert_eq!(
            read(COUNTEREXAMPLE.replace(from, to)).as_ref(),
            Ok(&clean),
            "{to:?}"
        );
    }
    let wide = format!("\u{feff}{COUNTEREXAMPLE}");
    assert_eq!(
        read(Vec::from_iter(wide.encode_utf16().flat_map(u16::to_le_bytes))).as_ref(),
        Ok(&clean)
    );
    for json in [
        format!("\u{feff}{:#}\n\n", json!(clean[0])),
        json!(clean).to_string(),
    ] {
        assert_eq!(read(json).as_ref(), Ok(&clean));
    }
}

#[test]
fn a_line_that_is_not_understood_is_named() {
    let json = json!(read(COUNTEREXAMPLE).unwrap()[0]).to_string();
    for (text, hint) in [
        (
            "scope: tiny\n\nn0 dances".to_owned(),
            ":3: not a trace: step 1 describes no",
        ),
        (
            "scope: tiny\n1. n0 dances".to_owned(),
            "Possible there:\n  n0 hears no leader",
        ),
        ("scope: tinny".to_owned(), "did you mean \"tiny\"?"),
        (
            "mutnat: no-owner-check\nscope: tiny".to_owned(),
            ":1: not a trace: write `mutant:",
        ),
        (
            format!("{json}\n{}", json.replace("mutant", "Mutant")),
            ":2: not a trace: write \"mutant\"",
        ),
    ] {
        let error = read(text).unwrap_err();
        assert!(error.contains(hint), "{error}");
    }
    let error = Trace::read(Path::new("/dev/zero")).unwrap_err().to_string();
    assert!(error.contains("longer than the limit"), "{error}");
}

#[test]
fn what_is_printed_is_read_and_carries_its_scope() {
    let mutants = read(run(
        &["mutants", "acknowledge-before-sync", "no-token-check", "--trace"],
        0,
    ));
    assert_eq!(
        mutants
            .unwrap()
            .iter()
            .filter(|trace| trace.mutant.is_some())
            .count(),
        2
    );
    let found = read(run(&["find", "base", "--with", "crashes=2", "crashes == 2"], 0)).unwrap();
    assert_eq!(
        (found[0].scope.as_str(), found[0].steps.len()),
        ("base with crashes=2", 2)
    );
    let itf = found[0].to_itf().unwrap();
    assert_eq!(itf["states"][2]["crashes"], json!({"#bigint": "2"}));
}

#[test]
fn two_disks_that_are_lost_together_are_beyond_the_promise() {
    let violated = |at_once| {
        let bounds =
            format!("base with start=leading,writes=1,disks=immediate,losses=2,losses_at_once={at_once}");
        checked(scope(&bounds)).violated
    };
    assert!(violated(false).is_empty());
    assert!(violated(true).contains(&"quorum acknowledgements durable"));
}

#[test]
fn two_traces_in_one_file_keep_their_steps() {
    let (one, other) = ("n0 hears no leader\n", "scope: tiny\nn1 hears no leader\n");
    let lengths = |text: String| {
        read(text).map(|traces| Vec::from_iter(traces.iter().map(|it| (it.steps.len(), it.mutant.is_some()))))
    };
    for first in [
        one,
        &format!("{one}\nThe next one:\n"),
        &format!("1. {one}n1 is next:\n"),
    ] {
        assert_eq!(
            lengths(format!("scope: base\n{first}{other}")),
            Ok(vec![(1, false); 2]),
            "{first}"
        );
    }
    assert_eq!(
        lengths(format!("scope: base\n{one}mutant: no-token-check\n{other}")),
        Ok(vec![(1, false), (1, true)])
    );
    for slip in ["no dances", "\n- n0 dances"] {
        assert!(
            lengths(format!("scope: base\n{one}{slip}\n\n{other}"))
                .unwrap_err()
                .contains("step 2")
        );
    }
    assert_eq!(
        lengths(run(&["find", "base", "n1.epoch == 1", "--json"], 0)),
        Ok(vec![(1, false)])
    );
    let empty = in_file("# nothing\n", |path| scopes::chosen(&path.to_string_lossy(), ""));
    assert!(empty.unwrap_err().to_string().contains("no keys"));
}

#[test]
fn the_client_has_one_name_and_its_former_id_is_still_read() {
    let printed = run(
        &[
            "find",
            "client",
            "last.kind == 'deliver' && last.node == 'client'",
        ],
        0,
    );
    for said in ["the client → n", "→ the client: "] {
        assert!(printed.contains(said) && !printed.contains("n3"), "{printed}");
    }
    let former = printed
        .replace("the client → ", "n3 → ")
        .replace("→ the client", "→ n3");
    assert_eq!(read(former).unwrap(), read(printed).unwrap());
}

#[test]
fn a_foreign_itf_file_is_refused_as_such() {
    let error = read(json!({"vars": ["x"], "states": [{"x": 1}]}).to_string()).unwrap_err();
    assert!(
        error.contains("this ITF file is not from `katakv-model`"),
        "{error}"
    );
}

#[test]
fn a_mutant_without_a_counterexample_names_its_witness() {
    let error = run(&["diagram", "window-blocks-probe", "-o", "never.svg"], 2);
    let witness = mutants::find("window-blocks-probe").unwrap().caught_by.name();
    assert!(
        error.contains("no counterexample") && error.contains(witness),
        "{error}"
    );
    for (scope, mutant, miss) in [
        (
            "transfer",
            "pre-vote-on-transfer",
            "its path under the correct rules",
        ),
        (
            "quorum",
            "never-steps-down",
            "the last one no longer has that effect",
        ),
        (
            "snapshot-contents",
            "snapshot-never-sent",
            "no longer possible:\n  17. n1 → n2: Snapshot",
        ),
    ] {
        let checked = run(&["check", scope, "--mutant", mutant], 1);
        for said in ["never happens. The nearest state is", miss, "\n   1. "] {
            assert!(checked.contains(said), "{checked}");
        }
    }
    // The stored path of this witness still works in its own scope.
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("idle.toml");
    let scope = "extends = \"quorum\"\nepochs = 1\nshows = [\"a follower installs a snapshot\"]\n";
    std::fs::write(&file, scope).unwrap();
    let checked = run(&["check", file.to_str().unwrap()], 1);
    assert!(
        checked.contains("never happens. The nearest state is"),
        "{checked}"
    );
    let printed = run(&["mutants", "window-blocks-probe", "--trace"], 0);
    for said in [
        witness,
        "begins to serve",
        "The mistake is in step 5: n0 decides whether the number of appends in flight, now 0,",
        "(`limit_reached`)",
    ] {
        assert!(printed.contains(said), "{printed}");
    }
}

#[test]
fn the_types_in_itf_are_those_of_its_values() {
    fn type_of(value: &Value) -> String {
        match value {
            Value::Bool(_) => "Bool".to_owned(),
            Value::Array(items) => format!("Seq({})", type_of(&items[0])),
            Value::Object(fields) if fields.contains_key("#bigint") => "Int".to_owned(),
            Value::Object(fields) => {
                let mut fields = Vec::from_iter(
                    fields
                        .iter()
                        .map(|(name, field)| format!("{name}: {}", type_of(field))),
                );
                fields.sort();
                format!("{{ {} }}", fields.join(", "))
            }
            _ => "Str".to_owned(),
        }
    }
    let itf = read(run(&["find", "takeover", "acks.size() > 0"], 0)).unwrap()[0]
        .to_itf()
        .unwrap();
    for name in itf["vars"].as_array().unwrap().iter().filter_map(Value::as_str) {
        assert_eq!(itf["#meta"]["varTypes"][name], type_of(&itf["states"][2][name]));
    }
}
