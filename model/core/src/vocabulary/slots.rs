//! Maps keys to partitions. A key has one of the 16,384 hash slots of Redis Cluster, and each partition has a
//! range of slots.
//!
//! So clients of Redis Cluster can compute a key's slot, and users can keep keys together in the usual way:
//! in `{user:7}:cart`, only the *hash tag* between the braces is hashed.

use crate::{PARTITIONS, Partition};
use std::ops::Range;

/// How many slots there are.
pub const SLOTS: u16 = 1 << 14;

/// The slot of `key`: the CRC-16 (XMODEM) of its hash tag, or of the whole key if it has no tag. This
/// function is part of the storage format: with another one, stored keys would not be found.
pub fn slot_of_key(key: &[u8]) -> u16 {
    let crc = hash_tag(key).iter().fold(0_u16, |crc, byte| {
        (crc << 8) ^ CRC_OF_BYTE[usize::from(crc.to_be_bytes()[0] ^ byte)]
    });
    crc % SLOTS
}

impl Partition {
    /// The partition of `key`.
    pub fn of_key(key: &[u8]) -> Partition {
        let place = u32::from(slot_of_key(key)) * u32::from(PARTITIONS) / u32::from(SLOTS);
        Partition(place as u8)
    }

    /// The slots of this partition.
    pub fn slots(self) -> Range<u16> {
        let first = |partition: u8| {
            let slots = u32::from(partition) * u32::from(SLOTS);
            slots.div_ceil(u32::from(PARTITIONS)) as u16
        };
        first(self.0)..first(self.0 + 1)
    }
}

/// The bytes between the first `{` and the next `}`. The whole key if there are none.
fn hash_tag(key: &[u8]) -> &[u8] {
    let position = |bytes: &[u8], wanted| bytes.iter().position(|byte| *byte == wanted);
    let rest = position(key, b'{').map(|open| &key[open + 1..]);
    let tag = rest.and_then(|rest| Some(&rest[..position(rest, b'}')?]));
    tag.filter(|tag| !tag.is_empty()).unwrap_or(key)
}

const CRC_OF_BYTE: [u16; 256] = {
    const POLYNOMIAL: u16 = 0x1021;
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < table.len() {
        let mut crc = (byte as u16) << 8;
        let mut bit = 0;
        while bit < 8 {
            let carry = crc >> 15;
            crc = (crc << 1) ^ (carry * POLYNOMIAL);
            bit += 1;
        }
        table[byte] = crc;
        byte += 1;
    }
    table
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_the_slots_of_redis() {
        for (key, slot) in [("", 0), ("123456789", 12_739), ("foo", 12_182), ("bar", 5_061)] {
            assert_eq!(slot_of_key(key.as_bytes()), slot, "{key}");
        }
    }

    #[test]
    fn only_the_first_hash_tag_counts_unless_it_is_empty() {
        let is_beside = |one: &str, other: &str| slot_of_key(one.as_bytes()) == slot_of_key(other.as_bytes());
        assert!(is_beside("{user:7}:cart", "user:7"));
        assert!(is_beside("a{b}{c}", "b"));
        assert!(is_beside("a{{b}}", "{b"));
        assert!(!is_beside("{}a", "{}b"));
        assert!(!is_beside("{a", "{b"));
    }

    #[test]
    fn each_slot_belongs_to_the_partition_that_says_so() {
        let slots = Partition::all().flat_map(Partition::slots);
        assert!(slots.eq(0..SLOTS));
        for key in (0..1_000).map(|number| format!("key:{number}")) {
            let slot = slot_of_key(key.as_bytes());
            assert!(Partition::of_key(key.as_bytes()).slots().contains(&slot));
        }
    }
}
