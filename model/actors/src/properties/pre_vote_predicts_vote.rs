use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::step::Step;
use crate::world::replica::Event;
use katakv_core::{Input, Log, Message, MessageClass};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "a pre-vote predicts the vote",
    description: "A replica that grants a pre-vote would, at that moment, also vote for the candidate in the \
        next epoch.",
    source: "Ongaro's thesis, §9.6: \"if the candidate's log is sufficiently up-to-date\"",
    why,
    holds: |cluster, step| {
        let Some((from, to, Message::PreVote { epoch, last })) = step.delivered() else {
            return true;
        };
        if !step.sends(|message| message.class() == MessageClass::Vote) {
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
        let after = voter.after(cluster.rules, &Event::Input(request)).0;
        after.node().hard().vote == Some(from)
    },
};

fn why(_: &Cluster, step: &Step<'_>) -> Option<String> {
    let (from, to, Message::PreVote { last, .. }) = step.delivered()? else {
        return None;
    };
    Some(format!(
        "{to} has granted a pre-vote to {from}, and would refuse it the vote itself. The log of {from} ends \
         with {last}, and that of {to} with {}",
        step.before.replica(to).node().log().last()
    ))
}
