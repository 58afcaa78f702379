//! A replica checks only the index in a session token. It has applied that many entries, but perhaps not the
//! entry that the session has seen.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::{EntryId, MemLog, SessionRead};

struct NoOwnerCheck;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "no-owner-check",
    description: "a replica checks only that it has applied the index of the client's write, and not that the entry \
                  there is that write",
    source: "sequence numbers as tokens, which survive a failover",
    scope: "crash-and-failover",
    rules: &NoOwnerCheck,
    caught_by: CaughtBy::Properties(&["no silent loss"]),
};

impl Mutation for NoOwnerCheck {
    fn session_read(&self, log: &MemLog, applied: EntryId, seen: EntryId) -> SessionRead {
        match katakv_core::session_read(log, applied, seen) {
            SessionRead::Lost(_) => SessionRead::Answer,
            answer => answer,
        }
    }
}
