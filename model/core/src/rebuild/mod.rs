//! Decides whether a replica's votes and copies count. `specs/membership.md` explains why the rules are safe.
//!
//! **A replica votes, campaigns, acknowledges and confirms only if it has forgotten nothing since its last
//! *rebuild*.** Whatever may have made the replica forget begins a rebuild; a restart alone does not. The
//! replica then becomes a learner, under a *rebuild id* that is never reused. The replica counts again once
//! an entry with that id is committed.
//!
//! ```text
//!                        the members say that it lacks nothing
//!   start --> rollback check ------------------------------------> voter
//!                |                                                 |   ^
//!                | it lacks something                      removed |   | an entry with its id is committed
//!                v                                                 |   |
//!             learner <--------------------------------------------+   |
//!       (also: rebuilt, or joining) -----------------------------------+
//! ```
//!
//! - this file: the rule ([`Step::is_voting`]), and the one way to begin a rebuild ([`Step::begin_rebuild`])
//! - `rollback_check.rs`: a replica that starts asks the members what it had promised, and so notices a disk
//!   rollback
//! - `claims.rs`: what a replica records about its peers' disks, to answer that question
//! - `answers.rs`: the forms of votes and acknowledgements that a lost disk cannot falsify
//! - `promotion.rs`: how a learner becomes a voter
//! - `startup.rs`: what a node tells a replica that starts
//! - `empty_disk.rs`: how empty replicas begin in a cluster that a program before wire version 15 has
//!   bootstrapped
//!
//! `katakv_policy` has the rules of the node around the replica: its bootstrap, its data directory, and its late messages.

mod answers;
mod claims;
mod empty_disk;
pub(crate) mod promotion;
pub(crate) mod rollback_check;
pub(crate) mod startup;

pub use self::promotion::rebuild;
pub use self::startup::{Arrival, Joined, StartFact, Startup};

use crate::step::Step;
use crate::{Branch, EntryId, Epoch, Log, Membership, Rules, Store, Timer};
use serde::{Deserialize, Serialize};

/// What the caller has told a replica since it started, for rebuilds and for its first elections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct RebuildState {
    /// The id of the replica's next rebuild. The ids of one start count up from a random number.
    pub(crate) next_id: Option<u64>,
    /// Whether the replica's peers understand `VoteFor`, the vote that names the candidate's last entry.
    pub(crate) names_votes: bool,
    /// Whether the replica's data directory is a bootstrap member, so that an empty disk is no sign of a lost
    /// one.
    pub(crate) is_bootstrap_member: bool,
    /// The earliest epoch in which the replica campaigns.
    pub(crate) first_epoch: Epoch,
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Whether this replica votes, campaigns, acknowledges entries and confirms leaders.
    pub(crate) fn is_voting(&self) -> bool {
        self.rules.is_voter(self.node.membership()) && self.has_checked_rollback()
    }

    /// The election timer has fired at a replica that may not campaign. During its rollback check, the replica
    /// repeats its questions. A learner waits for a leader, however long that takes.
    pub(crate) fn on_timeout_without_vote(&mut self) {
        if !self.has_checked_rollback() {
            return self.repeat_rollback_questions();
        }
        self.rules.reached(Branch::LearnerWaits);
        let leader = self.node.leader();
        self.follow(None);
        // The learner may have campaigned before it detected a disk rollback. Then it is alone in its epoch, and
        // ignores the group's leader. Its pre-votes bring the others to its epoch. The learner does not count
        // their answers.
        let has_campaigned = self.node.hard.vote == Some(self.node.id());
        // A joining replica whose move was undone learns of its removal from the answer to a pre-vote. The last
        // leader is asked, too, because the joining replica's log may not list that node as a member.
        let may_be_removed = self.node.allows_moves() && !self.node.is_empty_learner();
        if has_campaigned && self.node.members().contains(self.node.id()) || may_be_removed {
            self.send_pre_votes(leader);
        }
        self.arm_timer(Timer::Election);
    }

    /// Makes the replica a learner, under a new rebuild id. The replica keeps its log: leaders wrote those
    /// entries, and a learner may begin with any such log. `last_of_peer` is the latest entry that a peer has
    /// named.
    pub(crate) fn begin_rebuild(&mut self, last_of_peer: EntryId) {
        self.follow(None);
        // Held votes and acknowledgements are claims from before the rebuild.
        self.node.sync_queue.drop_held_effects();
        let unused = self.node.rebuild.next_id;
        let id = self.rules.rebuild_id(unused, self.node.id_by_logs(last_of_peer));
        // Skip the id 0, which stands for no rebuild.
        self.node.rebuild.next_id = unused.map(|id| id.max(1).wrapping_add(1));
        self.node.hard.membership = Membership::Learner {
            rebuild_id: id.max(1),
        };
        self.persist_hard_state();
        self.node.rollback_check = None;
    }
}
