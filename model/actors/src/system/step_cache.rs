//! Steps of single replicas, each computed once.
//!
//! What a replica does depends only on its own state and on what happens to it. The same pair occurs in
//! hundreds of states of the whole system. So each step is computed once, and the states share the resulting
//! replica.
//!
//! This is a cache, not a reduction: it may forget any step at any time.

use crate::system::System;
use crate::world::digest::{Digest, digest};
use crate::world::network::{Envelope, Msg};
use crate::world::replica::{Event, Replica};
use crate::world::scope::Disks;
use katakv_core::{Effect, Input, NodeId};
use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hash, Hasher};
use std::sync::{Arc, Mutex};

/// Many, so that threads seldom wait for each other.
const SHARDS: usize = 64;
/// A shard that is full forgets everything.
const SHARD_ENTRIES_MAX: usize = 1 << 12;

/// A replica after a step, and the effects of the step. The effects are no part of the replica's state.
#[derive(Clone, Debug)]
pub struct ReplicaStep {
    pub(crate) replica: Arc<Replica>,
    /// What it got, unless that was no input.
    pub(crate) input: Option<Arc<Input>>,
    pub(crate) effects: Arc<[Effect]>,
    /// The messages among them.
    pub(crate) sent: Vec<Arc<Envelope>>,
    /// Whether the replica is as before and sends nothing.
    pub(crate) has_no_effect: bool,
}

impl ReplicaStep {
    /// A replica before its first step.
    pub(crate) fn none(replica: Replica) -> ReplicaStep {
        ReplicaStep {
            replica: Arc::new(replica),
            input: None,
            effects: Arc::default(),
            sent: Vec::new(),
            has_no_effect: true,
        }
    }
}

impl PartialEq for ReplicaStep {
    fn eq(&self, other: &ReplicaStep) -> bool {
        self.replica == other.replica
    }
}

impl Hash for ReplicaStep {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.replica.digests().hash(state);
    }
}

/// Replica, its state, and the event. The digests of the state are 128 bits long, so the cache does not mix
/// up two states that the 64-bit fingerprints of a search tell apart.
type Key = (NodeId, [u64; 2], u64);

type Shard = Mutex<HashMap<Key, Arc<ReplicaStep>, BuildHasherDefault<Digest>>>;

/// The steps computed so far, under one set of rules.
pub(crate) struct StepCache([Shard; SHARDS]);

impl Default for StepCache {
    fn default() -> StepCache {
        StepCache(std::array::from_fn(|_| Mutex::default()))
    }
}

impl System {
    /// What `replica` does when `event` happens to it.
    pub(crate) fn step(&self, replica: &Replica, event: &Event) -> Arc<ReplicaStep> {
        self.step_by_digest(replica, digest(event), || event.clone())
    }

    /// The same for an event whose digest is known. The event itself is needed only the first time.
    pub(crate) fn step_by_digest(
        &self,
        replica: &Replica,
        digest: u64,
        event: impl FnOnce() -> Event,
    ) -> Arc<ReplicaStep> {
        let key = (replica.node().id(), replica.digests(), digest);
        let shard = &self.step_cache.0[(key.2 ^ key.1[0]) as usize % SHARDS];
        let lock = || shard.lock().expect("nothing panics while it holds a shard");
        if let Some(known) = lock().get(&key) {
            return Arc::clone(known);
        }
        let step = Arc::new(self.compute_step(replica, &event()));
        let mut shard = lock();
        if shard.len() >= SHARD_ENTRIES_MAX {
            shard.clear();
        }
        shard.insert(key, Arc::clone(&step));
        step
    }

    fn compute_step(&self, replica: &Replica, event: &Event) -> ReplicaStep {
        let (mut after, mut effects) = self.after(replica, event);
        while self.scope.disks == Disks::Immediate && !after.disk().unsynced().is_empty() {
            let records = after.disk().unsynced().len() as u32;
            let (synced, more) = self.after(&after, &Event::Input(Input::Synced(records)));
            after = synced;
            effects.extend(more);
        }
        let is_message = |effect: &Effect| matches!(effect, Effect::Send { .. } | Effect::Reply { .. });
        ReplicaStep {
            sent: self.messages(replica.node().id(), &effects),
            has_no_effect: after.digests() == replica.digests() && !effects.iter().any(is_message),
            replica: Arc::new(after),
            input: match event {
                Event::Input(input) => Some(Arc::new(input.clone())),
                _ => None,
            },
            effects: effects.into(),
        }
    }

    fn after(&self, replica: &Replica, event: &Event) -> (Replica, Vec<Effect>) {
        let (after, effects) = replica.after(self.rules, event);
        // After a refusal the model keeps the replica as it was, which is no step of the code.
        if !self.checks_refinement || after.refused() {
            return (after, effects);
        }
        match replica.refines(event, &after, &effects) {
            Some(Err(how)) => return (after.departed(&how), effects),
            Some(Ok(actions)) => self.observed.note_actions(&actions),
            None => self.observed.note_unchecked(),
        }
        (after, effects)
    }

    /// The messages among a replica's effects. A reply is one if the client actor waits for it.
    fn messages(&self, from: NodeId, effects: &[Effect]) -> Vec<Arc<Envelope>> {
        let message = |effect: &Effect| match effect {
            Effect::Send { to, message } => Some(Envelope::new(from, *to, Msg::Peer(message.clone()))),
            Effect::Reply { request, reply } => {
                let client = self.sender_of(*request)?;
                Some(Envelope::new(from, client, Msg::Reply(*request, reply.clone())))
            }
            Effect::Persist(_) | Effect::Arm(_) => None,
        };
        effects.iter().filter_map(message).collect()
    }
}
