//! The start page around the sandbox: the guarantees, the lessons, and the names that can be opened.

use super::sandbox::lessons;
use super::{generated, guarantee};
use crate::diagram::escape;
use crate::explain::MissedWitnessPath;
use crate::{golden, trace_source};
use katakv_model_actors::properties::witnesses;
use katakv_model_actors::scopes::GUARANTEES;
use katakv_model_actors::{ScopeSet, scopes};
use katakv_model_mutants::{self as mutants, CaughtBy};
use katakv_model_process::{suggest, text::joined};
use katakv_model_trace::{Claimed, Question, Trace};
use std::path::PathBuf;

/// The most matching names that an error lists.
const CHOICES_MAX: usize = 8;

/// Each name that can be opened, and a few words about it.
fn names() -> impl Iterator<Item = (&'static str, &'static str)> {
    let bugs = mutants::ALL.iter().map(|it| (it.name, it.description));
    let themes = witnesses::THEMES.iter();
    let witnesses = themes.flat_map(|(theme, all)| all.iter().map(|it| (it.name, *theme)));
    let tests = generated::ALL.iter().map(|it| (it.name, ""));
    bugs.chain(witnesses).chain(tests)
}

/// Finds the full name that contains `part`, ignoring case and punctuation.
pub(super) fn full_name(part: &str) -> Result<&'static str, String> {
    let all = Vec::from_iter(names().map(|(name, _)| name));
    if let Some(name) = all.iter().find(|name| **name == part) {
        return Ok(name);
    }
    let plain = |text: &str| text.to_lowercase().replace(['-', '_', ':'], " ");
    let typed = plain(part.trim());
    let mut fitting = Vec::from_iter(all.iter().copied().filter(|name| plain(name).contains(&typed)));
    fitting.sort_by_key(|name| name.len());
    match fitting.first() {
        None => Err(suggest::unknown("name", part, &all, "the start page")),
        // Tests are named after their bug or witness, and do not make its name ambiguous.
        Some(shortest) if fitting.iter().all(|name| plain(name).contains(&plain(shortest))) => Ok(shortest),
        Some(_) => Err(format!(
            "{} names contain {part:?}. Type more of one, such as:\n{}",
            fitting.len(),
            joined(fitting.iter().take(CHOICES_MAX), "\n")
        )),
    }
}

pub(super) fn page() -> String {
    let option = |(name, about)| format!("<option value=\"{}\">{}</option>", escape(name), escape(about));
    format!(
        include_str!("start.html"),
        guarantees = String::from_iter(GUARANTEES.iter().map(guarantee::tile)),
        lessons = lessons::rows(),
        names = String::from_iter(names().map(option))
    )
}

/// The trace of the mutant or witness called `name`. A mutant without a counterexample opens where it leaves
/// the correct path to its witness.
pub(super) fn trace(name: &str, saved: fn(&str) -> Option<String>) -> Result<Claimed, String> {
    let read = |file: PathBuf| Claimed::parse(&saved(file.to_str()?)?).ok()?.pop();
    let search =
        |name, witness| trace_source::with_claim(name, witness, 0).map_err(|error| error.to_string());
    if let Some(mutant) = mutants::find(name) {
        return match mutant.caught_by {
            CaughtBy::Witness(_) => {
                let departure = MissedWitnessPath::of(mutant).map(|it| it.departure.clone());
                Ok(departure
                    .unwrap_or(Trace::new(mutant.scope, Some(mutant.name), Vec::new()))
                    .into())
            }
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
    fn every_mutant_and_witness_is_offered() {
        let page = page();
        let mutants = mutants::ALL.iter().map(|mutant| mutant.name);
        for name in mutants.chain(witnesses::all().map(|witness| witness.name)) {
            assert!(
                page.contains(&format!("<option value=\"{}\"", escape(name))),
                "{name}"
            );
        }
    }

    #[test]
    fn a_trace_that_is_not_saved_is_searched_for() {
        for name in ["commit-on-one-copy", "acknowledged at quorum"] {
            assert!(!trace(name, |_| None).unwrap().trace.steps.is_empty(), "{name}");
        }
    }
}
