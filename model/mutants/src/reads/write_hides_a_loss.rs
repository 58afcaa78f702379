//! The session token keeps only its newest position. So a write in a later epoch hides that an earlier write
//! was lost.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::EntryId;

struct WriteHidesALoss;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "write-hides-a-loss",
    description: "when a new leader acknowledges the client's next write, the client stops asking whether its earlier \
                  write has survived",
    source: "a token that is the maximum of all that was seen",
    scope: "client-writes",
    rules: &WriteHidesALoss,
    caught_by: CaughtBy::Properties(&["client reads its writes"]),
};

impl Mutation for WriteHidesALoss {
    fn leaves_in_doubt(&self, _: EntryId, _: EntryId) -> bool {
        false
    }
}
