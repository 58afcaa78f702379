//! The leader sends no snapshots. That violates no property, but a follower that needs one never catches up.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Message};

struct SnapshotNeverSent;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "snapshot-never-sent",
    description: "the leader sends no snapshot to such a follower",
    source: "Raft §7, InstallSnapshot",
    scope: "compaction",
    rules: &SnapshotNeverSent,
    caught_by: CaughtBy::Witness("a follower installs a snapshot"),
};

impl Mutation for SnapshotNeverSent {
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
