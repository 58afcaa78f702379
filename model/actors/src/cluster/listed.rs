//! The built-in properties that Stateright sees by name. [`properties::listed`](crate::properties::listed)
//! builds the list and evaluates them.

use super::Cluster;
use super::state::State;
use std::sync::atomic::AtomicBool;

/// The built-in properties of one cluster.
pub struct Listed {
    /// Each name, and the [bits](crate::properties::bits) of the invariants that it stands for.
    pub always: Vec<(&'static str, u64)>,
    pub(crate) sometimes: Vec<Example>,
}

/// A witness that one state can show.
pub(crate) struct Example {
    pub(crate) name: &'static str,
    pub(crate) is_shown_by: fn(&Cluster, &State) -> bool,
    pub(crate) is_found: AtomicBool,
}
