//! Shortens a path that shows a fault (Zeller and Hildebrandt, *Simplifying and Isolating Failure-Inducing Input*, 2002).

use crate::outline::outline;
use katakv_model_actors::cluster::step::Arrival;
use katakv_model_actors::{Action, Cluster, State};
use katakv_model_process::interrupt;

/// Removes runs of `steps` for as long as the rest still shows the fault. Tries long runs first and single
/// steps last, until no step can be removed. `shows` gets the remaining steps. It returns those that lead to
/// the fault, or `None` if the fault is gone.
pub fn fewer_steps<S: Clone>(mut steps: Vec<S>, mut shows: impl FnMut(Vec<S>) -> Option<Vec<S>>) -> Vec<S> {
    let mut piece = steps.len() / 2;
    while piece > 0 {
        let mut from = 0;
        let mut has_shrunk = false;
        while from < steps.len() {
            let rest = steps[..from].iter().chain(steps.iter().skip(from + piece));
            match shows(rest.cloned().collect()) {
                Some(shorter) => (steps, has_shrunk) = (shorter, true),
                None => from += piece,
            }
        }
        piece = if piece == 1 && has_shrunk { 1 } else { piece / 2 };
    }
    steps
}

/// `path` without the steps that it does not need to reach a goal. The prefix of `cluster` stays.
pub(crate) fn path_to_goal(
    cluster: &Cluster,
    path: &[Action],
    is_goal: impl Fn(&State) -> bool,
) -> Vec<Action> {
    let (prefix, onward) = path.split_at(cluster.prefix.len());
    let onward = fewer_steps(onward.to_vec(), |steps| {
        let (taken, end) = replay_while(cluster, &steps, |state, _| !is_goal(state));
        is_goal(&end).then_some(taken)
    });
    [prefix, &onward].concat()
}

/// Replays `steps` from the state where searches of `cluster` begin, while `goes_on` returns true. Returns
/// the steps taken and the final state.
///
/// Removing a step changes the epochs and indexes in later messages. So a step that is no longer possible is
/// replaced by one of the same kind between the same nodes, or skipped if there is none.
pub(crate) fn replay_while(
    cluster: &Cluster,
    steps: &[Action],
    mut goes_on: impl FnMut(&State, Arrival<'_>) -> bool,
) -> (Vec<Action>, State) {
    let mut state = cluster.outset();
    let mut taken = Vec::new();
    let mut steps = steps.iter();
    let mut before = None;
    while goes_on(&state, before.as_ref().zip(taken.last()))
        && !interrupt::requested()
        && let Some(wanted) = steps.next()
    {
        let mut enabled = Vec::new();
        cluster.enabled(&state, &mut enabled);
        let same = enabled.iter().find(|action| *action == wanted);
        if let Some(action) =
            same.or_else(|| enabled.iter().find(|action| outline(action) == outline(wanted)))
            && let Some(transition) = cluster.follow(&state, action)
        {
            before = Some(std::mem::replace(&mut state, transition.state));
            taken.push(action.clone());
        }
    }
    (taken, state)
}
