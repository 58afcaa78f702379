//! What a search has seen so far.

use super::recoverability::Drains;
use crate::proof::refinement;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

/// Shared by the threads of one search.
#[derive(Default)]
pub(crate) struct Observed {
    /// The properties that are violated somewhere.
    pub(crate) violated: AtomicBits,
    /// The witnesses that were seen.
    pub(crate) witnessed: AtomicBits,
    /// The subjects of properties that have occurred.
    pub(crate) subjects: AtomicBits,
    /// The actions of the proved protocol that were taken.
    actions: AtomicBits,
    /// How many unique states were expanded: asked for their actions.
    pub(crate) expanded: AtomicUsize,
    /// Set when the search gives up. It expands no state any more.
    pub(crate) stop: AtomicBool,
    /// After how many states it does so by itself, however seldom it is watched.
    pub(crate) expanded_max: OnceLock<usize>,
    /// If the search checks recoverability.
    pub(crate) drains: Option<Arc<Drains>>,
}

impl Observed {
    pub(crate) fn note_actions(&self, taken: &[&str]) {
        let all = Vec::from_iter(refinement::actions());
        self.actions
            .set_where((1 << all.len()) - 1, |place| taken.contains(&all[place]));
    }

    pub(crate) fn actions(&self) -> Vec<&'static str> {
        let all = refinement::actions().enumerate();
        all.filter(|(place, _)| self.actions.bits() >> place & 1 == 1)
            .map(|(_, name)| name)
            .collect()
    }

    /// Whether a state is to be expanded. Stateright asks once for each unique state, so the count tells how
    /// many are still queued.
    pub(crate) fn expands(&self) -> bool {
        let is_spent = |max: &usize| self.expanded.load(Ordering::Relaxed) >= *max;
        let expands = !self.stop.load(Ordering::Relaxed) && !self.expanded_max.get().is_some_and(is_spent);
        self.expanded.fetch_add(usize::from(expands), Ordering::Relaxed);
        expands
    }
}

/// A set of places that several threads add to. They read it for each state, so it shares no cache line with what they
/// change for each state.
#[derive(Default)]
#[repr(align(64))]
pub(crate) struct AtomicBits([AtomicU64; 2]);

impl AtomicBits {
    pub(crate) fn set(&self, place: usize) {
        self.0[place / 64].fetch_or(1 << (place % 64), Ordering::Relaxed);
    }

    /// Adds those of the `wanted` places that are missing, and of which `is_it` holds.
    pub(crate) fn set_where(&self, wanted: u128, is_it: impl Fn(usize) -> bool) {
        let mut missing = wanted & !self.bits();
        while missing != 0 {
            let place = missing.trailing_zeros() as usize;
            missing &= missing - 1;
            if is_it(place) {
                self.set(place);
            }
        }
    }

    pub(crate) fn bits(&self) -> u128 {
        let [low, high] = self
            .0
            .each_ref()
            .map(|word| u128::from(word.load(Ordering::Relaxed)));
        high << 64 | low
    }
}
