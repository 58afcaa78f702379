//! Replays the events of one node: its replicas, and what its peers and clients get from it.

use super::error::EventError;
use super::excerpt::{Place, without_data};
use super::properties::client_replies::RequestSummary;
use super::recording::network::Envelope;
use super::recording::reader::{EventReader, Next};
use super::replica::expected::checksum_of;
use super::replica::restart::Restart;
use super::replica::{RecordedNode, rules_of};
use super::{Cluster, Rejection};
use katakv_core::{Input, Message, NodeId, Partition, RequestId};
use katakv_node::event_log::{End, Event, EventLogError};
use std::collections::HashMap;
use std::path::Path;
use std::rc::Rc;

pub struct NodeReplay {
    pub id: NodeId,
    pub reader: EventReader,
    /// The file and the number of the event that is being replayed.
    position: (Rc<Path>, usize),
    /// The client requests that the node has not answered yet.
    asked: HashMap<RequestId, (Partition, RequestSummary)>,
    /// The message that the node receives next, if nobody has sent it yet.
    pub waits_for: Option<Envelope>,
    /// Whether the node may receive its next message although nobody has sent it.
    pub accepts_next: bool,
    /// Whether the last event was let through by `accepts_next`.
    accepted_last: bool,
    /// Whether the replay has reached a gap in the node's event log.
    pub at_gap: bool,
    /// Whether there was a gap since the node's last start. The next field says whether there was one right
    /// before that start.
    gap_since_start: bool,
    gap_before_start: bool,
    /// How many events there were before the last gap. Also 0 if the node had run before the recording began.
    events_at_last_gap: Option<usize>,
    has_started: bool,
    /// Whether the node's previous run is recorded to its end, so that it must restart with no other
    /// replicas.
    knows_all_replicas: bool,
    /// Whether the node has executed effects since its start, which means that it has recovered all its
    /// replicas.
    is_running: bool,
    /// How the first replica of this start has restarted.
    restart: Option<Restart>,
    scratch: Vec<u8>,
}

impl NodeReplay {
    pub fn open(dir: &Path, id: NodeId) -> Result<NodeReplay, EventLogError> {
        let reader = EventReader::open(dir, id)?;
        Ok(NodeReplay {
            id,
            position: reader.position.clone(),
            reader,
            asked: HashMap::new(),
            waits_for: None,
            accepts_next: false,
            accepted_last: false,
            at_gap: false,
            gap_since_start: false,
            gap_before_start: false,
            events_at_last_gap: None,
            has_started: false,
            knows_all_replicas: false,
            is_running: false,
            restart: None,
            scratch: Vec::new(),
        })
    }

    /// Replays events until a message is missing, a gap is reached, or nothing is left. Returns whether it
    /// has replayed any event.
    pub fn run(&mut self, cluster: &mut Cluster<'_>) -> Result<bool, Box<Rejection>> {
        let mut has_moved = false;
        while self.replay_next(cluster).map_err(|error| self.rejection(error))? {
            has_moved = true;
        }
        Ok(has_moved)
    }

    fn replay_next(&mut self, cluster: &mut Cluster<'_>) -> Result<bool, EventError> {
        let next = self.reader.advance();
        self.position = self.reader.position.clone();
        let next = next?;
        self.at_gap = matches!(next, Next::Gap);
        let Some(event) = self.reader.peek() else {
            return Ok(false);
        };
        cluster.watch.note_next_event(&self.position.0, self.position.1);
        if let Event::Input { partition, input } = event
            && let Input::Receive { from, message } = input
            && !self.accepts_next
        {
            let envelope = Envelope {
                from: *from,
                to: self.id,
                partition: *partition,
                message: checksum_of(message, &mut self.scratch),
            };
            if !cluster.network.has(&envelope) {
                let replica = cluster.group(envelope.partition)?.replica(self.id);
                let is_refused = replica.is_ok_and(|replica| replica.refusal_reason(input).is_some());
                if !is_refused || cluster.is_recorded(&envelope)? {
                    self.waits_for = Some(envelope);
                    return Ok(false);
                }
                // The replica refuses this message, and no event log has it, so anybody may have sent it.
                self.accepts_next = true;
            }
        }
        self.waits_for = None;
        self.accepted_last = std::mem::take(&mut self.accepts_next);
        let event = self.reader.take().expect("the reader has just found one");
        cluster.network.add(self.id, &event);
        match self.replay(event, cluster) {
            Err(EventError::Untracked) => cluster.report.skipped += 1,
            replayed => replayed?,
        }
        cluster.watch.note_replayed(&self.position.0, self.position.1);
        Ok(true)
    }

    fn replay(&mut self, event: Event, cluster: &mut Cluster<'_>) -> Result<(), EventError> {
        let id = self.id;
        let all_done =
            |cluster: &mut Cluster<'_>| cluster.check_each_group(|group| group.check_effects_executed(id));
        match event {
            Event::Ended(End::Stopped) => all_done(cluster),
            Event::Ended(End::Limit) => Ok(()),
            _ if self.reader.end.is_some() => Err(EventError::OutOfPlace("events follow the end")),
            Event::Started { cluster: own, .. } if *cluster.id.get_or_insert(own) != own => {
                Err(EventError::OutOfPlace("a node of another cluster"))
            }
            Event::Started { node, .. } => self.replay_start(node, cluster),
            Event::Recovered { partition, replica } => {
                if !self.has_started || replica.id() != id {
                    return Err(EventError::OutOfPlace("a replica without the start of its node"));
                }
                let group = cluster.group(partition)?;
                let restart = match self.is_running {
                    true => group.add(&replica).map(|()| None)?,
                    false => Some(group.restart(&replica, self.gap_before_start)?),
                };
                if restart == Some(Restart::FirstRecorded)
                    && self.knows_all_replicas
                    && replica.membership().is_voter()
                {
                    return Err(EventError::BadRestart(
                        "a voter of a partition that its node has never had".into(),
                    ));
                }
                group.replica(id)?.rules = rules_of(self.reader.version);
                if cluster.watch.count_step(partition, None) {
                    self.collect_step(partition, None, None, cluster);
                }
                restart.map_or(Ok(()), |restart| self.check_disk_loss(restart, cluster))
            }
            Event::Input { partition, input } => self.replay_input(partition, input, cluster),
            Event::Refused => Err(EventError::Refused),
            Event::Appended { partition, record } => {
                cluster.group(partition)?.replica(id)?.match_append(record)
            }
            Event::Sent {
                partition,
                to,
                message,
            } => {
                let replica = cluster.group(partition)?.replica(id)?;
                replica.expected.match_send(to, false, message)
            }
            Event::SnapshotSent { partition, to, state } => {
                let replica = cluster.group(partition)?.replica(id)?;
                replica.expected.match_send(to, true, state)
            }
            Event::Replied { request, reply } => {
                let Some((partition, asked)) = self.asked.remove(&request) else {
                    let did = format!("answered request {}", request.0);
                    return Err(EventError::Unexpected { did, expected: None });
                };
                cluster.group(partition)?.check_reply(id, request, asked, reply)
            }
            Event::Deferred { request } => {
                let asked = self.asked.get(&request);
                let (partition, _) = asked.ok_or(EventError::OutOfPlace("it defers an unknown request"))?;
                let replica = cluster.group(*partition)?.replica(id)?;
                replica.expected.match_reply(request, None).map(|_| ())
            }
            Event::Armed { partition, timer } => cluster.group(partition)?.replica(id)?.match_timer(timer),
            Event::EffectsExecuted => {
                self.is_running = true;
                all_done(cluster)
            }
        }
    }

    fn replay_start(&mut self, node: NodeId, cluster: &mut Cluster<'_>) -> Result<(), EventError> {
        if node != self.id {
            return Err(EventError::OutOfPlace("the start of another node"));
        }
        cluster.report.starts += 1;
        self.gap_before_start = std::mem::take(&mut self.gap_since_start);
        self.knows_all_replicas = self.has_started && !self.gap_before_start;
        (self.has_started, self.is_running) = (true, false);
        self.restart = None;
        self.asked.clear();
        let may_be_restored = cluster.known_faults.restored.contains(&node);
        self.knows_all_replicas &= !may_be_restored;
        for group in &mut cluster.groups {
            group.process_ended(node, may_be_restored);
        }
        Ok(())
    }

    /// Checks that the node has lost its disk in every partition or in none. A node with a rolled-back disk
    /// is exempt: the rollback may take an empty learner back to an earlier rebuild id in just one partition,
    /// which looks like a rebuild there.
    fn check_disk_loss(&mut self, restart: Restart, cluster: &mut Cluster<'_>) -> Result<(), EventError> {
        if restart == Restart::FirstRecorded {
            // The recording does not show what happened to the node's disk before.
            self.events_at_last_gap.get_or_insert(0);
            return Ok(());
        }
        let rebuild_id = |restart| match restart {
            Restart::Rebuilt(rebuild_id) => Some(rebuild_id),
            Restart::New | Restart::FirstRecorded | Restart::WithDisk { .. } => None,
        };
        if self.restart.is_none() && matches!(restart, Restart::Rebuilt(_)) {
            cluster.report.rebuilds += 1;
        }
        let differs = rebuild_id(*self.restart.get_or_insert(restart)) != rebuild_id(restart);
        if differs && !cluster.known_faults.restored.contains(&self.id) {
            let what = "an empty disk in one partition, but not in another".into();
            return Err(EventError::BadRestart(what));
        }
        Ok(())
    }

    fn replay_input(
        &mut self,
        partition: Partition,
        input: Input,
        cluster: &mut Cluster<'_>,
    ) -> Result<(), EventError> {
        let mutant = cluster.known_faults.mutant;
        let group = cluster.group(partition)?;
        if let Input::Requests(requests) = &input {
            for request in requests {
                // A deferred request is an input again later, but it began when it first arrived.
                let asked = || (partition, group.classify_request(self.id, &request.body));
                self.asked.entry(request.id).or_insert_with(asked);
            }
        }
        let refusal = match group.replica(self.id) {
            Ok(replica) => replica.refusal_reason(&input),
            Err(error) => Some(error),
        };
        if let Some(error) = refusal {
            let is_refused = self.take_refusal()?;
            return match (error, &input) {
                (EventError::Untracked, _) => Err(EventError::Untracked),
                // Refusing a peer's message is a violation. A message that no event log has may be from
                // anybody.
                (_, Input::Receive { from, .. }) if is_refused && !self.accepted_last => {
                    Ok(group.properties.report_refusal(self.id, *from)?)
                }
                (_, _) if is_refused => Ok(()),
                (error, _) => Err(error),
            };
        }
        let is_kept = cluster.watch.count_step(partition, Some(&input));
        let group = cluster.group(partition)?;
        let kept = match is_kept {
            true => Some((input.clone(), without_data(&group.replica(self.id)?.node))),
            false => None,
        };
        let stepped = group.replay_input(self.id, mutant, input);
        if let Some((input, before)) = kept {
            self.collect_step(partition, Some(input), Some(before), cluster);
        }
        stepped?;
        cluster.report.inputs += 1;
        Ok(())
    }

    /// Gives the watch the step that the replica has just taken.
    fn collect_step(
        &self,
        partition: Partition,
        input: Option<Input>,
        before: Option<RecordedNode>,
        cluster: &mut Cluster<'_>,
    ) {
        if let Ok(after) = cluster.groups[usize::from(partition.0)].replica(self.id) {
            let place = Place::of(&self.position.0, self.position.1);
            cluster
                .watch
                .keep(place, input, before, (&after.node, &after.effects));
        }
    }

    /// Takes the event that says that the last input was refused, if it comes next.
    fn take_refusal(&mut self) -> Result<bool, EventError> {
        self.reader.advance()?;
        let is_refused = self.reader.peek() == Some(&Event::Refused);
        if is_refused {
            self.reader.take();
        }
        Ok(is_refused)
    }

    pub fn pass_gap(&mut self) {
        self.gap_since_start = true;
        self.reader.close();
        self.events_at_last_gap = Some(self.reader.events());
    }

    /// The message that the node receives next, if its next event is one.
    pub fn next_message(&self) -> Option<&Message> {
        match self.reader.peek()? {
            Event::Input {
                input: Input::Receive { message, .. },
                ..
            } => Some(message),
            _ => None,
        }
    }

    /// How many events ago the node may last have sent a message that is not recorded. `None` if all its
    /// messages are recorded.
    pub fn events_since_unrecorded_send(&self) -> Option<usize> {
        if self.at_gap || (self.reader.is_over() && self.reader.end != Some(End::Stopped)) {
            return Some(0);
        }
        Some(self.reader.events() - self.events_at_last_gap?)
    }

    pub fn rejection(&self, error: EventError) -> Box<Rejection> {
        let (file, event) = &self.position;
        Box::new(Rejection {
            node: self.id,
            file: file.to_path_buf(),
            event: *event,
            error,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first process and the last one were killed.
    #[test]
    fn a_node_may_have_sent_unrecorded_messages_at_each_gap_and_at_a_cut_off_end() {
        let dir = tempfile::tempdir().unwrap();
        let (id, event): (_, Event) = (NodeId(0), Event::EffectsExecuted);
        for count in [3, 2] {
            let mut writer = katakv_node::event_log::EventLogWriter::create(dir.path(), id).unwrap();
            writer.events(&vec![event.clone(); count]).unwrap();
        }
        let mut node = NodeReplay::open(dir.path(), id).unwrap();
        let mut since = Vec::new();
        loop {
            let next = node.reader.advance().unwrap();
            node.at_gap = matches!(next, Next::Gap);
            since.push(node.events_since_unrecorded_send());
            match next {
                Next::Event => drop(node.reader.take()),
                Next::Gap => node.pass_gap(),
                Next::End => break,
            }
        }
        assert_eq!(since, [None, None, None, Some(0), Some(1), Some(2), Some(0)]);
    }

    #[test]
    fn only_a_node_that_was_rolled_back_may_rebuild_one_partition_alone() {
        let dir = tempfile::tempdir().unwrap();
        for (restored, is_accepted) in [(NodeId(0), true), (NodeId(1), false)] {
            let known_faults = crate::KnownFaults {
                mutant: None,
                restored: &[restored],
            };
            let mut watch = crate::ExcerptCollector::default();
            let mut cluster = Cluster::new(dir.path(), known_faults, 3, &mut watch);
            let mut node = NodeReplay::open(dir.path(), NodeId(0)).unwrap();
            let with_disk = Restart::WithDisk {
                records_lost: false,
                store_lost: false,
            };
            node.check_disk_loss(with_disk, &mut cluster).unwrap();
            let second = node.check_disk_loss(Restart::Rebuilt(7), &mut cluster);
            assert_eq!(second.is_ok(), is_accepted, "{restored} was rolled back");
        }
    }
}
