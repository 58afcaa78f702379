//! A run on one page: tables, charts, and a page for each counterexample.
//!
//! A command collects its results in a [`Report`] and writes it into a directory. The pages load nothing from
//! elsewhere.

mod chart;
mod page;
mod seeded_bugs;
mod tables;

pub use seeded_bugs::{SeededBug, SeededBugs};

use crate::diagram::{self, Divergence, TraceSteps, escape};
use katakv_model_actors::Scope;
use katakv_model_search::check::{ScopeReport, Stage};
use katakv_model_search::mutant_search::MutantResult;
use katakv_model_trace::Trace;
use std::io;
use std::path::Path;

/// The progress of a search at one moment.
pub struct Sample {
    /// The scope that was searched.
    pub scope: &'static str,
    /// Seconds since the search began.
    pub seconds: f64,
    /// The number of unique states so far.
    pub unique: usize,
}

/// The edges of one kind in the model's state graphs, and how many of them real nodes have taken.
pub struct Edges {
    /// The kind of edge, such as a fault, a delivery or a timer.
    pub class: String,
    /// How many edges of this kind the model has.
    pub in_model: usize,
    /// How many of these edges real nodes have taken.
    pub taken: usize,
}

/// The result of one part of a run.
pub struct PartResult {
    /// The part's name, such as `check` or `mutants`.
    pub name: &'static str,
    /// Whether everything that ran holds.
    pub holds: bool,
    /// The result in one line.
    pub summary: String,
    /// What belongs to this part, but did not run.
    pub left_out: Option<String>,
}

impl PartResult {
    /// The prefix of the summary of a part that could not run because of a problem with the machine.
    pub const TROUBLE: &str = "trouble with this machine";

    /// The result in a few words. A part "holds" only if all of it ran.
    pub fn verdict(&self) -> &'static str {
        match (self.holds, &self.left_out) {
            (false, _) if self.summary.starts_with(PartResult::TROUBLE) => "COULD NOT RUN",
            (false, _) => "DOES NOT HOLD",
            (true, None) => "holds",
            (true, Some(_)) => "sample holds",
        }
    }
}

/// The results of a run.
#[derive(Default)]
pub struct Report {
    /// The parts of the run.
    pub parts: Vec<PartResult>,
    /// The scopes that were checked.
    pub checked: Vec<ScopeReport>,
    /// Samples of the progress of those scopes' searches.
    pub samples: Vec<Sample>,
    /// The mutants that were searched for counterexamples.
    pub mutant_results: Vec<MutantResult>,
    /// The edges that were replayed on real nodes.
    pub edges: Vec<Edges>,
    /// The seeded bugs that were tried.
    pub seeded_bugs: Option<SeededBugs>,
    /// Other output, each with a title.
    pub texts: Vec<(String, String)>,
}

impl Report {
    /// Records how far a search is, ten times a second at most.
    pub fn sample(&mut self, scope: &Scope, stage: &Stage) {
        let Stage::Search(so_far) = stage else { return };
        let last = self.samples.iter().rfind(|last| last.scope == scope.name);
        if last.is_none_or(|last| so_far.seconds - last.seconds >= 0.1) {
            self.samples.push(Sample {
                scope: scope.name,
                seconds: so_far.seconds,
                unique: so_far.unique,
            });
        }
    }

    /// Writes `index.html` and the pages of the counterexamples into `directory`.
    pub fn write(&self, directory: &Path) -> io::Result<()> {
        std::fs::create_dir_all(directory.join("counterexamples"))?;
        for (name, trace, divergence) in self.counterexamples() {
            let mut trace_steps = TraceSteps::of(trace).map_err(io::Error::other)?;
            trace_steps.divergence = divergence.map(|words| Divergence {
                words: words.to_owned(),
                sides: Vec::new(),
            });
            std::fs::write(directory.join(link(name)), diagram::page(&trace_steps))?;
        }
        std::fs::write(directory.join("index.html"), page::render(self))
    }

    /// Every counterexample: what it belongs to, its trace, and how a real node differs from the model at its
    /// end, if one does.
    fn counterexamples(&self) -> impl Iterator<Item = (&str, &Trace, Option<&str>)> {
        let of_mutants = self
            .mutant_results
            .iter()
            .map(|result| (result.mutant.name, result.trace.as_ref()));
        let of_scopes = self
            .checked
            .iter()
            .map(|report| (report.scope.name, report.path()));
        let found = of_mutants
            .chain(of_scopes)
            .filter_map(|(name, trace)| Some((name, trace?, None)));
        let seeded_bugs = self.seeded_bugs.iter().flat_map(|seeded_bugs| &seeded_bugs.rows);
        found.chain(seeded_bugs.filter_map(|row| {
            let (trace, divergence) = row.shortest.as_ref()?;
            Some((row.bug.as_str(), trace, Some(divergence.as_str())))
        }))
    }
}

/// The relative path of the page of a counterexample.
fn link(name: &str) -> String {
    format!("counterexamples/{name}.html")
}
