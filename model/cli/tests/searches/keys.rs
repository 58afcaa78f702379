//! No key of a scope is silently ignored: `--with` makes it take effect, warns, or refuses a contradiction.

use crate::bounds::scope;
use crate::cli::{output, run};

#[test]
fn a_value_that_can_never_apply_gets_a_warning() {
    for (scope, bound) in [
        ("tiny", "client={writes=[],reads=0}"),
        ("tiny", "losses=[1,[]]"),
        ("tiny", "writes=2,batches=[2,3]"),
        ("tiny", "losses=[1,[{latest=3}]]"),
        ("tiny with losses=1,symmetry=false", "unsteady=[9]"),
        ("client", "levels=[quorum]"),
        ("move", "leaving=[3]"),
        ("storm", "recoverability=true"),
    ] {
        let (code, _, notes) = output(&["find", scope, "true", "--with", bound]);
        assert!(code == Some(0) && notes.contains("is not fully used"), "{notes}");
    }
}

#[test]
fn a_stored_scope_with_an_unused_key_still_opens_and_gets_a_remark() {
    let text = run(&["check", "base with stores=[lost]", "--with", "sick=false"], 0);
    assert!(
        text.contains("`stores=[Lost]` is not fully used in base: it needs `crashes`."),
        "{text}"
    );
    assert_eq!(text.matches("not fully used").count(), 1, "{text}");
}

#[test]
fn a_question_for_write_steps_learns_what_the_client_actor_takes_instead() {
    for (other, is_hinted) in [("CLIENT", true), ("writes=1", false)] {
        let (_, _, notes) = output(&["find", &scope(other), "last.kind == 'write'"]);
        assert_eq!(notes.contains("last.kind == \"request\""), is_hinted, "{notes}");
    }
}

#[test]
fn a_bound_that_the_search_has_not_reached_gets_a_remark() {
    for (args, remark) in [
        (
            ["check", "base", "--with", "quorum_heartbeats=2"],
            "`quorum_heartbeats=2` was never reached",
        ),
        (
            ["liveness", "replication", "--with", "epochs=4"],
            "`epochs=4` was never used beyond 1",
        ),
    ] {
        let text = run(&args, 0);
        assert!(text.contains(remark), "{text}");
    }
}

#[test]
fn the_write_of_a_trace_counts_for_a_key_that_needs_two() {
    let file = tempfile::NamedTempFile::with_suffix(".trace").unwrap();
    let name = file.path().to_str().unwrap();
    run(&["find", &scope("writes=1"), "writes == 1", "-o", name], 0);
    let path = run(
        &["find", "--from", name, "writes == 2", "--with", "deletes=true"],
        0,
    );
    assert!(path.contains("delete k"), "{path}");
}
