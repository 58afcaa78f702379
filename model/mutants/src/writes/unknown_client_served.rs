//! The leader serves a client that was forgotten after its write was applied. So the retry is applied again.

use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct UnknownClientServed;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "unknown-client-served",
    description: "the leader accepts a retry from a client that it has forgotten, and so takes it for a new write",
    source: "Ongaro's thesis, §6.3: to give a client a new session would apply its old writes again",
    scope: "client-evicted",
    rules: &UnknownClientServed,
    caught_by: CaughtBy::Properties(&["exactly once"]),
};

impl Rules for UnknownClientServed {
    fn is_new_write(&self, _: bool, is_in_log: bool) -> bool {
        !is_in_log
    }
}
