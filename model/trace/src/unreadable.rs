//! The error for a line of a text or JSON trace that cannot be parsed.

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
        Unreadable::with_message(line, error.clone(), format_args!("{error}{hint}"))
    }

    /// An error whose message is `why`, instead of the text of `error`.
    pub(crate) fn with_message(line: usize, error: ReplayError, why: impl Display) -> Unreadable {
        let why = why.to_string();
        Unreadable { line, why, error }
    }

    pub(crate) fn too_long(line: usize) -> Unreadable {
        let hint = format!(": a trace has at most {STEPS_MAX} steps");
        Unreadable::at(line, ReplayError::Impossible(STEPS_MAX + 1), &hint)
    }
}
