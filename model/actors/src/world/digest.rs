//! The hash function for fingerprints of states. It gives the same result in every build and on every
//! machine, so that random walks can be repeated anywhere. It is fast on the small integers that states
//! consist of.
//!
//! One 64 x 64 -> 128 bit multiplication folds in each word, and its halves are xor-ed, as ahash does. This
//! protects against accidents, not against malice.

use std::collections::HashSet;
use std::hash::{BuildHasherDefault, Hash, Hasher};

const SEED: u64 = 0x243f_6a88_85a3_08d3;
const MULTIPLIER: u64 = 0x5851_f42d_4c95_7f2d;

/// A [`Hasher`] with fixed keys.
pub struct Digest(u64);

impl Default for Digest {
    fn default() -> Digest {
        Digest(SEED)
    }
}

/// The digest of one value.
pub fn digest(value: &impl Hash) -> u64 {
    let mut digest = Digest::default();
    value.hash(&mut digest);
    digest.finish()
}

/// The digest of a few words, in order.
pub fn mix<const N: usize>(words: [u64; N]) -> u64 {
    let mut digest = Digest::default();
    words.into_iter().for_each(|word| digest.write_u64(word));
    digest.finish()
}

/// A set of digests.
pub type Digests = HashSet<u64, BuildHasherDefault<Digest>>;

fn fold(word: u64, by: u64) -> u64 {
    let wide = u128::from(word) * u128::from(by);
    (wide as u64) ^ ((wide >> 64) as u64)
}

impl Hasher for Digest {
    fn finish(&self) -> u64 {
        fold(self.0 ^ SEED.rotate_left(32), SEED | 1)
    }

    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.write_u64(u64::from_le_bytes(word));
        }
        self.write_u64(bytes.len() as u64);
    }

    fn write_u8(&mut self, word: u8) {
        self.write_u64(u64::from(word));
    }

    fn write_u16(&mut self, word: u16) {
        self.write_u64(u64::from(word));
    }

    fn write_u32(&mut self, word: u32) {
        self.write_u64(u64::from(word));
    }

    fn write_u64(&mut self, word: u64) {
        // Without the rotation, a product of zero would forget everything before it.
        self.0 = fold(self.0 ^ word, MULTIPLIER).wrapping_add(self.0.rotate_left(23));
    }

    fn write_usize(&mut self, word: usize) {
        self.write_u64(word as u64);
    }

    fn write_isize(&mut self, word: isize) {
        self.write_u64(word as u64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_and_length_matter() {
        assert_ne!(mix([1, 2]), mix([2, 1]));
        assert_ne!(mix([0]), mix([0, 0]));
        assert_ne!(digest(&"a\0"), digest(&"a"));
    }
}
