//! The events of a random walk.

use super::requests::any_requests;
use super::rng::Rng;
use crate::cluster::{Cluster, Envelope, MEMBERS};
use katakv_core::*;

/// An event.
#[derive(Clone, Debug)]
pub enum Event {
    Input(NodeId, Input),
    Deliver(Envelope),
    Lose(Envelope),
    Repeat(Envelope),
    Crash {
        at: NodeId,
        keep: usize,
        store_lags: bool,
    },
    LoseDisk {
        at: NodeId,
        rebuild_id: u64,
    },
}

impl Event {
    /// A random event that is possible now. Messages may arrive in any order.
    pub fn any(rng: &mut Rng, cluster: &Cluster) -> Event {
        let at = rng.member();
        let in_flight = cluster.replica(at).in_flight.len() as u64;
        let network = &cluster.network;
        if !network.is_empty() && rng.below(2) == 0 {
            let envelope = network[rng.below(network.len() as u64) as usize].clone();
            return match rng.below(12) {
                0 => Event::Lose(envelope),
                1 => Event::Repeat(envelope),
                _ => Event::Deliver(envelope),
            };
        }
        match rng.below(40) {
            0 => Event::Input(at, Input::Timeout(Timer::Election)),
            1..=5 => Event::Input(at, Input::Timeout(Timer::Heartbeat)),
            6 if rng.below(4) == 0 => Event::Crash {
                at,
                keep: rng.below(in_flight + 1) as usize,
                store_lags: rng.below(2) == 0,
            },
            7 if rng.below(2) == 0 => {
                let to = Index(rng.below(cluster.replica(at).node.log().last().index.0 + 2));
                Event::Input(at, Input::Compact { to })
            }
            // One replica at a time: two copies of three must be left.
            22 if rng.below(8) == 0 && MEMBERS.iter().all(|member| counts(cluster, *member)) => {
                Event::LoseDisk {
                    at,
                    rebuild_id: 1 + rng.below(u64::MAX),
                }
            }
            20 if rng.below(2) == 0 => {
                let now_ms = rng.below(12);
                Event::Input(at, Input::Clock { now_ms })
            }
            8..=20 => Event::Input(at, Input::Requests(any_requests(rng))),
            21 if rng.below(4) == 0 => Event::Input(at, Input::StepDown),
            // Without a name, the target would depend on the order of the members.
            21 => Event::Input(
                at,
                Input::Transfer {
                    to: Some(rng.member()),
                },
            ),
            _ => match rng.below(in_flight + 1) as u32 {
                0 => Event::Input(at, Input::Resume),
                records => Event::Input(at, Input::Synced(records)),
            },
        }
    }

    /// Executes the event. `Cluster::step` asserts what must hold after each step.
    pub fn happen(&self, cluster: &mut Cluster) -> Vec<Effect> {
        match self.clone() {
            Event::Input(at, input) => cluster.step(at, input),
            Event::Deliver(envelope) => {
                take(cluster, &envelope);
                let Envelope { from, to, message } = envelope;
                let validated = cluster.replica(to).node.validate(from, &message);
                assert_eq!(validated, Ok(()), "{from} to {to}: {message}");
                cluster.step(to, Input::Receive { from, message })
            }
            Event::Lose(envelope) => {
                take(cluster, &envelope);
                Vec::new()
            }
            Event::Repeat(envelope) => {
                cluster.network.push(envelope);
                Vec::new()
            }
            Event::Crash { at, keep, store_lags } => {
                cluster.crash(at, keep, store_lags);
                Vec::new()
            }
            Event::LoseDisk { at, rebuild_id } => {
                cluster.lose(at, rebuild_id);
                Vec::new()
            }
        }
    }
}

/// Whether a replica is a voter, and would still be one after any crash.
fn counts(cluster: &Cluster, at: NodeId) -> bool {
    let replica = cluster.replica(at);
    let durable = replica.synced.iter().filter_map(|record| record.hard).next_back();
    let asks = replica.node.config().limits.recall_attempts > 0;
    replica.node.membership().is_voter() && durable.map_or(!asks, |hard| hard.membership.is_voter())
}

fn take(cluster: &mut Cluster, wanted: &Envelope) {
    let is_it = |envelope: &Envelope| {
        envelope.from == wanted.from && envelope.to == wanted.to && envelope.message == wanted.message
    };
    let place = cluster
        .network
        .iter()
        .position(is_it)
        .expect("it is in the network");
    cluster.network.remove(place);
}

pub fn limits(rng: &mut Rng) -> Limits {
    Limits {
        window: 1 + rng.below(3) as u32,
        append_entries_max: 1 + rng.below(3) as u32,
        uncommitted_max: 1 + rng.below(6) as u32,
        push_commit: rng.below(2) == 0,
        leader_acks_max: rng.below(3) as u32,
        pre_vote: rng.below(2) == 0,
        quorum_heartbeats: rng.below(3) as u32,
        expired_max: 1 + rng.below(2) as u32,
        recall_attempts: rng.below(3) as u32,
        ..Limits::default()
    }
}
