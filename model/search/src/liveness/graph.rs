//! The graph in which the liveness search looks for a cycle. It has the reached points, numbered
//! breadth-first, and the fair steps during which the goal stays owed.

use katakv_model_actors::world::digest::Digest;
use std::collections::HashMap;
use std::hash::BuildHasherDefault;
use std::iter;
use std::ops::Range;

#[derive(Default)]
pub(super) struct Graph {
    numbers: HashMap<u64, u32, BuildHasherDefault<Digest>>,
    /// For each point: its key, its parent, and the index of the parent's step that leads to it.
    points: Vec<(u64, u32, u32)>,
    /// For each expanded point: its range in `edges`, and whether those edges are timeouts.
    expanded: Vec<(Range<u32>, bool)>,
    edges: Vec<u32>,
    /// A point on a cycle without a timeout, if [`Graph::find_cycle`] has found one. Such a cycle is not
    /// fair, so it is no counterexample. But the search then cannot show that the property holds.
    pub(super) unfair_cycle: Option<usize>,
}

#[derive(Clone, Copy, PartialEq)]
enum Visit {
    Never,
    OnPath,
    Done,
}

impl Graph {
    pub(super) fn len(&self) -> usize {
        self.points.len()
    }

    /// The number of the next point to expand.
    pub(super) fn expanded(&self) -> usize {
        self.expanded.len()
    }

    /// Whether the goal was ever owed for a step.
    pub(super) fn was_goal_ever_owed(&self) -> bool {
        !self.edges.is_empty()
    }

    /// Adds the point with this key, unless it is known. Returns its number, and whether it is new.
    pub(super) fn add(&mut self, key: u64, (from, choice): (usize, usize)) -> (u32, bool) {
        let next = self.points.len() as u32;
        let number = *self.numbers.entry(key).or_insert(next);
        self.points
            .extend((number == next).then_some((key, from as u32, choice as u32)));
        (number, number == next)
    }

    pub(super) fn expand(&mut self, edges: &[u32], are_timeouts: bool) {
        let first = self.edges.len() as u32;
        self.edges.extend(edges);
        self.expanded.push((first..self.edges.len() as u32, are_timeouts));
    }

    /// The shortest path to the point `to`, as the index of the step to take at each point.
    pub(super) fn choices_leading_to(&self, to: usize) -> Vec<usize> {
        let backwards = iter::successors(Some(to), |point| Some(self.points[*point].1 as usize));
        let mut choices = Vec::from_iter(
            backwards
                .take_while(|point| *point != 0)
                .map(|point| self.points[point].2 as usize),
        );
        choices.reverse();
        choices
    }

    /// The number of steps from the first point to the last expanded one.
    pub(super) fn depth(&self) -> usize {
        self.expanded()
            .checked_sub(1)
            .map_or(0, |last| self.choices_leading_to(last).len())
    }

    /// Finds a cycle with a timeout. Returns its shallowest point at which a timer fires, and the keys of the
    /// points that lead from there back to that point.
    pub(super) fn find_cycle(&mut self) -> Option<(usize, Vec<u64>)> {
        let mut visits = vec![Visit::Never; self.expanded.len()];
        let mut roots = 0..visits.len();
        let mut path = Vec::<(usize, Range<u32>)>::new();
        loop {
            let next = match path.last_mut().map(|(point, edges)| (*point, edges.next())) {
                None => roots.next()?,
                Some((_, Some(edge))) => self.edges[edge as usize] as usize,
                Some((point, None)) => {
                    visits[point] = Visit::Done;
                    path.pop();
                    continue;
                }
            };
            match visits.get(next) {
                Some(Visit::Never) => {
                    visits[next] = Visit::OnPath;
                    path.push((next, self.expanded[next].0.clone()));
                }
                Some(Visit::OnPath) => {
                    let cycle = path
                        .iter()
                        .map(|(point, _)| *point)
                        .skip_while(|point| *point != next);
                    if let Some(entry) = cycle.clone().filter(|point| self.expanded[*point].1).min() {
                        let around = cycle
                            .clone()
                            .cycle()
                            .skip_while(|point| *point != entry)
                            .skip(1)
                            .take(cycle.count());
                        return Some((entry, around.map(|point| self.points[point].0).collect()));
                    }
                    self.unfair_cycle.get_or_insert(next);
                }
                Some(Visit::Done) | None => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cycle_with_a_timeout_is_a_counterexample() {
        let cycle = |edges: &[&[u32]], timeout| {
            let mut graph = Graph::default();
            for (point, edges) in edges.iter().enumerate() {
                graph.add(10 + point as u64, (0, 0));
                graph.expand(edges, point == timeout);
            }
            (graph.find_cycle(), graph.unfair_cycle.is_some())
        };
        assert_eq!(
            cycle(&[&[1, 2], &[3], &[3], &[4]], 3),
            (None, false),
            "paths join, and one is not expanded"
        );
        assert_eq!(
            cycle(&[&[1], &[2], &[3], &[1]], 2),
            (Some((2, vec![13, 11, 12])), false)
        );
        assert_eq!(cycle(&[&[], &[1]], 1), (Some((1, vec![11])), false));
        assert_eq!(cycle(&[&[1], &[2], &[1]], 0), (None, true));
    }
}
