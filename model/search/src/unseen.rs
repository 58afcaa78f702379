//! The coverage report: which items have occurred in which scope, and which in none.

use crate::check::ScopeReport;
use crate::coverage::{Section, Seen, exceptions};
use crate::matrix::column_letter;
use katakv_model_actors::{ScopeSet, scopes};
use std::fmt::Write;

/// A coverage item that has occurred in no scope.
pub struct Unseen {
    /// The item's section.
    pub section: Section,
    /// The item's name.
    pub name: &'static str,
    /// Why the item occurs in no scope, if it is a listed exception.
    pub reason: Option<&'static str>,
}

/// The items that have occurred in none of the searched scopes.
pub fn unseen(reports: &[ScopeReport]) -> Vec<Unseen> {
    let all = Section::ALL.into_iter().flat_map(|section| {
        let names = section.names().into_iter().enumerate();
        names.map(move |(place, name)| (section, place, name))
    });
    all.filter(|(section, place, _)| !seen_per_scope(reports, *section, *place).any(|seen| seen))
        .map(|(section, _, name)| Unseen {
            section,
            name,
            reason: exception_reason(section, name),
        })
        .collect()
}

/// Whether everything has occurred in some scope or has a reason not to, and no reason is out of date. `None`
/// if not every scope of the full set was exhausted.
pub fn is_whole(reports: &[ScopeReport]) -> Option<bool> {
    let exhausted = |name: &str| {
        reports
            .iter()
            .any(|report| report.scope.name == name && report.exhausted)
    };
    let all = scopes::of(ScopeSet::Full)
        .iter()
        .all(|scope| exhausted(scope.name));
    let unseen = unseen(reports);
    let without_reason = unseen.iter().any(|unseen| unseen.reason.is_none());
    all.then(|| !without_reason && outdated_exceptions(&unseen).is_empty())
}

/// The exceptions that have occurred after all, or that do not exist.
fn outdated_exceptions(unseen: &[Unseen]) -> Vec<&'static str> {
    let is_unseen = |section: Section, name: &str| {
        unseen
            .iter()
            .any(|unseen| (unseen.section, unseen.name) == (section, name))
    };
    exceptions::ALL
        .iter()
        .filter(|(section, name, _)| !is_unseen(*section, name))
        .map(|(_, name, _)| *name)
        .collect()
}

fn exception_reason(section: Section, name: &str) -> Option<&'static str> {
    let is_it = |excuse: &&(Section, &str, &'static str)| (excuse.0, excuse.1) == (section, name);
    exceptions::ALL.iter().find(is_it).map(|(_, _, reason)| *reason)
}

fn seen_per_scope(reports: &[ScopeReport], section: Section, place: usize) -> impl Iterator<Item = bool> {
    let seen = move |seen: &Seen| seen.contains(&(section, place));
    reports
        .iter()
        .map(move |report| report.coverage.as_ref().is_some_and(seen))
}

/// The coverage table as text, with a letter for each scope and a line for each item.
pub fn render(reports: &[ScopeReport]) -> String {
    let mut text = String::new();
    for (place, report) in reports.iter().enumerate() {
        let _ = writeln!(text, "{} {}", column_letter(place), report.scope.name);
    }
    for section in Section::ALL {
        let names = section.names();
        let width = names.iter().map(|name| name.chars().count()).max().unwrap_or(0);
        let _ = writeln!(text, "\n{}", section.name());
        for (place, name) in names.iter().enumerate() {
            let marks: String = seen_per_scope(reports, section, place)
                .enumerate()
                .map(|(scope, seen)| if seen { column_letter(scope) } else { '.' })
                .collect();
            let _ = writeln!(text, "  {name:<width$}  {marks}");
        }
    }
    let unseen = unseen(reports);
    let whole = is_whole(reports);
    text.push_str("\nNever occurred:\n");
    for Unseen {
        section,
        name,
        reason,
    } in &unseen
    {
        let _ = match (reason, whole) {
            (Some(reason), _) => writeln!(text, "  {name}: {reason}"),
            (None, Some(_)) => writeln!(text, "  {name} ({}): NO REASON IS GIVEN", section.name()),
            (None, None) => writeln!(text, "  {name} ({})", section.name()),
        };
    }
    match whole {
        None => text.push_str("They may occur in other scopes: run the set `full` for a verdict.\n"),
        Some(_) => {
            for name in outdated_exceptions(&unseen) {
                let _ = writeln!(
                    text,
                    "  {name}: THE REASON IS OUT OF DATE: it has occurred, or does not exist"
                );
            }
            let all: usize = Section::ALL.iter().map(|section| section.names().len()).sum();
            let unseen = unseen.len();
            let _ = writeln!(
                text,
                "{} of {all} have occurred, {unseen} have not.",
                all - unseen
            );
        }
    }
    text
}
