//! `--from` and `--count`.

use crate::claims::{explained, written};
use crate::explorer::explorer;
use crate::{in_file, read, run};
use katakv_model_actors::Action;
use katakv_model_trace::Trace;
use serde_json::json;
use std::collections::BTreeSet;

/// What the command prints with `--from` and a file that has the trace `text`.
fn from(text: &str, command: &[&str], code: i32) -> String {
    in_file(text, |file| {
        run(&[command, &["--from", &file.to_string_lossy()]].concat(), code)
    })
}

/// The first trace that is `printed`. It begins with the steps of `prefix`.
fn whole(printed: &str, prefix: &str) -> Trace {
    let [trace, prefix] = [printed, prefix].map(|text| read(text).expect(text).remove(0));
    assert!(trace.steps.starts_with(&prefix.steps), "{printed}");
    trace
}

#[test]
fn budgets_count_from_the_end_of_the_trace() {
    let scope = "base with disks=immediate,writes=1,crashes=1";
    let first = run(&["find", scope, "acks.size() == 1 && crashes == 1"], 0);
    let deeper = "acks.size() == 2 && crashes == 2 && nodes.exists(n, n.epoch == 2)";
    run(&["find", scope, deeper], 1);
    for command in [&["find", scope, deeper][..], &["find", deeper]] {
        let trace = whole(&from(&first, command, 0), &first);
        assert_eq!(
            trace.scope,
            "base with crashes=2,disks=Immediate,epochs=2,writes=2"
        );
    }
    let beyond = from(
        &first,
        &[
            "find",
            "crashes == 3",
            "--with",
            "epochs=1,writes=0",
            "--only",
            "n0.epoch < 2",
        ],
        1,
    );
    assert!(beyond.contains("paths that begin with the"), "{beyond}");
    // A client actor gets its script again, and only the reads of it once it has read.
    let written = run(&["find", "client", "acks.size() == 1"], 0);
    whole(&from(&written, &["find", "writes == 2"], 0), &written);
    let read = run(&["find", "client", "the client reads after its write"], 0);
    whole(&from(&read, &["find", "last.kind == 'request'"], 0), &read);
    // What the trace has passed is not searched again.
    from(
        &first,
        &["check", "--with", "writes=0,crashes=0", "--always", "writes == 1"],
        0,
    );
}

#[test]
fn each_link_of_a_chain_gets_the_budgets_of_the_first() {
    let mut trace = run(&["find", "base with start=leading,writes=1", "writes == 1"], 0);
    for writes in 2..=5 {
        let goal = format!("writes == {writes}");
        trace = match writes {
            2 => from(&trace, &["find", &goal, "--json"], 0),
            3 => from(&trace, &["check", "--always=writes < 3"], 1),
            _ => from(&trace, &["find", &goal], 0),
        };
        assert_eq!(crate::scope(&read(&trace).unwrap()[0].scope).writes, writes);
    }
    let damaged = trace.replace("`writes=1`", "`writes=many`");
    assert!(from(&damaged, &["find", "true"], 2).contains("the `budgets` of the trace"));
    let written = run(&["find", "client", "acks.size() == 1"], 0);
    let once = from(&written, &["find", "true"], 0);
    assert_eq!(from(&once, &["find", "true"], 0), once);
    let setting = json!({"scope": "base with start=leading,writes=4", "budgets": "writes=1"});
    let found = explorer(
        json!({"ask": "find", "text": "writes == 1", "renews": true, "setting": setting, "path": [0, 1]}),
    );
    let address = found["answer"]["address"].as_str().unwrap();
    assert!(
        address.contains("writes%3D2&budgets=%22writes%3D1%22"),
        "{address}"
    );
}

#[test]
fn the_first_walk_has_a_flag_of_its_own() {
    assert!(run(&["check", "storm", "--seconds=0", "--first-walk=64"], 3).contains("walks 64.."));
}

#[test]
fn every_search_goes_on_from_a_trace_and_gives_the_whole_path() {
    let first = "scope: base with disks=immediate\nn2 hears no leader\nn2 -> n1: RequestVote e1 last e0:0";
    let property = "nodes.all(n, !n.serves)";
    whole(&from(first, &["check", "--always", property], 1), first);
    let storm = "scope: storm\nn2 hears no leader";
    whole(
        &from(
            storm,
            &[
                "check",
                "storm",
                "--first-walk=3",
                "--always",
                "last.kind != 'sync'",
            ],
            1,
        ),
        storm,
    );
    let printed = from(first, &["check", "--eventually", "n0.serves"], 1);
    whole(&printed, first);
    assert!(explained(&printed).failure().is_some(), "{printed}");
    // A goal that is due once may be reached within the trace.
    assert!(from(first, &["check", "--eventually", "n2.epoch == 0"], 0).contains("holds at once"));
    // The mutant is that of the trace.
    let scope = "production with client=none,pre_votes=0,writes=1,crashes=0,disks=immediate";
    let gap = run(
        &["find", scope, "writes == 1", "--mutant", "heartbeat-hides-a-gap"],
        0,
    );
    let printed = from(
        &gap,
        &[
            "liveness",
            "a committed write reaches every replica",
            "--with",
            "writes=0",
        ],
        1,
    );
    whole(&printed, &gap);
    assert!(printed.contains(" never gets e1:2 put k=v0"), "{printed}");
}

#[test]
fn a_trace_is_followed_where_a_reduction_is_off_and_refused_where_it_is_impossible() {
    let scope = "base with network=ordered,disks=immediate,epochs=2";
    // The vote of n1 is dropped in epoch 2, and would be ahead of its next one.
    let steps = "n0 hears no leader\nn0 -> n1: RequestVote e1 last e0:0\nn0 hears no leader\n\
        n0 -> n1: RequestVote e2 last e0:0\nn1 -> n0: Vote e2 for e0:0";
    let first = format!("scope: {scope}\n{steps}");
    let printed = from(&first, &["find", "n0.role != before.n0.role"], 0);
    assert_eq!(read(&printed).unwrap()[0].steps.len(), 6, "{printed}");
    let error = from(&first, &["find", "base", "true"], 2);
    assert!(
        error.contains("step 2 of the trace") && error.contains("network=Ordered"),
        "{error}"
    );
}

#[test]
fn several_paths_differ_in_more_than_names_and_order() {
    let command = ["find", "tiny", "acks.size() > 0", "--count", "4"];
    let [printed, text] = written(&command, "trace", 0);
    let traces = read(&text).unwrap();
    let [_, json] = written(&command, "json", 0);
    for form in [
        printed.clone(),
        json,
        run(&[&command[..], &["--json"]].concat(), 0),
    ] {
        assert_eq!(read(form).unwrap(), traces);
    }
    // The steps of each node, without the names of the others.
    let shape = |trace: &Trace| {
        let nameless = |step: &Action| {
            step.to_string()
                .replace("n0", "")
                .replace("n1", "")
                .replace("n2", "")
        };
        let mut nodes = [0, 1, 2].map(|node| {
            let mut steps = Vec::from_iter(
                trace
                    .steps
                    .iter()
                    .filter(|step| step.node().0 == node)
                    .map(nameless),
            );
            steps.sort();
            steps
        });
        nodes.sort();
        nodes
    };
    assert_eq!(
        BTreeSet::from_iter(traces.iter().map(shape)).len(),
        4,
        "{printed}"
    );
    assert_eq!(
        printed.matches(", and acknowledges the write v0").count()
            + printed.matches(" n0 acknowledges the write v0").count(),
        4
    );
    assert!(!printed.contains("does not need all"), "{printed}");
    let few = run(
        &["find", "base", "nodes.exists(n, n.epoch == 1)", "--count", "3"],
        0,
    );
    assert!(few.starts_with("Found 1 of 3 paths"), "{few}");
}

#[test]
fn a_search_goes_on_after_a_liveness_counterexample() {
    let cycle = run(
        &[
            "check",
            "base",
            "--whenever",
            "last.kind == 'timeout'",
            "--eventually",
            "n2.serves",
        ],
        1,
    );
    whole(&from(&cycle, &["find", "n2.epoch == 2"], 0), &cycle);
    let after_cycle = from(&cycle, &["find", "true"], 0);
    let after_mutant = run(&["find", "--from", "waits-for-every-peer", "true"], 0);
    let chained = from(&after_mutant, &["find", "true", "--with=epochs=1"], 0);
    for printed in [after_cycle, after_mutant, chained] {
        assert!(!printed.contains("=100"), "the budgets stay small: {printed}");
    }
}

#[test]
fn a_trace_of_0_7_0_whose_network_has_repeated_a_write_is_continued() {
    let once = "scope: replication-unordered with epochs=1,network=Duplicating
                1. the client asks n0
                2. the client → n0: put k=v0, level all";
    let twice = format!("{once}\n3. the client → n0: put k=v0, level all");
    whole(&from(&twice, &["find", "n1.last == 3"], 0), &twice);
    // Any other trace goes on in today's model, in which each write of the script is appended once.
    from(
        once,
        &["find", "n0.last == 4", "--only", "n1.last + n2.last == 2"],
        1,
    );
}
