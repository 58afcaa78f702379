//! The points that a search has reached, numbered breadth-first, and the fair steps along which the goal stays owed.

use katakv_model_actors::world::digest::Digest;
use std::collections::HashMap;
use std::hash::BuildHasherDefault;
use std::iter;
use std::ops::Range;

#[derive(Default)]
pub(super) struct Graph {
    numbers: HashMap<u64, u32, BuildHasherDefault<Digest>>,
    /// The key of each point, the point before it, and which of that one's steps leads to it.
    points: Vec<(u64, u32, u32)>,
    /// For each point that is expanded: where its `edges` are, and whether they are timeouts.
    expanded: Vec<(Range<u32>, bool)>,
    edges: Vec<u32>,
    /// A point of a cycle without a timeout, if [`Graph::cycle`] has met one. Such a cycle is not fair, and no proof either.
    pub(super) storm: Option<usize>,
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
    pub(super) fn has_owed(&self) -> bool {
        !self.edges.is_empty()
    }

    /// The number of the point, and whether it is new.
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

    /// The shortest way to a point.
    pub(super) fn choices(&self, to: usize) -> Vec<usize> {
        let backwards = iter::successors(Some(to), |point| Some(self.points[*point].1 as usize));
        let mut choices = Vec::from_iter(
            backwards
                .take_while(|point| *point != 0)
                .map(|point| self.points[point].2 as usize),
        );
        choices.reverse();
        choices
    }

    /// How far the last point that is expanded is from the first one.
    pub(super) fn depth(&self) -> usize {
        self.expanded()
            .checked_sub(1)
            .map_or(0, |last| self.choices(last).len())
    }

    /// A cycle with a timeout: the nearest of its points at which a timer fires, and the keys from there back to it.
    pub(super) fn cycle(&mut self) -> Option<(usize, Vec<u64>)> {
        let mut visits = vec![Visit::Never; self.expanded.len()];
        let (mut roots, mut path) = (0..visits.len(), Vec::<(usize, Range<u32>)>::new());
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
                    self.storm.get_or_insert(next);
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
            (graph.cycle(), graph.storm.is_some())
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
