//! A shortcut that shows recoverability during the main search of a scope.
//!
//! For each state, the search records one delivery or sync that changes it. A state without any is *drained*.
//! If the recorded steps have no cycle, they lead from every state to a drained one. If each drained state
//! can be repaired, every state recovers. Otherwise nothing is known, because other steps may help, and
//! [`analyze`](super::analyze) must decide.

use super::Recoverability;
use super::repair::Repair;
use katakv_model_actors::cluster::observed::Watcher;
use katakv_model_actors::world::digest::Digest;
use katakv_model_actors::{Action, Cluster, State, Transition};
use std::cell::RefCell;
use std::collections::HashMap;
use std::hash::BuildHasherDefault;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard};

/// Records one delivery or sync for each state. The threads of a search share this value.
#[derive(Clone, Default)]
pub(crate) struct DrainRecorder(Arc<Mutex<RecordedSteps>>);

thread_local! {
    /// The step that this thread has recorded last, with the digest of the state before it. A search asks for
    /// the actions of a state, and then takes each of them on the same thread. This cache saves computing
    /// that step again.
    static LAST_STEP: RefCell<Option<(u64, Action, Transition)>> = const { RefCell::new(None) };
}

#[derive(Default)]
struct RecordedSteps {
    /// For each recorded step, the digests of the states before and after it.
    steps: Vec<(u64, u64)>,
    drained: Vec<State>,
}

impl Watcher for DrainRecorder {
    fn reached(&self, cluster: &Cluster, state: &State, actions: &[Action]) {
        // After the search, Stateright takes the steps to each of its discoveries again.
        if cluster.observed.has_ended.load(Ordering::Relaxed) {
            return;
        }
        let step = cluster.drain_step_among(state, actions);
        match &step {
            Some((_, next)) => self.lock().steps.push((state.digest(), next.state.digest())),
            None => self.lock().drained.push(state.clone()),
        }
        LAST_STEP.set(step.map(|(action, next)| (state.digest(), action.clone(), next)));
    }

    fn computed(&self, state: &State, action: &Action) -> Option<Transition> {
        LAST_STEP.with_borrow_mut(|last| {
            let noted = last.take_if(|(from, by, _)| *from == state.digest() && by == action);
            noted.map(|(.., transition)| transition)
        })
    }
}

impl DrainRecorder {
    /// Returns a result if the recorded steps show that every state recovers. The search must have been
    /// exhaustive. Returns `None` otherwise, or as soon as `goes_on` returns false.
    pub(crate) fn all_recover(
        &self,
        cluster: &Cluster,
        goes_on: impl Fn() -> bool,
    ) -> Option<Recoverability> {
        let RecordedSteps { steps, drained } = &*self.lock();
        let mut repair = Repair::new(cluster);
        let mut timers = 0;
        for state in drained {
            goes_on().then_some(())?;
            timers = timers.max(repair.timers_needed(state)?);
        }
        all_lead_to(steps, drained.iter().map(State::digest)).then_some(Recoverability {
            states: steps.len() + drained.len(),
            stuck: 0,
            timers,
            nearest: None,
        })
    }

    fn lock(&self) -> MutexGuard<'_, RecordedSteps> {
        self.0.lock().expect("nothing panics while it is locked")
    }
}

/// Whether `steps` lead from each of their states to one of `ends`.
fn all_lead_to(steps: &[(u64, u64)], ends: impl Iterator<Item = u64>) -> bool {
    // Maps each state to the next one, or to `None` once the state is known to lead to an end.
    let pairs = steps.iter().map(|(from, to)| (*from, Some(*to)));
    let mut next: HashMap<_, _, BuildHasherDefault<Digest>> =
        pairs.chain(ends.map(|end| (end, None))).collect();
    let mut path = Vec::new();
    for &(mut state, _) in steps {
        path.clear();
        while let Some(to) = next.get_mut(&state).and_then(Option::take) {
            path.push(state);
            state = to;
        }
        if path.contains(&state) || !next.contains_key(&state) {
            return false;
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cycle_or_an_unknown_state_leads_nowhere() {
        let lead_to_9 = |steps| all_lead_to(steps, [9].into_iter());
        assert!(lead_to_9(&[(1, 2), (3, 2), (2, 9)]));
        assert!(!lead_to_9(&[(4, 9), (1, 2), (2, 3), (3, 2)]));
        assert!(!lead_to_9(&[(1, 9), (2, 8)]));
    }
}
