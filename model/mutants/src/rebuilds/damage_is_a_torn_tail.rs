//! A replica cuts its log at a damaged record, as it would cut a torn tail after a crash. But the dropped
//! records were synced.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};

struct DamageIsATornTail;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "damage-is-a-torn-tail",
    description: "a replica that finds a damaged record drops the rest of its log, and goes on voting as if nothing were lost",
    source: "Alagappan et al. 2018, Protocol-Aware Recovery for Consensus-Based Storage, §3.3: LogCabin and ZooKeeper truncate",
    scope: "rebuild-damage with writes=1",
    rules: &DamageIsATornTail,
    caught_by: CaughtBy::Properties(&["a learner never campaigns", "leader completeness"]),
};

impl Mutation for DamageIsATornTail {
    fn cuts_damage(&self) -> bool {
        true
    }
}
