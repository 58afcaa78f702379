//! No property is violated, but the follower never catches up.

use crate::protocol::{MemNode, Protocol};
use crate::{Killer, Mutant};
use katakv_core::{Effect, Input, Message};

struct SnapshotNeverSent;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "snapshot-never-sent",
    description: "the leader sends no snapshot to such a follower",
    source: "Raft §7, InstallSnapshot",
    scope: "compaction",
    rules: &SnapshotNeverSent,
    killed_by: Killer::Witness("a follower installs a snapshot"),
};

impl Protocol for SnapshotNeverSent {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        effects.retain(|effect| {
            !matches!(
                effect,
                Effect::Send {
                    message: Message::Snapshot { .. },
                    ..
                }
            )
        });
    }
}
