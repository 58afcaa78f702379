//! The page of a run.

use super::tables::{cell, cell_with_class, name_cell, number_cell, table};
use super::{PartResult, Report, chart, seeded_bugs};
use crate::diagram::escape;
use katakv_model_actors::properties;
use katakv_model_mutants::CaughtBy;
use katakv_model_process::text::grouped;
use katakv_model_search::check::Verdict;
use katakv_model_search::matrix::Matrix;
use katakv_model_search::mutant_search::MutantResult;
use katakv_model_search::verdicts::{self, PropertyVerdict};

/// Renders the whole page.
pub(super) fn render(report: &Report) -> String {
    let mut body = parts(&report.parts);
    if !report.checked.is_empty() {
        body += &scopes(report);
        body += &properties(report);
    }
    if !report.mutant_results.is_empty() {
        body += &mutants(&report.mutant_results);
    }
    if !report.edges.is_empty() {
        body += "<h2>Edges, by kind</h2>\n<p>The edges of the replayed scopes' state graphs, and how many \
                 of them real nodes have taken. The bars are logarithmic.</p>\n";
        body += &chart::edge_coverage_chart(&report.edges);
    }
    body.extend(report.seeded_bugs.as_ref().map(seeded_bugs::section));
    body.extend(report.texts.iter().map(|(title, text)| preformatted(title, text)));
    format!(
        include_str!("page.html"),
        css = include_str!("report.css"),
        body = body
    )
}

/// Renders a section that shows `text` as it was printed.
fn preformatted(title: &str, text: &str) -> String {
    format!(
        "<h2>{}</h2>\n<pre>{}</pre>\n",
        escape(title),
        escape(text.trim_end())
    )
}

fn parts(parts: &[PartResult]) -> String {
    let rows = parts.iter().map(|part| {
        let class = match (part.holds, &part.left_out) {
            (false, _) => "bad",
            (true, None) => "good",
            (true, Some(_)) => "open",
        };
        let left_out = part.left_out.as_ref();
        let left_out = left_out.map_or(String::new(), |left_out| format!("; not run: {left_out}"));
        let summary = format!("{}{left_out}", part.summary);
        format!(
            "{}{}{}",
            cell(part.name),
            cell_with_class(class, if part.holds { "passes" } else { part.verdict() }),
            cell(&summary)
        )
    });
    table("verdicts", "", rows)
}

fn scopes(report: &Report) -> String {
    let rows = report.checked.iter().map(|checked| {
        let samples = report
            .samples
            .iter()
            .filter(|sample| sample.scope == checked.scope.name);
        let verdict = match checked.verdict() {
            Verdict::Holds => cell_with_class("good", &verdicts::counted(std::slice::from_ref(checked))),
            Verdict::NotExhausted => cell_with_class("open", "not exhausted"),
            Verdict::Fails => cell_with_class("bad", "fails"),
        };
        let rate = checked.unique as f64 / checked.seconds.max(1e-6);
        [
            name_cell(checked.scope.name, checked.path().is_some()),
            verdict,
            number_cell(grouped(checked.unique)),
            chart::growth_chart(samples, checked.seconds, checked.unique),
            number_cell(format!("{:.1}", checked.seconds)),
            number_cell(grouped(rate as usize)),
            number_cell(checked.depth),
            number_cell(checked.memory_mib),
            number_cell(format!("{:.0e}", checked.collision_probability())),
        ]
        .concat()
    });
    let heads = "scope|verdict|unique states|states over time|seconds|unique/s|depth|MiB|collision";
    format!(
        "<h2>Scopes</h2>\n{}<p class=\"aside\">MiB: the highest resident memory of the process during the \
         search. Collision: the \
         probability that two unique states had the same 64-bit fingerprint, so that one was skipped.</p>\n",
        table("", heads, rows)
    )
}

fn properties(report: &Report) -> String {
    let rows = properties::ALL.iter().map(|property| {
        let verdict = PropertyVerdict::of(property.name, &report.checked);
        let class = match verdict {
            PropertyVerdict::Violated(_) => "bad",
            PropertyVerdict::Holds => "good",
            _ => "open",
        };
        let verdict = cell_with_class(class, &verdict.to_string());
        let description = escape(property.description);
        let source = escape(property.source);
        let details = format!("<td>{description} <span class=\"aside\">({source})</span></td>");
        format!("{}{verdict}{details}", cell(property.name))
    });
    format!(
        "<h2>Properties</h2>\n{}",
        table("stacked", "property|verdict|description", rows)
    )
}

fn mutants(results: &[MutantResult]) -> String {
    let matrix = Matrix::of(results);
    let rows = results.iter().map(|result| {
        let mutant = result.mutant;
        let steps = result.trace.as_ref().map(|trace| trace.steps.len());
        let caught_by = match (&result.caught_by[..], mutant.caught_by) {
            ([], _) => "SURVIVED".into(),
            (_, CaughtBy::Witness(witness)) => format!("never seen: {witness}"),
            (properties, _) => properties.join(", "),
        };
        let class = if result.as_expected() { "good" } else { "bad" };
        [
            name_cell(mutant.name, steps.is_some()),
            cell(mutant.description),
            cell(mutant.scope),
            number_cell(steps.map_or("-".into(), |steps| steps.to_string())),
            number_cell(grouped(result.unique)),
            cell_with_class(class, &caught_by),
            cell(&result.also.join(", ")),
        ]
        .concat()
    });
    let heads = "mutant|what is wrong|scope|steps|states|caught by|later also by";
    format!(
        "<h2>Mutants</h2>\n<p>Wrong protocols: {} of {} were caught as expected. Each name links to the \
         shortest counterexample.</p>\n{}{}",
        matrix.killed(),
        results.len(),
        table("described", heads, rows),
        preformatted("Matrix of mutants and properties", &matrix.render())
    )
}
