//! Mutants that count the wrong votes or copies during joint consensus.

use crate::{CaughtBy, Mutant};
use katakv_core::{Members, Rules};

/// The new group alone if `members` are joint, although both groups should decide. Otherwise `members`.
fn new_alone(members: Members) -> Members {
    if members.is_joint() {
        members.finished()
    } else {
        members
    }
}

struct OldGroupElects;

pub(crate) const OLD_GROUP_ELECTS: Mutant = Mutant {
    name: "old-group-elects",
    description: "during joint consensus, a majority of the old members can elect a leader without a majority of the new ones",
    source: "Raft §6: agreement needs separate majorities of both",
    scope: "move-failover",
    rules: &OldGroupElects,
    caught_by: CaughtBy::Properties(&["two groups never decide apart"]),
};

impl Rules for OldGroupElects {
    fn electors(&self, latest: Members, _: Members) -> Members {
        latest.with_move(None)
    }
}

struct NewGroupElects;

pub(crate) const NEW_GROUP_ELECTS: Mutant = Mutant {
    name: "new-group-elects",
    description: "during joint consensus, a majority of the new members can elect a leader without a majority of the old ones",
    source: "Raft §6: agreement needs separate majorities of both",
    scope: "move-undone",
    rules: &NewGroupElects,
    caught_by: CaughtBy::Properties(&["two groups never decide apart"]),
};

impl Rules for NewGroupElects {
    fn electors(&self, latest: Members, _: Members) -> Members {
        new_alone(latest)
    }
}

struct NewGroupCommits;

pub(crate) const NEW_GROUP_COMMITS: Mutant = Mutant {
    name: "new-group-commits",
    description: "during joint consensus, a majority of the new members commits an entry without a majority of the old ones",
    source: "Raft §6: agreement needs separate majorities of both",
    scope: "move-joint",
    rules: &NewGroupCommits,
    caught_by: CaughtBy::Properties(&["two groups never decide apart"]),
};

impl Rules for NewGroupCommits {
    fn committers(&self, latest: Members) -> Members {
        new_alone(latest)
    }
}

struct InForceWhenCommitted;

pub(crate) const IN_FORCE_WHEN_COMMITTED: Mutant = Mutant {
    name: "group-in-force-when-committed",
    description: "a candidate counts votes among the last committed members, and not among the latest members in its log",
    source: "Raft §6: a server always uses the latest configuration in its log",
    scope: "move-failover",
    rules: &InForceWhenCommitted,
    caught_by: CaughtBy::Properties(&["two groups never decide apart"]),
};

impl Rules for InForceWhenCommitted {
    fn electors(&self, _: Members, committed: Members) -> Members {
        committed
    }
}
