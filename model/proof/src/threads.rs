//! Runs a function on many items in parallel. The searches and the mutation tests use this too.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::{iter, panic, thread};

/// Calls `work` with the index of each item and the item, on `threads` threads. Returns the results in the
/// order of the items. A thread ends when `work` returns `None`.
pub fn side_by_side<I: Sync, T: Send>(
    items: &[I],
    threads: usize,
    work: impl Fn(usize, &I) -> Option<T> + Sync,
) -> Vec<T> {
    let next = AtomicUsize::new(0);
    let one = || {
        let place = next.fetch_add(1, Ordering::Relaxed);
        Some((place, work(place, items.get(place)?)?))
    };
    let mut results = thread::scope(|scope| {
        let workers = (0..threads.max(1)).map(|_| scope.spawn(|| Vec::from_iter(iter::from_fn(one))));
        let results = Vec::from_iter(workers).into_iter().map(|worker| worker.join());
        Vec::from_iter(results.flat_map(|results| results.unwrap_or_else(|why| panic::resume_unwind(why))))
    });
    results.sort_by_key(|(place, _)| *place);
    results.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_in_the_order_of_the_items_until_the_work_ends() {
        let items = Vec::from_iter(0..100);
        assert_eq!(side_by_side(&items, 3, |_, item| Some(*item)), items);
        assert_eq!(
            side_by_side(&items, 1, |place, _| (place != 2).then_some(place)),
            [0, 1]
        );
    }
}
