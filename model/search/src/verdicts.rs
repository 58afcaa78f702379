//! The verdict on a property over several scopes. Tables, pages and JSON all take it from here.

use crate::check::ScopeReport;
use katakv_model_actors::properties;
use std::fmt;

/// The verdict on one property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PropertyVerdict {
    /// The property is violated in this scope.
    Violated(&'static str),
    /// Not every state of this scope was seen.
    NotExhausted(&'static str),
    /// The property has never applied, like `linearizable` in scopes without reads.
    NotExercised,
    /// The property has applied, and is true in every state.
    Holds,
}

impl PropertyVerdict {
    /// The verdict on the property called `name`.
    pub fn of(name: &str, reports: &[ScopeReport]) -> PropertyVerdict {
        PropertyVerdict::among(name, &Vec::from_iter(reports))
    }

    /// Like [`PropertyVerdict::of`], for a selection of the reports.
    pub fn among(name: &str, reports: &[&ScopeReport]) -> PropertyVerdict {
        if let Some(report) = reports.iter().find(|report| report.failed().contains(&name)) {
            PropertyVerdict::Violated(report.scope.name)
        } else if let Some(report) = reports.iter().find(|report| !report.exhausted) {
            PropertyVerdict::NotExhausted(report.scope.name)
        } else if reports.iter().any(|report| report.exercised.contains(&name)) {
            PropertyVerdict::Holds
        } else {
            PropertyVerdict::NotExercised
        }
    }

    /// Every property with its verdict.
    pub fn all(reports: &[ScopeReport]) -> impl Iterator<Item = (&'static str, PropertyVerdict)> {
        let names = properties::ALL.iter().map(|property| property.name);
        names.map(|name| (name, PropertyVerdict::of(name, reports)))
    }

    /// The verdict without its scope.
    pub fn word(self) -> &'static str {
        match self {
            PropertyVerdict::Violated(_) => "violated",
            PropertyVerdict::NotExhausted(_) => "not exhausted",
            PropertyVerdict::NotExercised => "not exercised",
            PropertyVerdict::Holds => "holds",
        }
    }
}

impl fmt::Display for PropertyVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PropertyVerdict::Violated(scope) => write!(f, "VIOLATED in {scope}"),
            PropertyVerdict::NotExhausted(scope) => write!(f, "not exhausted: {scope}"),
            _ => f.write_str(self.word()),
        }
    }
}

/// How many properties hold, and how many were not exercised.
pub fn counted(reports: &[ScopeReport]) -> String {
    let count = |wanted| {
        PropertyVerdict::all(reports)
            .filter(|(_, verdict)| *verdict == wanted)
            .count()
    };
    match [PropertyVerdict::Holds, PropertyVerdict::NotExercised].map(count) {
        [hold, 0] => format!("{hold} properties hold"),
        [hold, idle] => format!("{hold} properties hold, {idle} not exercised"),
    }
}
