//! The reply to a read does not say how new its state was. So the session's next read may be answered from an
//! older state.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Reply, RequestBody};

struct ReadsKeepOldToken;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "reads-keep-old-token",
    description: "the answer to a read does not tell the client how new the value is, so the client's next read \
                  demands too little",
    source: "Terry et al. 1994: monotonic reads need the read set, not the write set",
    scope: "reader",
    rules: &ReadsKeepOldToken,
    caught_by: CaughtBy::Properties(&["monotonic reads"]),
};

impl Mutation for ReadsKeepOldToken {
    fn edit_effects(&self, input: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        let Input::Requests(requests) = input else { return };
        for request in requests {
            for effect in &mut *effects {
                if let RequestBody::Read { seen, .. } = &request.body
                    && let Effect::Reply {
                        request: answered,
                        reply: Reply::Value { at, .. },
                    } = effect
                    && *answered == request.id
                {
                    *at = *seen;
                }
            }
        }
    }
}
