use super::steps::StepProperty;
use crate::world::replica::Event;
use katakv_core::{Input, Message};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a pre-vote predicts the vote",
    description: "A replica that grants a pre-vote would, at that moment, also vote for the candidate in the \
        next epoch.",
    source: "Ongaro's thesis, §9.6: \"if the candidate's log is sufficiently up-to-date\"",
    violation: "a replica has granted a pre-vote and would not vote in the election that follows",
    holds: |system, step| {
        let Some((from, to, Message::PreVote { epoch, last })) = step.delivered() else {
            return true;
        };
        if !step.sends(|message| matches!(message, Message::PreVoted { .. })) {
            return true;
        }
        let request = Input::Receive {
            from,
            message: Message::RequestVote {
                epoch: epoch.next(),
                last: *last,
            },
        };
        let voter = step.transition.state.replica(to);
        let after = voter.after(system.rules, &Event::Input(request)).0;
        after.node().hard().vote == Some(from)
    },
};
