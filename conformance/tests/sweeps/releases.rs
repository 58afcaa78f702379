//! The traces that each release has generated.

use crate::programs::run_in;
use katakv_model_trace::Trace;
use katakv_replay::traces;
use katakv_testkit::samples::{RELEASES, Samples, files};
use std::fs;

#[test]
fn traces_are_replayed() {
    for samples in RELEASES.map(Samples::of) {
        let file = samples.path("traces.jsonl");
        let written = fs::read_to_string(&file).unwrap();
        let steps = |line| {
            serde_json::from_str::<serde_json::Value>(line).unwrap()["steps"]
                .as_array()
                .unwrap()
                .len()
        };
        let read: Vec<usize> = traces::load(&file)
            .unwrap()
            .iter()
            .map(|trace| trace.steps.len())
            .collect();
        assert_eq!(read, written.lines().map(steps).collect::<Vec<_>>());
        run_in(
            samples.dir.path(),
            "katakv-conformance",
            "replay --traces traces.jsonl",
            0,
        );
        run_in(
            samples.dir.path(),
            "katakv-model",
            "diagram traces.jsonl --trace 5 -o trace.svg",
            0,
        );
    }
    // Traces have had a form as text since 0.1.0.
    for samples in RELEASES[1..].iter().map(|release| Samples::of(release)) {
        let texts = files(&samples.path("traces"));
        assert!(texts.len() > 100);
        for (file, text) in texts {
            let text = String::from_utf8(text).unwrap();
            let is_step =
                |line: &&str| line.trim_start().starts_with(char::is_numeric) && line.starts_with(' ');
            let (trace, steps) = (Trace::from_text(&text), text.lines().filter(is_step).count());
            assert!(
                trace.as_ref().is_ok_and(|trace| trace.steps.len() == steps),
                "{}: {trace:?}",
                file.display()
            );
        }
    }
}
