//! A stale read reports the end of the log instead of the applied entry. A client that compares positions
//! then takes the answer for newer than it is.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Bytes, Log, Reply};

struct StaleReadOfTheLog;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "stale-read-of-the-log",
    description: "a replica claims that its answer reflects its whole log, although it has not applied all of it",
    source: "Terry 2013: a consistent prefix has committed entries only, in order",
    scope: "crash-and-failover",
    rules: &StaleReadOfTheLog,
    caught_by: CaughtBy::Properties(&["stale reads report their lag"]),
};

impl Mutation for StaleReadOfTheLog {
    fn stale_read(&self, node: &MemNode, key: &Bytes) -> Reply {
        let mut reply = katakv_core::stale_read(node, key);
        if let Reply::StaleValue { at, .. } = &mut reply {
            *at = node.log().last();
        }
        reply
    }
}
