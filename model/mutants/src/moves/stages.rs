//! Mutants in when a move advances, and to which stage.

use crate::mutation::{MemNode, Mutation, messages, records};
use crate::{CaughtBy, Mutant};
use katakv_core::{Base, Effect, Index, Input, Members, Message, Rules};

struct RegroupsBeforeBarrier;

pub(crate) const REGROUPS_BEFORE_BARRIER: Mutant = Mutant {
    name: "regroups-before-barrier",
    description: "a new leader goes on with a change of members before it has committed an entry of its own epoch",
    source: "Ongaro 2015, bug in single-server membership changes: the hole in the first algorithm that was published",
    scope: "move-rivals",
    rules: &RegroupsBeforeBarrier,
    caught_by: CaughtBy::Properties(&["two groups never decide apart"]),
};

impl Rules for RegroupsBeforeBarrier {
    fn may_change_members(&self, _: Index, group: Index, commit: Index) -> bool {
        group <= commit
    }
}

struct NewcomerFedEarly;

pub(crate) const NEWCOMER_FED_EARLY: Mutant = Mutant {
    name: "newcomer-fed-early",
    description: "a new leader sends an uncommitted entry to a joining node, whose log is then too new to vote for the \
                  only member that could win",
    source: "KataKV 0.2.0",
    scope: "move-rebuild with epochs=2,heartbeats=0,recall_attempts=1,unsteady=[1]",
    rules: &NewcomerFedEarly,
    caught_by: CaughtBy::Stuck,
};

impl Rules for NewcomerFedEarly {
    fn feeds_joining_replica(&self, _: Index, _: Index) -> bool {
        true
    }
}

struct TwoStagesAtOnce;

pub(crate) const TWO_STAGES_AT_ONCE: Mutant = Mutant {
    name: "two-stages-at-once",
    description: "the leader leaves joint consensus before the entry that begins it is committed",
    source: "Ongaro's thesis, §4.1: one change at a time",
    scope: "move-failover",
    rules: &TwoStagesAtOnce,
    caught_by: CaughtBy::Properties(&["two groups never decide apart"]),
};

impl Rules for TwoStagesAtOnce {
    fn may_change_members(&self, barrier: Index, _: Index, commit: Index) -> bool {
        barrier <= commit
    }
}

struct NoJointStage;

pub(crate) const NO_JOINT_STAGE: Mutant = Mutant {
    name: "no-joint-stage",
    description: "the leader switches from the old members to the new ones in one entry, without joint consensus",
    source: "Raft §6, figure 10: two disjoint majorities",
    scope: "move",
    rules: &NoJointStage,
    caught_by: CaughtBy::Properties(&["two groups never decide apart"]),
};

impl Rules for NoJointStage {
    fn next_stage(&self, members: Members) -> Members {
        members.finished()
    }
}

struct NewcomerNotAwaited;

pub(crate) const NEWCOMER_NOT_AWAITED: Mutant = Mutant {
    name: "newcomer-not-awaited",
    description: "the leader replaces a member before the joining node has caught up",
    source: "Ongaro's thesis, §4.2.1: catching up new servers",
    scope: "move with levels=[All],writes=1",
    rules: &NewcomerNotAwaited,
    caught_by: CaughtBy::Properties(&["moving loses nothing"]),
};

impl Rules for NewcomerNotAwaited {
    fn has_caught_up(&self, _: Index, _: Index) -> bool {
        true
    }
}

struct MoveAbandoned;

pub(crate) const MOVE_ABANDONED: Mutant = Mutant {
    name: "move-abandoned",
    description: "a new leader does not continue a change of members that an earlier leader has begun",
    source: "a change that nobody finishes needs three of four nodes for ever",
    scope: "move-failover",
    rules: &MoveAbandoned,
    caught_by: CaughtBy::Stuck,
};

impl Rules for MoveAbandoned {
    fn may_change_members(&self, barrier: Index, group: Index, commit: Index) -> bool {
        barrier == Index(1) && barrier.max(group) <= commit
    }
}

struct SnapshotWithoutMembers;

pub(crate) const SNAPSHOT_WITHOUT_MEMBERS: Mutant = Mutant {
    name: "snapshot-without-members",
    description: "a snapshot does not say who the members are, so its receiver goes by the old ones",
    source: "Raft §7: the snapshot includes the latest configuration",
    scope: "move-snapshot",
    rules: &SnapshotWithoutMembers,
    caught_by: CaughtBy::Properties(&["two groups never decide apart"]),
};

impl Mutation for SnapshotWithoutMembers {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for message in messages(effects) {
            if let Message::Snapshot { snapshot, .. } = message {
                snapshot.epoch_history = snapshot.epoch_history.clone().with_group(None);
            }
        }
    }
}

struct CompactionForgetsMembers;

pub(crate) const COMPACTION_FORGETS_MEMBERS: Mutant = Mutant {
    name: "compaction-forgets-members",
    description: "a replica that compacts its log does not save who the members are, so a restart brings back the old members",
    source: "Raft §7: the snapshot includes the latest configuration",
    scope: "move-snapshot",
    rules: &CompactionForgetsMembers,
    caught_by: CaughtBy::Properties(&["two groups never decide apart"]),
};

impl Mutation for CompactionForgetsMembers {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for record in records(effects) {
            if let Some(Base::Compacted(history)) = &mut record.base {
                *history = history.clone().with_group(None);
            }
        }
    }
}
