//! A read joins a round that has already begun. A follower may have confirmed that round before the read
//! arrived.

use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct ReadsJoinARound;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "reads-join-a-round",
    description: "a leader answers a read on a confirmation of its leadership that it had asked for before the read, \
                  and may be deposed by now",
    source: "Ongaro, thesis §6.4, step 3",
    scope: "read-rounds",
    rules: &ReadsJoinARound,
    caught_by: CaughtBy::Properties(&["linearizable"]),
};

impl Rules for ReadsJoinARound {
    fn read_round(&self, last: u64) -> u64 {
        last.max(1)
    }
}
