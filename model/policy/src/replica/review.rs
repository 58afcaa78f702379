//! The checks that the owner of a replica runs after each batch of inputs. The server's worker and the model
//! both run them.

use super::{Condition, Decision, Leader, Reason, ReplicaRules};
use katakv_core::{Input, NodeId};

/// Gathers the facts about one replica, and executes what the rules decide.
pub trait Owner {
    /// Why the replica cannot take an input.
    type Error;

    /// What is wrong with the replica.
    fn condition(&self) -> Condition;

    /// Whether the node was told to stop.
    fn is_stopping(&self) -> bool;

    /// The facts about the replica, if it leads.
    fn leader(&mut self) -> Option<Leader>;

    /// Executes `duty` at once.
    fn fulfil(&mut self, duty: Duty) -> Result<(), Self::Error>;
}

/// One thing that an owner must do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Duty {
    /// End the halt of the store, and give the replica [`Input::Resume`].
    Resume,
    /// Drop the leader's messages until the next review.
    KeepSilent,
    /// Begin a transfer, and remember it as the latest [`Attempt`](super::Attempt).
    Transfer(Option<NodeId>, Reason),
    /// Give the replica this input.
    Give(Input),
}

/// Ends a halt that has passed, and lets a leader hand over if it should.
pub fn review<O: Owner>(rules: &(impl ReplicaRules + ?Sized), owner: &mut O) -> Result<(), O::Error> {
    let condition = owner.condition();
    // This is the usual case, and the facts about a leader take time to gather.
    if condition == Condition::HEALTHY && !owner.is_stopping() {
        return Ok(());
    }
    if rules.resumes(condition) {
        owner.fulfil(Duty::Resume)?;
    }
    let Some(leader) = owner.leader() else {
        return Ok(());
    };
    match rules.hand_over(&leader) {
        Decision::Stay => Ok(()),
        Decision::Transfer(to, reason) => owner.fulfil(Duty::Transfer(to, reason)),
        Decision::StepDown => owner.fulfil(Duty::Give(Input::StepDown)),
        Decision::FallSilent => {
            owner.fulfil(Duty::KeepSilent)?;
            // An open transfer keeps the leader from accepting writes. This transfer does not count as a new
            // `Attempt`.
            match leader.is_free {
                true => owner.fulfil(Duty::Give(Input::Transfer { to: None })),
                false => Ok(()),
            }
        }
    }
}
