//! A replica takes a key that is absent now to have been absent all the time.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Absences, Store};

struct AbsentNowIsEnough;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "absent-now-is-enough",
    description: "a replica confirms that a key has stayed absent if its store lacks the key, whatever its log has",
    source: "the ABA problem",
    scope: "small-transactions",
    rules: &AbsentNowIsEnough,
    caught_by: CaughtBy::Properties(&["no absence hides a value"]),
};

impl Mutation for AbsentNowIsEnough {
    fn confirms(&self, node: &MemNode, absences: &Absences) -> bool {
        absences.keys().all(|key| node.store().version(key).is_none())
    }
}
