//! Each wrong protocol and each mutant against the proof. The former need z3, and pass without it unless `KATAKV_Z3` is `required`.

use katakv_model_proof as proof;
use katakv_model_proof::is_there_for_tests;
use katakv_model_search::mutant_search;
use std::process::Command;

/// The folder of a `z3` that solves each script only once. Without it, the list at the end would repeat all the solving.
const CACHING_Z3: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/sweeps/caching");

#[test]
fn each_wrong_protocol_has_a_counterexample_that_is_drawn_and_listed() {
    let all = proof::wrong_protocols();
    assert!(all.len() >= 10);
    if !is_there_for_tests() {
        return;
    }
    let cache = tempfile::tempdir().unwrap();
    let path = format!("{CACHING_Z3}:{}", std::env::var("PATH").unwrap());
    let refute = |arguments: &[&str]| {
        let mut program = Command::new(env!("CARGO_BIN_EXE_katakv-model"));
        program.args(["prove", "--wrong"]).args(arguments);
        let output = program.env("PATH", &path).current_dir(&cache).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    for wrong in &all {
        let file = format!("{}.svg", wrong.name);
        let found = refute(&[wrong.name, "-o", &file]);
        assert!(found.contains(&format!(" 1. {}(a = n0", wrong.action)), "{found}");
        let picture = std::fs::read_to_string(cache.path().join(file)).unwrap();
        assert!(
            picture.starts_with("<svg") && picture.contains("is violated") && !picture.contains("the_"),
            "{found}"
        );
    }
    assert!(refute(&["count-older-epochs"]).contains("commit(a = n0"));
    let listed = refute(&[]);
    let names = Vec::from_iter(listed.lines().filter_map(|line| line.split(' ').next()));
    assert_eq!(names, Vec::from_iter(all.iter().map(|wrong| wrong.name)));
}

#[test]
fn mutants_leave_the_protocol_where_they_make_their_mistake() {
    for (name, says) in [
        (
            "early-vote-request",
            "only if n0 knows that its synced epoch (e0) is its epoch (e1)",
        ),
        (
            "vote-without-freshness",
            "its last entry (e1:2) is no later than e1:1",
        ),
        (
            "vote-sent-before-sync",
            "(`vote`) only if n1 knows that its synced epoch (e0)",
        ),
        ("forget-vote-on-restart", "its synced vote (n1) is nobody"),
        ("epoch-not-persisted", "persists another epoch"),
        ("append-without-prev-check", "has offered this log up to"),
        ("stale-append-truncates", "is not in the log up to its last entry"),
        ("commit-beyond-match", "commits, and does not know that"),
        ("commit-on-one-copy", "a quorum has acknowledged"),
        ("count-older-epochs", "the epoch of e1:1 is its epoch"),
        ("own-copy-unsynced", "answers “written"),
        (
            "reads-before-barrier",
            "committed as the leader (e0:0) is its epoch",
        ),
        ("no-joint-stage", "meets each quorum"),
        (
            "two-stages-at-once",
            "the change of the members before e1:5 (e1:4) is in",
        ),
        ("new-group-commits", "a quorum has acknowledged"),
        ("learner-acknowledges", "it is not a learner on its synced disk"),
        ("life-id-from-logs", "begins no rebuild with a new id"),
        ("reads-join-a-round", "is later than its last round"),
    ] {
        let caught = crate::mutants::searched(name);
        let (_, how) =
            mutant_search::departure(&caught).unwrap_or_else(|| panic!("{name} refines the protocol"));
        assert!(how.contains(says), "{name}: {how}");
    }
}
