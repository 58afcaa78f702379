//! The learner reports that it has the entries, and the leader commits them with its copy.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Input, Message};

struct LearnerIsCounted;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "learner-is-counted",
    description: "a leader counts towards its majority a replica that has lost its disk, and with it the memory of a \
                  later election",
    source: "Ongaro's thesis, §4.2.1: the leader does not count non-voting members for commitment",
    scope: "rebuild-crash",
    rules: &LearnerIsCounted,
    caught_by: CaughtBy::Properties(&["leader completeness"]),
};

impl Mutation for LearnerIsCounted {
    fn edit_input(&self, _: &MemNode, input: &mut Input) {
        if let Input::Receive { message, .. } = input
            && let Message::LearnerAppended {
                epoch,
                reached: matched,
                ..
            } = *message
        {
            *message = Message::Appended { epoch, matched };
        }
    }
}
