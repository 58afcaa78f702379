//! Small charts. They take their colours from the page.

use super::tables::{cell, number_cell, table};
use super::{Edges, Sample};
use katakv_model_process::text::grouped;

/// Renders a table cell with a curve of how a scope's unique states have grown, up to `unique` after
/// `seconds`.
pub(super) fn growth_chart<'a>(
    samples: impl Iterator<Item = &'a Sample>,
    seconds: f64,
    unique: usize,
) -> String {
    let width = 150.0;
    let height = 30.0;
    let points: String = samples
        .map(|sample| {
            let x = width * (sample.seconds / seconds.max(1e-3)).min(1.0);
            let y = height * (1.0 - (sample.unique as f64 / unique.max(1) as f64).min(1.0));
            format!(" {x:.1},{y:.1}")
        })
        .collect();
    let title = format!("{} unique states in {seconds:.1} seconds", grouped(unique));
    format!(
        "<td><svg class=\"growth\" viewBox=\"-2 -2 154 34\" role=\"img\" aria-label=\"{title}\">\
         <title>{title}</title><polygon points=\"0,30{points} 150,0 150,30\"/>\
         <polyline points=\"0,30{points} 150,0\"/></svg></td>"
    )
}

/// How many edges of each kind the model has, and how many real nodes have taken. The bars are logarithmic:
/// there are a thousand times more deliveries than crashes.
pub(super) fn edge_coverage_chart(all: &[Edges]) -> String {
    let most = all.iter().map(|edges| edges.in_model).max().unwrap_or(0);
    let percent = |count: usize| 100.0 * (count as f64).ln_1p() / (most.max(1) as f64).ln_1p();
    let rows = all.iter().map(|edges| {
        let in_model = percent(edges.in_model);
        let taken = percent(edges.taken);
        let bars = format!(
            "<td><div class=\"all\" style=\"width:{in_model:.1}%\"></div>\
             <div class=\"taken\" style=\"width:{taken:.1}%\"></div></td>"
        );
        let numbers = [edges.taken, edges.in_model].map(|count| number_cell(grouped(count)));
        format!("{}{bars}{}", cell(&edges.class), numbers.concat())
    });
    table("bars", "kind|in the model, and taken|taken|of", rows)
}
