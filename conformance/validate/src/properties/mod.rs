//! The model's properties, checked over one partition of a recording.
//!
//! In the model, a property examines a whole state. Recorded logs are long, so here each property examines
//! only what a step has changed, and remembers what it needs from earlier steps.
//!
//! | file | what it checks |
//! |---|---|
//! | this one | elections, logs, refusals |
//! | `history` | the committed entries, and their results according to a second implementation |
//! | `client_replies` | replies to clients |
//! | `real_time_order` | linearizability |
//! | `leader_acks` | writes that only a leader has acknowledged |
//! | `leadership_transfer`, `rebuilt`, `expiry`, `moves` | steps of these kinds |

pub mod client_replies;
mod expiry;
mod history;
mod leader_acks;
mod leadership_transfer;
mod moves;
mod real_time_order;
mod rebuilt;

pub use crate::property_list::{BrokenProperty, NOT_CHECKED, PROPERTIES, Property};

use super::by_node::ByNode;
use super::replica::ModelNode;
use super::replicas::Replicas;
use crate::property_list::CheckCounts;
use client_replies::RequestSummary;
use history::History;
use katakv_core::{
    Base, Effect, Entry, EntryId, Epoch, Index, Input, Log, Members, Membership, Message, NodeId, REPLICAS,
    Record, RequestBody, Role, StartFact,
};
use katakv_model_proof::refinement::Checked;
use katakv_node::event_log::Checksum;
use leader_acks::LeaderAcks;
use real_time_order::RealTimeOrder;
use rebuilt::Rebuilding;
use std::collections::{BTreeMap, HashMap};

/// How many replicas are a majority.
const MAJORITY: usize = REPLICAS / 2 + 1;

/// What the properties need to know of a replica's state before a step, and of the step's input.
pub struct BeforeStep {
    last: EntryId,
    epoch: Epoch,
    is_transferring: bool,
    membership: Membership,
    is_new: bool,
    compacted: EntryId,
    receives_message: bool,
    /// If the input is `TimeoutNow`, the epoch of the leader that asks the replica to campaign.
    transfer_epoch: Option<Epoch>,
    /// How many requests the input has, if the replica is not a leader.
    requests_to_refuse: Option<usize>,
    members: Members,
    /// Whether this is the first step of a joining replica.
    joins: bool,
    /// If the input is `Dismissed`, the entry and the members that it names.
    removal: Option<(EntryId, Members)>,
}

impl BeforeStep {
    pub fn of(node: &ModelNode, input: &Input) -> BeforeStep {
        let mut transfer_epoch = None;
        let mut requests_to_refuse = None;
        let mut removal = None;
        match input {
            Input::Receive {
                message: Message::TimeoutNow { epoch },
                ..
            } => transfer_epoch = Some(*epoch),
            Input::Receive {
                message: Message::Dismissed { at, members, .. },
                ..
            } => removal = Some((*at, *members)),
            Input::Requests(requests) if !is_leader(node) => requests_to_refuse = Some(requests.len()),
            _ => {}
        }
        BeforeStep {
            last: node.log().last(),
            epoch: node.epoch(),
            is_transferring: node.transfer_target().is_some(),
            membership: node.membership(),
            // A restored directory that the bootstrap does not name may replace a lost one, like an empty
            // one.
            is_new: node.is_new() || matches!(input, Input::Start(StartFact::Successor)),
            compacted: node.log().compacted(),
            receives_message: matches!(input, Input::Receive { .. }),
            transfer_epoch,
            requests_to_refuse,
            members: node.members(),
            joins: matches!(input, Input::Start(StartFact::Join { .. })),
            removal,
        }
    }
}

fn is_leader(node: &ModelNode) -> bool {
    matches!(node.role(), Role::Leader(_))
}

/// A step that a replica has taken.
pub struct StepTaken<'a> {
    pub before: BeforeStep,
    pub node: &'a ModelNode,
    pub effects: &'a [Effect],
    /// All replicas of the partition.
    pub replicas: &'a Replicas,
}

impl StepTaken<'_> {
    fn record(&self) -> Option<&Record> {
        self.effects.iter().find_map(|effect| match effect {
            Effect::Persist(record) => Some(record),
            _ => None,
        })
    }
}

#[derive(Default)]
pub struct PropertyChecks {
    leaders: BTreeMap<Epoch, NodeId>,
    history: History,
    /// The index up to which each replica's log has been compared with the history.
    agreed: ByNode<Index>,
    /// For each entry that any replica has appended: the id of the previous entry, and a checksum of the
    /// payload.
    entries: HashMap<EntryId, (EntryId, Checksum)>,
    order: RealTimeOrder,
    leader_acks: LeaderAcks,
    rebuilding: Rebuilding,
    checks: CheckCounts,
    scratch: Vec<u8>,
}

impl PropertyChecks {
    pub fn times_checked(&self) -> &[u64; PROPERTIES.len()] {
        &self.checks.0
    }

    /// Checks the log of a replica that has restarted. `must_trust` says that there is nothing to check its
    /// membership against, and `is_restored` that its disk may be an earlier copy.
    pub fn restarted(
        &mut self,
        node: &ModelNode,
        must_trust: bool,
        is_restored: bool,
    ) -> Result<(), BrokenProperty> {
        let agreed = &mut self.agreed[node.id()];
        *agreed = (*agreed).min(node.commit());
        self.rebuilding.restarted(node, must_trust);
        self.leader_acks.restarted(node, is_restored);
        let mut before = node.log().compacted();
        for entry in node.log().all() {
            self.check_entry(before, entry)?;
            before = entry.id;
        }
        Ok(())
    }

    /// Notes that `node` has received a message that no event log has.
    pub fn note_unrecorded_message(&mut self, node: NodeId) {
        let last_led = self.leaders.keys().last().copied().unwrap_or_default();
        self.order.note_late_replay(node, last_led);
    }

    /// Notes what is needed to check the reply to a request that `node` receives now.
    pub fn classify_request(&self, node: &ModelNode, body: &RequestBody) -> RequestSummary {
        RequestSummary::of(body, || self.order.index_lower_bound(node.id(), node.epoch()))
    }

    /// Checks log matching: an entry with this id has the same content everywhere, and follows the same
    /// entry. By induction, all entries before it are the same too.
    fn check_entry(&mut self, before: EntryId, entry: &Entry) -> Result<(), BrokenProperty> {
        let new = (before, Checksum::of(&entry.payload, &mut self.scratch));
        let known = *self.entries.entry(entry.id).or_insert(new);
        self.checks.require(Property::LogMatching, known == new, || {
            format!(
                "{} has other content, or follows another entry, than elsewhere",
                entry.id
            )
        })
    }

    pub fn check_step(&mut self, step: &StepTaken<'_>) -> Result<(), BrokenProperty> {
        let node = step.node;
        let before = &step.before;
        self.rebuilding.note_rebuild_start(step);
        if let Some(record) = step.record() {
            self.appended(step, record)?;
        }
        let has_committed = self.compare_with_history(node)?;
        if node.log().compacted() != before.compacted {
            self.history.check_compacted(node, &mut self.checks)?;
        }
        let mut is_new_leader = false;
        if is_leader(node) {
            let id = node.id();
            let leader = *self.leaders.entry(node.epoch()).or_insert_with(|| {
                is_new_leader = true;
                id
            });
            self.checks.require(Property::ElectionSafety, leader == id, || {
                format!("{id} leads in {}, and so did {leader}", node.epoch())
            })?;
        }
        if is_new_leader || has_committed {
            self.check_leaders(step.replicas)?;
        }
        if before.receives_message {
            let accepted = Property::NoValidMessageRefused;
            self.checks.require(accepted, true, String::new)?;
        }
        if let Some(requests) = before.requests_to_refuse {
            let is_reply = |effect: &Effect| matches!(effect, Effect::Reply { .. });
            let only_replies = step.effects.len() == requests && step.effects.iter().all(is_reply);
            self.checks
                .require(Property::RefusalsChangeNothing, only_replies, || {
                    format!(
                        "{} is no leader, and does more than answer {requests} requests",
                        node.id()
                    )
                })?;
        }
        self.check_move(step, has_committed)?;
        client_replies::check_stale_reads(step, &mut self.checks)?;
        leadership_transfer::check(step, &mut self.checks)?;
        expiry::check(step, &mut self.checks)?;
        self.rebuilding.check(step, &mut self.checks)
    }

    /// Checks the entries that `record` appends or truncates. The replica's log already reflects the record.
    fn appended(&mut self, step: &StepTaken<'_>, record: &Record) -> Result<(), BrokenProperty> {
        let log = step.node.log();
        let mut truncates = matches!(record.base, Some(Base::Installed(_)));
        if let Some(tail) = &record.tail {
            truncates |= tail.after < step.before.last.index;
            let mut before = EntryId::new(log.epoch_at(tail.after).unwrap_or(Epoch::ZERO), tail.after);
            for entry in tail.entries.iter() {
                self.check_entry(before, entry)?;
                before = entry.id;
            }
        }
        match truncates {
            true => self.leader_acks.check_truncated(step.node, &mut self.checks),
            false => Ok(()),
        }
    }

    /// Checks that the entries that a replica has newly committed equal those that others have committed at
    /// the same indexes. Returns whether it has committed any new entry.
    fn compare_with_history(&mut self, node: &ModelNode) -> Result<bool, BrokenProperty> {
        let id = node.id();
        if node.is_empty_learner() {
            self.agreed[id] = Index::ZERO;
        }
        let from = self.agreed[id];
        while self.agreed[id] < node.commit() {
            let index = self.agreed[id].next();
            self.history.committed(node, index, &mut self.checks)?;
            self.rebuilding.committed(node, index);
            self.agreed[id] = index;
        }
        Ok(from < node.commit())
    }

    /// Each leader must have what any replica of its epoch or an earlier one knows to be committed.
    fn check_leaders(&mut self, replicas: &Replicas) -> Result<(), BrokenProperty> {
        // An incomplete leader may have appended more than is recorded.
        let is_known = |node: &&ModelNode| is_leader(node) && !replicas.incomplete[node.id()];
        for leader in replicas.nodes().filter(is_known) {
            for node in replicas.nodes().filter(|node| node.epoch() <= leader.epoch()) {
                let index = node.commit();
                let has_it = leader.log().epoch_at(index) == node.log().epoch_at(index);
                self.checks.require(Property::LeaderCompleteness, has_it, || {
                    let (leader, epoch, other) = (leader.id(), leader.epoch(), node.id());
                    format!(
                        "{leader} leads in {epoch} without the entry at {index}, which {other} has committed"
                    )
                })?;
            }
        }
        Ok(())
    }

    /// Checks that a step refines the proved protocol. A step that the proof does not cover is not counted.
    pub fn check_refinement(&mut self, checked: &Checked) -> Result<(), BrokenProperty> {
        let Some(taken) = checked else { return Ok(()) };
        self.checks.require(Property::Refinement, taken.is_ok(), || {
            taken.clone().err().unwrap_or_default()
        })
    }

    /// Reports the violation that `node` has refused a message that `from` has really sent.
    pub fn report_refusal(&mut self, node: NodeId, from: NodeId) -> Result<(), BrokenProperty> {
        self.checks.require(Property::NoValidMessageRefused, false, || {
            format!("{node} refuses a message that {from} has sent")
        })
    }

    /// Checks the replica's store against the oracle at the end of the recording.
    pub fn finish(&mut self, node: &ModelNode) -> Result<(), BrokenProperty> {
        self.history.check_applied(node, &mut self.checks)
    }
}
