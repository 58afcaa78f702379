//! The random preferences of one walk: which steps it favours, and which it *holds* back for a while. This
//! file knows no protocol, so kinds of actions, nodes and links are plain numbers here.

use super::rng::Rng;

/// The weight of a step that is held back. It is so small that the step happens only if nothing else can.
pub const HELD: f64 = 1e-9;

/// The preferences of one walk.
pub struct Bias {
    /// The seed that decides the weights, and what is held back when.
    pub(super) seed: u64,
    /// The fraction of the time for which each node, link or kind of action is held back.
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

    /// A random weight: 1, halved fewer than `times` times. It stays the same throughout the walk for one
    /// `kind` of action at the node `of`.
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

    /// Whether this node, link or kind of action is held back now. That is drawn anew for each period. Each
    /// of them has its own length of period, from 8 to 256 steps.
    fn is_held(&self, [one, other]: [u64; 2]) -> bool {
        let mut rng = Rng::new([self.seed, one, other]);
        let period = (self.steps + rng.word() % 256) >> (3 + rng.below(6));
        Rng::new([rng.word(), period]).share() < self.held
    }
}
