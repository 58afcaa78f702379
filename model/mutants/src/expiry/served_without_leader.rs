//! A replica that knows no leader serves keys that are past their deadline.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::RequestBody;

struct ServedWithoutLeader;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "overdue-without-leader",
    description: "a replica that knows no leader serves keys whose deadline has passed, since no expiry can come",
    source: "KataKV 0.9.0",
    scope: "expiry-backlog",
    rules: &ServedWithoutLeader,
    caught_by: CaughtBy::Properties(&["no overdue key is served"]),
};

impl Mutation for ServedWithoutLeader {
    fn awaits_expiry(&self, node: &MemNode, request: &RequestBody, arrived_ms: u64) -> bool {
        node.leader().is_some() && node.awaits_expiry(request, arrived_ms)
    }
}
