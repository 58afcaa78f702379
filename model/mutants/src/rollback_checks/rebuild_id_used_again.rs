use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct RebuildIdUsedAgain;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "rebuild-id-used-again",
    description: "a replica whose disk has lost data takes the same id each time that it begins a rebuild",
    source: "one replica is rebuilt at a time, so one id seems enough",
    scope: "restored-twice",
    rules: &RebuildIdUsedAgain,
    caught_by: CaughtBy::Properties(&["no id of a life is used twice", "quorum acknowledgements durable"]),
};

impl Rules for RebuildIdUsedAgain {
    fn rebuild_id(&self, _: Option<u64>, _: u64) -> u64 {
        1
    }
}
