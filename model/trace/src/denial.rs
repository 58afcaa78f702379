//! Finds out why a replica denies a vote or a pre-vote, by running the step again and recording which rule
//! refuses.

use katakv_core::{Branch, EntryId, Epoch, Membership, Message, NodeId, Rules};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::{Cluster, DynRules, Mutation};
use katakv_model_process::panic_guard::guard_panic;
use std::sync::{Mutex, OnceLock};

/// Why the replica denies the request of `step`. `None` if the core returns before it considers the request,
/// as it does for a removed sender.
pub(crate) fn reason(cluster: &Cluster, step: &Step<'_>) -> Option<String> {
    let mut node = step.replica()?.0.node().clone();
    let mut input = step.transition.input.as_deref()?.clone();
    cluster.rules.edit_input(&node, &mut input);
    let watched = RefusalRecorder {
        mutation: cluster.rules,
        refusal: Mutex::default(),
        reason: OnceLock::new(),
    };
    guard_panic(|| watched.step(&mut node, input, &mut Vec::new()))?;
    watched.reason.into_inner()?
}

/// Forwards the election rules to `mutation`, and records their refusals.
struct RefusalRecorder {
    mutation: &'static DynRules,
    /// Why the latest rule refuses the request, if it does.
    refusal: Mutex<Option<String>>,
    /// The value of `refusal` when the core first took a branch that denies the request.
    reason: OnceLock<Option<String>>,
}

impl RefusalRecorder {
    fn allows(&self, rule: impl Fn(&dyn Rules) -> bool, refusal: &str) -> bool {
        let is_allowed = rule(self.mutation.rules());
        if let Ok(mut latest) = self.refusal.lock() {
            *latest = (!is_allowed).then(|| refusal.to_owned());
        }
        is_allowed
    }
}

impl Rules for RefusalRecorder {
    fn ignores_stale_epoch(&self, message: &Message, own: Epoch) -> bool {
        let refusal = "the request is from an earlier epoch";
        !self.allows(|it| !it.ignores_stale_epoch(message, own), refusal)
    }

    fn is_voter(&self, membership: Membership) -> bool {
        self.allows(|it| it.is_voter(membership), "a learner has no vote")
    }

    fn has_checked_rollback(&self, unanswered: usize) -> bool {
        let refusal = "it still waits to hear what it had promised before its restart";
        self.allows(|it| it.has_checked_rollback(unanswered), refusal)
    }

    fn may_vote(&self, vote: Option<NodeId>, candidate: NodeId) -> bool {
        let refusal = format!("it has already voted for {} in this epoch", node_name(vote));
        self.allows(|it| it.may_vote(vote, candidate), &refusal)
    }

    fn may_pre_vote(&self, leader: Option<NodeId>, candidate: NodeId) -> bool {
        let refusal = format!("it still takes {} for the leader", node_name(leader));
        self.allows(|it| it.may_pre_vote(leader, candidate), &refusal)
    }

    fn fresh_enough(&self, candidate: EntryId, own: EntryId) -> bool {
        let verb = if own > candidate { "is" } else { "counts as" };
        let refusal = format!("its log {verb} fresher ({own} against {candidate})");
        self.allows(|it| it.fresh_enough(candidate, own), &refusal)
    }

    fn reached(&self, branch: Branch) {
        use Branch::{NonVoterAsked, PreVoteDenied, StaleEpochIgnored, VoteDenied};
        if let NonVoterAsked | PreVoteDenied | StaleEpochIgnored | VoteDenied = branch {
            self.reason.get_or_init(|| self.refusal.lock().ok()?.take());
        }
    }
}

fn node_name(node: Option<NodeId>) -> String {
    node.map_or("nobody".to_owned(), |node| node.to_string())
}
