//! Random numbers from a seed.

use crate::cluster::MEMBERS;
use katakv_core::NodeId;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};

/// A seed always leads to the same walk.
pub struct Dice(Xoshiro256PlusPlus);

impl Dice {
    pub fn new(seed: u64) -> Dice {
        Dice(Xoshiro256PlusPlus::seed_from_u64(seed))
    }

    /// One of `0..sides`.
    pub fn roll(&mut self, sides: u64) -> u64 {
        self.0.random_range(0..sides)
    }

    pub fn member(&mut self) -> NodeId {
        MEMBERS[self.roll(3) as usize]
    }
}
