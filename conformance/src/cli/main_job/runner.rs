//! Runs the parts of the main job, and collects their results.

use super::{MIX_PART, NO_PROOF_REASON, verdict};
use crate::cli::args::JobFlags;
use crate::cli::guarantee::Verdicts;
use crate::cli::part::Part;
use crate::machine::{Failure, Trouble};
use anyhow::Context;
use katakv_model_actors::scopes::{GUARANTEES, Guarantee};
use katakv_model_process::terminal::{Progress, note, say};
use katakv_model_search::check::Verdict;
use katakv_model_ui::junit::{self, Case};
use katakv_model_ui::report::{PartResult, Report};
use serde_json::{Value, json};
use std::path::Path;
use std::time::{Duration, Instant};

/// What is known of a part before it runs.
pub(super) struct Task {
    pub(super) name: &'static str,
    /// What the part checks, for a reader who knows Raft and nothing of KataKV.
    pub(super) checks: &'static str,
    /// The checks of this part that will not run.
    pub(super) left_out: Option<String>,
    /// Whether the part visits every state within its bounds, or is a proof. Only such a part is said to hold.
    pub(super) is_exhaustive: bool,
}

impl Task {
    pub(super) fn non_exhaustive(name: &'static str, checks: &'static str) -> Task {
        Task {
            name,
            checks,
            left_out: None,
            is_exhaustive: false,
        }
    }

    pub(super) fn exhaustive(name: &'static str, checks: &'static str) -> Task {
        Task {
            is_exhaustive: true,
            ..Task::non_exhaustive(name, checks)
        }
    }
}

/// A part that has run.
pub(super) struct FinishedPart {
    pub(super) result: PartResult,
    pub(super) brief: String,
    pub(super) text: String,
    pub(super) took: Duration,
    /// The part's full result as JSON.
    pub(super) details: Value,
    pub(super) cases: Vec<Case>,
}

/// Runs parts one after the other, and prints the result of each at once.
pub(super) struct Runner {
    pub(super) flags: JobFlags,
    pub(super) report: Report,
    pub(super) finished: Vec<FinishedPart>,
    pub(super) guarantees: Vec<Verdicts>,
}

impl Runner {
    pub(super) fn new(flags: JobFlags) -> Runner {
        Runner {
            flags,
            report: Report::default(),
            finished: Vec::new(),
            guarantees: Vec::new(),
        }
    }

    /// Prints `text` to stdout, or to stderr with `--json`, so that stdout gets nothing but the JSON.
    pub(super) fn print(&self, text: &str) {
        // A search on another thread may be showing its progress on this line.
        Progress::new().clear();
        if self.flags.json { note(text) } else { say(text) }
    }

    /// Runs one part, and prints and records its result. A part that cannot run counts as failed.
    pub(super) fn run(&mut self, task: Task, run: impl FnOnce(&mut Report) -> anyhow::Result<Part>) {
        if self.flags.verbose {
            self.print(&verdict::title(&task));
        }
        let started = Instant::now();
        let part = run(&mut self.report).unwrap_or_else(|error| Part {
            text: format!("{error:#}"),
            summary: match Trouble::in_text(&format!("{error:#}")) {
                Some(trouble) => trouble.to_string(),
                None if error.is::<Failure>() => error.to_string(),
                None => format!("could not run: {error}"),
            },
            holds: false,
            ..Part::default()
        });
        let took = started.elapsed();
        let cases = part.cases(task.name);
        let result = PartResult {
            name: task.name,
            holds: part.holds,
            summary: part.summary,
            left_out: task.left_out.clone(),
        };
        let finished = FinishedPart {
            result,
            brief: part.brief,
            text: part.text,
            took,
            details: part.json,
            cases,
        };
        // Print with one call, so that the other thread prints nothing in between.
        self.print(&verdict::part_result_text(&task, &finished, self.flags.verbose));
        self.finished.push(finished);
    }

    /// Runs a part of which the short run takes only a sample. `rest` describes what the sample leaves out.
    pub(super) fn run_sample(
        &mut self,
        task: Task,
        rest: String,
        run: impl FnOnce(&mut Report) -> anyhow::Result<Part>,
    ) {
        let left_out = (!self.flags.long).then_some(rest);
        self.run(Task { left_out, ..task }, run);
    }

    /// Each property that a search of the model has found violated, and the scope or the part in which it has.
    fn violations(&self) -> Vec<(String, &'static str)> {
        let mut violations = Vec::new();
        for report in &self.report.checked {
            violations.extend(
                report
                    .violated
                    .iter()
                    .map(|it| ((*it).to_owned(), report.scope.name)),
            );
        }
        for part in self.finished.iter().filter(|part| part.result.name == MIX_PART) {
            let findings = part.details["findings"].as_array().into_iter().flatten();
            violations
                .extend(findings.filter_map(|it| Some((it["property"].as_str()?.to_owned(), MIX_PART))));
        }
        violations
    }

    /// Marks a guarantee as failed if any part has found one of its properties violated. The guarantees are
    /// checked first, so a later part may contradict one that was reported to hold.
    pub(super) fn withdraw_violated_guarantees(&mut self) {
        let violations = self.violations();
        for Guarantee { name, properties, .. } in &GUARANTEES {
            let Some((property, place)) = violations.iter().find(|(it, _)| properties.contains(&&**it))
            else {
                continue;
            };
            for row in self.guarantees.iter_mut().filter(|row| row.name == *name) {
                row.safety = format!("VIOLATED in {place}");
            }
            let has_held = |part: &&mut FinishedPart| part.result.name == *name && part.result.holds;
            if let Some(part) = self.finished.iter_mut().find(has_held) {
                let why = format!("The guarantee {name} is VIOLATED: “{property}” does not hold in {place}.");
                part.mark_failed(&why);
                self.print(&format!("\n{why}"));
            }
        }
    }

    /// Prints the verdict, writes the files, and returns whether all parts hold.
    pub(super) fn finish(
        mut self,
        has_proof: bool,
        page_dir: Option<&Path>,
        junit: Option<&Path>,
    ) -> anyhow::Result<bool> {
        self.withdraw_violated_guarantees();
        let holds = self.finished.iter().all(|part| part.result.holds);
        let json = json!({
            "holds": holds,
            "parts": Vec::from_iter(self.finished.iter().map(FinishedPart::json)),
            "proof_was_run": has_proof,
        });
        let mut cases = Vec::new();
        for part in self.finished.drain(..) {
            self.report.parts.push(part.result);
            cases.extend(part.cases);
        }
        if !has_proof {
            self.report
                .texts
                .push(("Not run".to_owned(), NO_PROOF_REASON.to_owned()));
            cases.push(Case::new(
                "prove",
                Verdict::NotExhausted,
                format!("not run: {NO_PROOF_REASON}"),
            ));
        }
        if self.flags.json {
            say(format_args!("{json:#}"));
        } else {
            say(verdict::conclusion(
                &self.guarantees,
                &self.report.parts,
                self.flags.long,
                has_proof,
            ));
        }
        junit::write(junit, "katakv-conformance", &cases).map_err(anyhow::Error::msg)?;
        if let Some(dir) = page_dir {
            let written = self.report.write(dir);
            written.with_context(|| format!("cannot write {}", dir.display()))?;
            self.print(&format!("\nThe report is {}", dir.join("index.html").display()));
        }
        Ok(holds)
    }
}

impl FinishedPart {
    /// Turns the result into a failure. The details stay, because they are about the part's own searches.
    fn mark_failed(&mut self, why: &str) {
        self.result.holds = false;
        self.result.summary = why.to_owned();
        for case in self.cases.iter_mut().filter(|case| case.name == self.result.name) {
            case.verdict = Verdict::Fails;
            case.text = why.to_owned();
        }
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "name": self.result.name,
            "holds": self.result.holds,
            "summary": self.result.summary,
            "left_out": self.result.left_out,
            "seconds": self.took.as_secs_f64(),
            "details": self.details,
        })
    }
}
