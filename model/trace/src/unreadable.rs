//! What is wrong with a line of a trace, be it text or JSON.

use crate::ReplayError;
use std::fmt::Display;

/// The most steps of one trace.
pub const STEPS_MAX: usize = 10_000;

/// A line that cannot be understood.
#[derive(Debug)]
pub struct Unreadable {
    pub(crate) line: usize,
    pub(crate) why: String,
    pub(crate) error: ReplayError,
}

impl Unreadable {
    pub(crate) fn at(line: usize, error: ReplayError, hint: &str) -> Unreadable {
        Unreadable::instead(line, error.clone(), format_args!("{error}{hint}"))
    }

    /// `why` says it better than `error`.
    pub(crate) fn instead(line: usize, error: ReplayError, why: impl Display) -> Unreadable {
        let why = why.to_string();
        Unreadable { line, why, error }
    }

    pub(crate) fn too_long(line: usize) -> Unreadable {
        let hint = format!(": a trace has at most {STEPS_MAX} steps");
        Unreadable::at(line, ReplayError::Impossible(STEPS_MAX + 1), &hint)
    }
}
