//! A replica: the protocol's node, the disk under it, its one timer and its clock.

use crate::world::checkpoint;
use crate::world::digest::{digest, mix};
use crate::world::disk::{DAMAGE_DEPTH, Disk};
use crate::world::losses::{Loss, StoreAfterCrash};
use crate::world::mutation::{Mutation, step};
use crate::world::nodes::MEMBERS;
use crate::world::past::Past;
use crate::world::start::Starts;
use katakv_core::{
    Base, Config, Correct, Effect, EntryId, Epoch, Index, Input, MemLog, MemStore, Members, Membership,
    Message, Node, NodeId, PeerClaim, Record, Recovery, SnapshotData, Timer, rebuild, recover,
};
use katakv_model_process::panic_guard::catch_panic;
use katakv_model_proof::refinement::{self, Cause, View};
use std::sync::Arc;

const CANNOT_RESTART_PREFIX: &str = "cannot restart from its own disk";
const PANIC_PREFIX: &str = "fails an assertion of the protocol";

/// The decisions of the protocol: the correct ones or a mutant's.
pub type DynRules = dyn Mutation;

/// The protocol's node, with the disk, the timer and the clock of its machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    node: Node<MemLog, MemStore>,
    disk: Disk,
    timer: Timer,
    /// The store at the last compaction: at least this much is on the store's own disk.
    flushed: MemStore,
    /// What the replica has refused, or which assertion it has failed, as a phrase that follows the replica's
    /// name.
    refusal: Option<Arc<str>>,
    /// How a step of the replica has departed from the proved protocol, if one has.
    departure: Option<Arc<str>>,
    clock_ms: u64,
    past: Past,
    digests: [u64; 2],
}

/// What can happen to a replica.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Event {
    /// The protocol gets an input.
    Input(Input),
    /// The replica crashes and restarts, as in [`Action::Crash`](crate::Action::Crash).
    Crash {
        /// How many unsynced records survive.
        keep: u8,
        /// What becomes of the applied store.
        store: StoreAfterCrash,
    },
    /// The replica loses synced records.
    Loss {
        /// What is lost.
        loss: Loss,
        /// The rebuild id, in case the replica is rebuilt.
        rebuild_id: u64,
    },
    /// The replica's clock advances by one.
    Tick,
}

impl Replica {
    /// A replica with an empty disk, before the inputs of its first start. Synced records may be damaged only if the disk is
    /// `corruptible`.
    pub(crate) fn new(config: Config, corruptible: bool, starts: Starts) -> Replica {
        let log = MemLog::default();
        let store = MemStore::default();
        let mut effects = Vec::new();
        let mut node = recover(config, [], log, store, &mut effects).expect("an empty disk can be recovered");
        for from in config.peers {
            // Complete the rollback check: no replica has voted or acknowledged anything yet.
            let epoch = Epoch::ZERO;
            let claim = PeerClaim::default();
            let last = EntryId::ZERO;
            let message = Message::Promised { epoch, claim, last };
            let answer = Input::Receive { from, message };
            step(&Correct, &mut node, answer, &mut effects);
        }
        let is_named = starts.knows_bootstrap() && MEMBERS.contains(&config.id);
        Replica {
            node,
            disk: Disk::new(config.limits.quarantine, corruptible),
            timer: Timer::Election,
            flushed: MemStore::default(),
            refusal: None,
            departure: None,
            clock_ms: 0,
            past: Past {
                starts,
                is_bootstrap_member: is_named && config.limits.recall_attempts > 0,
                ..Past::default()
            },
            digests: [0; 2],
        }
        .with_digests()
    }

    /// Gives the replica the inputs of its first start, and syncs the resulting records.
    pub(crate) fn started(self) -> Replica {
        let inputs = self.first_inputs(&self.node).into_iter().map(Input::Start);
        let take = |replica: Replica, input| replica.after(&Correct, &Event::Input(input)).0;
        let replica = inputs.fold(self, take);
        let records = replica.disk.unsynced().len() as u32;
        take(replica, Input::Synced(records))
    }

    /// The protocol's state.
    pub fn node(&self) -> &Node<MemLog, MemStore> {
        &self.node
    }

    /// The replica's disk.
    pub fn disk(&self) -> &Disk {
        &self.disk
    }

    /// The store at the last compaction: at least this much is on the store's own disk.
    pub fn flushed(&self) -> &MemStore {
        &self.flushed
    }

    /// The timer that is armed.
    pub fn timer(&self) -> Timer {
        self.timer
    }

    /// The machine's clock, in milliseconds.
    pub fn clock_ms(&self) -> u64 {
        self.clock_ms
    }

    /// Whether the replica has refused a peer's message or its own disk, or has failed an assertion. All
    /// peers follow the protocol, so each of these shows a bug.
    pub fn refused(&self) -> bool {
        self.refusal.is_some()
    }

    /// The reason for [`Replica::refused`], as a phrase that follows the replica's name.
    pub(crate) fn refusal(&self) -> Option<&str> {
        self.refusal.as_deref()
    }

    /// Whether recovery has rejected the replica's disk. A real node would stay down.
    pub fn cannot_restart(&self) -> bool {
        self.refusal()
            .is_some_and(|why| why.starts_with(CANNOT_RESTART_PREFIX))
    }

    /// Whether the replica has failed an assertion. That would end a real node's process.
    pub fn has_panicked(&self) -> bool {
        self.refusal().is_some_and(|why| why.starts_with(PANIC_PREFIX))
    }

    /// How a step of the replica has departed from the proved protocol. `None` if no step has, or if the
    /// cluster does not check refinement.
    pub fn departure(&self) -> Option<&str> {
        self.departure.as_deref()
    }

    /// What an observer knows of the replica's earlier starts.
    pub(crate) fn past(&self) -> &Past {
        &self.past
    }

    /// Whether the replica was promoted in a rebuild that began after its last loss.
    pub(crate) fn is_promoted_anew(&self) -> bool {
        matches!(self.node.membership(), Membership::Rebuilt { rebuild_id }
            if !self.past.has_gone_back && self.past.rebuild_ids.last() == Some(&rebuild_id))
    }

    /// The last group that the replica knows to be committed, or knew before a restart, with the index of its
    /// entry.
    pub(crate) fn last_known_committed_group(&self) -> Option<(Index, Members)> {
        let known = self.node.committed_group().map(|group| (group.at, group.members));
        known.max(self.past.forgotten)
    }

    pub(crate) fn proof_view(&self) -> View {
        let view = View::of(&self.node, self.disk.synced());
        let has_only_joined =
            !MEMBERS.contains(&self.node.id()) && self.past.rebuild_ids.len() == 1 && self.past.loss == 0;
        if has_only_joined {
            view.never_rebuilt()
        } else {
            view
        }
    }

    /// Maps the step from this replica to `after` to actions of the proved protocol. Returns `None` for a
    /// step that the proof does not cover, such as an unnoticed disk rollback.
    pub(crate) fn check_refinement(
        &self,
        event: &Event,
        after: &Replica,
        effects: &[Effect],
    ) -> refinement::Checked {
        let (input, synced) = match event {
            Event::Input(input @ Input::Synced(count)) => (Some(input), *count as usize),
            Event::Input(input) => (Some(input), 0),
            Event::Crash { keep, .. } => (None, usize::from(*keep)),
            Event::Tick => return Some(Ok(Vec::new())),
            Event::Loss {
                loss: Loss::Latest(_),
                ..
            } => return None,
            Event::Loss { .. } => {
                return refinement::check_rebuild(&self.proof_view(), &after.proof_view(), effects);
            }
        };
        let synced = &Vec::from_iter(self.disk.unsynced().iter().take(synced).cloned());
        refinement::check_if_covered(
            &self.proof_view(),
            Cause { input, synced },
            &after.proof_view(),
            effects,
        )
    }

    pub(crate) fn with_proof_departure(mut self, how: &str) -> Replica {
        self.departure.get_or_insert_with(|| how.into());
        self.with_digests()
    }

    /// The replica after `event`, and the effects of that step. The records are already appended to the disk,
    /// and the timers are armed. The caller sends the messages and replies.
    pub(crate) fn after(&self, rules: &DynRules, event: &Event) -> (Replica, Vec<Effect>) {
        let mut next = self.clone();
        let mut effects = Vec::new();
        match event {
            Event::Input(input) => next.handle(rules, input, &mut effects),
            Event::Crash { keep, store } => next.crash(rules, *keep, *store, &mut effects),
            Event::Loss { loss, rebuild_id } => next.lose(rules, *loss, *rebuild_id, &mut effects),
            Event::Tick => next.clock_ms += 1,
        }
        if self.node.config().limits.recall_attempts > 0 {
            next.note_replaced(self.node.log(), event);
        }
        let known = next.node.committed_group().map(|group| group.at);
        next.past.forgotten.take_if(|(at, _)| Some(*at) <= known);
        for effect in &effects {
            match effect {
                Effect::Persist(record) => next.disk.append(record.clone()),
                Effect::Arm(timer) => next.timer = *timer,
                Effect::Send { .. } | Effect::Reply { .. } => {}
            }
        }
        (next.with_digests(), effects)
    }

    fn note_replaced(&mut self, before: &MemLog, event: &Event) {
        match event {
            Event::Input(Input::Receive {
                message: Message::Append { .. } | Message::Snapshot { .. },
                ..
            }) => self.past.note_replaced(before, self.node.log()),
            Event::Loss { .. } => self.past.replaced.clear(),
            _ => {}
        }
        self.past.settle(self.node.log(), self.disk.log());
    }

    fn handle(&mut self, rules: &DynRules, input: &Input, effects: &mut Vec<Effect>) {
        match input {
            Input::Receive { from, message } if let Err(why) = self.node.validate(*from, message) => {
                self.refuse(format!("refuses “{message}” from {from} as invalid: {why}"));
                return;
            }
            Input::Synced(count) => self.disk.sync(*count as usize),
            Input::Compact { .. } => self.flushed = self.node.store().clone(),
            _ => {}
        }
        // Catch a failed assertion of the protocol, so that it is reported like any violation: with a path,
        // not a backtrace.
        let before = self.node.clone();
        if let Err(why) = catch_panic(|| rules.step(&mut self.node, input.clone(), effects)) {
            self.node = before;
            self.refuse(format!("{PANIC_PREFIX}: {why}"));
        } else if let Membership::Learner { rebuild_id } = self.node.membership() {
            // Detect a new rebuild by its effects too, because it may wrongly reuse the last rebuild id.
            let empties = |effect: &Effect| {
                matches!(effect, Effect::Persist(Record { base: Some(Base::Installed(snapshot)), .. })
                    if snapshot.last() == EntryId::ZERO)
            };
            if before.membership() != self.node.membership()
                || (before.checks_rollback() && !self.node.checks_rollback())
                || effects.iter().any(empties)
            {
                self.past.rebuild_ids.push(rebuild_id);
                self.past.has_gone_back = false;
            }
        }
    }

    /// Records a refusal. Only the first reason is kept, because a later failure may just be its consequence.
    fn refuse(&mut self, why: String) {
        self.refusal.get_or_insert_with(|| why.into());
    }

    fn crash(&mut self, rules: &DynRules, keep: u8, store: StoreAfterCrash, effects: &mut Vec<Effect>) {
        if let Err(why) = catch_panic(|| checkpoint::check(&self.node, &self.disk)).flatten() {
            self.refuse(format!("cannot restart from a checkpoint: {why}"));
        }
        let store = match store {
            StoreAfterCrash::Kept => self.node.store().clone(),
            StoreAfterCrash::Lost => self.flushed.clone(),
        };
        let mut found = self.disk.crash(usize::from(keep));
        rules.edit_recovery(&mut found);
        self.restart(rules, found, store, effects);
    }

    /// Restarts the replica from what recovery has `found`, and connects it to its peers.
    fn restart(
        &mut self,
        rules: &DynRules,
        found: Recovery<MemLog>,
        store: MemStore,
        effects: &mut Vec<Effect>,
    ) {
        self.past.has_crashed = self.disk.is_corruptible();
        self.past.forgotten = self.last_known_committed_group();
        match found.finish(*self.node.config(), store, effects) {
            Ok(node) => self.node = node,
            // A real node would stay down. The refusal is reported as a violation, so the old state can stay.
            Err(why) => self.refuse(format!("{CANNOT_RESTART_PREFIX}: {why}")),
        }
        for input in self.first_inputs(&self.node) {
            step(rules.rules(), &mut self.node, Input::Start(input), effects);
        }
        let asks = self.node.config().limits.recall_attempts > 0;
        for peer in self.node.peers().filter(|_| asks) {
            rules.step(&mut self.node, Input::Connected { peer }, effects);
        }
    }

    /// Loses synced records, and restarts the replica. Unless the loss is a `Loss::Latest`, the replica is
    /// rebuilt.
    fn lose(&mut self, rules: &DynRules, loss: Loss, rebuild_id: u64, effects: &mut Vec<Effect>) {
        let config = *self.node.config();
        let cut = match loss {
            Loss::ALL_RECORDS => {
                self.disk = Disk::new(config.limits.quarantine, self.disk.is_corruptible());
                Some(self.disk.crash(0))
            }
            Loss::Latest(records) => self.disk.roll_back(records),
            Loss::Record if rules.cuts_damage() => self.disk.roll_back(DAMAGE_DEPTH),
            Loss::Record => self.recover_without_snapshot_data(rules),
            Loss::Disk => None,
        };
        // A new directory has a new id, which the bootstrap record does not list.
        self.past.is_bootstrap_member &= cut.is_some() && loss != Loss::ALL_RECORDS;
        let mut found = cut.unwrap_or_else(|| {
            self.disk = Disk::new(config.limits.quarantine, self.disk.is_corruptible());
            self.disk.append(rebuild(rebuild_id));
            self.past.rebuild_ids.push(rebuild_id);
            self.disk.crash(1)
        });
        rules.edit_recovery(&mut found);
        // Roll the store back as far as the log allows.
        if found.agrees_with(EntryId::ZERO).is_ok() {
            self.flushed = MemStore::default();
        }
        self.past.loss = rebuild_id;
        self.past.losses_summed += rebuild_id;
        self.past.has_gone_back = matches!(loss, Loss::Latest(_));
        self.restart(rules, found, self.flushed.clone(), effects);
    }

    /// Simulates recovery after the store has lost the data of the snapshot at the start of the log. As on a
    /// server, the log record only refers to that data, so the log itself is intact.
    ///
    /// Returns the recovered state if recovery accepts the empty store, which only a mutant does. Returns
    /// `None` if recovery refuses, or if there is no such snapshot.
    fn recover_without_snapshot_data(&mut self, rules: &DynRules) -> Option<Recovery<MemLog>> {
        let mut found = self.disk.crash(0);
        *found.staged_data_mut()? = SnapshotData::Stored(1);
        rules.edit_recovery(&mut found);
        found.check_store(&MemStore::default()).is_ok().then_some(found)
    }

    /// Computes two digests that do not contain any replica's id: one with the peers in their order, one with
    /// them exchanged. Seen from this replica, every renaming of the three is one of the two.
    fn with_digests(mut self) -> Replica {
        let own = self.node.id();
        let [first, second] = self.node.config().peers;
        // This replica becomes 0, its peers 1 and 2.
        let as_seen = move |one: NodeId| {
            move |id: NodeId| match id {
                id if id == own => NodeId(0),
                id if id == one => NodeId(1),
                _ => NodeId(2),
            }
        };
        let findings = u8::from(self.refused()) | u8::from(self.departure.is_some()) << 1;
        let without_names = digest(&(
            (self.node.log(), self.node.store(), &self.flushed),
            (self.timer, findings, self.clock_ms, &self.past),
        ));
        let mut names = self.node.without_data();
        if self.past.starts.has_moves {
            // With moves, log entries contain replica ids, so the replicas cannot be renamed.
            let whole = (&names, self.disk.digest_renamed(|id| id), without_names);
            self.digests = [digest(&whole), digest(&(true, whole))];
            return self;
        }
        names.rename_nodes(as_seen(first));
        let disk = |one| self.disk.digest_renamed(as_seen(one));
        let in_order = mix([digest(&names), disk(first), without_names]);
        names.rename_nodes(|id| [NodeId(0), NodeId(2), NodeId(1)][usize::from(id.0)]);
        let exchanged = mix([digest(&names), disk(second), without_names]);
        self.digests = [in_order, exchanged];
        self
    }

    /// The two digests that identify the replica's state: see [`Replica::with_digests`].
    pub(crate) fn digests(&self) -> [u64; 2] {
        self.digests
    }

    /// A digest of the replica that is the same under every renaming.
    pub(crate) fn signature(&self) -> u64 {
        self.digests[0].wrapping_add(self.digests[1])
    }
}
