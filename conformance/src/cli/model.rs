//! The checks that need the model alone. `katakv-model` has more of them, and more options.

use super::part::Part;
use katakv_model_lib::mutants::{self, Mutant};
use katakv_model_lib::process::terminal::{ParallelProgress, say};
use katakv_model_lib::{Scope, scopes};
use katakv_model_proof as proof;
use katakv_model_search::check::{self, ScopeReport, SearchOptions, Verdict};
use katakv_model_search::liveness::BuiltIn;
use katakv_model_search::matrix::Matrix;
use katakv_model_search::verdicts::{self, PropertyVerdict};
use katakv_model_search::{mutant_search, watchdog};
use katakv_model_show::report::{PartResult, Report};
use katakv_model_show::{json, live_check, outcomes, table};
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
    let worst = reports.iter().map(ScopeReport::verdict).max();
    report.checked = reports;
    unless_cut_off(part, worst, watchdog::has_lacked_memory())
}

/// A search that has found nothing wrong before memory ran out says nothing about the protocol.
fn unless_cut_off(mut part: Part, worst: Option<Verdict>, has_lacked_memory: bool) -> Part {
    if worst == Some(Verdict::NotExhausted) && has_lacked_memory {
        part.summary = format!("{}: too little memory. {}", PartResult::TROUBLE, part.summary);
    }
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
    /// Its other half: what must happen in every fair run.
    liveness: &'static [&'static str],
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
        liveness: &["a committed write reaches every replica", "a move ends"],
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
        liveness: &["after a leader dies, another serves"],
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
        liveness: &["a session's read is answered"],
    },
];

impl Promise {
    /// Checks it exhaustively: its safety on the Stateright actors, and its liveness with the limits of a server.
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
        let properties = self
            .liveness
            .iter()
            .map(|name| BuiltIn::find(name).expect("it is built in"));
        let live = Vec::from_iter(properties.map(|property| property.check(property.scope(), None, |_| {})));
        let lines = self
            .liveness
            .iter()
            .zip(&live)
            .map(|(name, it)| format!("\nliveness, {} states: {name}", it.unique));
        let mut json = json::check_report(&reports);
        json["eventually"] = outcomes::json(&live);
        let worst = live
            .iter()
            .map(|outcome| outcome.verdict)
            .chain([report.verdict()])
            .max();
        let part = Part {
            text: text(&reports, false) + &outcomes::text(&live),
            summary: format!(
                "safety, {} states of the actors: epochs {}, crashes {}, a write at {:?}, reads {}",
                report.unique, scope.epochs, scope.crashes, script.writes[0], script.reads
            ) + &String::from_iter(lines),
            holds: worst == Some(Verdict::Holds) && self.properties.iter().all(holds),
            json,
        };
        unless_cut_off(part, worst, watchdog::has_lacked_memory())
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
    let part = Part {
        text: matrix.render(),
        summary: format!("{} of {} killed", matrix.killed(), chosen.len()),
        holds: matrix.holds(),
        json: json!(matrix),
    };
    let worst = if part.holds {
        Verdict::Holds
    } else {
        Verdict::NotExhausted
    };
    unless_cut_off(part, Some(worst), watchdog::has_lacked_memory())
}

/// One for each core.
pub fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_promise_has_two_halves_and_lack_of_memory_excuses_no_violation() {
        let promise = Promise {
            scope: "client with crashes=0,epochs=1",
            shows: &[],
            properties: &[],
            ..PROMISES[2]
        };
        let mut part = promise.check();
        assert!(
            part.holds && part.summary.contains("\nliveness, "),
            "{}",
            part.text
        );
        for (worst, lacks, is_trouble) in [
            (Verdict::Fails, true, false),
            (Verdict::NotExhausted, false, false),
            (Verdict::NotExhausted, true, true),
        ] {
            part = unless_cut_off(part, Some(worst), lacks);
            assert_eq!(part.summary.starts_with(PartResult::TROUBLE), is_trouble);
        }
    }
}
