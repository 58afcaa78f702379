//! The matrix of mutants and properties: which property catches which mutant.
//!
//! A property that no mutant needs may be useless. So each property must be the only one to catch some
//! mutant, or `OVERLAPPING_PROPERTIES` must say why it is kept although another property catches the same
//! mutants.

use crate::liveness::BuiltIn;
use crate::mutant_search::MutantResult;
use crate::recoverability;
use katakv_model_actors::properties;
use katakv_model_mutants::{self as mutants, CaughtBy};
use katakv_model_process::text::grouped;
use katakv_model_proof::refinement;
use serde::{Serialize, Serializer};
use serde_json::json;
use std::fmt::Write;
use tabular::{Table, row};

/// The properties that are never the only one to catch a mutant, and why they are kept.
const OVERLAPPING_PROPERTIES: &[(&str, &str)] = &[
    (
        "election safety",
        "a replica that knows the first leader of an epoch refuses the second one; this property sees both \
         before they send anything",
    ),
    (
        "leader completeness",
        "if a leader lacks a committed entry, replicas disagree about its fate; this property needs no \
         client that asks",
    ),
    (
        "log matching",
        "logs that differ before a common entry later differ in committed entries; session tokens rest on \
         this property directly",
    ),
    (
        "state machine safety",
        "applied entries are committed, so leader completeness catches it as soon as there is a leader; this \
         property needs none",
    ),
    (
        "no silent loss",
        "a replica that ignores the epoch history answers with another write's value, which breaks read your \
         writes too",
    ),
    (
        "read your writes",
        "where a session token is handled wrongly, a client actor gets a wrong answer too; this property \
         needs no client actor",
    ),
    (
        "a deposed leader acknowledges no lost write",
        "the lost write is on too few disks, which another property sees; this one looks at no disk and \
         names the deposed leader",
    ),
    (
        "compaction keeps the epoch history",
        "where the epoch history is wrong, logs disagree too; this property compares it with the dropped \
         entries and needs no second log",
    ),
    (
        "a learner never votes",
        "an early vote may elect a leader without a committed entry, which leader completeness catches; this \
         property sees the vote",
    ),
    (
        "a learner never campaigns",
        "a damaged replica that wins leads without a committed entry, which leader completeness catches; \
         this property sees the campaign",
    ),
    (
        "no false duplicate",
        "a write that is wrongly reported as done breaks the promise of its level too; this property sees \
         the reply itself, and conflicts",
    ),
    (
        refinement::NAME,
        "mutants are searched without it, since it would hide the others; `mutants --refinement` searches with it alone",
    ),
];

/// The results of the mutants, by property.
pub struct Matrix<'a> {
    results: &'a [MutantResult],
    columns: Vec<Column>,
}

/// A property, and the mutants that need it.
#[derive(Serialize)]
struct Column {
    property: &'static str,
    /// The mutants that only this property catches.
    alone: Vec<&'static str>,
    /// Why the property is kept although `alone` is empty.
    shared: Option<&'static str>,
}

impl Matrix<'_> {
    /// Builds the matrix from the mutants' results.
    pub fn of(results: &[MutantResult]) -> Matrix<'_> {
        let column = |property: &properties::Property| {
            let alone = results.iter();
            let alone = alone.filter(|result| result.caught_by_one() == Some(property.name));
            let shared = OVERLAPPING_PROPERTIES
                .iter()
                .find(|(name, _)| *name == property.name);
            Column {
                property: property.name,
                alone: alone.map(|result| result.mutant.name).collect(),
                shared: shared.map(|(_, reason)| *reason),
            }
        };
        let columns = properties::ALL.iter().map(column).collect();
        Matrix { results, columns }
    }

    /// Whether the matrix has all mutants. Only then can it show which properties are needed.
    fn has_all_mutants(&self) -> bool {
        self.results.len() == mutants::ALL.len()
    }

    /// Whether every mutant was caught as expected. If the matrix has all mutants, each property must also be
    /// needed by one, or there must be a reason to keep it; not both.
    pub fn holds(&self) -> bool {
        let is_justified = |column: &Column| column.alone.is_empty() == column.shared.is_some();
        self.killed() == self.results.len()
            && (!self.has_all_mutants() || self.columns.iter().all(is_justified))
    }

    /// How many mutants were caught as expected.
    pub fn killed(&self) -> usize {
        self.results.iter().filter(|result| result.as_expected()).count()
    }

    /// The matrix as text. Each property has a letter.
    pub fn render(&self) -> String {
        let letters: String = (0..self.columns.len()).map(column_letter).collect();
        let mut table = Table::new("{:<}  {:<}  {:>}  {:>}  {:>}  {:<}");
        table.add_row(row!("mutant", "scope", "length", "unique", "seconds", letters));
        for result in self.results {
            let length = result.trace.as_ref().map(|trace| trace.steps.len());
            table.add_row(row!(
                result.mutant.name,
                result.mutant.scope,
                length.map_or("-".into(), |length| length.to_string()),
                grouped(result.unique),
                format!("{:.2}", result.seconds),
                self.row_marks(result)
            ));
        }
        let mut text = table.to_string();
        text.push_str(
            "K: violated at the end of the shortest counterexample. o: violated farther away, within the \
             states that were visited.\n\n",
        );
        let catches = |column: &Column| {
            let mut results = self.results.iter();
            results.any(|result| {
                result
                    .caught_by
                    .iter()
                    .chain(&result.also)
                    .any(|name| *name == column.property)
            })
        };
        let listed = |(_, column): &(usize, &Column)| self.has_all_mutants() || catches(column);
        for (place, column) in self.columns.iter().enumerate().filter(listed) {
            let alone = column.alone.join(", ");
            let need = match (&column.alone[..], column.shared) {
                ([], None) if self.has_all_mutants() => {
                    "NOT NEEDED by any mutant, and no reason why it is kept".into()
                }
                ([], None) => "-".into(),
                ([], Some(reason)) => format!("never alone: {reason}"),
                (_, None) => format!("alone catches {alone}"),
                (_, Some(_)) => {
                    format!("alone catches {alone}; the reason why it never would is OUT OF DATE")
                }
            };
            let _ = writeln!(text, "{} {}: {need}", column_letter(place), column.property);
        }
        let stuck = self.results.iter();
        let stuck = stuck.filter(|result| result.caught_by_one() == Some(recoverability::NAME));
        let stuck: Vec<&str> = stuck.map(|result| result.mutant.name).collect();
        if !stuck.is_empty() {
            let _ = writeln!(
                text,
                "{}: alone catches {}",
                recoverability::NAME,
                stuck.join(", ")
            );
        }
        text
    }

    fn row_marks(&self, result: &MutantResult) -> String {
        let mark = |column: &Column| match column.property {
            name if result.caught_by.contains(&name) => 'K',
            name if result.also.contains(&name) => 'o',
            _ => '.',
        };
        let marks: String = self.columns.iter().map(mark).collect();
        let note = match result.mutant.caught_by {
            _ if result.caught_by.is_empty() => "  SURVIVED".into(),
            caught_by if !result.as_expected() => format!("  NOT AS EXPECTED: {}", caught_by.name()),
            caught_by if BuiltIn::catching(result.mutant).is_some() => match &result.also[..] {
                [] => format!("  only by liveness: {}", caught_by.name()),
                others => format!("  by liveness, and by: {}", others.join("; ")),
            },
            CaughtBy::Stuck if result.also.is_empty() => "  stuck".into(),
            CaughtBy::Stuck => format!("  stuck, also caught by: {}", result.also.join("; ")),
            CaughtBy::Witness(name) => format!("  never seen: {name}"),
            CaughtBy::Properties(_) => String::new(),
        };
        marks + &note
    }
}

impl Serialize for Matrix<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let row = |result: &MutantResult| {
            json!({
                "mutant": result.mutant.name,
                "scope": result.mutant.scope,
                "length": result.trace.as_ref().map(|trace| trace.steps.len()),
                "unique": result.unique,
                "seconds": result.seconds,
                "killed_by": result.caught_by,
                "also": result.also,
                "as_expected": result.as_expected(),
            })
        };
        let rows: Vec<_> = self.results.iter().map(row).collect();
        json!({ "rows": rows, "columns": self.columns }).serialize(serializer)
    }
}

/// `A`, `B` ... `Z`, `a`, `b` ...
pub(crate) fn column_letter(place: usize) -> char {
    let letters = ('A'..='Z').chain('a'..='z');
    letters.into_iter().nth(place).unwrap_or('?')
}
