//! How a request that any replica can answer finds one that does.
//!
//! The preferred replica is asked first, then the others. The leader is last: it has the most to do, and it
//! has caught up when nobody else has. Each may wait for a bounded time. After the last one, the next round
//! begins, until the deadline. Without a preference, `spread.rs` chooses the order.
//!
//! A replica that is sick or cut off may be far behind. In the first round, a session read tells such a
//! replica to refuse, unless no other replica is left to ask. After refusing, the replica is avoided for a
//! while, like one that does not answer.

use super::avoided::Responsiveness;
use super::cluster::Cluster;
use super::spread::ReadBalancer;
use katakv_core::session::is_final;
use katakv_core::{Fate, NodeId, PARTITIONS, Partition, REPLICAS, Refusal, Reply, RequestBody};
use katakv_wire::connection::attempts::{AttemptError, Attempts};
use katakv_wire::connection::backoff::{Backoff, SILENCE};
use katakv_wire::read_preference::ReadPreference;
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::{Error, Response, Wait};
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Keeps a group of reads at one replica of each partition. The first read chooses the replica. If that one
/// fails, the replica that answers takes its place.
#[derive(Debug, Default)]
pub(crate) struct Pins([Mutex<Option<NodeId>>; PARTITIONS as usize]);

impl Pins {
    /// Creates pins that send the reads of `partition` to `node` first.
    pub(crate) fn at(partition: Partition, node: NodeId) -> Pins {
        let pins = Pins::default();
        *pins.0[usize::from(partition.0)].lock() = Some(node);
        pins
    }
}

impl Cluster {
    /// Sends `body` to the replicas of `partition` in turn, until one answers or the time is up.
    pub(super) async fn ask_replicas(
        &self,
        partition: Partition,
        body: &RequestBody,
        wait_ms: u32,
        pins: Option<&Pins>,
    ) -> Result<Response, Error> {
        let pin = pins.map(|pins| &pins.0[usize::from(partition.0)]);
        let mut backoff = Backoff::new(self.options.timeout);
        let mut attempts = Attempts::default();
        let mut is_first_round = true;
        loop {
            let mut undecided = None::<Response>;
            let mut is_heard = false;
            let mut is_busy = false;
            let mut order = self.order(partition, body).await;
            if let Some(pin) = pin {
                let pinned = *pin.lock().get_or_insert(order[0]);
                order.sort_by_key(|node| *node != pinned);
            }
            let mut order = order.map(|node| (self.responsiveness(node), node));
            order.sort_by_key(|(standing, _)| *standing);
            for (place, (_, node)) in order.into_iter().enumerate() {
                let Some(left) = backoff.remaining() else {
                    break;
                };
                let wait = Duration::from_millis(wait_ms.into()).min(left);
                let is_read = body.seen().is_some();
                let has_next = order
                    .get(place + 1)
                    .is_some_and(|(next, _)| *next < Responsiveness::Silent);
                let ms = wait.as_millis() as u32;
                let asked = if is_read && has_next && is_first_round {
                    Wait::IfCurrent(ms)
                } else {
                    Wait::UpTo(ms)
                };
                // Give up on a silent replica early enough to leave time for the others.
                let silence = backoff.silence_of(node).min(SILENCE.max(left / 2));
                // Allow time beyond the wait, so that a replica that waits until the deadline can still
                // report how far it is.
                let attempt = Timeout::of(left.max(wait + SILENCE));
                let attempt = attempt.or_silence(silence).with_wait(wait);
                let began = Instant::now();
                let result = self.ask(node, partition, body, asked, attempt).await;
                if let Err(AttemptError::Rejected(error)) = result {
                    return Err(error);
                }
                // Other failures say nothing about latency: a dead node refuses faster than any other answers.
                if is_read && let Ok(_) | Err(AttemptError::Refused(Refusal::NotCaughtUp { .. })) = result {
                    self.read_balancer(body)
                        .lock()
                        .record(node, began, Instant::now());
                }
                self.observe_read(node, partition, result.as_ref().err());
                self.avoided.note_result(node, result.as_ref().err());
                match result {
                    Ok(response) if is_final(body, &response.reply) => {
                        if let Some(pin) = pin {
                            *pin.lock() = Some(node);
                        }
                        return Ok(response);
                    }
                    // Keep an answer that reports a truncation, because it says more than an answer that does
                    // not.
                    Ok(response) => match undecided {
                        Some(Response {
                            reply:
                                Reply::Fate {
                                    fate: Fate::Truncated,
                                    ..
                                },
                            ..
                        }) => {}
                        _ => undecided = Some(response),
                    },
                    Err(error) => {
                        is_busy |= error == AttemptError::Refused(Refusal::Busy);
                        backoff.note_failure(node, attempt);
                        is_heard |= !matches!(error, AttemptError::Failed(_) | AttemptError::NoSuchNode);
                        self.refresh_after_refusal(node, partition, &error).await;
                        attempts.record(node, error);
                    }
                }
            }
            if let Some(response) = undecided {
                return Ok(response);
            }
            if backoff.remaining().is_none() {
                return Err(attempts.error(false));
            }
            // A replica that cannot read one of the keys says that it is busy, and may still have the others.
            if is_busy && matches!(body, RequestBody::ReadKeys { .. }) {
                let why = "no replica has all of the keys at hand. Read them one by one";
                return Err(Error::Invalid(why.to_owned()));
            }
            if !is_heard {
                self.ask_others_for_layout(partition).await;
            }
            is_first_round = false;
            backoff.wait().await;
        }
    }

    /// The replicas of `partition`, in the order in which they are asked.
    async fn order(&self, partition: Partition, body: &RequestBody) -> [NodeId; REPLICAS] {
        let seen = body.seen().unwrap_or_default();
        let replicas = self.known.now().replicas(partition);
        let first = match (self.options.prefer, &self.nearest) {
            (ReadPreference::Node(node), _) => Some(node),
            (_, Some(nearest)) => Box::pin(self.nearest(nearest, (partition, replicas), seen)).await,
            (_, None) => None,
        };
        let leader = self.leaders.get(partition);
        if first.is_some() {
            return order(replicas, first, leader);
        }
        // Stale reads have no session that keeps them from going back in time, so they do not take turns.
        let takes_turns = body.seen().is_some();
        self.read_balancer(body)
            .lock()
            .order(replicas, leader, takes_turns, Instant::now())
    }

    fn read_balancer(&self, body: &RequestBody) -> &Mutex<ReadBalancer> {
        match body {
            RequestBody::Scan { .. } | RequestBody::ReadKeys { .. } => &self.scan_spread,
            _ => &self.spread,
        }
    }
}

/// Orders the replicas: the preferred replica `first`, then the others in the order of the placement, then
/// the leader unless it is preferred.
fn order(replicas: [NodeId; REPLICAS], first: Option<NodeId>, leader: Option<NodeId>) -> [NodeId; REPLICAS] {
    let mut order = replicas;
    order.sort_by_key(|node| match Some(*node) {
        node if node == first => 0,
        node if node == leader => 2,
        _ => 1,
    });
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_is_last_unless_it_is_preferred() {
        let all = [NodeId(0), NodeId(1), NodeId(2)];
        let ids = |first: Option<u8>, leader: Option<u8>| {
            order(all, first.map(NodeId), leader.map(NodeId)).map(|node| node.0)
        };
        assert_eq!(ids(None, None), [0, 1, 2]);
        assert_eq!(ids(None, Some(0)), [1, 2, 0]);
        assert_eq!(ids(Some(2), Some(0)), [2, 1, 0]);
        assert_eq!(ids(Some(1), Some(1)), [1, 0, 2]);
    }
}
