//! A leader serves keys that are past their deadline, but not yet removed.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{RequestBody, Store};

struct BacklogIsServed;

pub(crate) const BACKLOG_IS_SERVED: Mutant = Mutant {
    name: "backlog-is-served",
    description: "the leader serves reads again after removing one batch of expired keys, although more are overdue",
    source: "background expiry in bounded batches",
    scope: "expiry-backlog",
    rules: &BacklogIsServed,
    caught_by: CaughtBy::Properties(&["no overdue key is served"]),
};

impl Mutation for BacklogIsServed {
    fn awaits_expiry(&self, node: &MemNode, request: &RequestBody, arrived_ms: u64) -> bool {
        node.store().clock_ms() < arrived_ms && node.awaits_expiry(request, arrived_ms)
    }
}
