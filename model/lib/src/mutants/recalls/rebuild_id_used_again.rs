use crate::mutants::protocol::{MemNode, Protocol};
use crate::mutants::{Killer, Mutant};
use katakv_core::{EntryId, Input, Message};

struct RebuildIdUsedAgain;

pub(in crate::mutants) const MUTANT: Mutant = Mutant {
    name: "rebuild-id-used-again",
    description: "a replica that lacks a promise is rebuilt under the same id each time",
    source: "one replica is rebuilt at a time, so one id seems enough",
    scope: "restored-twice",
    rules: &RebuildIdUsedAgain,
    killed_by: Killer::Properties(&[
        "quorum acknowledgements durable",
        "forgotten promises never count",
    ]),
};

impl Protocol for RebuildIdUsedAgain {
    fn edit_input(&self, _: &MemNode, input: &mut Input) {
        if let Input::Receive {
            message: Message::Promised { last, .. },
            ..
        } = input
        {
            *last = EntryId::ZERO;
        }
    }
}
