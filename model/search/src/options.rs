//! The options of a search.

/// The options of a search.
#[derive(Clone, Copy, Debug, Default)]
pub struct SearchOptions {
    /// Threads to search with.
    pub threads: usize,
    /// Whether the scopes of the set `deep` are searched exhaustively, instead of by random walks.
    pub exhausts_deep_scopes: bool,
    /// Whether to record the search's coverage.
    pub coverage: bool,
    /// The seed of random walks.
    pub seed: u64,
    /// The number of the first random walk: where an earlier search of this seed ended.
    pub from: u64,
    /// Seconds for each scope, instead of the scope's own limit.
    pub seconds_max: Option<u64>,
}

impl SearchOptions {
    /// A search with `threads`, and with the limits of the scopes.
    pub fn with_threads(threads: usize) -> SearchOptions {
        SearchOptions {
            threads,
            ..SearchOptions::default()
        }
    }
}
