//! Programs that do not keep to the lines, or are not deterministic.

use super::*;

#[test]
fn a_wrong_answer_gets_an_error_that_names_it() {
    for (fields, error) in [
        (r#""seq":1"#, "its `seq` is 1"),
        (r#""x":0"#, "it has no `seq`"),
        (r#""seq":0,"records":7"#, "`records` is no list"),
        (
            r#""seq":0,"messages":[{"to":3,"message":0}]"#,
            "the replicas are n0 to n2",
        ),
        (
            r#""seq":0,"members":[9],"offers":{"membership":true}"#,
            "it names n9",
        ),
        (r#""seq":0,"offers":{"replicas":[6]}"#, "some of 3, 4 and 5"),
        (r#""seq":0,"messages":[{"to":1}]"#, "has no `message`"),
        (r#""seq":0,"replies":[{"id":1,"type":"value"}]"#, "has no `at`"),
        (
            r#""seq":0,"replies":[{"id":1,"type":"written","at":{"epoch":1,"index":0}}]"#,
            "at index 0",
        ),
        (
            r#""seq":0,"replies":[{"id":1,"type":"busy"}]"#,
            "no request has the id 1",
        ),
        (r#""seq":0,"leads":true"#, "in `leads`"),
        (r#""seq":0,"timer":"soon""#, "is not declared in `offers.timers`"),
        (r#""seq":0,"offers":{"link":"ordered"}"#, "unknown field `link`"),
        (r#""seq":0,"offers":{"levels":[]}"#, "is empty"),
        (r#""seq":0,"offers":{"limits":{"x":[]}}"#, "has no value for"),
        (r#""seq":0,"offers":{"timers":{"x":0}}"#, "must be above 0"),
        (r#""seq":0,"offers":{"timers":{"x":2,"y":2001}}"#, "times as long"),
    ] {
        let program = script("sh", &format!("while read line; do echo '{{{fields}}}'; done"));
        let (text, json) = search(&program, 1);
        assert!(text.contains(error) && text.contains(fields), "{fields}: {text}");
        assert_eq!(json["finding"]["kind"], "no-answer");
    }
}

#[test]
fn a_program_that_exits_hangs_or_is_missing() {
    let (text, json) = search(&script("sh", "echo sorry >&2; exit 3"), 1);
    assert!(
        text.starts_with("FAILED. n0 has exited") && text.contains("stderr:\n  sorry"),
        "{text}"
    );
    assert_eq!(json["finding"]["kind"], "exits");
    let mut program = script("sh", "sleep 60");
    program.timeout = Duration::from_millis(50);
    assert_eq!(search(&program, 1).1["finding"]["kind"], "hangs");
    program.command = vec!["./missing".into()];
    assert!(
        plan(0, 1)
            .search(&program)
            .is_err_and(|error| error.to_string().contains("cannot start"))
    );
}

#[test]
fn an_exception_is_shrunk_and_its_input_saved() {
    let program = example(&[[
        "            self.vote = candidate\n",
        "            raise KeyError('vote')\n",
    ]]);
    let dir = tempfile::tempdir().unwrap();
    let verdict = plan(0, 1000).search(&program).unwrap();
    let (text, json) = verdict.tell(dir.path());
    assert!(
        text.contains("KeyError: 'vote'") && text.contains("COMMAND < "),
        "{text}"
    );
    assert_eq!(json["finding"]["steps"], 3, "{text}");
    let stdin = std::fs::read_to_string(dir.path().join("finding.stdin")).unwrap();
    assert!(
        stdin.lines().count() == 2 && stdin.contains("request_vote"),
        "{stdin}"
    );
    let failed = verdict
        .cases()
        .into_iter()
        .filter(|case| case.text.contains("KeyError"));
    assert_eq!(Vec::from_iter(failed.map(|case| case.name)), ["answers"]);
}

#[test]
fn a_node_that_is_not_deterministic_gets_that_as_its_error() {
    for edit in [
        // Only another process differs.
        [
            "\"epoch\": self.epoch, **fields",
            "\"epoch\": self.epoch, \"by\": __import__('os').getpid(), **fields",
        ],
        // Only a later life differs.
        [
            "        self.epoch = 0\n",
            "        self.epoch = sys.lives = getattr(sys, 'lives', 0) + 1\n",
        ],
    ] {
        let (text, json) = search(&example(&[edit]), 5000);
        assert!(
            text.contains("not deterministic") && text.contains("--offer deterministic=false"),
            "{text}"
        );
        let finding = &json["finding"];
        assert!(
            finding["kind"] == "not-deterministic" && finding["reproducible"] == false,
            "{json}"
        );
        assert!(
            finding["answers"][1].is_string() && finding["answers"][0] != finding["answers"][1],
            "{json}"
        );
    }
}

/// A file counts the processes. The first ones hang. The others answer `start` rightly, and nothing else.
#[test]
fn a_slow_answer_is_tried_again_and_is_never_more_than_a_timeout() {
    let search = |slow_processes: usize| {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("processes");
        let source = format!(
            r#"echo >> {file:?}; [ $(wc -l < {file:?}) -gt {slow_processes} ] || sleep 60
               while read line; do echo '{{"seq":0}}'; done"#
        );
        let mut program = script("sh", &source);
        program.timeout = Duration::from_secs(3);
        search(&program, 1)
    };
    let (once, (text, twice)) = std::thread::scope(|threads| {
        let twice = threads.spawn(|| search(2));
        (search(1).1, twice.join().unwrap())
    });
    assert_eq!(once["finding"]["kind"], "no-answer");
    assert_eq!(twice["finding"]["kind"], "hangs");
    assert!(text.contains("the machine may have been busy"), "{text}");
}

#[test]
fn spelling_and_order_may_differ_from_process_to_process() {
    let program = example(&[[
        "        return self.output\n",
        "        from random import random, shuffle\n        \
         for outputs in self.output['messages'], self.output['replies']:\n            \
             shuffle(outputs)\n        \
         for it in self.output['messages']:\n            \
             it['message'] = dict(sorted(it['message'].items(), key=lambda _: random()))\n        \
         return {**self.output, 'took': random()}\n",
    ]]);
    let (text, json) = search(&program, 1000);
    assert_eq!(json["result"], "nothing found", "{text}");
}

#[test]
fn the_cause_of_a_crash_is_shown_between_a_long_log_and_a_long_stack_dump() {
    for cause in ["panic: no such entry", "fatal error: deadlock"] {
        let source = format!(
            r#"while read line; do case $line in
                 *start*) seq 2000 >&2; echo '{{"seq":0}}';;
                 *) echo {cause} >&2; seq 10001 12000 >&2; exit 2;;
               esac; done"#
        );
        let verdict = plan(0, 1).search(&script("sh", &source)).unwrap();
        assert_eq!(verdict.findings[0].violation.cause(), Some(cause));
        let (text, _) = told(&verdict);
        let omitted = cause.len() + 1 + 12_000 - 2048 - 4096;
        assert!(text.contains(&format!("stderr:\n  {cause}\n  10001\n")), "{text}");
        assert!(text.contains(&format!("[{omitted} bytes omitted]")), "{text}");
        assert!(text.contains("  12000\n"), "{text}");
    }
}
