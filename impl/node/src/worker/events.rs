//! Handles one event after the other: each becomes an input of the driver, or a reply.

use super::Worker;
use super::requests::PendingRequest;
use super::ttl::stamp_ttls;
use crate::bounds;
use crate::driver::HandleError;
use crate::error::ServeError;
use crate::gather::Report;
use crate::inbox::Event;
use crate::metrics::RequestKind;
use crate::reply_slot::ReplySlot;
use crate::snapshots::PageRequest;
use crate::worker::deferred::DeferredRequest;
use katakv_core::{
    Bytes, EntryId, Input, Log, Message, NodeId, Partition, Refusal, RequestBody, SnapshotData, Violation,
};
use katakv_listener::handle::{CloseReason, ConnectionHandle};
use katakv_platform::Mechanism;
use katakv_policy::incarnation::Envelope;
use katakv_policy::replica::Data;
use katakv_storage::wal::WalError;
use katakv_wire::wire::{ClientReply, ClientRequest, PartitionStatus, PeerFrame, Wait};
use tokio::time::Instant;

fn refuse_message(from: NodeId, partition: Partition, error: HandleError, connection: &ConnectionHandle) {
    tracing::warn!(peer = %connection.addr, node = %from, %partition, %error, "refusing a message");
    connection.close(CloseReason::Refused);
}

impl Worker {
    /// Handles one event. Requests only join their batch.
    pub(super) fn handle_event(&mut self, event: Event) -> Result<(), ServeError> {
        match event {
            // The message's share of the budget is returned at the end of this arm.
            Event::Peer {
                from,
                frame,
                starts,
                connection,
                permit: _permit,
            } => {
                let envelope = Envelope {
                    connection: connection.id,
                    from: starts.from,
                    to: starts.to,
                };
                if self.admit_message(from, envelope, &frame.message)? {
                    return self.handle_message(from, frame, &connection);
                }
                self.discard_snapshot(&frame);
                Ok(())
            }
            Event::Connected(peer) => {
                self.timers.note_activity(&self.driver);
                let asks = |partition: &Partition| self.driver.node(*partition).asks(peer);
                let asking: Vec<Partition> = self.driver.partitions().filter(asks).collect();
                asking
                    .into_iter()
                    .try_for_each(|partition| self.handle(partition, Input::Connected { peer }))
            }
            Event::Client { request, reply_slot } => self.handle_request(request, reply_slot),
            Event::ChangeLayout(partition, change, result) => {
                // The operator may have gone.
                let _ = result.send(self.change_layout(partition, change)?);
                Ok(())
            }
            Event::Synced(synced) => synced.into_iter().try_for_each(|synced| {
                self.log_spans.synced(Partition(synced.partition), synced.records);
                self.handle(Partition(synced.partition), Input::Synced(synced.records))
            }),
            Event::Gather(gather) => {
                let mut partitions = self.driver.status();
                partitions.retain(|status| !self.has_left(status.partition));
                gather.add(partitions.into_iter().map(|status| self.report(status)).collect());
                Ok(())
            }
            Event::Page { request, reply } => {
                if let Some(partition) = self.requests.partition_of(request) {
                    self.scans.note_closed(partition);
                }
                self.reply(request, reply);
                Ok(())
            }
            // The WAL reports the real cause when it is shut down.
            Event::WalFailed => Err(WalError::Poisoned.into()),
            Event::TransferLeadership { done } => {
                self.stopping = Some(done);
                Ok(())
            }
            Event::Stop => unreachable!("the loop ends on it"),
        }
    }

    /// Builds a replica's report: its status, and the facts that need a clock.
    fn report(&mut self, mut status: PartitionStatus) -> Report {
        status.leader_for_ms = self.leaders.last_change(status.partition).elapsed().as_millis() as u64;
        Report {
            unfit_followers: self.unfit_followers(status.partition),
            has_caught_up: self.has_caught_up(status.partition),
            status,
        }
    }

    /// Handles a peer's message. One that no well-behaved peer sends changes nothing, and closes the
    /// connection. One of another history stops the partition.
    fn handle_message(
        &mut self,
        from: NodeId,
        frame: PeerFrame,
        connection: &ConnectionHandle,
    ) -> Result<(), ServeError> {
        if !self.ensure_replica(frame.partition)? {
            self.discard_snapshot(&frame);
            return Ok(());
        }
        if self.is_misplaced(from, frame.partition) {
            refuse_message(from, frame.partition, Violation::NotAPeer.into(), connection);
            self.discard_snapshot(&frame);
            return Ok(());
        }
        self.note_own_lag(frame.partition, from, &frame.message, connection);
        let must_drop = |frame: &PeerFrame| {
            let epoch = self.driver.node(frame.partition).epoch();
            self.disk_space.must_drop(&frame.message, epoch)
                || self.backpressure.drops(self.driver.stores(), &frame.message)
        };
        if connection.is_closed() || self.health.bootstrap.stops(frame.partition) || must_drop(&frame) {
            self.discard_snapshot(&frame);
            return Ok(());
        }
        let PeerFrame {
            partition,
            message,
            spans,
        } = frame;
        match &message {
            Message::RequestVote { .. } => Mechanism::VoteRequested.reached(),
            Message::Append {
                prev,
                commit,
                entries,
                ..
            } if prev.index < *commit && !entries.is_empty() => Mechanism::CatchUp.reached(),
            _ => {}
        }
        let first = self.outputs.len();
        let is_pre_vote = matches!(message, Message::PreVote { .. });
        match self.step_driver(partition, Input::Receive { from, message }) {
            Ok(()) => {
                self.begin_log_spans(partition, spans, first);
                if is_pre_vote {
                    self.hurry_unless_granted(partition, first);
                }
                Ok(())
            }
            Err(HandleError::Store(error)) => Err(ServeError::Store(error)),
            // Keep the connection open, because a new one would let the stopped partition continue.
            Err(HandleError::Violation(Violation::ContradictsCommitted(_))) => {
                self.health.bootstrap.note_contradiction(from, partition);
                Ok(())
            }
            Err(error @ (HandleError::Violation(_) | HandleError::Limit(_))) => {
                refuse_message(from, partition, error, connection);
                Ok(())
            }
        }
    }

    /// Removes the staged data of a snapshot that the replica will not get, so that it does not stay on disk.
    fn discard_snapshot(&self, frame: &PeerFrame) {
        if let Message::Snapshot { snapshot, .. } = &frame.message
            && let SnapshotData::Stored(generation) = snapshot.state
        {
            let staging = self.driver.stores().staging();
            staging.discard(frame.partition, generation);
        }
    }

    fn handle_request(&mut self, request: ClientRequest, reply_slot: ReplySlot) -> Result<(), ServeError> {
        if request
            .partition()
            .is_some_and(|partition| !self.driver.has(partition))
        {
            // The partition is moving to this node, and none of its data has arrived yet.
            reply_slot.reply(Refusal::NotCaughtUp {
                applied: EntryId::ZERO,
            });
            return Ok(());
        }
        match request {
            ClientRequest::Partition {
                partition,
                body,
                wait,
            } => self.enqueue_request(partition, body, wait, reply_slot),
            ClientRequest::TransferLeadership { partition, to } => {
                return self.handle_transfer(partition, to, reply_slot);
            }
            ClientRequest::Quarantine { partition, from, .. } => {
                let page = self.driver.quarantine(partition, from);
                // Only the read itself shows whether the page lacks entries.
                if self.may_serve(partition, Data::LostWrites) {
                    reply_slot.send(ClientReply::Quarantine(page));
                } else {
                    reply_slot.reply(Refusal::Damaged);
                }
            }
            ClientRequest::SnapshotPage {
                partition,
                snapshot,
                after,
            } => self.read_snapshot_page(partition, snapshot, after, reply_slot),
            ClientRequest::Watch { known } => self.leaders.watch(known, reply_slot),
            ClientRequest::Status => unreachable!("every worker is asked for its part, by `Event::Gather`"),
        }
        Ok(())
    }

    /// Adds a request to its partition's next batch, or refuses it.
    fn enqueue_request(
        &mut self,
        partition: Partition,
        mut body: RequestBody,
        wait: Wait,
        reply_slot: ReplySlot,
    ) {
        if self.health.bootstrap.stops(partition) {
            return reply_slot.reply(Refusal::NotLeader { leader: None });
        }
        if let Some(refusal) = self.ttl_keys_refusal(partition, &body) {
            return reply_slot.reply(refusal);
        }
        if self.backpressure.refuses(self.driver.stores(), &body) {
            return reply_slot.reply(Refusal::Busy);
        }
        if matches!(wait, Wait::IfCurrent(_)) && !body.needs_leader() && !self.is_up_to_date(partition) {
            Mechanism::ReadSentAway.reached();
            return reply_slot.reply(Refusal::Busy);
        }
        stamp_ttls(&mut body, &self.health.clock);
        let since = Instant::now();
        let wait = wait.duration().min(bounds::READ_WAIT_MAX);
        let deferrable = match wait.is_zero() {
            true => None,
            false => DeferredRequest::new(partition, &body, since + wait),
        };
        let kind = match &body {
            RequestBody::Read { .. }
            | RequestBody::ReadKeys { .. }
            | RequestBody::StaleRead { .. }
            | RequestBody::Scan { .. } => RequestKind::Read,
            RequestBody::LinearizableRead { .. } => RequestKind::LinearizableRead,
            _ if body.write_level().is_some() => RequestKind::Write,
            _ => RequestKind::Other,
        };
        // A follower still has to send clients to its leader.
        if !self.may_serve(partition, Data::Values)
            && body.reads_keys()
            && (!body.needs_leader() || self.driver.node(partition).leader() == Some(self.driver.id()))
        {
            return reply_slot.reply(Refusal::Damaged);
        }
        if kind == RequestKind::Write {
            self.log_spans.push(partition, reply_slot.span.as_parent());
        }
        let pending = PendingRequest {
            partition,
            reply_slot,
            deferrable,
            kind,
            since,
            deadline: since + wait,
            was_deferred: false,
            awaited: match body {
                RequestBody::AwaitLevel { level, .. } => Some(level),
                _ => None,
            },
        };
        self.requests.add(pending, body);
    }

    /// Whether the replica is roughly up to date. A sick one lags, and one without a leader may be cut off.
    fn is_up_to_date(&self, partition: Partition) -> bool {
        let node = self.driver.node(partition);
        let is_in_touch = node.leader().is_some() || self.leaders.had_leader_recently(partition);
        is_in_touch && !self.is_late(partition) && !self.health.leaves_work_to(node.peers())
    }

    /// Serves a client's request for a snapshot page. The worker takes a new snapshot, because the epoch
    /// history is in the log. The sending task reads the pages.
    fn read_snapshot_page(
        &self,
        partition: Partition,
        snapshot: Option<u64>,
        after: Option<Bytes>,
        reply_slot: ReplySlot,
    ) {
        if !self.may_serve(partition, Data::Values) {
            return reply_slot.reply(Refusal::Damaged);
        }
        let page = match snapshot {
            Some(snapshot) => PageRequest::Next { snapshot, after },
            None => {
                let snapshot = self.driver.stores().snapshot(partition);
                let log = self.driver.node(partition).log();
                PageRequest::First {
                    epoch_history: log.epoch_history(snapshot.applied().index).with_group(None),
                    snapshot,
                }
            }
        };
        self.snapshots.page(page, reply_slot);
    }
}
