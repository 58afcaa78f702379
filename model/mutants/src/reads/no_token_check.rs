//! A replica ignores the session token, so it answers at once, but perhaps with an old value.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{EntryId, Input, MemLog, RequestBody, SessionRead};

struct NoTokenCheck;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "no-token-check",
    description: "a replica answers a read without checking that it has applied the client's last write",
    source: "asynchronous read replicas everywhere",
    scope: "client",
    rules: &NoTokenCheck,
    caught_by: CaughtBy::Properties(&["read your writes", "client reads its writes"]),
};

impl Mutation for NoTokenCheck {
    fn edit_input(&self, _: &MemNode, input: &mut Input) {
        if let Input::Requests(requests) = input {
            for request in requests {
                if let RequestBody::Read { seen, .. } = &mut request.body {
                    *seen = EntryId::ZERO;
                }
            }
        }
    }

    fn session_read(&self, log: &MemLog, applied: EntryId, seen: EntryId) -> SessionRead {
        match katakv_core::session_read(log, applied, seen) {
            SessionRead::NotCaughtUp => SessionRead::Answer,
            answer => answer,
        }
    }
}
