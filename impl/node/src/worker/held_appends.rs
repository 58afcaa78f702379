//! Appends to a newcomer that wait for its rate limit. To the protocol they are late messages. Its window bounds how many there are.

use super::Worker;
use crate::peer_connection::message_bytes;
use katakv_common::wire::PeerFrame;
use katakv_core::{Message, NodeId, Partition};
use std::collections::{BTreeMap, VecDeque};
use tokio::time::Instant;

/// By partition and newcomer, in order.
pub(super) type HeldAppends = BTreeMap<(Partition, NodeId), VecDeque<PeerFrame>>;

impl Worker {
    /// Whether `frame` has entries from before the move that brings its partition to `to`.
    fn is_limited(&self, to: NodeId, frame: &PeerFrame) -> bool {
        let Some(group) = self.driver.node(frame.partition).group() else {
            return false;
        };
        let catches_up = group.members.contains(to) && !group.members.counts(to);
        catches_up
            && matches!(&frame.message, Message::Append { prev, entries, .. } if !entries.is_empty() && prev.index.next() < group.at)
    }

    /// Holds the frames that have to wait, and those of the same partition behind them. Returns the others.
    pub(super) fn hold_limited(&mut self, to: NodeId, mut frames: Vec<PeerFrame>) -> Vec<PeerFrame> {
        if self.held_appends.is_empty() && !frames.iter().any(|frame| self.is_limited(to, frame)) {
            return frames;
        }
        for frame in std::mem::take(&mut frames) {
            match self.held_appends.contains_key(&(frame.partition, to)) || self.is_limited(to, &frame) {
                true => self
                    .held_appends
                    .entry((frame.partition, to))
                    .or_default()
                    .push_back(frame),
                false => frames.push(frame),
            }
        }
        frames
    }

    /// Sends those whose time has come.
    pub(super) fn send_held_appends(&mut self) {
        let has_ended =
            |partition| self.driver.has(partition) && self.driver.node(partition).members().moving.is_none();
        self.rates.end(has_ended);
        for ((partition, to), mut held) in std::mem::take(&mut self.held_appends) {
            while let Some(frame) = held.pop_front_if(|_| self.rates.waits_until(partition, to).is_none()) {
                if self.is_limited(to, &frame) {
                    self.rates.sent(partition, to, message_bytes(&frame.message));
                }
                self.peer_connections
                    .get(to)
                    .inspect(|peer| peer.send([frame].into_iter()));
            }
            if !held.is_empty() {
                self.held_appends.insert((partition, to), held);
            }
        }
    }

    pub(super) fn next_held_append(&self) -> Option<Instant> {
        let next = |(partition, to): &(Partition, NodeId)| {
            self.rates
                .waits_until(*partition, *to)
                .unwrap_or_else(Instant::now)
        };
        self.held_appends.keys().map(next).min()
    }
}
