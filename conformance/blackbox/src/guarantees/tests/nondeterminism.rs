//! Nodes that answer the same inputs in several ways. Counters stand in for chance, so the tests do not vary.

use super::*;
use crate::guarantees::{Guarantee, nodes::Nodes, path::Path};

/// A node that sometimes has two leaders. n0 always claims to lead epoch 1 when it starts. n1 does so only if
/// the number of its start matches `pattern`. A file in `dir` counts the starts.
fn sometimes_wrong(dir: &std::path::Path, pattern: &str) -> Program {
    let file = dir.join("starts");
    let source = format!(
        r#"while read line; do case $line in
             *'"start","id":0'*) seq=0 leads=1;;
             *'"start","id":1'*) seq=0 leads=null; echo >> {file:?}
                 case $(($(wc -l < {file:?}))) in {pattern}) leads=1;; esac;;
             *) seq=${{line#*:}}; seq=${{seq%%,*}} leads=null;;
           esac; echo '{{"seq":'$seq',"leads":'$leads'}}'; done"#
    );
    script("sh", &source)
}

#[test]
fn a_violation_is_reported_and_saved_with_how_often_it_replays() {
    for (pattern, repeated, tried) in [("1", 0, 10), ("1|4|5|22", 2, 10), ("*", 1, 1)] {
        let dir = tempfile::tempdir().unwrap();
        let program = sometimes_wrong(dir.path(), pattern);
        let plan = Plan {
            without: vec![Guarantee::Progress],
            ..plan(0, 1)
        };
        let (text, json) = plan.search(&program).unwrap().tell(dir.path());
        assert!(text.contains("one-leader  BROKEN"), "{text}");
        assert!(
            text.contains(&format!("in {repeated} of {tried} replays")),
            "{text}"
        );
        assert_eq!(text.contains("one real execution"), repeated < tried, "{text}");
        assert_eq!(
            json["finding"]["replays"],
            json!({"tried": tried, "repeated": repeated})
        );
        assert_eq!(json["finding"]["reproducible"], repeated > 0);
        assert!(dir.path().join("finding.html").exists());

        // The last attempt of this replay is the 22nd start of n1, which `pattern` may match.
        let again = plan.replay(&program, &dir.path().join("finding.json")).unwrap();
        assert_eq!(again.findings.is_empty(), repeated == 0, "{pattern}");
        let warning = format!("only {repeated} of {tried} replays");
        assert_eq!(told(&again).0.contains(&warning), repeated < tried, "{pattern}");
    }
}

#[test]
fn an_execution_that_never_happens_again_is_told_step_by_step() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("has failed");
    let once = format!(
        "            import os\n            \
         os.path.exists({file:?}) or os.mkdir({file:?}) or sys.exit('only once')\n            \
         self.vote = candidate\n"
    );
    let program = example(&[["            self.vote = candidate\n", &once]]);
    let (text, json) = plan(0, 1).search(&program).unwrap().tell(dir.path());
    assert_eq!(json["finding"]["kind"], "exits", "{text}");
    let steps = Path::read(&dir.path().join("finding.json")).unwrap().steps;
    let last = format!("{}. {}", steps.len(), steps.last().unwrap());
    assert!(
        text.contains(last.split(':').next().unwrap()) && text.contains("only once"),
        "{text}"
    );
}

#[test]
fn walks_that_diverge_are_dropped_and_counted() {
    let (text, json) = assert_nothing_found(&offering("{'deterministic': False}", &STAMPS), 2000);
    assert!(json["diverged"].as_u64() > Some(0), "{text}");
    assert!(
        text.contains(&format!("dropped: {}.", json["diverged"])),
        "{text}"
    );
}

#[test]
fn a_process_gets_no_input_after_it_has_diverged() {
    // Each answer has the number of lines that the process has got.
    let program = answering("setattr(sys, 'n', getattr(sys, 'n', 0) + 1) or {'leads': sys.n}");
    let mut nodes = Nodes::new(&program);
    nodes.expect_nondeterminism();
    let input = r#""type":"any""#;
    let first = nodes.ask(0, None, input).unwrap();
    let second = nodes.ask(0, Some(&first), input).unwrap();
    let third = nodes.ask(0, Some(&second), input).unwrap();
    for earlier in [second, third] {
        let violation = nodes.ask(0, Some(&earlier), input).unwrap_err();
        assert_eq!(violation.kind.name(), "not-deterministic");
    }
    assert_eq!(nodes.ask(0, None, input).unwrap().answer.leads, Some(6));
}

#[test]
fn a_hang_is_not_dropped_as_a_divergence() {
    let source = r#"read line; echo '{"seq":0,"leads":'$$'}'; sleep 60"#;
    let mut nodes = Nodes::new(&Program {
        timeout: Duration::from_millis(200),
        ..script("sh", source)
    });
    nodes.expect_nondeterminism();
    let started = nodes.ask(0, None, "");
    let hung = started.and_then(|start| nodes.ask(0, Some(&start), ""));
    assert_eq!(hung.unwrap_err().kind.name(), "hangs");
}

#[test]
fn a_lack_of_progress_is_replayed_only_three_times() {
    let (text, _) = search(&answering("{'offers': {'deterministic': False}}"), 1);
    assert!(
        text.contains("progress    BROKEN") && text.contains("3 of 3 replays"),
        "{text}"
    );
}
