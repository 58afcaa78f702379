//! The events of a random walk.

use super::dice::Dice;
use super::requests::any_requests;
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
    pub fn any(dice: &mut Dice, cluster: &Cluster) -> Event {
        let at = dice.member();
        let in_flight = cluster.replica(at).in_flight.len() as u64;
        let network = &cluster.network;
        if !network.is_empty() && dice.roll(2) == 0 {
            let envelope = network[dice.roll(network.len() as u64) as usize].clone();
            return match dice.roll(12) {
                0 => Event::Lose(envelope),
                1 => Event::Repeat(envelope),
                _ => Event::Deliver(envelope),
            };
        }
        match dice.roll(40) {
            0 => Event::Input(at, Input::Timeout(Timer::Election)),
            1..=5 => Event::Input(at, Input::Timeout(Timer::Heartbeat)),
            6 if dice.roll(4) == 0 => Event::Crash {
                at,
                keep: dice.roll(in_flight + 1) as usize,
                store_lags: dice.roll(2) == 0,
            },
            7 if dice.roll(2) == 0 => {
                let to = Index(dice.roll(cluster.replica(at).node.log().last().index.0 + 2));
                Event::Input(at, Input::Compact { to })
            }
            // One replica at a time: two copies of three must be left.
            22 if dice.roll(8) == 0 && MEMBERS.iter().all(|member| counts(cluster, *member)) => {
                Event::LoseDisk {
                    at,
                    rebuild_id: 1 + dice.roll(u64::MAX),
                }
            }
            20 if dice.roll(2) == 0 => {
                let now_ms = dice.roll(12);
                Event::Input(at, Input::Clock { now_ms })
            }
            8..=20 => Event::Input(at, Input::Requests(any_requests(dice))),
            21 if dice.roll(4) == 0 => Event::Input(at, Input::StepDown),
            // Without a name, the target would depend on the order of the members.
            21 => Event::Input(
                at,
                Input::Transfer {
                    to: Some(dice.member()),
                },
            ),
            _ => match dice.roll(in_flight + 1) as u32 {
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

pub fn limits(dice: &mut Dice) -> Limits {
    Limits {
        window: 1 + dice.roll(3) as u32,
        append_entries_max: 1 + dice.roll(3) as u32,
        uncommitted_max: 1 + dice.roll(6) as u32,
        push_commit: dice.roll(2) == 0,
        leader_acks_max: dice.roll(3) as u32,
        pre_vote: dice.roll(2) == 0,
        quorum_heartbeats: dice.roll(3) as u32,
        expired_max: 1 + dice.roll(2) as u32,
        recall_attempts: dice.roll(3) as u32,
        ..Limits::default()
    }
}
