//! Sets of scopes, by how long their search takes.

use std::fmt;

/// The set that a scope belongs to. `full` includes `standard`, which includes `quick`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ScopeSet {
    /// Searched exhaustively: all of them together within a minute on two cores.
    Quick,
    /// Searched exhaustively too: with those of `quick` within five minutes on two cores.
    Standard,
    /// Searched exhaustively too: each within ten minutes and 12 GB on two cores.
    Full,
    /// Too large for an exhaustive search. These scopes get seeded random walks, which say nothing about the
    /// states that they do not visit.
    Deep,
}

impl ScopeSet {
    /// Every set, the smallest first.
    pub const ALL: [ScopeSet; 4] = [
        ScopeSet::Quick,
        ScopeSet::Standard,
        ScopeSet::Full,
        ScopeSet::Deep,
    ];

    /// The set's name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            ScopeSet::Quick => "quick",
            ScopeSet::Standard => "standard",
            ScopeSet::Full => "full",
            ScopeSet::Deep => "deep",
        }
    }

    /// How the set's scopes are searched.
    pub fn description(self) -> &'static str {
        match self {
            ScopeSet::Quick => "searched exhaustively, all of them within a minute on two cores",
            ScopeSet::Standard => {
                "these and those of `quick`, searched exhaustively, all of them within five minutes on two cores"
            }
            ScopeSet::Full => {
                "these and those of `standard`, each searched exhaustively within ten minutes and 12 GB on \
                 two cores"
            }
            ScopeSet::Deep => "too large for an exhaustive search: seeded random walks, as long as you like",
        }
    }

    /// Whether a search of this set includes the scopes of the set `other`.
    pub(crate) fn includes(self, other: ScopeSet) -> bool {
        self == other || (self != ScopeSet::Deep && other < self)
    }
}

impl fmt::Display for ScopeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
