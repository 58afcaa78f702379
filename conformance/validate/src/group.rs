//! The replicas of one partition, and the properties that are checked over them.

use super::by_node::ByNode;
use super::coverage::TransitionCounts;
use super::coverage::transition::{Cause, ReplicaStatus};
use super::error::EventError;
use super::properties::client_replies::RequestSummary;
use super::properties::{BeforeStep, PropertyChecks, StepTaken};
use super::replica::restart::{KeptPromises, Restart};
use super::replica::{RecordedNode, ReplayedReplica};
use super::replicas::Replicas;
use katakv_core::{
    EntryId, Input, Log, Members, Membership, Message, NodeId, RequestBody, RequestId, StoreData,
};
use katakv_model_actors::DynRules;
use katakv_node::event_log::Checksum;

#[derive(Default)]
pub struct Group {
    /// The partition's first members, which are known once one of them has started.
    initial_members: Option<Members>,
    /// Whether each node got its replica later. After the loss of its disk, such a node starts without the
    /// partition.
    came_later: ByNode<bool>,
    replicas: Replicas,
    /// The last state of replicas whose process has ended.
    ended: ByNode<Option<ReplayedReplica>>,
    /// Whether each replica has installed a snapshot of unknown content. Such a replica cannot be replayed
    /// until it restarts.
    untracked: ByNode<bool>,
    /// What each replica had promised before its last restart. `None` if that is unknown.
    kept: ByNode<Option<KeptPromises>>,
    pub properties: PropertyChecks,
    pub transitions: TransitionCounts,
    /// How many snapshots replicas have installed.
    pub snapshots: usize,
}

const NOT_RESTARTED: EventError = EventError::OutOfPlace("a replica that has not restarted yet");

impl Group {
    /// Notes that the process of `id` has ended and another one starts. With `may_be_restored`, the new one
    /// may have an earlier copy of the disk.
    pub fn process_ended(&mut self, id: NodeId, may_be_restored: bool) {
        if self.replicas.get(id).is_none() && self.ended[id].is_none() && !self.untracked[id] {
            return;
        }
        self.replicas.restored[id] = may_be_restored;
        self.untracked[id] = false;
        if let Some(replica) = self.replicas.replicas[id].take() {
            self.ended[id] = Some(replica);
        }
    }

    /// Checks that a replica may have restarted in the `recorded` state, and continues from that state. `gap`
    /// says that its last events before the restart are not recorded.
    pub fn restart(&mut self, recorded: &RecordedNode, gap: bool) -> Result<Restart, EventError> {
        let id = recorded.id();
        if self.replicas.get(id).is_some() {
            return Err(EventError::OutOfPlace("a replica restarts without its node"));
        }
        let (replica, restart) = match self.ended[id].take() {
            None => ReplayedReplica::start_replay(recorded)?,
            Some(ended) => {
                let before = ReplicaStatus::of(&ended.node);
                let (replica, restart) = match ended.restart(recorded, gap) {
                    // A new replica does not trust its empty disk, so `init` on a lost one is no fault of the node.
                    Err(EventError::BadRestart(_)) if self.replicas.restored[id] || recorded.is_new() => {
                        self.replicas.restored[id] = true;
                        ReplayedReplica::start_replay(recorded)?
                    }
                    restarted => restarted?,
                };
                let after = ReplicaStatus::of(&replica.node);
                self.transitions.add(restart.cause(), before, &[], after);
                (replica, restart)
            }
        };
        let node = &replica.node;
        let is_original = recorded.membership() == Membership::Original;
        // A node that has joined later is initialized under the placement of that time.
        let is_initial_member = is_original && !node.is_new() && !replica.has_moved && !self.came_later[id];
        if is_initial_member && *self.initial_members.get_or_insert(node.members()) != node.members() {
            return Err(EventError::OutOfPlace("a partition of other nodes than before"));
        }
        self.came_later[id] |= !is_original && restart == Restart::FirstRecorded;
        let must_trust = gap || !matches!(restart, Restart::WithDisk { .. });
        let is_restored = self.replicas.restored[id];
        if !is_restored {
            self.properties.check_refinement(&replica.checked)?;
        }
        self.kept[id] = KeptPromises::of(recorded).filter(|_| !is_restored);
        self.properties
            .restarted(&replica.node, must_trust, is_restored)?;
        self.replicas.incomplete[id] = false;
        self.replicas.replicas[id] = Some(replica);
        Ok(restart)
    }

    /// Adds the empty replica that a running node has created for this partition.
    pub fn add(&mut self, recorded: &RecordedNode) -> Result<(), EventError> {
        let id = recorded.id();
        if self.ended[id].is_some() {
            return Err(NOT_RESTARTED);
        }
        self.came_later[id] = true;
        match self.restart(recorded, false)? {
            Restart::New => Ok(()),
            _ => Err(EventError::OutOfPlace("a replica restarts without its node")),
        }
    }

    /// Returns the content of a snapshot as of `at`, taken from any replica that has applied this entry.
    fn snapshot_data_at(&self, at: EntryId) -> Option<StoreData> {
        let replicas = self
            .replicas
            .replicas
            .values()
            .chain(self.ended.values())
            .flatten();
        let mut with_entry =
            replicas.filter(|replica| replica.node.log().epoch_at(at.index) == Some(at.epoch));
        with_entry.find_map(|replica| Some(replica.node.store().as_of(at)?.contents().clone()))
    }

    /// Replays an input that the replica of `id` does not refuse, and checks the properties.
    pub fn replay_input(
        &mut self,
        id: NodeId,
        mutant: Option<&DynRules>,
        input: Input,
    ) -> Result<(), EventError> {
        let installs = self.replica(id)?.snapshot_to_install(&input);
        if let Some((last, name)) = installs.map(|snapshot| (snapshot.last(), snapshot.state.clone())) {
            let Some(data) = self.snapshot_data_at(last) else {
                self.untracked[id] = true;
                self.replicas.incomplete[id] = true;
                self.replicas.replicas[id] = None;
                return Ok(());
            };
            self.replica(id)?.node.store().add_received(&name, data);
            self.snapshots += 1;
        }
        let replica = self.replicas.replicas[id].as_mut().ok_or(NOT_RESTARTED)?;
        let status = ReplicaStatus::of(&replica.node);
        let before = BeforeStep::of(&replica.node, &input);
        let cause = Cause::of_input(&input);
        replica.replay_input(mutant, input)?;
        let after = ReplicaStatus::of(&replica.node);
        self.transitions.add(cause, status, &replica.effects, after);
        let Some(ReplayedReplica {
            node,
            effects,
            checked,
            ..
        }) = self.replicas.get(id)
        else {
            return Err(NOT_RESTARTED);
        };
        let may_lack_something = node.membership().is_voter() && node.unanswered().next().is_some();
        self.properties.check_step(&StepTaken {
            before,
            node,
            effects,
            replicas: &self.replicas,
        })?;
        // Skip the refinement check for a mutant, which must be caught by a guarantee, as in the model.
        if mutant.is_none() {
            self.properties.check_refinement(checked)?;
        }
        self.replicas.restored[id] &= may_lack_something;
        Ok(())
    }

    /// Notes what is needed to check the reply of `id` to the request `body`.
    pub fn classify_request(&self, id: NodeId, body: &RequestBody) -> RequestSummary {
        match self.replicas.get(id) {
            Some(replica) => self.properties.classify_request(&replica.node, body),
            None => RequestSummary::Other,
        }
    }

    /// Checks a reply that `id` has sent to a client.
    pub fn check_reply(
        &mut self,
        id: NodeId,
        request: RequestId,
        asked: RequestSummary,
        reply: Checksum,
    ) -> Result<(), EventError> {
        let reply = self.replica(id)?.expected.match_reply(request, Some(reply))?;
        let replica = self.replicas.get(id).ok_or(NOT_RESTARTED)?;
        Ok(self
            .properties
            .check_reply(replica, &self.replicas, asked, &reply)?)
    }

    /// Checks what must hold at the end of the recording.
    pub fn finish(&mut self, id: NodeId) -> Result<(), EventError> {
        match self.replicas.get(id) {
            Some(replica) => Ok(self.properties.finish(&replica.node)?),
            None => Ok(()),
        }
    }

    /// Whether `from` may have sent a message to `to` before its last restart.
    pub fn may_have_sent(&self, from: NodeId, to: NodeId, message: &Message) -> bool {
        self.kept[from]
            .as_ref()
            .is_none_or(|kept| kept.allow(to, message))
    }

    /// Notes that `to` receives a message from `from` that no event log has. The sender may then have done
    /// more than is recorded, unless it has restarted since and its disk shows what it had promised.
    pub fn mark_incomplete(&mut self, from: NodeId, to: NodeId, has_restarted: bool) {
        self.replicas.incomplete[from] |= !has_restarted || self.kept[from].is_none();
        self.properties.note_unrecorded_message(to);
    }

    pub fn replica(&mut self, id: NodeId) -> Result<&mut ReplayedReplica, EventError> {
        if self.untracked[id] {
            return Err(EventError::Untracked);
        }
        self.replicas.replicas[id].as_mut().ok_or(NOT_RESTARTED)
    }

    /// Checks that the replica of `id` has restarted with its node, and has executed every effect.
    pub fn check_effects_executed(&mut self, id: NodeId) -> Result<(), EventError> {
        if self.ended[id].is_some() {
            if !self.came_later[id] {
                return Err(NOT_RESTARTED);
            }
            (self.ended[id], self.kept[id], self.replicas.restored[id]) = (None, None, true);
        }
        let undone = self.replicas.get(id).and_then(|replica| replica.expected.first());
        undone.map_or(Ok(()), |effect| {
            Err(EventError::Undone(katakv_model_ui::diagram::effect_text(effect)))
        })
    }
}

#[cfg(test)]
mod tests;
