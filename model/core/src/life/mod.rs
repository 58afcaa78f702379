//! Whether a replica may count. `specs/rebuild.md` has the argument.
//!
//! **A replica votes, campaigns, acknowledges and confirms only in a *life* of which it has forgotten nothing.** A life is the
//! time from one empty or repaired disk to the next; a restart does not end it. Whatever may have made the replica forget does.
//! The replica begins its next life as a learner, under an id that never comes again, and counts once an entry with that id is
//! committed.
//!
//! ```text
//!                        the members say that it lacks nothing
//!   start --> rollback check ------------------------------------> voter
//!                |                                                 |   ^
//!                | it lacks something                    dismissed |   | an entry with its id is committed
//!                v                                                 |   |
//!             learner <--------------------------------------------+   |
//!       (also: rebuilt, or a newcomer) --------------------------------+
//! ```
//!
//! - this file: the rule ([`Step::is_voting`]), and the one way into the next life ([`Step::begin_life`])
//! - `rollback_check.rs`: a replica that starts asks the members what it had promised, and so notices a disk
//!   rollback
//! - `promotion.rs`: how a learner becomes a voter
//! - `startup.rs`: what a node tells a replica that starts
//! - `empty_disk.rs`: how empty replicas begin in a cluster that a program before wire version 15 has founded
//!
//! `katakv_policy` has the rules of the node around the replica: its bootstrap, its data directory, and its late messages.

mod empty_disk;
pub(crate) mod promotion;
pub(crate) mod rollback_check;
pub(crate) mod startup;

use crate::step::Step;
use crate::{EntryId, Epoch, Log, Membership, Rules, Store};
use serde::{Deserialize, Serialize};

/// What the caller has given a replica for its lives, since it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Lives {
    /// The id of its next life. The ids of one start count up from a random number.
    pub(crate) next_id: Option<u64>,
    /// Whether its peers understand a vote that names a log.
    pub(crate) names_votes: bool,
    /// Whether its data directory is a founder's, so that an empty disk is no sign of a lost one.
    pub(crate) is_founder: bool,
    /// The earliest epoch in which it campaigns.
    pub(crate) first_epoch: Epoch,
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Whether this replica votes, campaigns, acknowledges entries and confirms leaders.
    pub(crate) fn is_voting(&self) -> bool {
        self.rules.is_voter(self.node.membership()) && self.has_checked_rollback()
    }

    /// Ends the replica's life, and begins the next one as a learner. The log stays: leaders wrote its entries, and a learner
    /// may begin with any such log. `last_of_peer` is the latest entry that a peer has named.
    pub(crate) fn begin_life(&mut self, last_of_peer: EntryId) {
        self.follow(None);
        // Held votes and acknowledgements are claims of the life that ends.
        self.node.sync_queue.forget_held();
        let unused = self.node.lives.next_id;
        let id = self.rules.life_id(unused, self.node.id_by_logs(last_of_peer));
        // 0 stands for no rebuild.
        self.node.lives.next_id = unused.map(|id| id.max(1).wrapping_add(1));
        self.node.hard.membership = Membership::Learner {
            rebuild_id: id.max(1),
        };
        self.persist_hard();
        self.node.rollback_check = None;
    }
}
