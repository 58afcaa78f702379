//! Executes what the driver returns: one submission to the WAL, one write to each peer, and the replies to
//! clients.

use super::Worker;
use crate::driver::Output;
use crate::error::ServeError;
use crate::health::PeerHealth;
use crate::metrics::RequestKind;
use katakv_core::{NodeId, Refusal, Reply, RequestId};
use katakv_policy::replica::Data;
use katakv_wire::wire::PeerFrame;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::mem;
use tokio::time::Instant;

thread_local! {
    /// The frames for each peer. Between two iterations the lists are empty, and keep their memory.
    static FRAMES: Cell<BTreeMap<NodeId, Vec<PeerFrame>>> = const { Cell::new(BTreeMap::new()) };
}

impl Worker {
    /// Executes all outputs since the last call.
    pub(super) fn execute_effects(&mut self) -> Result<(), ServeError> {
        if self.outputs.is_empty() {
            self.recorder.end_iteration();
            return Ok(());
        }
        self.backpressure.replies_sent();
        let now = Instant::now();
        let (mut records, mut snapshots) = (Vec::new(), Vec::new());
        let mut frames = FRAMES.take();
        let mut outputs = mem::take(&mut self.outputs);
        for output in outputs.drain(..) {
            match output {
                Output::Append { partition, record } => records.push((partition.0, record)),
                Output::Send { to, frame } => frames.entry(to).or_default().push(frame),
                Output::SendSnapshot(outgoing) => {
                    self.recorder.snapshot_sent(&outgoing);
                    snapshots.push(outgoing);
                }
                Output::Reply { request, reply } if self.may_lack_lost_write(request, &reply) => {
                    self.reply(request, Refusal::Damaged.into());
                }
                Output::Reply { request, reply } => self.reply(request, reply),
                Output::Page { request, at, view } => self.scans.read(request, at, view),
                Output::Arm { partition, timer } => {
                    self.timers.arm(&self.driver, &self.health, partition, timer, now);
                    self.recorder.armed(partition, timer);
                }
            }
        }
        // Keep the vector's allocation for the next iteration.
        self.outputs = outputs;
        self.compaction.appended(&records);
        self.recorder.appended(&records);
        self.wal.append(records)?;
        for (to, frames) in &frames {
            self.recorder.sent(*to, frames);
        }
        // Record the iteration before any peer can react to one of its messages.
        self.recorder.effects_executed();
        for (&to, frames) in &mut frames {
            for partition in self.silent.iter().filter(|it| self.driver.node(**it).serving()) {
                frames.retain(|frame| frame.partition != *partition);
            }
            if !frames.is_empty() && self.health.is_inbound_quiet(to) {
                frames.retain(|frame| !self.is_unanswered_leader(frame.partition));
            }
            frames.retain(|frame| self.repeated_acks.must_send(frame.partition, &frame.message, now));
            *frames = self.moves.held.hold_limited(&self.driver, to, mem::take(frames));
            // A member may be a node that was removed, or of which this one has yet to hear.
            if let Some(connection) = self.peer_connections.get(to).filter(|_| !frames.is_empty()) {
                connection.send(self.rebuild.starts(to), frames.drain(..));
            }
            frames.clear();
        }
        FRAMES.set(frames);
        snapshots.retain(|outgoing| self.may_serve(outgoing.partition, Data::Snapshot));
        for outgoing in snapshots {
            self.snapshots.start(outgoing);
        }
        Ok(())
    }

    /// Replies to a client, or defers the request if it may wait for a better reply.
    pub(super) fn reply(&mut self, id: RequestId, mut reply: Reply) {
        if self.requests.take_internal(id) {
            return self.recorder.replied(id, &reply);
        }
        let Some(mut pending) = self.requests.answer(id, &reply, &self.driver) else {
            return self.recorder.deferred(id);
        };
        self.recorder.replied(id, &reply);
        let took = pending.since.elapsed();
        self.metrics.observe_request(pending.kind, took);
        if pending.was_deferred && pending.kind == RequestKind::Read {
            self.metrics.observe_read_wait(took);
        }
        if let Reply::Written { at, .. } = &reply {
            let share = &mut pending.reply_slot.permit;
            self.backpressure
                .hold_until_applied(&self.driver, pending.partition, *at, share);
        }
        // The protocol counts every follower that has ever acknowledged the entry. It cannot know which of them are gone.
        if let (Some(level), Reply::Written { at, copies, .. }) = (pending.awaited, &mut reply) {
            let in_touch = |peer| self.health.of(peer) != PeerHealth::Silent;
            let present = self
                .driver
                .node(pending.partition)
                .copies_in_touch(at.index, in_touch);
            *copies = present.min(*copies).max(level.copies());
        }
        pending.reply_slot.reply(reply);
    }
}
