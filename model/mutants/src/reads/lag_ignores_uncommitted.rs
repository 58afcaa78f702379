//! A replica that is cut off has entries that it does not know to be committed, and claims to be up to date.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Bytes, Reply};

struct LagIgnoresUncommitted;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "lag-ignores-uncommitted",
    description: "a replica leaves entries out of its reported lag unless it knows that they are committed",
    source: "MySQL's Seconds_Behind_Master, which is zero on a replica that is cut off",
    scope: "crash-and-failover",
    rules: &LagIgnoresUncommitted,
    caught_by: CaughtBy::Properties(&["stale reads report their lag"]),
};

impl Mutation for LagIgnoresUncommitted {
    fn stale_read(&self, node: &MemNode, key: &Bytes) -> Reply {
        let mut reply = katakv_core::stale_read(node, key);
        if let Reply::StaleValue { at, lag, .. } = &mut reply {
            *lag = node.commit().0 - at.index.0;
        }
        reply
    }
}
