//! Two wrong ways for an unhealthy leader to step down. They leave clients without an answer, or with a wrong
//! one.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Refusal, Reply};

struct WaitsForItsDisk;

pub(crate) const WAITS_FOR_ITS_DISK: Mutant = Mutant {
    name: "sick-leader-waits-for-its-disk",
    description: "a leader whose disk hangs only begins to hand its leadership over, and goes on leading",
    source: "Huang et al. 2017, Gray Failure",
    scope: "sick-leader",
    rules: &WaitsForItsDisk,
    caught_by: CaughtBy::Properties(&["a sick leader steps down"]),
};

impl Mutation for WaitsForItsDisk {
    fn edit_input(&self, _: &MemNode, input: &mut Input) {
        if *input == Input::StepDown {
            *input = Input::Transfer { to: None };
        }
    }
}

struct RefusesItsWrites;

pub(crate) const REFUSES_ITS_WRITES: Mutant = Mutant {
    name: "sick-leader-refuses-its-writes",
    description: "a leader that steps down tells waiting clients that their writes were refused, although a follower \
                  may have them",
    source: "Ongaro's thesis, §6.3",
    scope: "sick-leader",
    rules: &RefusesItsWrites,
    caught_by: CaughtBy::Properties(&["a sick leader steps down"]),
};

impl Mutation for RefusesItsWrites {
    fn edit_effects(&self, input: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for effect in effects.iter_mut().filter(|_| *input == Input::StepDown) {
            if let Effect::Reply { reply, .. } = effect {
                *reply = Reply::from(Refusal::NotLeader { leader: None });
            }
        }
    }
}
