//! One replica, replayed: its protocol state, what its disk holds, its timer, and the effects that are still
//! to come.
//!
//! | file | what it holds |
//! |---|---|
//! | `expected` | the effects that `step` asked for, until the node has executed them |
//! | `restart` | what a replica may come back with |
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

/// A replica as an event log has it.
pub type RecordedNode = Node<MemLog, MemStore>;
/// A replica as the replay has it.
pub type ModelNode = Node<MemLog, RewindableStore>;

pub struct ReplayedReplica {
    pub node: ModelNode,
    /// What its synced records lead to.
    pub durable: Recovery<MemLog>,
    unsynced: VecDeque<Record>,
    /// What its store's own disk has in quarantine.
    quarantine_on_disk: BTreeSet<EntryId>,
    armed: Option<Timer>,
    pub expected: ExpectedEffects,
    /// The effects of the last step.
    pub effects: Vec<Effect>,
    /// The protocol of the program that has recorded it.
    pub rules: &'static dyn Rules,
    /// What its last step is in the proved protocol.
    pub checked: refinement::Checked,
    /// It has taken part in a move.
    pub has_moved: bool,
}

/// The protocol of an event log of this version.
pub fn rules_of(version: u32) -> &'static dyn Rules {
    match version {
        ..=8 => &Former::OF_0_1_0,
        9 => &Former::OF_0_2_0,
        10 => &Former::OF_0_3_0,
        _ => &Correct,
    }
}

impl ReplayedReplica {
    /// A replica that has restarted with `durable`, which had these effects.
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

    /// Why the replica has to refuse an input, if it has to.
    pub fn refuses(&self, input: &Input) -> Option<EventError> {
        let Input::Receive { from, message } = input else {
            return None;
        };
        let limit = limits::check_message(message).err().map(EventError::from);
        limit.or_else(|| self.node.validate(*from, message).err().map(EventError::from))
    }

    /// The snapshot in an input, if the replica will install it.
    pub fn installs_snapshot<'a>(&self, input: &'a Input) -> Option<&'a Snapshot> {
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

    /// Takes a step. Its effects are expected next.
    pub fn input(&mut self, mutant: Option<&DynRules>, input: Input) -> Result<(), EventError> {
        let (before, mut records) = (self.view(), Vec::new());
        match &input {
            Input::Timeout(fired) => {
                let (fired, armed) = (*fired, self.armed.take());
                if armed != Some(fired) {
                    return Err(EventError::NotArmed { fired, armed });
                }
            }
            Input::Synced(count) => {
                let (synced, in_flight) = (*count, self.unsynced.len());
                if synced as usize > in_flight {
                    return Err(EventError::NotInFlight { synced, in_flight });
                }
                records.extend(self.unsynced.drain(..synced as usize));
                for record in &records {
                    self.durable.push(record.clone())?;
                }
            }
            // The log is about to drop the records that have them.
            Input::Compact { .. } => self.quarantine_on_disk = ids(self.node.store().now()),
            _ => {}
        }
        self.effects.clear();
        let (rules, node, effects) = (self.rules, &mut self.node, &mut self.effects);
        let take_step = || match mutant {
            None => step(rules, node, input.clone(), effects),
            Some(mutant) => wrong_step(mutant, node, input.clone(), effects),
        };
        guard_panic(take_step).ok_or(EventError::Assertion)?;
        self.expected.add(&self.effects);
        self.has_moved |= self.node.group().is_some() || is_of_move(&input, self.node.config());
        self.refine(&before, Some(&input), &records);
        Ok(())
    }

    fn view(&self) -> View {
        View::of(&self.node, &self.durable)
    }

    /// Checks the step from `before` against the proved protocol.
    fn refine(&mut self, before: &View, input: Option<&Input>, synced: &[Record]) {
        self.checked =
            refinement::check_if_covered(before, Cause { input, synced }, &self.view(), &self.effects);
    }

    /// The node has appended a record to its log.
    pub fn appended(&mut self, record: Checksum) -> Result<(), EventError> {
        self.unsynced.push_back(self.expected.appended(record)?);
        Ok(())
    }

    /// The node has armed the timer.
    pub fn armed(&mut self, timer: Timer) -> Result<(), EventError> {
        self.expected.armed(timer)?;
        self.armed = Some(timer);
        Ok(())
    }

    /// Whether the entry is in its log, and on its disk. Behind an unsynced snapshot, the disk has more than the replica counts on.
    pub fn has_durably(&self, at: EntryId) -> bool {
        let (_, synced) = self.durable.state();
        [synced, self.node.log()]
            .iter()
            .all(|log| log.epoch_at(at.index) == Some(at.epoch))
    }
}

/// The entries in quarantine.
fn ids(store: &MemStore) -> BTreeSet<EntryId> {
    store.in_quarantine().iter().map(|entry| entry.id).collect()
}

/// The step of a mutant, except for what it does to its disk and its store.
fn wrong_step(mutant: &DynRules, node: &mut ModelNode, mut input: Input, effects: &mut Vec<Effect>) {
    let in_memory = |node: &ModelNode| node.to_mem(node.store().now().clone(), SnapshotData::clone);
    mutant.edit_input(&in_memory(node), &mut input);
    step(mutant.rules(), node, input.clone(), effects);
    mutant.edit_effects(&input, &in_memory(node), effects);
}

/// Whether an input shows that the members of the partition have changed.
pub(crate) fn is_of_move(input: &Input, config: &Config) -> bool {
    match input {
        Input::Start(StartFact::Join { .. }) => true,
        Input::Receive { from, message } => {
            !config.peers.contains(from)
                || matches!(message, Message::PromisedAmong { .. } | Message::Dismissed { .. })
        }
        _ => false,
    }
}
