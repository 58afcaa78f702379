//! The checks that validate what nodes have recorded.

use super::args::Excerpt;
use super::part::{Part, number};
use super::visited_edges::VisitedEdges;
use crate::machine::attach_node_logs;
use crate::processes::{failover, lifecycle};
use anyhow::{Context, anyhow, ensure};
use katakv_model_actors::Scope;
use katakv_model_process::terminal::{note, say};
use katakv_model_ui::diagram;
use katakv_validate::excerpt::{Place, Selection};
use katakv_validate::{Report, ValidateError};
use serde_json::json;
use std::path::Path;

/// Kills the leader of three real processes `kills` times.
pub fn failover(data_dir: &Path, kills: usize, on_step: fn(&str)) -> anyhow::Result<Part> {
    let (mut unavailable_ms, report) = failover::run(data_dir, kills, on_step)
        .context("the failover failed")
        .map_err(|error| attach_node_logs(data_dir, error))?;
    let json = json!({"unavailable_ms": unavailable_ms, "validated": report});
    unavailable_ms.sort();
    let median = unavailable_ms[kills / 2];
    let worst = unavailable_ms[kills - 1];
    let mut summary = format!("Writes were unavailable for {median} ms");
    if kills > 1 {
        summary += &format!(" (median), {worst} ms (worst) after {kills} kills");
    }
    Ok(Part {
        text: format!("{summary}\n\nThe recording is valid: {report}"),
        summary: format!("{summary}.\n{}", validation_summary(&report)),
        brief: format!(
            "writes resume within {worst} ms after kill -9 of a real leader{}",
            unchecked_events_clause(&report)
        ),
        holds: report.has_checked() && report.refined() > 0,
        json,
    })
}

/// Runs three real processes through everything that happens to a cluster.
pub fn lifecycle(data_dir: &Path, scopes: &[Scope], on_step: fn(&str)) -> anyhow::Result<Part> {
    let report = lifecycle::run(data_dir, on_step)
        .context("the cluster failed")
        .map_err(|error| attach_node_logs(data_dir, error))?;
    ensure!(
        report.refined() > 0,
        "NOTHING CHECKED: no recorded step was compared with the proof"
    );
    Ok(report_with_coverage(&report, scopes))
}

/// Validates what nodes have recorded in `dir`.
pub fn validate(dir: &Path, scopes: &[Scope]) -> anyhow::Result<Part> {
    ensure_directory(dir)?;
    let report = katakv_validate::validate(dir).map_err(|error| match &error {
        ValidateError::Rejected(wrong) => anyhow!(
            "{error}\nThe steps that led there: katakv-conformance show {} --at {}",
            dir.display(),
            Place::of(&wrong.file, wrong.event)
        ),
        _ => error.into(),
    });
    Ok(report_with_coverage(
        &report.context("the recording is not valid")?,
        scopes,
    ))
}

/// Lists the steps that have led to an event, and draws them.
pub fn show(excerpt: Excerpt) -> anyhow::Result<()> {
    ensure_directory(&excerpt.dir)?;
    let selection = Selection {
        partition: excerpt.partition,
        key: excerpt.key,
    };
    let steps =
        katakv_validate::excerpt::excerpt(&excerpt.dir, excerpt.at, &selection, excerpt.steps.into())?;
    say(format_args!("{}:\n{}", steps.title, steps.lines().trim_end()));
    match excerpt.output {
        Some(file) => {
            let is_picture = file.extension().is_some_and(|extension| extension == "svg");
            let drawn = if is_picture {
                diagram::picture(&steps)
            } else {
                diagram::page(&steps)
            };
            std::fs::write(&file, drawn).with_context(|| format!("cannot write {}", file.display()))?;
            note(format_args!("They are drawn in {}.", file.display()));
        }
        None => note("To draw them, add -o FILE.html or -o FILE.svg."),
    }
    Ok(())
}

fn ensure_directory(dir: &Path) -> anyhow::Result<()> {
    ensure!(
        dir.is_dir(),
        "{} is no directory. Name the one of `--record`",
        dir.display()
    );
    Ok(())
}

pub fn print_step(step: &str) {
    note(format_args!("  {step}"));
}

/// How many events were validated, and how many could not be.
fn validation_summary(report: &Report) -> String {
    let Report { events, skipped, .. } = report;
    let nothing = if report.has_checked() {
        ""
    } else {
        "NOTHING CHECKED: "
    };
    let mut text = format!(
        "{nothing}{} recorded events agree with the model.",
        number(events - skipped)
    );
    if *skipped > 0 {
        text += &format!(" {} more could not be checked.", number(*skipped));
    }
    text
}

/// The end of a sentence that counts the events that could not be validated, if there are any.
fn unchecked_events_clause(report: &Report) -> String {
    match report.skipped {
        0 => String::new(),
        skipped => format!("; {} events could not be checked", number(skipped)),
    }
}

/// The last line of `validate` and `lifecycle`.
fn verdict(report: &Report) -> String {
    if report.has_checked() {
        format!("The recording is valid: {}", validation_summary(report))
    } else {
        "NOTHING CHECKED: no replica takes a step in this recording. Record a running cluster.".to_owned()
    }
}

/// The report, and which edges of the replayed and of other `scopes` the recorded steps have visited.
fn report_with_coverage(report: &Report, scopes: &[Scope]) -> Part {
    let visited = VisitedEdges::new(&report.transitions, scopes);
    let mut json = visited.json;
    json["validated"] = json!(report);
    Part {
        text: format!("{report}\n{}\n\n{}", visited.text.trim_end(), verdict(report)),
        summary: validation_summary(report),
        brief: format!(
            "real processes with faults: {} events agree with the model{}",
            number(report.events - report.skipped),
            unchecked_events_clause(report)
        ),
        holds: report.has_checked(),
        json,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_events_do_not_count_as_validated() {
        let report = Report {
            events: 10,
            skipped: 3,
            ..Report::default()
        };
        assert_eq!(
            validation_summary(&report),
            "NOTHING CHECKED: 7 recorded events agree with the model. 3 more could not be checked."
        );
        assert_eq!(
            unchecked_events_clause(&report),
            "; 3 events could not be checked"
        );
        assert!(verdict(&report).starts_with("NOTHING CHECKED"));
    }
}
