//! Random numbers that are the same in every build and on every machine.

use katakv_model_actors::world::digest::mix;

/// A generator of our own, because the seeds in stored findings must keep their meaning.
pub struct Rng(u64);

impl Rng {
    /// A generator whose seed has several parts.
    pub fn new<const N: usize>(seed: [u64; N]) -> Rng {
        Rng(mix(seed))
    }

    /// A random 64-bit number.
    pub fn word(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(1);
        mix([self.0])
    }

    /// A random number in `0.0..1.0`.
    pub fn share(&mut self) -> f64 {
        (self.word() >> 11) as f64 / (1u64 << 53) as f64
    }

    /// A random number in `0..bound`.
    pub fn below(&mut self, bound: usize) -> usize {
        (self.word() % bound as u64) as usize
    }

    /// A random element of `all`.
    pub fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }

    /// A random index of `weights`, with a probability in proportion to its weight.
    pub fn weighted(&mut self, weights: &[f64]) -> usize {
        let mut left = self.share() * weights.iter().sum::<f64>();
        let place = weights.iter().position(|weight| {
            left -= weight;
            left <= 0.0
        });
        place.unwrap_or(0)
    }
}
