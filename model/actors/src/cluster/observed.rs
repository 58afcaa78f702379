//! What a search has seen so far.

use super::Cluster;
use super::action::Action;
use super::step::{Arrival, Step, Transition};
use crate::cluster::state::State;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

/// Hooks that observe a search, to learn more than whether the properties hold.
pub trait Watcher: Send + Sync {
    /// A transition has been computed.
    fn stepped(&self, _step: &Step<'_>) {}

    /// The search has reached `state`, in which `actions` are possible.
    fn reached(&self, _cluster: &Cluster, _state: &State, _actions: &[Action]) {}

    /// The search begins in `state`. The watcher may [flag](State::flag) the state.
    fn begins(&self, cluster: &Cluster, state: &mut State, arrival: Arrival<'_>) {
        self.admits(cluster, state, arrival);
    }

    /// Whether the search enters `state`. The watcher may flag the state.
    fn admits(&self, _cluster: &Cluster, _state: &mut State, _arrival: Arrival<'_>) -> bool {
        true
    }

    /// The transition by `action` from `state`, if the watcher has just computed it.
    fn computed(&self, _state: &State, _action: &Action) -> Option<Transition> {
        None
    }
}

/// The progress and the results of one search, shared by its threads.
#[derive(Default)]
pub struct Observed {
    /// The properties that are violated somewhere.
    pub violated: AtomicBits,
    /// The witnesses that were seen.
    pub witnessed: AtomicBits,
    /// The subjects of properties that have occurred.
    pub subjects: AtomicBits,
    /// Set if the search is to end at its first violation. Stateright would go on for the other properties.
    pub ends_at_violation: AtomicBool,
    /// Set at the violation that ends the search. The remaining states are neither checked nor expanded.
    has_failed: AtomicBool,
    /// How many unique states were expanded: asked for their actions.
    pub expanded: AtomicUsize,
    /// Set when the search gives up. No more states are expanded.
    pub stop: AtomicBool,
    /// Set when a step was left out because an expression ran out of time, or the model could not compute it.
    pub has_gaps: AtomicBool,
    /// The search gives up by itself after expanding this many states, however seldom its progress is polled.
    pub expanded_max: OnceLock<usize>,
    /// Set when the search is over. Stateright then replays the path to a violation, and no limit may block
    /// that.
    pub has_ended: AtomicBool,
}

impl Observed {
    pub(crate) fn note_violation(&self) {
        self.has_failed
            .store(self.ends_at_violation.load(Ordering::Relaxed), Ordering::Relaxed);
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    /// Whether a state is to be expanded. Stateright asks once for each unique state, so the count tells how
    /// many are still queued.
    pub(crate) fn admit_expansion(&self) -> bool {
        if self.has_ended.load(Ordering::Relaxed) {
            return true;
        }
        let is_spent = |max: &usize| self.expanded.load(Ordering::Relaxed) >= *max;
        let is_over = self.stop.load(Ordering::Relaxed) || self.has_failed();
        let expands = !is_over && !self.expanded_max.get().is_some_and(is_spent);
        self.expanded.fetch_add(usize::from(expands), Ordering::Relaxed);
        expands
    }
}

/// A set of up to 128 indexes that several threads add to. They read it for each state, so it shares no cache
/// line with the data that they write for each state.
#[derive(Default)]
#[repr(align(64))]
pub struct AtomicBits([AtomicU64; 2]);

impl AtomicBits {
    pub(crate) fn set(&self, place: usize) {
        self.0[place / 64].fetch_or(1 << (place % 64), Ordering::Relaxed);
    }

    /// Sets each `wanted` bit that is not set yet, and whose index satisfies the predicate.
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

    /// The set as a bit mask.
    pub fn bits(&self) -> u128 {
        let [low, high] = self
            .0
            .each_ref()
            .map(|word| u128::from(word.load(Ordering::Relaxed)));
        high << 64 | low
    }
}
