//! The leader answers a read without a round of confirmations, although it may have been replaced.

use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct ReadsWithoutRound;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "reads-without-round",
    description: "a leader answers a read without asking a majority whether it still leads",
    source: "stale reads of Consul and etcd, Jepsen 2014",
    scope: "reads",
    rules: &ReadsWithoutRound,
    caught_by: CaughtBy::Properties(&["linearizable"]),
};

impl Rules for ReadsWithoutRound {
    fn read_round(&self, _: u64) -> u64 {
        0
    }
}
