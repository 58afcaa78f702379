//! `node.py`, its mistakes and its harmless variations.

use super::*;
use katakv_model_trace::Trace;

#[test]
fn a_node_may_write_a_record_in_every_answer() {
    let program = example(&[[
        "        self.apply()\n",
        "        self.apply()\n        self.persist([])\n",
    ]]);
    assert_passes("it", Stage::Replication, &program);
}

#[test]
fn a_vote_may_name_the_last_entry_of_the_request_and_no_other() {
    let voting = |vote| example(&[[r#"self.send_synced(candidate, "vote")"#, vote]]);
    let right = voting("self.send_synced(candidate, 'vote_for', last=last.json())");
    assert_passes("it", Stage::Election, &right);
    for (vote, said) in [
        (
            "self.send_synced(candidate, 'vote_for', last={**last.json(), 'index': 99})",
            "must repeat the `last` of the request",
        ),
        ("self.send(candidate, 'vote_for', last=last.json())", "held"),
    ] {
        let failure = failure(Stage::Election, &voting(vote));
        assert!(failure.to_string().contains(said), "{failure}");
    }
}

#[test]
fn a_whole_number_may_have_a_point() {
    let program = example(&[
        [
            "**replica.step(event)}), flush",
            "**with_points(replica.step(event))}), flush",
        ],
        ["\"seq\": event[\"seq\"]", "\"seq\": float(event[\"seq\"])"],
        [
            "def main() -> None:",
            "def with_points(answer):\n    \
             return {**json.loads(json.dumps(answer), parse_int=float), 'records': answer['records']}\n\
             def main() -> None:",
        ],
    ]);
    assert_passes("it", Stage::DurableWrites, &program);
}

#[test]
fn a_failure_is_told_drawn_and_saved() {
    let program = example(&[[
        "leader=self.leader)",
        "leader=self.leader if self.log.last() < (1, 2) else 7)",
    ]]);
    let failure = failure(Stage::DurableWrites, &program);
    let text = failure.to_string();
    assert!(
        text.starts_with("After step 2, asked to write, your node (n"),
        "{text}"
    );
    assert!(
        text.contains("\"leader\":null}\n  came      {\"type\":\"not_leader\""),
        "{text}"
    );
    assert!(
        text.contains("1. a client writes") && text.contains("> {\"seq\":8,"),
        "{text}"
    );
    assert!(
        !text.contains("stderr") && !text.contains("A new process"),
        "{text}"
    );
    assert!(
        text.contains("need not be unsafe") && text.contains("test --promises"),
        "{text}"
    );
    assert_eq!(failure.json()["came"][0]["leader"], 7);

    let dir = tempfile::tempdir().unwrap();
    let files = failure.save(&dir.path().join("new")).unwrap();
    assert_eq!(Trace::read(&files[1]).unwrap()[0].steps.len(), 2);
    let [page, _, stdin] = files.map(|file| std::fs::read_to_string(file).unwrap());
    assert!(page.contains("<svg") && page.contains("specs/protocol.md#1-") && page.contains(r#"leader\":7"#));
    assert!(page.contains(r#""opens_at_end":true"#) && page.contains("need not be unsafe"));
    assert!(stdin.starts_with("{\"seq\":0,") && stdin.lines().last().unwrap().contains("refused"));
}

#[test]
fn an_exception_is_shrunk_and_shown() {
    let program = example(&[[
        "        follower.probing = True\n",
        "        raise KeyError('rejected')\n",
    ]]);
    let failure = sample(Stage::Replication).test(&program, || {}).unwrap().unwrap();
    let text = failure.to_string();
    assert!(text.starts_with("In step 4, your node (n0) has exited"), "{text}");
    assert!(
        text.contains("stderr:\n  Traceback") && text.contains("KeyError: 'rejected'"),
        "{text}"
    );
}

#[test]
fn state_that_outlives_a_case_is_named() {
    let program = example(&[
        [
            "for line in sys.stdin:",
            "for number, line in enumerate(sys.stdin):",
        ],
        [
            "Replica(event)\n",
            "Replica(event)\n            print(number, file=sys.stderr)\n            replica.epoch += number // 200 * 9\n",
        ],
    ]);
    let failure = failure(Stage::DurableWrites, &program);
    assert!(
        failure.to_string().contains("keeps something across `start`"),
        "{failure}"
    );
    assert_eq!(failure.json()["reproducible"], false);
    assert!(
        !failure.json()["stderr"].as_str().unwrap().starts_with("0\n"),
        "that is of another case"
    );
}
