//! Where walks begin: mostly not at the start, but where an earlier walk has shown something new (Ecoffet et
//! al., *First return, then explore*, 2021). So rare events add up along a path.

use super::rng::Rng;
use std::collections::HashMap;

/// The end of a path, from which a walk can go on.
pub trait PathEnd: Clone {
    /// Of two paths to one situation, the archive keeps the one that costs less.
    fn cost(&self) -> (usize, usize);

    /// How many times as often as usual a walk begins here.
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

    /// The rarest of a few. Now and then none.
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
