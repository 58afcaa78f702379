//! An old election result arrives late, and the router goes back to the old leader.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::{Directory, Elected};

struct LastPublicationWins;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "last-publication-wins",
    description: "the router believes the last election result that reaches it, even a delayed one",
    source: "Burrows 2006, The Chubby lock service, §2.4: a delayed request must be distinguishable from its successor's",
    scope: "router",
    rules: &LastPublicationWins,
    caught_by: CaughtBy::Properties(&["publication is monotonic"]),
};

impl Mutation for LastPublicationWins {
    fn hear(&self, directory: &mut Directory, result: Elected) {
        *directory = Directory::default();
        directory.hear(result);
    }
}
