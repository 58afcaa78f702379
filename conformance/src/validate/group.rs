//! The three replicas of one partition, and the properties that are checked over them.

use super::coverage::TransitionCounts;
use super::coverage::transition::{Cause, ReplicaStatus};
use super::error::EventError;
use super::properties::client_replies::Asked;
use super::properties::{Before, PropertyChecks, StepTaken};
use super::replica::restart::{KeptPromises, Restart};
use super::replica::{ModelNode, RecordedNode, ReplayedReplica, members, position};
use katakv_core::{EntryId, Input, Log, Message, NodeId, REPLICAS, RequestBody, RequestId, StoreData};
use katakv_model_lib::DynRules;
use katakv_node::event_log::Checksum;

#[derive(Default)]
pub struct Group {
    /// The nodes that hold the partition, in order. Known once one of them has started.
    members: Option<[NodeId; REPLICAS]>,
    replicas: Replicas,
    /// The last state of replicas whose process has ended.
    ended: [Option<ReplayedReplica>; REPLICAS],
    /// Replicas that cannot be followed until they restart: they have installed a snapshot of unknown
    /// content.
    untracked: [bool; REPLICAS],
    /// What each replica had promised before its last restart. `None` if nobody can say that.
    kept: [Option<KeptPromises>; REPLICAS],
    pub properties: PropertyChecks,
    pub transitions: TransitionCounts,
    /// How many snapshots replicas have installed.
    pub snapshots: usize,
}

/// The running replicas, by their position among the members.
#[derive(Default)]
pub struct Replicas {
    replicas: [Option<ReplayedReplica>; REPLICAS],
    /// Those who may have done more than is recorded, until they restart.
    pub incomplete: [bool; REPLICAS],
    /// Those whose disk may be an earlier copy, until they find out.
    pub restored: [bool; REPLICAS],
}

impl Replicas {
    pub fn get(&self, position: usize) -> Option<&ReplayedReplica> {
        self.replicas[position].as_ref()
    }

    pub fn nodes(&self) -> impl Iterator<Item = &ModelNode> {
        self.replicas.iter().flatten().map(|replica| &replica.node)
    }

    /// On how many voters' disks the entry is. An incomplete replica counts, since it may have it, and one whose disk
    /// has gone back, since it may have had it.
    pub fn copies(&self, at: EntryId) -> usize {
        let has_it =
            |replica: &ReplayedReplica| replica.node.membership().is_voter() && replica.has_durably(at);
        let has = |position: &usize| {
            self.incomplete[*position] || self.restored[*position] || self.get(*position).is_some_and(has_it)
        };
        (0..REPLICAS).filter(has).count()
    }
}

const NOT_RESTARTED: EventError = EventError::OutOfPlace("a replica that has not restarted yet");

impl Group {
    /// The process of `id` has ended, and another one starts: perhaps with an earlier copy of its disk.
    pub fn process_ended(&mut self, id: NodeId, may_be_restored: bool) {
        let Some(position) = self.position(id) else {
            return;
        };
        self.replicas.restored[position] = may_be_restored;
        self.untracked[position] = false;
        if let Some(replica) = self.replicas.replicas[position].take() {
            self.ended[position] = Some(replica);
        }
    }

    /// The replica of a node has restarted as it was recorded. With `gap`, its last moments before that are
    /// not recorded.
    pub fn restart(&mut self, recorded: &RecordedNode, gap: bool) -> Result<Restart, EventError> {
        let members = members(recorded.config());
        if *self.members.get_or_insert(members) != members {
            return Err(EventError::OutOfPlace("a partition of other nodes than before"));
        }
        let position = position(recorded);
        if self.replicas.get(position).is_some() {
            return Err(EventError::OutOfPlace("a replica restarts without its node"));
        }
        let (replica, restart) = match self.ended[position].take() {
            None => ReplayedReplica::first(recorded)?,
            Some(ended) => {
                let before = ReplicaStatus::of(&ended.node);
                let (replica, restart) = match ended.restart(recorded, gap) {
                    // A new replica does not trust its empty disk, so `init` on a lost one is no fault of the node.
                    Err(EventError::BadRestart(_))
                        if self.replicas.restored[position] || recorded.is_new() =>
                    {
                        self.replicas.restored[position] = true;
                        ReplayedReplica::first(recorded)?
                    }
                    restarted => restarted?,
                };
                let after = ReplicaStatus::of(&replica.node);
                self.transitions.add(restart.cause(), before, &[], after);
                (replica, restart)
            }
        };
        let must_trust = gap || !matches!(restart, Restart::WithDisk { .. });
        let is_restored = self.replicas.restored[position];
        if !must_trust && !is_restored {
            self.properties.refines(replica.departure.as_deref())?;
        }
        self.kept[position] = KeptPromises::of(recorded).filter(|_| !is_restored);
        self.properties
            .restarted(&replica.node, must_trust, is_restored)?;
        self.replicas.incomplete[position] = false;
        self.replicas.replicas[position] = Some(replica);
        Ok(restart)
    }

    /// What a snapshot as of `at` holds: what any replica held that has applied this entry.
    fn data_at(&self, at: EntryId) -> Option<StoreData> {
        let replicas = self.replicas.replicas.iter().chain(&self.ended).flatten();
        let mut with_entry =
            replicas.filter(|replica| replica.node.log().epoch_at(at.index) == Some(at.epoch));
        with_entry.find_map(|replica| Some(replica.node.store().as_of(at)?.contents().clone()))
    }

    /// Gives the replica of `id` an input that it does not refuse.
    pub fn input(&mut self, id: NodeId, mutant: Option<&DynRules>, input: Input) -> Result<(), EventError> {
        let position = self.position(id).ok_or(NOT_RESTARTED)?;
        let installs = self.replica(id)?.installs_snapshot(&input);
        if let Some((last, name)) = installs.map(|snapshot| (snapshot.last(), snapshot.state.clone())) {
            let Some(data) = self.data_at(last) else {
                self.untracked[position] = true;
                self.replicas.incomplete[position] = true;
                self.replicas.replicas[position] = None;
                return Ok(());
            };
            self.replica(id)?.node.store().add_received(&name, data);
            self.snapshots += 1;
        }
        let replica = self.replicas.replicas[position].as_mut().ok_or(NOT_RESTARTED)?;
        let status = ReplicaStatus::of(&replica.node);
        let before = Before::of(&replica.node, &input);
        let cause = Cause::of_input(&input);
        replica.input(mutant, input)?;
        let after = ReplicaStatus::of(&replica.node);
        self.transitions.add(cause, status, &replica.effects, after);
        let Some(ReplayedReplica {
            node,
            effects,
            departure,
            ..
        }) = self.replicas.get(position)
        else {
            return Err(NOT_RESTARTED);
        };
        let asks_peers = node.config().peers.iter().any(|peer| node.asks(*peer));
        let may_lack_something = node.membership().is_voter() && asks_peers;
        self.properties.stepped(&StepTaken {
            before,
            node,
            effects,
            replicas: &self.replicas,
        })?;
        // A mutant is to break a guarantee, as in the model.
        if mutant.is_none() {
            self.properties.refines(departure.as_deref())?;
        }
        self.replicas.restored[position] &= may_lack_something;
        Ok(())
    }

    /// What `id` is asked, as far as its answer can be checked.
    pub fn asked(&self, id: NodeId, body: &RequestBody) -> Asked {
        match self.find(id) {
            Some(replica) => self.properties.asked(&replica.node, body),
            None => Asked::Other,
        }
    }

    /// `id` has answered a client.
    pub fn replied(
        &mut self,
        id: NodeId,
        request: RequestId,
        asked: Asked,
        reply: Checksum,
    ) -> Result<(), EventError> {
        let reply = self.replica(id)?.expected.replied(request, Some(reply))?;
        let position = self.position(id).ok_or(NOT_RESTARTED)?;
        let replica = self.replicas.get(position).ok_or(NOT_RESTARTED)?;
        Ok(self.properties.replied(replica, &self.replicas, asked, &reply)?)
    }

    /// Checks what must hold at the end of the recording.
    pub fn finish(&mut self, id: NodeId) -> Result<(), EventError> {
        match self.position(id).and_then(|position| self.replicas.get(position)) {
            Some(replica) => Ok(self.properties.finish(&replica.node)?),
            None => Ok(()),
        }
    }

    /// Whether `from` may have sent a message to `to` before its last restart.
    pub fn may_have_sent(&self, from: NodeId, to: NodeId, message: &Message) -> bool {
        let kept = self
            .position(from)
            .and_then(|position| self.kept[position].as_ref());
        kept.is_none_or(|kept| kept.allow(to, message))
    }

    /// `to` receives a message of `from` that no event log has. If `from` has restarted since, its disk shows what it
    /// had promised.
    pub fn mark_incomplete(&mut self, from: NodeId, to: NodeId, has_restarted: bool) {
        if let (Some(from), Some(to)) = (self.position(from), self.position(to)) {
            self.replicas.incomplete[from] |= !has_restarted || self.kept[from].is_none();
            self.properties.received_unrecorded(to);
        }
    }

    pub fn replica(&mut self, id: NodeId) -> Result<&mut ReplayedReplica, EventError> {
        let position = self.position(id).ok_or(NOT_RESTARTED)?;
        if self.untracked[position] {
            return Err(EventError::Untracked);
        }
        self.replicas.replicas[position].as_mut().ok_or(NOT_RESTARTED)
    }

    /// The replica of `id` must have restarted with its node, and have executed every effect by now.
    pub fn all_done(&self, id: NodeId) -> Result<(), EventError> {
        if self
            .position(id)
            .is_some_and(|position| self.ended[position].is_some())
        {
            return Err(NOT_RESTARTED);
        }
        let undone = self.find(id).and_then(|replica| replica.expected.first());
        undone.map_or(Ok(()), |effect| {
            Err(EventError::Undone(katakv_model_lib::diagram::effect_text(effect)))
        })
    }

    fn position(&self, id: NodeId) -> Option<usize> {
        self.members?.iter().position(|member| *member == id)
    }

    fn find(&self, id: NodeId) -> Option<&ReplayedReplica> {
        self.replicas.get(self.position(id)?)
    }
}

#[cfg(test)]
mod tests;
