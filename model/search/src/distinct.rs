//! Several paths to a goal that differ in more than the names of nodes and the order of steps.
//!
//! A breadth-first search meets the goal again and again, mostly on the first path with one more step that
//! has nothing to do with it. So *direct* paths are preferred: those from which no step can be left out.

use crate::find::{self, Answer};
use crate::progress::Progress;
use crate::shortest::Visit;
use katakv_model_lib::properties::witnesses::{Seen, Witness};
use katakv_model_lib::system::step::Step;
use katakv_model_lib::world::digest::digest;
use katakv_model_lib::world::nodes::NODES;
use katakv_model_lib::{Action, State, System};
use std::collections::{BTreeMap, HashSet};
use std::convert::Infallible;

/// Once there are enough paths with needless steps, direct ones are looked for among so many more states.
const STATES_BEYOND: usize = 100_000;

/// What a search has found.
pub struct Paths {
    /// The shortest path comes first, then the other direct ones, and then those with needless steps.
    pub paths: Vec<Vec<Action>>,
    /// How many of them are direct.
    pub direct: usize,
    /// Why the search has ended. It is `Found` if there are enough paths.
    pub end: Answer,
}

/// Looks for `count` paths to `witness`, or to a state that a user's [own](crate::own) conditions flag.
pub fn paths(
    system: &System,
    witness: Option<&Witness>,
    count: usize,
    progress: impl FnMut(&Progress),
) -> Paths {
    let goal = Goal {
        system,
        witness,
        outset: system.outset(),
    };
    let (mut direct, mut padded) = (Vec::new(), Vec::<Vec<Action>>::new());
    let (mut direct_shapes, mut padded_shapes) = (HashSet::new(), HashSet::new());
    let mut states_left = STATES_BEYOND;
    let is_enough = |met: &Visit<'_>| {
        let is_goal = met.state.is_flagged() || witness.is_some_and(|witness| met.shows(system, witness));
        if is_goal {
            let path = met.path();
            let shape = shape(&path);
            if direct_shapes.contains(&shape) {
                return Ok(false);
            } else if direct.is_empty() || !goal.has_needless_step(&path[system.prefix.len()..]) {
                direct_shapes.insert(shape);
                if padded_shapes.remove(&shape) {
                    padded.retain(|other| self::shape(other) != shape);
                }
                direct.push(path);
            } else if padded.len() < count && padded_shapes.insert(shape) {
                padded.push(path);
            }
        }
        if met.is_new && direct.len() + padded.len() >= count {
            states_left -= 1;
        }
        // Every other path would only go on from a goal that is reached at once.
        let is_at_once = is_goal && met.step.is_none();
        Ok::<_, Infallible>(direct.len() == count || states_left == 0 || is_at_once)
    };
    let Ok(end) = find::first(system, is_enough, progress);
    Paths {
        direct: direct.len(),
        paths: direct.into_iter().chain(padded).take(count).collect(),
        end,
    }
}

/// The same for paths in which the nodes take the same steps, whatever their names and the order of the
/// steps.
fn shape(path: &[Action]) -> u64 {
    let mut by_node = BTreeMap::<_, Vec<String>>::new();
    for action in path {
        let without_name = |sentence: String, node: &_| sentence.replace(&ToString::to_string(node), "n");
        let sentence = NODES.iter().fold(action.to_string(), without_name);
        by_node.entry(action.node()).or_default().push(sentence);
    }
    let mut steps = Vec::from_iter(by_node.into_values());
    steps.iter_mut().for_each(|sentences| sentences.sort());
    steps.sort();
    digest(&steps)
}

struct Goal<'a> {
    system: &'a System,
    witness: Option<&'a Witness>,
    outset: State,
}

impl Goal<'_> {
    /// Whether the goal is still reached if one of `steps` is left out, with those that are not possible
    /// without it.
    fn has_needless_step(&self, steps: &[Action]) -> bool {
        (0..steps.len()).rev().any(|left_out| {
            let others = steps[..left_out].iter().chain(&steps[left_out + 1..]);
            self.is_reached_by(others)
        })
    }

    fn is_reached_by<'a>(&self, mut steps: impl Iterator<Item = &'a Action>) -> bool {
        let mut state = self.outset.clone();
        steps.any(|action| {
            let mut enabled = Vec::new();
            self.system.enabled(&state, &mut enabled);
            let possible = enabled
                .contains(action)
                .then(|| self.system.follow(&state, action));
            let Some(transition) = possible.flatten() else {
                return false;
            };
            let shows = |witness: &Witness| match witness.seen {
                Seen::InState(seen) => seen(self.system, &transition.state),
                Seen::InStep(seen) => seen(&Step {
                    before: &state,
                    action,
                    transition: &transition,
                }),
            };
            let is_reached = transition.state.is_flagged() || self.witness.is_some_and(shows);
            state = transition.state;
            is_reached
        })
    }
}
