//! A replica as an actor. Its handlers give [`katakv_core::step`] one input, and pass on what that sends and arms.

use super::Wakeup;
use super::step_cache::StepCache;
use crate::world::digest::digest;
use crate::world::losses::Loss;
use crate::world::network::{Envelope, Msg, address};
use crate::world::nodes::MEMBERS;
use crate::world::replica::{DynRules, Event, Replica};
use crate::world::scope::{Disks, Scope};
use crate::world::start::Starts;
use katakv_core::{Config, Effect, Input, NodeId, Timer};
use katakv_model_proof::refinement;
use stateright::actor::{Actor, Id, Out, model_timeout};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

/// Every timer that a replica can set.
const WAKEUPS: [Wakeup; 3] = [
    Wakeup::Sync,
    Wakeup::Timer(Timer::Election),
    Wakeup::Timer(Timer::Heartbeat),
];

/// What the replicas of a scope have in common.
pub struct ReplicaActor {
    pub(super) scope: Scope,
    pub(super) rules: &'static DynRules,
    starts: Starts,
    /// Set if each step is checked against the proved protocol.
    pub(crate) refinement: Option<Refinement>,
    cache: StepCache,
}

/// A replica after a step, and the effects of that step. Only the replica counts when states are compared.
///
/// The replica's disk is a part of it. Stateright's `Storage` would not do: it is saved atomically with the messages of a step,
/// which would hide a missing sync.
#[derive(Clone, Debug)]
pub struct ReplicaStep {
    pub(crate) replica: Arc<Replica>,
    /// The step's input. `None` for a crash, a disk loss or a tick, and before the first step.
    pub(crate) input: Option<Arc<Input>>,
    pub(crate) effects: Arc<[Effect]>,
    /// The messages among the effects.
    pub(crate) sent: Vec<Arc<Envelope>>,
    /// Whether the replica is as before and sends nothing.
    pub(crate) has_no_effect: bool,
}

impl Actor for ReplicaActor {
    type Msg = Arc<Envelope>;
    type Timer = Wakeup;
    type State = Arc<ReplicaStep>;
    type Storage = ();
    type Random = ();

    fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> Arc<ReplicaStep> {
        let replica = self.unstarted(NodeId(usize::from(id) as u8)).started();
        for wakeup in wakeups(&replica) {
            out.set_timer(wakeup, model_timeout());
        }
        Arc::new(ReplicaStep {
            replica: Arc::new(replica),
            input: None,
            effects: Arc::default(),
            sent: Vec::new(),
            has_no_effect: true,
        })
    }

    fn on_msg(
        &self,
        _: Id,
        state: &mut Cow<'_, Self::State>,
        _: Id,
        envelope: Arc<Envelope>,
        out: &mut Out<Self>,
    ) {
        let step = self.receive(&state.replica, &envelope);
        take(step, None, state, out);
    }

    fn on_timeout(&self, _: Id, state: &mut Cow<'_, Self::State>, wakeup: &Wakeup, out: &mut Out<Self>) {
        let input = match *wakeup {
            Wakeup::Timer(timer) => Input::Timeout(timer),
            Wakeup::Sync => Input::Synced(1),
            Wakeup::Request(_) | Wakeup::Reset => unreachable!("a replica does not set {wakeup:?}"),
        };
        let step = self.step(&state.replica, &Event::Input(input));
        take(step, Some(*wakeup), state, out);
    }
}

/// Makes `step` the replica's state, sends its messages and updates its timers. Stateright itself clears the
/// timer that has `fired`.
fn take(
    step: Arc<ReplicaStep>,
    fired: Option<Wakeup>,
    state: &mut Cow<'_, Arc<ReplicaStep>>,
    out: &mut Out<ReplicaActor>,
) {
    for envelope in &step.sent {
        out.send(address(envelope.to), Arc::clone(envelope));
    }
    for wakeup in WAKEUPS {
        let is_set = is_wakeup_set(&state.replica, wakeup) && fired != Some(wakeup);
        match (is_set, is_wakeup_set(&step.replica, wakeup)) {
            (false, true) => out.set_timer(wakeup, model_timeout()),
            (true, false) => out.cancel_timer(wakeup),
            _ => {}
        }
    }
    *state = Cow::Owned(step);
}

fn is_wakeup_set(replica: &Replica, wakeup: Wakeup) -> bool {
    match wakeup {
        Wakeup::Sync => !replica.disk().unsynced().is_empty(),
        other => other == Wakeup::Timer(replica.timer()),
    }
}

/// The timers that `replica` has set.
pub(super) fn wakeups(replica: &Replica) -> impl Iterator<Item = Wakeup> {
    WAKEUPS
        .into_iter()
        .filter(|wakeup| is_wakeup_set(replica, *wakeup))
}

impl ReplicaActor {
    pub(crate) fn new(
        scope: Scope,
        rules: &'static DynRules,
        starts: Starts,
        checks_refinement: bool,
    ) -> ReplicaActor {
        ReplicaActor {
            scope,
            rules,
            starts,
            refinement: checks_refinement.then(Refinement::default),
            cache: StepCache::default(),
        }
    }

    /// A replica with an empty disk, before its first inputs.
    pub(crate) fn unstarted(&self, id: NodeId) -> Replica {
        let mut losses = self.scope.losses.1.iter();
        let corruptible = losses.any(|loss| ![Loss::Disk, Loss::ALL_RECORDS].contains(loss));
        let members = if MEMBERS.contains(&id) {
            MEMBERS
        } else {
            [MEMBERS[0], MEMBERS[1], id]
        };
        Replica::new(
            Config::new(id, members, self.scope.limits),
            corruptible,
            self.starts,
        )
    }

    /// What `replica` does with a message.
    pub(crate) fn receive(&self, replica: &Replica, envelope: &Envelope) -> Arc<ReplicaStep> {
        self.cache.get(replica, envelope.delivery_digest(), || {
            let input = envelope
                .msg
                .input(envelope.from)
                .expect("only clients get replies");
            self.compute_step(replica, &Event::Input(input))
        })
    }

    /// What `replica` does when `event` happens to it.
    pub(super) fn step(&self, replica: &Replica, event: &Event) -> Arc<ReplicaStep> {
        self.cache
            .get(replica, digest(event), || self.compute_step(replica, event))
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
        // After a refusal the model keeps the replica as it was. That is not a step of the real code, so do
        // not check it.
        let Some(refinement) = self.refinement.as_ref().filter(|_| !after.refused()) else {
            return (after, effects);
        };
        match replica.check_refinement(event, &after, &effects) {
            Some(Err(how)) => return (after.with_proof_departure(&how), effects),
            Some(Ok(actions)) => refinement.taken_actions().extend(actions),
            None => refinement.has_unchecked.store(true, Ordering::Relaxed),
        }
        (after, effects)
    }

    /// The messages among a replica's effects. A reply becomes a message only if a client actor has sent the
    /// request.
    fn messages(&self, from: NodeId, effects: &[Effect]) -> Vec<Arc<Envelope>> {
        let message = |effect: &Effect| match effect {
            Effect::Send { to, message } => Some(Envelope::new(from, *to, Msg::Peer(message.clone()))),
            Effect::Reply { request, reply } => {
                let client = self.scope.sender_of(*request)?;
                Some(Envelope::new(from, client, Msg::Reply(*request, reply.clone())))
            }
            Effect::Persist(_) | Effect::Arm(_) => None,
        };
        effects.iter().filter_map(message).collect()
    }
}

/// The actions of the proved protocol to which the steps so far have been mapped.
#[derive(Default)]
pub(crate) struct Refinement {
    taken: Mutex<BTreeSet<&'static str>>,
    has_unchecked: AtomicBool,
}

impl Refinement {
    fn taken_actions(&self) -> MutexGuard<'_, BTreeSet<&'static str>> {
        self.taken.lock().expect("nothing panics while it is locked")
    }

    /// The actions of the proved protocol that were taken, in the order in which the proof lists them.
    pub(crate) fn actions(&self) -> Vec<&'static str> {
        let taken = self.taken_actions();
        refinement::actions()
            .filter(|name| taken.contains(name))
            .collect()
    }

    /// Whether a step was taken that the proof does not cover.
    pub(crate) fn has_unchecked_step(&self) -> bool {
        self.has_unchecked.load(Ordering::Relaxed)
    }
}

impl PartialEq for ReplicaStep {
    fn eq(&self, other: &ReplicaStep) -> bool {
        self.replica == other.replica
    }
}

impl Eq for ReplicaStep {}

impl Hash for ReplicaStep {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.replica.digests().hash(state);
    }
}
