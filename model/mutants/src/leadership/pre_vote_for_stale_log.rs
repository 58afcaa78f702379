//! A replica with a stale log campaigns. It cannot win, but it ends the current leadership.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Message};

struct PreVoteForStaleLog;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "pre-vote-for-stale-log",
    description: "a replica grants a pre-vote without checking that the candidate's log is up to date",
    source: "Ongaro's thesis, §9.6: the log must be up-to-date enough",
    scope: "pre-vote",
    rules: &PreVoteForStaleLog,
    caught_by: CaughtBy::Properties(&["a pre-vote predicts the vote"]),
};

impl Mutation for PreVoteForStaleLog {
    fn edit_effects(&self, input: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        if let Input::Receive {
            from,
            message: Message::PreVote { epoch, .. },
        } = input
            && node.leader().is_none()
        {
            let grant = Effect::Send {
                to: *from,
                message: Message::PreVoted { epoch: *epoch },
            };
            if *epoch == node.epoch() && !effects.contains(&grant) {
                effects.push(grant);
            }
        }
    }
}
