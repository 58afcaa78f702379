//! What one walk prefers and what it holds back, whatever it walks through. Kinds of actions, nodes and links
//! are numbers here.

use super::rng::Rng;

/// The weight of what is held: it happens only if nothing else can.
pub const HELD: f64 = 1e-9;

/// The preferences of one walk.
pub struct Bias {
    /// Decides the weights, and what is held when.
    pub(super) seed: u64,
    /// The share of the time for which each thing is held.
    pub held: f64,
    /// How many steps the walk has begun.
    pub steps: u64,
}

impl Bias {
    /// Draws the preferences.
    pub fn new(rng: &mut Rng) -> Bias {
        Bias {
            seed: rng.word(),
            held: rng.one_of(&[0.0, 0.0, 0.05, 0.15]),
            steps: 0,
        }
    }

    /// 1, halved fewer than so many `times`. The result is the same throughout the walk, for one `kind` of
    /// action `of` one node.
    pub fn halved(&self, kind: u64, of: u64, times: usize) -> f64 {
        1.0 / f64::from(1u32 << Rng::new([self.seed, kind, of]).below(times))
    }

    /// [`HELD`] while one of the `things` is held, and otherwise 1.
    pub fn unless_held(&self, things: &[[u64; 2]]) -> f64 {
        if things.iter().any(|thing| self.is_held(*thing)) {
            HELD
        } else {
            1.0
        }
    }

    /// Each thing has periods of its own length, from 8 steps to 256.
    fn is_held(&self, [one, other]: [u64; 2]) -> bool {
        let mut rng = Rng::new([self.seed, one, other]);
        let period = (self.steps + rng.word() % 256) >> (3 + rng.below(6));
        Rng::new([rng.word(), period]).share() < self.held
    }
}
