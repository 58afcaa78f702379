//! The start page below the sandbox: the lessons, and then all mutants and witnesses.

use super::address::percent_encoded;
use super::sandbox::lessons;
use crate::diagram::escape;
use crate::{golden, trace_source};
use katakv_model_lib::properties::witnesses;
use katakv_model_lib::{ScopeSet, scopes};
use katakv_model_mutants::{self as mutants, Killer};
use katakv_model_trace::{Claimed, Question, Trace};
use std::path::PathBuf;

/// Each theme with its first mutant. The others follow that one in [`mutants::ALL`].
const THEMES: [(&str, &str); 12] = [
    ("Elections", "vote-without-freshness"),
    ("Leadership", "pre-vote-against-a-leader"),
    ("Replication", "append-without-prev-check"),
    ("Durability", "acknowledge-before-sync"),
    ("Compaction and snapshots", "epoch-history-forgotten"),
    ("Lost and old disks", "learner-votes"),
    ("Moves", "old-group-elects"),
    ("Reads and sessions", "no-token-check"),
    ("The fate of a write", "fate-committed-from-log"),
    ("Transactions and retries", "answered-before-applied"),
    ("Expiry", "ttl-from-own-clock"),
    ("Liveness", "waits-for-every-peer"),
];

fn item(name: &str, about: &str) -> String {
    let link = percent_encoded(name);
    format!(
        "<li><a href=\"#/steps?open={link}\">{}</a> {}</li>",
        escape(name),
        escape(about)
    )
}

pub(super) fn page() -> String {
    let of_themes = mutants::ALL.chunk_by(|_, next| THEMES.iter().all(|(_, first)| *first != next.name));
    let themes = THEMES.iter().zip(of_themes).map(|((theme, _), mutants)| {
        let mutants = String::from_iter(mutants.iter().map(|it| item(it.name, it.description)));
        let files = witnesses::THEMES.iter().filter(|(other, _)| other == theme);
        let witnesses = String::from_iter(files.flat_map(|(_, all)| *all).map(|it| item(it.name, "")));
        format!(
            "<section><h3>{theme}</h3><ul class=\"mutants\">{mutants}</ul>\
             <ul class=\"witnesses\">{witnesses}</ul></section>"
        )
    });
    format!(
        include_str!("start.html"),
        lessons = lessons::rows(),
        themes = String::from_iter(themes)
    )
}

/// The trace of the mutant or witness called `name`. A mutant without a counterexample opens at the start.
pub(super) fn trace(name: &str, saved: fn(&str) -> Option<String>) -> Result<Claimed, String> {
    let read = |file: PathBuf| Claimed::parse(&saved(file.to_str()?)?).ok()?.pop();
    let search =
        |name, witness| trace_source::with_claim(name, witness, 0).map_err(|error| error.to_string());
    if let Some(mutant) = mutants::find(name) {
        return match mutant.killed_by {
            Killer::Witness(_) => Ok(Trace::new(mutant.scope, Some(mutant.name), Vec::new()).into()),
            _ => read(golden::of_mutant(mutant)).map_or_else(|| search(name, None), Ok),
        };
    }
    let witness = witnesses::all().find(|witness| witness.name == name);
    let witness = witness.ok_or_else(|| format!("no mutant or witness is called {name:?}"))?;
    if let Some(saved) = read(golden::of_witness(witness)) {
        return Ok(Claimed::new(saved.trace, Question::Find(name.to_owned())));
    }
    let scope = scopes::of(ScopeSet::Full)
        .into_iter()
        .find(|scope| scope.shows.contains(&name));
    search(scope.ok_or("no scope shows this witness")?.name, Some(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_mutant_and_witness_is_offered_under_its_theme() {
        let page = page();
        let mutants = mutants::ALL.iter().map(|mutant| mutant.name);
        for name in mutants.chain(witnesses::all().map(|witness| witness.name)) {
            assert!(
                page.contains(&format!("open={}\"", percent_encoded(name))),
                "{name}"
            );
        }
        for (theme, first) in THEMES {
            let beginning = format!("{theme}</h3><ul class=\"mutants\"><li><a href=\"#/steps?open={first}\"");
            assert!(page.contains(&beginning), "{theme}");
        }
    }

    #[test]
    fn a_trace_that_is_not_saved_is_searched_for() {
        for name in ["commit-on-one-copy", "acknowledged at quorum"] {
            assert!(!trace(name, |_| None).unwrap().trace.steps.is_empty(), "{name}");
        }
    }
}
