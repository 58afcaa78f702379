//! One replica, replayed: its protocol state, what its disk holds, its timer, and the effects that are still
//! to come.
//!
//! | file | what it holds |
//! |---|---|
//! | `expected` | the effects that `step` asked for, until the node has executed them |
//! | `restart` | the states in which a replica may restart |
//! | `store` | a store that knows what it held as of every entry |

pub mod expected;
pub mod restart;
pub mod store;

use crate::error::EventError;
use expected::ExpectedEffects;
use katakv_core::{
    Config, Correct, Effect, EntryId, Input, Log, MemLog, MemStore, Message, Node, Record, Recovery, Rules,
    Snapshot, SnapshotData, StartFact, Timer, step,
};
use katakv_model_actors::DynRules;
use katakv_model_mutants::Former;
use katakv_model_process::panic_guard::guard_panic;
use katakv_model_proof::refinement::{self, Cause, View};
use katakv_node::event_log::Checksum;
use katakv_wire::wire::limits;
use std::collections::{BTreeSet, VecDeque};
use store::RewindableStore;

/// A replica's state as an event log records it.
pub type RecordedNode = Node<MemLog, MemStore>;
/// A replica's state during the replay.
pub type ModelNode = Node<MemLog, RewindableStore>;

pub struct ReplayedReplica {
    pub node: ModelNode,
    /// The state that recovery would build from the replica's synced records.
    pub durable: Recovery<MemLog>,
    unsynced: VecDeque<Record>,
    /// The quarantined entries that the replica's store has on its own disk.
    quarantine_on_disk: BTreeSet<EntryId>,
    armed: Option<Timer>,
    pub expected: ExpectedEffects,
    /// The effects of the last step.
    pub effects: Vec<Effect>,
    /// The protocol rules of the release that has recorded the replica.
    pub rules: &'static dyn Rules,
    /// The result of checking the replica's last step against the proved protocol.
    pub checked: refinement::Checked,
    /// Whether the replica has taken part in a move.
    pub has_moved: bool,
}

/// Returns the protocol rules of the release that writes event logs of this `version`.
pub fn rules_of(version: u32) -> &'static dyn Rules {
    match version {
        ..=8 => &Former::OF_0_1_0,
        9 => &Former::OF_0_2_0,
        10 => &Former::OF_0_3_0,
        _ => &Correct,
    }
}

impl ReplayedReplica {
    /// Creates a replica that has just recovered from `durable`. `effects` are the effects of that recovery.
    fn new(node: ModelNode, durable: Recovery<MemLog>, effects: Vec<Effect>) -> ReplayedReplica {
        let mut expected = ExpectedEffects::default();
        expected.add(&effects);
        ReplayedReplica {
            checked: None,
            has_moved: node.group().is_some(),
            node,
            durable,
            unsynced: VecDeque::new(),
            quarantine_on_disk: BTreeSet::new(),
            armed: None,
            expected,
            effects,
            rules: &Correct,
        }
    }

    /// Returns why the replica must refuse `input`, or `None` if the input is valid.
    pub fn refusal_reason(&self, input: &Input) -> Option<EventError> {
        let Input::Receive { from, message } = input else {
            return None;
        };
        let limit = limits::check_message(message).err().map(EventError::from);
        limit.or_else(|| self.node.validate(*from, message).err().map(EventError::from))
    }

    /// The snapshot in an input, if the replica will install it.
    pub fn snapshot_to_install<'a>(&self, input: &'a Input) -> Option<&'a Snapshot> {
        let Input::Receive {
            message: Message::Snapshot { epoch, snapshot },
            ..
        } = input
        else {
            return None;
        };
        let last = snapshot.last();
        let is_old = self.node.log().epoch_at(last.index) == Some(last.epoch);
        (*epoch >= self.node.epoch() && !is_old).then_some(snapshot)
    }

    /// Runs one step of the protocol, and adds its effects to those that the node must execute.
    pub fn replay_input(&mut self, mutant: Option<&DynRules>, input: Input) -> Result<(), EventError> {
        let before = self.view();
        let mut records = Vec::new();
        match &input {
            Input::Timeout(fired) => {
                let fired = *fired;
                let armed = self.armed.take();
                if armed != Some(fired) {
                    return Err(EventError::NotArmed { fired, armed });
                }
            }
            Input::Synced(count) => {
                let synced = *count;
                let in_flight = self.unsynced.len();
                if synced as usize > in_flight {
                    return Err(EventError::NotInFlight { synced, in_flight });
                }
                records.extend(self.unsynced.drain(..synced as usize));
                for record in &records {
                    self.durable.push(record.clone())?;
                }
            }
            // The log is about to drop the records that hold the quarantined entries, so the store must have
            // them on disk.
            Input::Compact { .. } => self.quarantine_on_disk = quarantined_ids(self.node.store().now()),
            _ => {}
        }
        self.effects.clear();
        let rules = self.rules;
        let node = &mut self.node;
        let effects = &mut self.effects;
        let take_step = || match mutant {
            None => step(rules, node, input.clone(), effects),
            Some(mutant) => mutant_step(mutant, node, input.clone(), effects),
        };
        guard_panic(take_step).ok_or(EventError::Assertion)?;
        self.expected.add(&self.effects);
        self.has_moved |= self.node.group().is_some() || shows_member_change(&input, self.node.config());
        self.check_refinement(&before, Some(&input), &records);
        Ok(())
    }

    fn view(&self) -> View {
        View::of(&self.node, &self.durable)
    }

    /// Checks the step from `before` against the proved protocol.
    fn check_refinement(&mut self, before: &View, input: Option<&Input>, synced: &[Record]) {
        self.checked =
            refinement::check_if_covered(before, Cause { input, synced }, &self.view(), &self.effects);
    }

    /// Checks a record that the node has appended to its log, and notes it as unsynced.
    pub fn match_append(&mut self, record: Checksum) -> Result<(), EventError> {
        self.unsynced.push_back(self.expected.match_append(record)?);
        Ok(())
    }

    /// Checks a timer that the node has armed, and notes it as the one that may fire.
    pub fn match_timer(&mut self, timer: Timer) -> Result<(), EventError> {
        self.expected.match_timer(timer)?;
        self.armed = Some(timer);
        Ok(())
    }

    /// Whether the entry is both in the replica's log and on its disk. While a snapshot is unsynced, the disk
    /// has more entries than the replica relies on.
    pub fn has_durably(&self, at: EntryId) -> bool {
        let (_, synced) = self.durable.state();
        [synced, self.node.log()]
            .iter()
            .all(|log| log.epoch_at(at.index) == Some(at.epoch))
    }
}

/// The ids of the entries in the store's quarantine.
fn quarantined_ids(store: &MemStore) -> BTreeSet<EntryId> {
    store.in_quarantine().iter().map(|entry| entry.id).collect()
}

/// Runs one step of a mutant, without the mutant's changes to the disk and the store.
fn mutant_step(mutant: &DynRules, node: &mut ModelNode, mut input: Input, effects: &mut Vec<Effect>) {
    let in_memory = |node: &ModelNode| node.to_mem(node.store().now().clone(), SnapshotData::clone);
    mutant.edit_input(&in_memory(node), &mut input);
    step(mutant.rules(), node, input.clone(), effects);
    mutant.edit_effects(&input, &in_memory(node), effects);
}

/// Whether an input shows that the members of the partition have changed.
pub(crate) fn shows_member_change(input: &Input, config: &Config) -> bool {
    match input {
        Input::Start(StartFact::Join { .. }) => true,
        Input::Receive { from, message } => {
            !config.peers.contains(from)
                || matches!(message, Message::PromisedAmong { .. } | Message::Dismissed { .. })
        }
        _ => false,
    }
}
