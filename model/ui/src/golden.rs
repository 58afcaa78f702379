//! The golden traces and pictures beside the specification. One command writes them, and people review the
//! difference: a change of the protocol or of the model shows there first.
//!
//! | folder | what it holds |
//! |---|---|
//! | `traces/mutants` | the shortest counterexample of each mutant that a property catches |
//! | `traces/witnesses` | the shortest trace to each witness |
//! | `pictures` | the most instructive counterexamples, drawn |

use crate::diagram::{self, TraceSteps};
use crate::explain::{Explained, Explainer};
use crate::trace_source;
pub use crate::trace_source::golden_file as of_mutant;
use katakv_core::Correct;
use katakv_model_actors::properties::witnesses::{self, Witness};
use katakv_model_actors::{Cluster, ScopeSet, scopes};
use katakv_model_mutants::{self as mutants, CaughtBy, Mutant};
use katakv_model_search::shortest;
use katakv_model_trace::{ReplayError, Trace};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The mutants whose counterexamples are drawn.
pub const DRAWN: [&str; 5] = [
    "own-copy-unsynced",
    "early-vote-request",
    "count-older-epochs",
    "no-owner-check",
    "reads-without-round",
];

const FOLDERS: [&str; 3] = ["traces/mutants", "traces/witnesses", "pictures"];

/// The texts of the files, by their paths below the folder of the specification.
pub type Files = BTreeMap<PathBuf, String>;

/// Makes the files that `is_wanted` names. `progress` gets the name of each mutant and scope when its search
/// begins.
pub fn files(
    is_wanted: impl Fn(&Path) -> bool,
    mut progress: impl FnMut(&str),
) -> Result<Files, ReplayError> {
    let mut files = Files::new();
    let with_trace = mutants::ALL.iter().filter(|mutant| has_trace(mutant));
    let wants_picture = |name| DRAWN.contains(&name) && is_wanted(&picture_of(name));
    for mutant in with_trace.filter(|mutant| is_wanted(&of_mutant(mutant)) || wants_picture(mutant.name)) {
        progress(mutant.name);
        // A mutant that survives gets no file. That is noticed, because `expected` lists one for it.
        let Some(trace) = trace_source::of_mutant(mutant) else {
            continue;
        };
        let explained = Explainer::of(&trace)?.explain()?;
        let about = counterexample_description(mutant, &explained)?;
        files.insert(of_mutant(mutant), explained.claimed.to_text(&about)?);
        if DRAWN.contains(&mutant.name) {
            files.insert(
                picture_of(mutant.name),
                diagram::picture(&TraceSteps::of(&trace)?),
            );
        }
    }
    // Search for each witness in the first exhaustible scope that must show it.
    let wanted = witnesses::all().filter(|witness| is_wanted(&of_witness(witness)));
    let mut left: Vec<&'static Witness> = wanted.collect();
    for scope in scopes::all()
        .into_iter()
        .filter(|scope| scope.set != ScopeSet::Deep)
    {
        let shown: Vec<_> = left
            .extract_if(.., |witness| scope.shows.contains(&witness.name))
            .collect();
        if shown.is_empty() {
            continue;
        }
        progress(scope.name);
        let paths =
            shortest::paths_to_witnesses(&Cluster::new(scope, &Correct), shortest::UNIQUE_MAX, &shown);
        for (witness, steps) in shown.into_iter().zip(paths) {
            let Some(steps) = steps else { continue };
            let trace = Trace::new(scope.name, None, steps);
            let about = format!(
                "Witness: {}.\nIt belongs to the property: {}.",
                witness.name, witness.of
            );
            files.insert(of_witness(witness), trace.to_text(&about)?);
        }
    }
    Ok(files)
}

/// The paths of all files that must exist.
pub fn expected() -> BTreeSet<PathBuf> {
    let of_mutants = mutants::ALL
        .iter()
        .filter(|mutant| has_trace(mutant))
        .map(of_mutant);
    let pictures = DRAWN.into_iter().map(picture_of);
    of_mutants
        .chain(witnesses::all().map(of_witness))
        .chain(pictures)
        .collect()
}

/// The paths of all files that exist below `specs`, the folder of the specification.
pub fn present(specs: &Path) -> BTreeSet<PathBuf> {
    let files = FOLDERS.into_iter().flat_map(|folder| {
        let entries = std::fs::read_dir(specs.join(folder))
            .into_iter()
            .flatten()
            .flatten();
        entries.map(move |entry| Path::new(folder).join(entry.file_name()))
    });
    files.collect()
}

/// The file of the trace to a witness.
pub fn of_witness(witness: &Witness) -> PathBuf {
    let name = witness.name.replace('\'', "").to_ascii_lowercase();
    let words: Vec<&str> = name
        .split(|letter: char| !letter.is_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();
    format!("traces/witnesses/{}.trace", words.join("-")).into()
}

/// The file of the picture of a mutant's counterexample.
pub fn picture_of(mutant: &str) -> PathBuf {
    format!("pictures/{mutant}.svg").into()
}

fn has_trace(mutant: &Mutant) -> bool {
    !matches!(mutant.caught_by, CaughtBy::Witness(_))
}

fn counterexample_description(mutant: &Mutant, explained: &Explained) -> Result<String, ReplayError> {
    let trace = &explained.claimed.trace;
    let mut about = format!("What is wrong: {}.", mutant.description);
    about.extend(explained.failure().map(|failure| format!("\n{failure}")));
    for violation in trace.violations(&trace.cluster()?)? {
        about += &format!("\nAfter the last step, {violation}");
    }
    Ok(about)
}
