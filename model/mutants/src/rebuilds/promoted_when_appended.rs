//! A learner becomes a voter as soon as it has its promotion entry, when the other two replicas have promised
//! nothing about that entry yet.

use crate::{CaughtBy, Mutant};
use katakv_core::{Index, Rules};

struct PromotedWhenAppended;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "promoted-when-appended",
    description: "a rebuilt replica acts as a voter as soon as it has the entry that makes it one, before that entry \
                  is committed",
    source: "Ongaro's thesis, §4.1: there a server uses a configuration that is merely appended, because the others bear with it",
    scope: "rebuild-crash",
    rules: &PromotedWhenAppended,
    caught_by: CaughtBy::Properties(&["a learner is never counted"]),
};

impl Rules for PromotedWhenAppended {
    fn promotes(&self, _: Index, _: Index) -> bool {
        true
    }
}
