//! The evidence that a search needs before it may answer "holds" or "unreachable".

use katakv_model_actors::Cluster;
use std::sync::atomic::Ordering;

/// Proof that a search has taken every step from every state that it has reached.
///
/// The only constructor compares the counts of reached and expanded states. So a search that stops early or
/// prunes, for whatever reason, cannot obtain this value.
#[derive(Clone, Copy)]
pub(crate) struct Exhaustive {
    states: usize,
}

impl Exhaustive {
    /// Returns `None` if the search of `cluster` has not expanded every reached state, or has dropped a step.
    pub(crate) fn of(cluster: &Cluster, reached: usize, expanded: usize) -> Option<Exhaustive> {
        let has_gaps = cluster.observed.has_gaps.load(Ordering::Relaxed);
        (reached == expanded && !has_gaps).then_some(Exhaustive { states: reached })
    }

    /// The number of unique states.
    pub(crate) fn states(self) -> usize {
        self.states
    }
}
