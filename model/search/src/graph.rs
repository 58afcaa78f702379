//! The state graph of a scope, and paths that cover every edge of it.
//!
//! Stateright's visitors see states, not edges, so the graph is walked here. As in the checker, states that
//! differ only in the names of the replicas are one state. So the edges have canonical names, which are the same
//! in every renaming of a state. Along a path, replicas keep their names.

use katakv_model_actors::{Action, Cluster, Renaming, State, Transition};
use std::collections::{HashMap, VecDeque};

/// A state graph. Its states are numbered in breadth-first order, and the initial state is 0.
pub struct Graph {
    /// The edges of each state. Their order depends on the scope alone.
    pub edges: Vec<Vec<Edge>>,
    /// The edge by which each state was found first.
    parents: Vec<Option<EdgeRef>>,
    /// Maps the replicas' names in the initial state to their canonical names.
    initial_names: Renaming,
}

pub struct Edge {
    /// The action, with the replicas' canonical names.
    pub action: Action,
    to: usize,
    /// Each renaming maps the canonical names of the source state to those of the state `to`. There are
    /// several if replicas are interchangeable in `to`.
    renamings: Vec<Renaming>,
}

/// An edge, by its state and its position among that state's edges.
type EdgeRef = (usize, usize);

/// A path of this length is not extended further, so that people can still read it.
const STEPS_MAX: usize = 60;

/// The most states that are searched for an uncovered edge, to extend a path.
const EXTENSION_STATES_MAX: usize = 200;

impl Graph {
    /// Walks every state of a cluster. Calls `visit` for each edge with the state that it leaves, the action
    /// and the result.
    pub fn walk(cluster: &Cluster, mut visit: impl FnMut(&State, &Action, &Transition)) -> Graph {
        let initial = cluster.initial();
        let symmetry = cluster.scope.symmetry;
        let initial_names = initial.canonical_renaming(symmetry);
        let mut known = HashMap::from([(initial.digest(), 0)]);
        let mut frontier = VecDeque::from([initial]);
        let mut edges = Vec::new();
        let mut parents = vec![None];
        let mut enabled = Vec::new();
        while let Some(state) = frontier.pop_front() {
            let from = edges.len();
            let names = state.canonical_renaming(symmetry);
            let mut of_state = Vec::new();
            enabled.clear();
            cluster.enabled(&state, &mut enabled);
            for action in enabled.drain(..) {
                let Some(transition) = cluster.perform(&state, &action) else {
                    continue;
                };
                visit(&state, &action, &transition);
                let next = &transition.state;
                let to = *known.entry(next.digest()).or_insert_with(|| {
                    parents.push(Some((from, of_state.len())));
                    frontier.push_back(next.clone());
                    parents.len() - 1
                });
                let renamings = next.canonical_renamings(symmetry);
                of_state.push(Edge {
                    action: action.renamed(names),
                    to,
                    renamings: renamings.map(|next| next.after(names.inverse())).collect(),
                });
            }
            of_state.shrink_to_fit();
            edges.push(of_state);
        }
        Graph {
            edges,
            parents,
            initial_names,
        }
    }

    /// The steps of paths from the initial state that together cover every edge. The same graph always gives
    /// the same paths.
    ///
    /// Greedy: a path goes to the shallowest edge that is not covered, then on to the nearest further one,
    /// for as long as there is one nearby. A scope's budgets only shrink, so deep edges are found on the way
    /// forward.
    pub fn cover(&self) -> Vec<Vec<Action>> {
        self.covering_paths()
            .iter()
            .map(|path| self.steps(path))
            .collect()
    }

    /// The paths of [`Graph::cover`], sorted so that neighbours share the longest possible prefix.
    pub fn sorted_cover(&self) -> Vec<Vec<Action>> {
        let mut paths = self.covering_paths();
        paths.sort_unstable();
        paths.into_iter().map(|path| self.steps(&path)).collect()
    }

    fn covering_paths(&self) -> Vec<Vec<EdgeRef>> {
        let mut cover = Cover {
            edges: &self.edges,
            covered: vec![0; self.edges.len()],
            is_exhausted: vec![false; self.edges.len()],
            found_by: vec![None; self.edges.len()],
        };
        let mut paths = Vec::new();
        for state in 0..self.edges.len() {
            while cover.uncovered_edge(state).is_some() {
                let mut path = self.path_to(state);
                let mut end = state;
                while let Some(further) = cover.extend(end) {
                    path.extend(further);
                    let (from, edge) = path[path.len() - 1];
                    end = self.edges[from][edge].to;
                    if path.len() >= STEPS_MAX {
                        break;
                    }
                }
                paths.push(path);
            }
        }
        paths
    }

    /// A shortest path from the initial state.
    fn path_to(&self, mut state: usize) -> Vec<EdgeRef> {
        let mut path = Vec::new();
        while let Some((from, edge)) = self.parents[state] {
            path.push((from, edge));
            state = from;
        }
        path.reverse();
        path
    }

    /// The actions of a path, with the names that the replicas have in the initial state.
    fn steps(&self, path: &[EdgeRef]) -> Vec<Action> {
        let mut names = self.initial_names;
        let mut steps = Vec::with_capacity(path.len());
        for (state, edge) in path {
            let Edge {
                action, renamings, ..
            } = &self.edges[*state][*edge];
            steps.push(action.renamed(names.inverse()));
            let next = renamings.iter().map(|next| next.after(names)).min();
            names = next.expect("a state has canonical names");
        }
        steps
    }
}

/// Which edges are covered.
struct Cover<'a> {
    edges: &'a [Vec<Edge>],
    /// For each state, how many of its edges are covered. Edges are covered in order.
    covered: Vec<usize>,
    /// For each state, whether it is known to lead to no uncovered edge.
    is_exhausted: Vec<bool>,
    /// For each state, the edge by which the current call of `extend` has found it.
    found_by: Vec<Option<EdgeRef>>,
}

impl Cover<'_> {
    /// The first edge of `state` that is not covered.
    fn uncovered_edge(&self, state: usize) -> Option<EdgeRef> {
        let edge = self.covered[state];
        (edge < self.edges[state].len()).then_some((state, edge))
    }

    /// Covers the nearest uncovered edge after `start`, if there is one nearby. Returns the shortest path
    /// that ends with that edge.
    fn extend(&mut self, start: usize) -> Option<Vec<EdgeRef>> {
        let mut found = vec![start];
        let mut searched = 0;
        let mut open = None;
        while let Some(state) = found.get(searched).copied() {
            open = self.uncovered_edge(state);
            if open.is_some() || searched == EXTENSION_STATES_MAX {
                break;
            }
            searched += 1;
            for (position, edge) in self.edges[state].iter().enumerate() {
                let is_new = edge.to != start && self.found_by[edge.to].is_none();
                if is_new && !self.is_exhausted[edge.to] {
                    self.found_by[edge.to] = Some((state, position));
                    found.push(edge.to);
                }
            }
        }
        let path = open.map(|edge| {
            let mut path = vec![edge];
            while let Some(before) = self.found_by[path[path.len() - 1].0] {
                path.push(before);
            }
            path.reverse();
            path
        });
        if let Some((state, _)) = open {
            self.covered[state] += 1;
        }
        // If every reachable state was searched in vain, none of them needs to be searched again.
        let is_exhausted = searched == found.len();
        for state in found {
            self.found_by[state] = None;
            self.is_exhausted[state] |= is_exhausted;
        }
        path
    }
}
