//! Validates real nodes against the model: replays what they have recorded through the protocol, and checks
//! it.
//!
//! This needs no search. A node's event log has every input, in order, and checksums of what the node then
//! did. The protocol's `step` says what the node should have done. All checks run in one pass:
//!
//! | file | what it does |
//! |---|---|
//! | `recording` | reads the event logs, and keeps which messages were sent |
//! | `node` | replays the events of one node |
//! | `replica` | one replica: each input goes through `step`, and each effect must follow, once |
//! | `group`, `replicas` | the replicas of a partition; `by_node` has a value for each |
//! | `properties`, `property_list` | the model's properties, checked over the group after each step |
//! | `coverage` | which edges of the model the recorded steps have visited |
//! | `excerpt` | the steps that have led to an event |
//! | `error`, `report` | what is wrong with an event; what a valid recording has shown |
//!
//! **Order.** The event logs have no common clock. The replay of a node waits until the peer has sent the
//! message that the node receives next. This gives one order in which everything could have happened.
//!
//! **Gaps.** After `kill -9`, the last events are missing from an event log. That is a *gap*. A message that
//! can only have been sent during a gap is accepted, and counted. If the message promises something, its
//! sender must have restarted with that promise.

#![allow(missing_docs, reason = "a test suite: most names say it all")]

mod by_node;
pub mod coverage;
mod error;
pub mod excerpt;
mod group;
mod node;
mod properties;
mod property_list;
mod recording;
mod replica;
mod replicas;
mod report;

pub use error::EventError;
pub use report::Report;

use excerpt::ExcerptCollector;
use group::Group;
use katakv_core::{NodeId, PARTITIONS, Partition};
use katakv_model_actors::DynRules;
use katakv_node::event_log::{EventLogError, EventLogReader};
use katakv_wire::wire::ClusterId;
use node::NodeReplay;
use properties::{NOT_CHECKED, PROPERTIES};
use recording::network::{Envelope, RecordedNetwork};
use std::path::{Path, PathBuf};
use std::time::Instant;

/// The first invalid event of a recording.
#[derive(Debug, thiserror::Error)]
#[error("{node}, {}, event {event}: {error}", file.display())]
pub struct Rejection {
    pub node: NodeId,
    pub file: PathBuf,
    /// The number of the event in the file, counted from 0.
    pub event: usize,
    pub error: EventError,
}

#[derive(Debug, thiserror::Error)]
pub enum ValidateError {
    #[error(transparent)]
    Rejected(#[from] Box<Rejection>),
    #[error(transparent)]
    EventLog(#[from] EventLogError),
    #[error("{}: no node has recorded anything here. Name the directory of `--record`.", .0.display())]
    Nothing(PathBuf),
}

/// What is known to be wrong with the recorded nodes.
#[derive(Clone, Copy, Default)]
pub struct KnownFaults<'a> {
    /// The mutant that the nodes run. The replay runs it too, so only a property can reveal the bug.
    pub mutant: Option<&'a DynRules>,
    /// The nodes that may have started with an earlier copy of their disk. Their missing data is excused
    /// until they detect the rollback.
    pub restored: &'a [NodeId],
}

/// The state that the replays of all nodes share.
struct Cluster<'a> {
    dir: &'a Path,
    known_faults: KnownFaults<'a>,
    /// The cluster's id, which is known once a node has started.
    id: Option<ClusterId>,
    /// How many nodes have recorded.
    nodes: usize,
    /// The messages that were sent so far in the replay.
    network: RecordedNetwork,
    /// Every message that any event log has. It is read only if a node waits for a message that has not been
    /// sent.
    all_sent: Option<RecordedNetwork>,
    /// The replicas of each partition.
    groups: Vec<Group>,
    report: Report,
    watch: &'a mut ExcerptCollector,
}

impl<'a> Cluster<'a> {
    fn new(
        dir: &'a Path,
        known_faults: KnownFaults<'a>,
        nodes: usize,
        watch: &'a mut ExcerptCollector,
    ) -> Cluster<'a> {
        Cluster {
            dir,
            known_faults,
            id: None,
            nodes,
            network: RecordedNetwork::default(),
            all_sent: None,
            groups: (0..PARTITIONS).map(|_| Group::default()).collect(),
            report: Report::default(),
            watch,
        }
    }

    /// Whether any event log says that the message was sent, even later than the replay has come.
    fn is_recorded(&mut self, envelope: &Envelope) -> Result<bool, EventLogError> {
        if self.all_sent.is_none() {
            self.all_sent = Some(recording::network::read_all(self.dir, self.nodes)?);
        }
        Ok(self.all_sent.as_ref().is_some_and(|all| all.has(envelope)))
    }

    fn group(&mut self, partition: Partition) -> Result<&mut Group, EventError> {
        self.watch.note_partition(partition);
        let group = self.groups.get_mut(usize::from(partition.0));
        group.ok_or(EventError::OutOfPlace("there is no such partition"))
    }

    /// Runs `check` on each group, and stops at the first error.
    fn check_each_group(
        &mut self,
        mut check: impl FnMut(&mut Group) -> Result<(), EventError>,
    ) -> Result<(), EventError> {
        let mut groups = Partition::all().zip(&mut self.groups);
        groups.try_for_each(|(partition, group)| {
            check(group).inspect_err(|_| self.watch.note_partition(partition))
        })
    }
}

/// Validates the event logs of all nodes in `dir`.
pub fn validate(dir: &Path) -> Result<Report, ValidateError> {
    validate_with(dir, KnownFaults::default())
}

/// Returns the error for a directory without event logs. Event logs had other names before 0.1.0, so if the
/// directory has such a file, the error names its version.
fn no_event_logs_error(dir: &Path) -> ValidateError {
    match EventLogReader::open(&dir.join("n0-00000001.tap")) {
        Err(error @ EventLogError::UnknownVersion { .. }) => error.into(),
        _ => ValidateError::Nothing(dir.to_owned()),
    }
}

/// Validates the event logs of nodes with known faults.
pub fn validate_with(dir: &Path, known_faults: KnownFaults<'_>) -> Result<Report, ValidateError> {
    validate_watched(dir, known_faults, &mut ExcerptCollector::default())
}

fn validate_watched(
    dir: &Path,
    known_faults: KnownFaults<'_>,
    watch: &mut ExcerptCollector,
) -> Result<Report, ValidateError> {
    let started = Instant::now();
    let mut nodes = Vec::new();
    for id in (0..=recording::reader::last_node(dir).0).map(NodeId) {
        nodes.push(NodeReplay::open(dir, id)?);
    }
    let recorded = nodes.iter().rposition(|node| !node.reader.is_absent());
    nodes.truncate(recorded.ok_or_else(|| no_event_logs_error(dir))? + 1);
    let mut cluster = Cluster::new(dir, known_faults, nodes.len(), watch);
    loop {
        let mut has_moved = false;
        for node in &mut nodes {
            has_moved |= node.run(&mut cluster)?;
        }
        if has_moved {
            continue;
        }
        // Each node is at a gap, at its end, or waits for a message.
        let is_waiting = |(position, node): (usize, &NodeReplay)| Some((position, node.waits_for?));
        let waiting: Vec<(usize, Envelope)> = nodes.iter().enumerate().filter_map(is_waiting).collect();
        let mut lost = Vec::new();
        for (_, envelope) in &waiting {
            let sender = nodes.get(usize::from(envelope.from.0));
            if sender.is_none_or(|sender| sender.reader.is_absent()) {
                let file = dir.join(format!("{}-00000001.events", envelope.from));
                return Err(EventLogError::Missing { file }.into());
            }
            lost.extend((!cluster.is_recorded(envelope)?).then_some(*envelope));
        }
        // How many events ago the sender of an awaited message had a gap in which it may have sent that
        // message.
        let since_gap = |(position, envelope): &(usize, Envelope)| {
            let from = envelope.from;
            let to = envelope.to;
            let since = nodes.get(usize::from(from.0))?.events_since_unrecorded_send()?;
            let group = cluster.groups.get(usize::from(envelope.partition.0))?;
            let message = nodes[*position].next_message()?;
            // Once the sender has restarted, its disk shows what it may have promised during the gap.
            (since == 0 || group.may_have_sent(from, to, message)).then_some(since)
        };
        let may_be_lost = |awaited: &&(usize, Envelope)| since_gap(awaited).is_some();
        let is_lost = |(_, envelope): &&(usize, Envelope)| lost.contains(envelope);
        let from_gap = waiting.iter().filter(may_be_lost).find(is_lost);
        if from_gap.is_none()
            && let Some(position) = nodes.iter().position(|node| node.at_gap)
        {
            nodes[position].pass_gap();
            cluster.report.gaps += 1;
            continue;
        }
        // A message from a gap may also have been sent again later. Assume that it came from the latest gap,
        // which is most likely. Another choice would let the receiver run ahead of events that are still to
        // be replayed.
        let from_latest_gap = || {
            let may_be_lost = waiting.iter().filter(may_be_lost);
            may_be_lost.min_by_key(|awaited| since_gap(awaited))
        };
        if let Some(awaited) = from_gap.or_else(from_latest_gap) {
            let has_restarted = since_gap(awaited) > Some(0);
            let (position, envelope) = awaited;
            let node = &mut nodes[*position];
            let group = cluster
                .group(envelope.partition)
                .map_err(|error| node.rejection(error))?;
            group.mark_incomplete(envelope.from, envelope.to, has_restarted);
            node.accepts_next = true;
            cluster.report.unrecorded += 1;
            continue;
        }
        let ((position, envelope), error) = match (waiting.iter().find(is_lost), waiting.first()) {
            (Some(never_sent), _) => (never_sent, EventError::NeverSent),
            (None, Some(first)) => (first, EventError::SentLater),
            (None, None) => break,
        };
        cluster.watch.note_partition(envelope.partition);
        return Err(nodes[*position].rejection(error).into());
    }
    for node in &nodes {
        let finished = cluster.check_each_group(|group| group.finish(node.id));
        finished.map_err(|error| node.rejection(error))?;
        cluster.report.events += node.reader.events();
        cluster.report.event_logs.extend(node.reader.event_logs());
    }
    let Cluster {
        groups, mut report, ..
    } = cluster;
    for group in &groups {
        report.snapshots += group.snapshots;
        report.transitions.merge(&group.transitions);
        for ((_, name), times) in PROPERTIES.iter().zip(group.properties.times_checked()) {
            *report.checked.entry(name).or_default() += times;
        }
    }
    report.not_checked = NOT_CHECKED.into();
    report.seconds = started.elapsed().as_secs_f64();
    Ok(report)
}
