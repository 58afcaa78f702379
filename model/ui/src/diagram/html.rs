//! Renders a trace as an HTML page: the picture, the whole state beside it, and keys to go from step to step.

use super::svg::{heads, picture, width};
use super::text::escape;
use super::trace_steps::{StepSource, TraceSteps};
use serde_json::json;

/// Renders the page as one HTML file that loads nothing else.
pub fn page(trace_steps: &TraceSteps) -> String {
    let steps = trace_steps.steps.iter().map(|step| {
        let annotations = &step.annotations;
        json!({
            "description": step.description,
            "changes": step.changes.iter().map(|change| change.text()).collect::<Vec<_>>(),
            "sends": step.sends,
            "mistakes": annotations.mistakes,
            "notes": ([&annotations.values[..], &annotations.marks, &annotations.remarks].concat()),
            "grid": annotations.grid,
            "violations": step.violations,
            "state": step.state_table,
        })
    });
    // If a real node has done something wrong, open at the last step, which shows the error.
    let opens_at_end = trace_steps.divergence.is_some() || trace_steps.taken_by == StepSource::Opaque;
    let data = json!({
        "opens_at_end": opens_at_end,
        "rows": trace_steps.rows,
        "steps": steps.collect::<Vec<_>>(),
        "divergence": trace_steps.divergence,
    });
    // Nothing is escaped in a script element, and `</script>` would end it.
    let data = data.to_string().replace('<', "\\u003c");
    let (network, hides_clients) = match trace_steps.taken_by {
        StepSource::Proof => ("Facts that hold before the action", " hidden"),
        StepSource::Protocol | StepSource::Opaque => ("Messages in flight", ""),
    };
    format!(
        include_str!("page.html"),
        title = escape(&trace_steps.title),
        css = include_str!("page.css").replace("PICTURE", &format!("{}px", width(trace_steps)))
            + super::figure::STYLE,
        heads = heads(trace_steps),
        picture = picture(trace_steps),
        members = trace_steps
            .members
            .iter()
            .map(|member| format!("<th>{member}</th>"))
            .collect::<Vec<_>>()
            .concat(),
        network = network,
        hides_clients = hides_clients,
        data = data,
        js = include_str!("page.js")
    )
}
