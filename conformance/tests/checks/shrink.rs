//! A divergence is shrunk to a short trace, which can be saved, replayed and drawn.

use katakv_model_trace::Trace;
use katakv_model_ui::trace_source;
use katakv_replay::divergence_page;
use katakv_replay::harness::{Divergence, replay};
use katakv_replay::real::Mismatch;
use katakv_replay::shrink::shrink;
use katakv_replay::traces::{load, save};
use katakv_simulation::data_dir::temporary_in_memory;
use std::path::Path;
use std::slice;

fn diverges(trace: &Trace, data_dir: &Path) -> Option<Box<Divergence>> {
    replay(slice::from_ref(trace), data_dir, 1, |_| {}).err()
}

/// The trace with an additional step wherever the rest stays possible.
fn padded(mut trace: Trace) -> Trace {
    let cluster = trace.cluster().expect("its scope exists");
    let mut position = 0;
    while position < trace.steps.len() {
        let states = trace.replay(&cluster).expect("it is possible");
        let mut enabled = Vec::new();
        cluster.enabled(&states[position], &mut enabled);
        let mut longer = enabled.into_iter().map(|action| {
            let mut longer = trace.clone();
            longer.steps.insert(position, action);
            longer
        });
        if let Some(longer) = longer.find(|longer| longer.replay(&cluster).is_ok()) {
            trace = longer;
            position += 1;
        }
        position += 1;
    }
    trace
}

/// Real nodes are correct, so they diverge from a model with a mutant: here only after an election and a
/// write.
#[test]
fn no_step_of_a_shrunk_trace_can_be_left_out() {
    let data_dir = temporary_in_memory().unwrap();
    let data_dir = data_dir.path();
    let short = trace_source::find("append-acknowledged-before-sync", None, 0).unwrap();
    let long = padded(short.clone());
    assert!(long.steps.len() > short.steps.len() + 3, "{}", long.steps.len());

    let shortest = shrink(&long, &data_dir.join("shrink"));
    let divergence = shortest.divergence.as_ref().expect("it is deterministic");
    let trace = &shortest.trace;
    assert!(trace.steps.len() <= short.steps.len(), "{shortest}");
    assert_eq!(divergence.step, trace.steps.len(), "they diverge at its end");
    for position in 0..trace.steps.len() {
        let mut shorter = trace.clone();
        shorter.steps.remove(position);
        let result = diverges(&shorter, &data_dir.join("shorter"));
        let is_needed = result.is_none_or(|found| matches!(found.mismatch, Mismatch::NotEnabled));
        assert!(is_needed, "step {} can be left out of\n{shortest}", position + 1);
    }

    let file = data_dir.join("divergence.json");
    save(slice::from_ref(trace), &file).unwrap();
    let again = diverges(&load(&file).unwrap()[0], &data_dir.join("again")).expect("it is the same");
    assert_eq!(again.to_string(), divergence.to_string());
    // `katakv-model explore --trace` and `diagram` read it like this.
    assert_eq!(
        trace_source::find(file.to_str().unwrap(), None, 0).unwrap(),
        *trace
    );

    let page = divergence_page::page(&shortest.trace, shortest.divergence.as_deref()).unwrap();
    let difference = divergence.mismatch.to_string();
    assert!(
        page.contains(difference.lines().next().unwrap()),
        "the page does not say: {difference}"
    );
}
