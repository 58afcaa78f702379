//! The archive of states from which random walks start. Most walks start where an earlier walk has found
//! something new, and not in the initial state (Ecoffet et al., *First return, then explore*, 2021). So rare
//! events add up along a path.

use super::rng::Rng;
use std::collections::HashMap;

/// The end of a path, from which a walk can go on.
pub trait PathEnd: Clone {
    /// The cost of the path. Of two paths to the same situation, the archive keeps the cheaper one.
    fn cost(&self) -> (usize, usize);

    /// How strongly the archive prefers this end as the start of a walk. The default is 1.
    fn weight(&self) -> usize {
        1
    }
}

/// For each situation, how often it was seen, and the cheapest path to it.
pub struct Archive<E> {
    places: HashMap<u64, usize>,
    situations: Vec<(usize, E)>,
}

impl<E> Default for Archive<E> {
    fn default() -> Archive<E> {
        Archive {
            places: HashMap::new(),
            situations: Vec::new(),
        }
    }
}

impl<E: PathEnd> Archive<E> {
    /// Notes that a walk has reached `situation` at `end`.
    pub fn add(&mut self, situation: u64, end: &E) {
        let place = *self.places.entry(situation).or_insert_with(|| {
            self.situations.push((0, end.clone()));
            self.situations.len() - 1
        });
        let (seen, cheapest) = &mut self.situations[place];
        *seen += 1;
        if end.cost() < cheapest.cost() {
            *cheapest = end.clone();
        }
    }

    pub(super) fn cheapest(&self, situation: u64) -> Option<&E> {
        Some(&self.situations[*self.places.get(&situation)?].1)
    }

    /// Draws up to four situations at random, and returns the path to the rarest. Sometimes draws none, and
    /// returns `None`.
    pub fn draw(&mut self, rng: &mut Rng) -> Option<&E> {
        let few = rng.below(5).min(self.situations.len());
        let drawn = (0..few).map(|_| rng.below(self.situations.len()));
        let place = drawn.min_by_key(|place| {
            let (seen, end) = &self.situations[*place];
            seen / end.weight()
        })?;
        let (seen, end) = &mut self.situations[place];
        *seen += 1;
        Some(end)
    }
}
