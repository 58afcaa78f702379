//! A failure on whole servers as a page.

use katakv_model_trace::Trace;
use katakv_model_ui::diagram::{self, TraceSteps};
use katakv_simulation::replay::Divergence;

/// How many of the last recorded steps are drawn.
const DRAWN_STEPS_MAX: usize = 60;

/// Shows what is wrong, the faults, the model's steps, the replicas' last steps, and the whole timeline.
pub fn page(trace: &Trace, divergence: &Divergence) -> String {
    let mut page = "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
                    <title>A failure on whole servers</title>\n\
                    <style>pre { white-space: pre-wrap } iframe { width: 100%; height: 80vh }</style>\n"
        .to_owned();
    let text = |title: &str, text: &str| format!("<h2>{title}</h2>\n<pre>{}</pre>\n", escape(text));
    let drawn = |title: &str, steps: TraceSteps| {
        let inner = escape(&diagram::page(&steps));
        format!("<h2>{title}</h2>\n<iframe title=\"{title}\" srcdoc=\"{inner}\"></iframe>\n")
    };
    page += &text("Expected and actual", &divergence.to_string());
    page += &text("Faults after the trace", &faults(divergence));
    let of_model = TraceSteps::of(trace).ok().filter(|_| !trace.steps.is_empty());
    page.extend(of_model.map(|steps| drawn("The model's trace", steps)));
    page.extend(
        divergence
            .last_steps(DRAWN_STEPS_MAX)
            .map(|steps| drawn("The replicas' last steps", steps)),
    );
    page + &text("Faults, server steps and client operations", &divergence.timeline)
}

/// The lines of the timeline at which a fault begins.
pub fn faults(divergence: &Divergence) -> String {
    let lines = divergence.timeline.split_inclusive('\n');
    lines.filter(|line| line.contains(" FAULT ")).collect()
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('"', "&quot;")
}
