//! Two plain Stateright actor models of the rules in `katakv-serving`.
//!
//! No path of this crate is stable.

pub mod connection;
pub mod replica;

/// A deliberate bug in the rules `R`, which the model must find.
pub struct Mutant<R: ?Sized + 'static> {
    /// The name on the command line.
    pub name: &'static str,
    /// What the mutant does wrong.
    pub description: &'static str,
    /// The property that must be violated.
    pub violates: &'static str,
    /// The wrong rules.
    pub rules: &'static R,
}
