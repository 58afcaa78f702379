//! The checks that need the model alone. `katakv-model` has more of them, and more options.

use super::part::Part;
use katakv_model_lib::mutants::{self, Mutant};
use katakv_model_lib::process::terminal::{ParallelProgress, say};
use katakv_model_lib::{Scope, scopes};
use katakv_model_proof as proof;
use katakv_model_search::check::{self, ScopeReport, SearchOptions};
use katakv_model_search::matrix::Matrix;
use katakv_model_search::mutant_search;
use katakv_model_search::verdicts::{self, PropertyVerdict};
use katakv_model_show::report::Report;
use katakv_model_show::{json, live_check, table};
use serde_json::json;

/// Checks `scopes` exhaustively. Prints the line of a scope as soon as it is done, with `verbose`.
pub fn check(scopes: &[Scope], report: &mut Report, verbose: bool) -> Part {
    if verbose {
        say(table::scope_titles());
    }
    let reports = live_check::check(
        scopes,
        SearchOptions::with_threads(threads()),
        |scope, stage| report.sample(scope, stage),
        |report| {
            if verbose {
                say(table::scope(report));
            }
        },
    );
    let unique: usize = reports.iter().map(|report| report.unique).sum();
    let others: usize = reports.iter().map(ScopeReport::unrefined_edges).sum();
    let edges: usize = reports.iter().map(ScopeReport::refined_edges).sum();
    let exhausted = reports.iter().filter(|report| report.exhausted).count();
    let part = Part {
        text: text(&reports, verbose),
        summary: format!(
            "{exhausted} of {} scopes exhausted, {unique} unique states, {edges} edges refined, {others} not; {}",
            reports.len(),
            verdicts::counted(&reports)
        ),
        holds: reports.iter().all(ScopeReport::passes),
        json: json::check_report(&reports),
    };
    report.checked = reports;
    part
}

/// The scopes that fail, unless they are printed already; the verdict on each property; and the counterexamples.
fn text(reports: &[ScopeReport], are_printed: bool) -> String {
    let failed = reports.iter().filter(|report| !are_printed && !report.passes());
    let failed: String = failed.map(|report| table::scope(report) + "\n").collect();
    let paths = reports
        .iter()
        .filter_map(|report| report.counterexample.as_ref()?.with_violations().ok());
    let paths: String = paths
        .map(|path| format!("\nA path to the violation:\n{path}"))
        .collect();
    failed + &table::scopes_summary(reports) + &paths
}

/// One of the things that the project promises.
pub struct Promise {
    pub name: &'static str,
    pub says: &'static str,
    /// It has a failover, and a client that reads.
    scope: &'static str,
    /// What must occur there.
    shows: &'static [&'static str],
    /// The properties that say it. Each must be exercised.
    properties: &'static [&'static str],
}

const FAILOVER: &str = "a later epoch's leader serves";
const READ: &str = "the client reads after its write";

pub const PROMISES: [Promise; 3] = [
    Promise {
        name: "replication",
        says: "the replicas apply one log, and an acknowledged write is on as many disks as was asked",
        scope: "client with client={writes=[All],reads=1},crashes=0",
        shows: &[FAILOVER, READ, "acknowledged at all", "logs diverge"],
        properties: &[
            "log matching",
            "state machine safety",
            "quorum acknowledgements durable",
        ],
    },
    Promise {
        name: "failover",
        says: "an epoch has one leader, and it has every write that was acknowledged at quorum",
        scope: "client with client={writes=[Quorum],reads=1}",
        shows: &[
            FAILOVER,
            READ,
            "a serving leader crashes",
            "a quorum write outlives its leader",
        ],
        properties: &[
            "election safety",
            "leader completeness",
            "quorum acknowledgements durable",
        ],
    },
    Promise {
        name: "read-your-writes",
        says: "a client reads its write at every replica, or gets LOST",
        scope: "client with crashes=0",
        shows: &[FAILOVER, READ, "the client gets LOST"],
        properties: &[
            "client reads its writes",
            "read your writes",
            "monotonic reads",
            "no silent loss",
        ],
    },
];

impl Promise {
    /// Checks it exhaustively, on the Stateright actors.
    pub fn check(&self) -> Part {
        let scope = Scope {
            shows: self.shows,
            ..scopes::find(self.scope).expect("it is a scope")
        };
        let options = SearchOptions {
            actors: true,
            ..SearchOptions::with_threads(threads())
        };
        let reports = [check::run(scope, options, |_| {})];
        let [report] = &reports;
        let holds = |name: &&str| PropertyVerdict::of(name, &reports) == PropertyVerdict::Holds;
        let script = scope.client.expect("it has a client");
        Part {
            text: text(&reports, false),
            summary: format!(
                "{} states of the actors: epochs {}, crashes {}, a write at {:?}, reads {}",
                report.unique, scope.epochs, scope.crashes, script.writes[0], script.reads
            ),
            holds: report.passes() && self.properties.iter().all(holds),
            json: json::check_report(&reports),
        }
    }
}

/// Has z3 prove the protocol.
pub fn prove(report: &mut Report) -> anyhow::Result<Part> {
    let progress = ParallelProgress::new(proof::cases(), "actions");
    let proof = proof::prove(threads(), |begun| progress.show(begun));
    progress.clear();
    let proof = proof?;
    report.texts.push(("The proof".to_owned(), proof.to_string()));
    Ok(Part {
        text: proof.to_string(),
        summary: proof.summary(),
        holds: proof.holds(),
        json: json!(proof),
    })
}

/// Searches for a counterexample to every mutant whose scope is among `scopes`.
pub fn mutants(scopes: &[Scope], report: &mut Report) -> Part {
    // A mutant's scope may be one of these with other bounds.
    let is_here = |mutant: &&Mutant| {
        let root = mutant.scope.split(' ').next();
        scopes.iter().any(|scope| Some(scope.name) == root)
    };
    let chosen: Vec<_> = mutants::ALL.iter().filter(is_here).collect();
    let progress = ParallelProgress::new(chosen.len(), "mutants");
    report.mutant_results = mutant_search::run_all(&chosen, threads(), |done, _| progress.show(done));
    progress.clear();
    let matrix = Matrix::of(&report.mutant_results);
    Part {
        text: matrix.render(),
        summary: format!("{} of {} killed", matrix.killed(), chosen.len()),
        holds: matrix.holds(),
        json: json!(matrix),
    }
}

/// One for each core.
pub fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get())
}
