//! The log wins over a damaged copy of the layout.
//!
//! Copies are merged by their versions. So a copy whose version is too high spreads to all nodes, and hides every later change.
//! Programs before 0.4.0 had no checksum for the file `layout`, and a cluster may still have such a copy. A leader knows that a
//! copy is wrong if its own log does not have it. The leader then commits what its log says once more, under a version that
//! outranks the copy. Every process takes that in the usual way, whichever program it runs.

use super::Worker;
use crate::driver::Replica;
use crate::error::ServeError;
use katakv_core::{Index, Input, MembershipChange, Partition};
use katakv_wire::placement::{KnownLayout, LISTING, notes};

impl Worker {
    /// Lets each leader correct the copies of what its log has. This runs with the heartbeats, and not in every iteration.
    pub(super) fn outrank_wrong_copies(&mut self) -> Result<(), ServeError> {
        if self.moves.layout.now().version() == 0 {
            return Ok(());
        }
        for partition in self.driver.partitions() {
            let (leader, known) = (self.driver.node(partition), &self.moves.layout);
            // Propose only one correction at a time.
            if !leader.serving() || leader.group().is_some_and(|group| group.at > leader.commit()) {
                continue;
            }
            let list = (partition == LISTING).then(|| corrected_list(leader, known));
            if let Some(note) = list
                .flatten()
                .or_else(|| repeated_members(partition, leader, known))
            {
                self.handle(partition, Input::ChangeMembers(note))?;
            }
        }
        Ok(())
    }
}

/// The change with which the leader of [`LISTING`] outranks a wrong copy of the node list, if there is one.
fn corrected_list(leader: &Replica, known: &KnownLayout) -> Option<MembershipChange> {
    let heard = known.now();
    let own = leader.group().and_then(notes::list_of);
    let is_ahead = heard.list().version > own.as_ref().map_or(0, |own| own.version);
    let wrong = is_ahead
        .then_some(heard.list().version)
        .max(known.disputed().list);
    let noted = Partition::all().map(|partition| heard.noted(partition).1).max()?;
    // A list that has never changed is in no log, so only the version of the copy can be shown wrong.
    let next = own.as_ref().unwrap_or(heard.list()).outranking(wrong, noted)?;
    tracing::warn!(
        version = next.version,
        "a copy of the list of nodes is wrong: committing the list again"
    );
    notes::keep_list(&next).ok()
}

/// The change with which a leader commits its members again, while a differing copy is not older than they
/// are. Their version is the index of their entry, so outranking the copy may take many entries.
fn repeated_members(partition: Partition, leader: &Replica, known: &KnownLayout) -> Option<MembershipChange> {
    let heard = known.now();
    let other = (heard.members(partition) != leader.members()).then(|| heard.changed_at(partition));
    let wrong = other.max(known.disputed().partitions[usize::from(partition.0)])?;
    let own_at = leader.group().map_or(Index(1), |group| group.at);
    let note = || leader.group().map(|group| group.note.clone());
    (wrong >= own_at).then(|| MembershipChange::Note(note().unwrap_or_default()))
}
