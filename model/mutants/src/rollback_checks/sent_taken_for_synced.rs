use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Index, Input, Message};

struct SentTakenForSynced;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "sent-taken-for-synced",
    description: "a follower assumes that the leader has synced every entry that it has sent, so a leader that \
                  restarts without one is told that its disk has lost data",
    source: "Raft §10.2.1: a leader sends entries while its own disk still writes them",
    scope: "recall",
    rules: &SentTakenForSynced,
    caught_by: CaughtBy::Properties(&["a whole disk needs no rebuild"]),
};

impl Mutation for SentTakenForSynced {
    fn edit_input(&self, _: &MemNode, input: &mut Input) {
        if let Input::Receive {
            message:
                Message::Append {
                    prev,
                    entries,
                    durable,
                    ..
                },
            ..
        } = input
        {
            *durable = Index(prev.index.0 + entries.len() as u64);
        }
    }
}
