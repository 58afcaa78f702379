//! When a move goes on, and to which stage.

use crate::protocol::{MemNode, Protocol, messages, records};
use crate::{Killer, Mutant};
use katakv_core::{Base, Effect, Index, Input, Members, Message, Rules};

struct RegroupsBeforeBarrier;

pub(crate) const REGROUPS_BEFORE_BARRIER: Mutant = Mutant {
    name: "regroups-before-barrier",
    description: "a new leader appends a group before an entry of its own epoch is committed",
    source: "Ongaro 2015, bug in single-server membership changes: the hole in the first algorithm that was published",
    scope: "move-rivals",
    rules: &RegroupsBeforeBarrier,
    killed_by: Killer::Properties(&["two groups never decide apart"]),
};

impl Rules for RegroupsBeforeBarrier {
    fn may_regroup(&self, _: Index, group: Index, commit: Index) -> bool {
        group <= commit
    }
}

struct NewcomerFedEarly;

pub(crate) const NEWCOMER_FED_EARLY: Mutant = Mutant {
    name: "newcomer-fed-early",
    description: "a new leader sends its barrier to a newcomer that does not count yet, which then refuses the only electable member",
    source: "KataKV 0.2.0",
    scope: "move-rebuild with epochs=2,heartbeats=0,recall_attempts=1,unsteady=[1]",
    rules: &NewcomerFedEarly,
    killed_by: Killer::Stuck,
};

impl Rules for NewcomerFedEarly {
    fn feeds_newcomer(&self, _: Index, _: Index) -> bool {
        true
    }
}

struct TwoStagesAtOnce;

pub(crate) const TWO_STAGES_AT_ONCE: Mutant = Mutant {
    name: "two-stages-at-once",
    description: "a leader appends a group before the last one is committed",
    source: "Ongaro's thesis, §4.1: one change at a time",
    scope: "move-failover",
    rules: &TwoStagesAtOnce,
    killed_by: Killer::Properties(&["two groups never decide apart"]),
};

impl Rules for TwoStagesAtOnce {
    fn may_regroup(&self, barrier: Index, _: Index, commit: Index) -> bool {
        barrier <= commit
    }
}

struct NoJointStage;

pub(crate) const NO_JOINT_STAGE: Mutant = Mutant {
    name: "no-joint-stage",
    description: "the new group takes over from the old one in a single entry",
    source: "Raft §6, figure 10: two disjoint majorities",
    scope: "move",
    rules: &NoJointStage,
    killed_by: Killer::Properties(&["two groups never decide apart"]),
};

impl Rules for NoJointStage {
    fn next_stage(&self, members: Members) -> Members {
        members.finished()
    }
}

struct NewcomerNotAwaited;

pub(crate) const NEWCOMER_NOT_AWAITED: Mutant = Mutant {
    name: "newcomer-not-awaited",
    description: "a move goes on although the newcomer lacks the log",
    source: "Ongaro's thesis, §4.2.1: catching up new servers",
    scope: "move with levels=[All],writes=1",
    rules: &NewcomerNotAwaited,
    killed_by: Killer::Properties(&["moving loses nothing"]),
};

impl Rules for NewcomerNotAwaited {
    fn has_caught_up(&self, _: Index, _: Index) -> bool {
        true
    }
}

struct MoveAbandoned;

pub(crate) const MOVE_ABANDONED: Mutant = Mutant {
    name: "move-abandoned",
    description: "only the first leader goes on with a move",
    source: "a change that nobody finishes needs three of four nodes for ever",
    scope: "move-failover",
    rules: &MoveAbandoned,
    killed_by: Killer::Stuck,
};

impl Rules for MoveAbandoned {
    fn may_regroup(&self, barrier: Index, group: Index, commit: Index) -> bool {
        barrier == Index(1) && barrier.max(group) <= commit
    }
}

struct SnapshotWithoutMembers;

pub(crate) const SNAPSHOT_WITHOUT_MEMBERS: Mutant = Mutant {
    name: "snapshot-without-members",
    description: "a snapshot does not say who the members are",
    source: "Raft §7: the snapshot includes the latest configuration",
    scope: "move-snapshot",
    rules: &SnapshotWithoutMembers,
    killed_by: Killer::Properties(&["two groups never decide apart"]),
};

impl Protocol for SnapshotWithoutMembers {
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
    description: "the record of a compaction does not say who the members are",
    source: "Raft §7: the snapshot includes the latest configuration",
    scope: "move-snapshot",
    rules: &CompactionForgetsMembers,
    killed_by: Killer::Properties(&["two groups never decide apart"]),
};

impl Protocol for CompactionForgetsMembers {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for record in records(effects) {
            if let Some(Base::Compacted(history)) = &mut record.base {
                *history = history.clone().with_group(None);
            }
        }
    }
}
