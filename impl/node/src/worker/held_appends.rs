//! Appends to a joining replica that wait for its rate limit. To the protocol they are late messages, and its
//! window bounds how many there are.

use crate::driver::Driver;
use crate::peer_connection::message_bytes;
use crate::peers::Peers;
use crate::rates::MoveRateLimits;
use katakv_core::{Message, NodeId, Partition};
use katakv_wire::wire::PeerFrame;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tokio::time::Instant;

#[derive(Debug)]
pub(super) struct HeldAppends {
    /// The rate limits, which the other workers and the snapshot transfers share.
    pub(super) rates: Arc<MoveRateLimits>,
    /// The held frames, in order, by partition and joining replica.
    frames: BTreeMap<(Partition, NodeId), VecDeque<PeerFrame>>,
}

/// Whether `frame` has entries from before the move that brings its partition to `to`.
fn is_rate_limited(driver: &Driver, to: NodeId, frame: &PeerFrame) -> bool {
    let Some(group) = driver.node(frame.partition).group() else {
        return false;
    };
    let catches_up = group.members.contains(to) && !group.members.counts(to);
    catches_up
        && matches!(&frame.message, Message::Append { prev, entries, .. } if !entries.is_empty() && prev.index.next() < group.at)
}

impl HeldAppends {
    pub(super) fn new(rates: Arc<MoveRateLimits>) -> HeldAppends {
        let frames = BTreeMap::new();
        HeldAppends { rates, frames }
    }

    /// Holds the frames that have to wait, and those of the same partition behind them. Returns the others.
    pub(super) fn hold_limited(
        &mut self,
        driver: &Driver,
        to: NodeId,
        mut frames: Vec<PeerFrame>,
    ) -> Vec<PeerFrame> {
        if self.frames.is_empty() && !frames.iter().any(|frame| is_rate_limited(driver, to, frame)) {
            return frames;
        }
        for frame in std::mem::take(&mut frames) {
            match self.frames.contains_key(&(frame.partition, to)) || is_rate_limited(driver, to, &frame) {
                true => self
                    .frames
                    .entry((frame.partition, to))
                    .or_default()
                    .push_back(frame),
                false => frames.push(frame),
            }
        }
        frames
    }

    /// Sends the held frames that the rate limit now allows.
    pub(super) fn send(&mut self, driver: &Driver, peers: &Peers) {
        let has_ended =
            |partition| driver.has(partition) && driver.node(partition).members().moving.is_none();
        self.rates.remove_ended(has_ended);
        for ((partition, to), mut held) in std::mem::take(&mut self.frames) {
            while let Some(frame) = held.pop_front_if(|_| self.rates.paused_until(partition, to).is_none()) {
                if is_rate_limited(driver, to, &frame) {
                    self.rates.note_sent(partition, to, message_bytes(&frame.message));
                }
                peers
                    .get(to)
                    .inspect(|peer| peer.send(Default::default(), [frame].into_iter()));
            }
            if !held.is_empty() {
                self.frames.insert((partition, to), held);
            }
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let next = |(partition, to): &(Partition, NodeId)| {
            self.rates
                .paused_until(*partition, *to)
                .unwrap_or_else(Instant::now)
        };
        self.frames.keys().map(next).min()
    }
}
