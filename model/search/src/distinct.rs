//! Several paths to a goal that differ in more than the names of nodes and the order of steps.
//!
//! A breadth-first search reaches the goal many times, mostly by the first path plus one irrelevant step. So
//! this search prefers *direct* paths, from which no step can be left out.

use crate::find::{self, Answer, Goal};
use crate::progress::Progress;
use crate::shortest::Visit;
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::world::digest::digest;
use katakv_model_actors::{Action, Cluster, Renaming, State};
use std::collections::HashSet;
use std::convert::Infallible;

/// How many more states are searched for direct paths, once there are enough paths counting indirect ones.
const EXTRA_STATES_MAX: usize = 100_000;

/// What a search has found.
pub struct Paths {
    /// The shortest path comes first, then the other direct ones, and then those with needless steps.
    pub paths: Vec<Vec<Action>>,
    /// How many of the paths are direct.
    pub direct: usize,
    /// Why the search has ended. It is `Found` if there are enough paths.
    pub end: Answer,
}

/// Looks for `count` paths to `goal`.
pub fn paths(cluster: &Cluster, goal: Goal, count: usize, progress: impl FnMut(&Progress)) -> Paths {
    let replay = Replay {
        cluster,
        goal,
        start_state: cluster.outset(),
    };
    let symmetries = Vec::from_iter(replay.start_state.symmetries());
    let shape_of = |path: &[Action]| path_digest(&path[cluster.prefix.len()..], &symmetries);
    let mut direct = Vec::new();
    let mut padded = Vec::<Vec<Action>>::new();
    let mut direct_shapes = HashSet::new();
    let mut padded_shapes = HashSet::new();
    let mut states_left = EXTRA_STATES_MAX;
    let is_enough = |met: &Visit<'_>| {
        let is_goal = goal.is_met(cluster, met);
        if is_goal {
            let path = met.path();
            let shape = shape_of(&path);
            if direct_shapes.contains(&shape) {
                return Ok(false);
            } else if direct.is_empty() || !replay.has_needless_step(&path[cluster.prefix.len()..]) {
                direct_shapes.insert(shape);
                if padded_shapes.remove(&shape) {
                    padded.retain(|other| shape_of(other) != shape);
                }
                direct.push(path);
            } else if padded.len() < count && padded_shapes.insert(shape) {
                padded.push(path);
            }
        }
        if met.is_new && direct.len() + padded.len() >= count {
            states_left -= 1;
        }
        // If the first state is already a goal, every other path would only continue from it.
        let is_at_once = is_goal && met.step.is_none();
        Ok::<_, Infallible>(direct.len() == count || states_left == 0 || is_at_once)
    };
    let Ok(end) = find::find_first(cluster, is_enough, progress);
    Paths {
        direct: direct.len(),
        paths: direct.into_iter().chain(padded).take(count).collect(),
        end,
    }
}

/// Hashes a path, ignoring the order of its steps and the node renamings in `symmetries`.
fn path_digest(steps: &[Action], symmetries: &[Renaming]) -> u64 {
    let renamed = symmetries.iter().map(|names| {
        let mut sentences = Vec::from_iter(steps.iter().map(|step| step.renamed(*names).to_string()));
        sentences.sort();
        digest(&sentences)
    });
    renamed.min().expect("the identity is a symmetry")
}

struct Replay<'a> {
    cluster: &'a Cluster,
    goal: Goal,
    start_state: State,
}

impl Replay<'_> {
    /// Whether the goal is still reached without one of `steps`. Later steps that this makes impossible are
    /// skipped too.
    fn has_needless_step(&self, steps: &[Action]) -> bool {
        (0..steps.len()).rev().any(|left_out| {
            let others = steps[..left_out].iter().chain(&steps[left_out + 1..]);
            self.is_reached_by(others)
        })
    }

    fn is_reached_by<'a>(&self, mut steps: impl Iterator<Item = &'a Action>) -> bool {
        let mut state = self.start_state.clone();
        steps.any(|action| {
            let mut enabled = Vec::new();
            self.cluster.enabled(&state, &mut enabled);
            let possible = enabled
                .contains(action)
                .then(|| self.cluster.follow(&state, action));
            let Some(transition) = possible.flatten() else {
                return false;
            };
            let step = Step {
                before: &state,
                action,
                transition: &transition,
            };
            let is_reached = self.goal.is_reached(self.cluster, &transition.state, Some(&step));
            state = transition.state;
            is_reached
        })
    }
}
