//! The replica has applied that many entries, but not the one that the session has seen.

use crate::protocol::Protocol;
use crate::{Killer, Mutant};
use katakv_core::{EntryId, MemLog, SessionRead};

struct NoOwnerCheck;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "no-owner-check",
    description: "a session's token is compared by its index alone",
    source: "sequence numbers as tokens, which survive a failover",
    scope: "failover",
    rules: &NoOwnerCheck,
    killed_by: Killer::Properties(&["no silent loss"]),
};

impl Protocol for NoOwnerCheck {
    fn session_read(&self, log: &MemLog, applied: EntryId, seen: EntryId) -> SessionRead {
        match katakv_core::session_read(log, applied, seen) {
            SessionRead::Lost(_) => SessionRead::Answer,
            answer => answer,
        }
    }
}
