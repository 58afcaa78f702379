//! Two clusters that differ only in the ids of their members.

use super::events::{Event, limits};
use super::rng::Rng;
use crate::cluster::{Cluster, Envelope, MEMBERS};
use katakv_core::*;

/// Both clusters take the same steps, up to the renaming.
#[test]
fn relabelling_commutes_with_every_step() {
    for seed in 1..=60 {
        let mut rng = Rng::new(seed);
        let limits = limits(&mut rng);
        let (mut one, mut twin) = (Cluster::new(limits), Cluster::new(limits));
        for _ in 0..400 {
            let event = Event::any(&mut rng, &one);
            let effects = event.happen(&mut one);
            let twins = event.renamed().happen(&mut twin);
            assert_eq!(renamed(effects), ordered(twins), "seed {seed}: {event:?}");
            for id in MEMBERS {
                let mut node = one.replica(id).node.clone();
                node.rename_nodes(swap);
                assert_eq!(
                    node,
                    twin.replica(swap(id)).node,
                    "seed {seed}, {id} after {event:?}"
                );
            }
        }
    }
}

impl Event {
    /// The same event in the twin.
    fn renamed(&self) -> Event {
        let renamed = |envelope: &Envelope| Envelope {
            from: swap(envelope.from),
            to: swap(envelope.to),
            message: envelope.message.clone(),
        };
        match self {
            Event::Input(at, Input::Transfer { to }) => {
                Event::Input(swap(*at), Input::Transfer { to: to.map(swap) })
            }
            Event::Input(at, input) => Event::Input(swap(*at), input.clone()),
            Event::Deliver(envelope) => Event::Deliver(renamed(envelope)),
            Event::Lose(envelope) => Event::Lose(renamed(envelope)),
            Event::Repeat(envelope) => Event::Repeat(renamed(envelope)),
            Event::Crash { at, keep, store_lags } => Event::Crash {
                at: swap(*at),
                keep: *keep,
                store_lags: *store_lags,
            },
            Event::LoseDisk { at, rebuild_id } => Event::LoseDisk {
                at: swap(*at),
                rebuild_id: *rebuild_id,
            },
        }
    }
}

/// The renaming of the twin. It reverses the order of the members.
fn swap(id: NodeId) -> NodeId {
    NodeId(2 - id.0)
}

/// The same effects in the twin. The order of messages to different peers does not matter.
fn renamed(mut effects: Vec<Effect>) -> Vec<Effect> {
    for effect in &mut effects {
        match effect {
            Effect::Send { to, .. } => *to = swap(*to),
            Effect::Persist(record) => {
                record.hard = record.hard.map(|hard| HardState {
                    vote: hard.vote.map(swap),
                    ..hard
                })
            }
            Effect::Reply {
                reply: Reply::Refused(Refusal::NotLeader { leader }) | Reply::StaleValue { leader, .. },
                ..
            } => *leader = leader.map(swap),
            Effect::Reply {
                reply: Reply::Refused(Refusal::TransferringLeadership { to }),
                ..
            } => *to = swap(*to),
            Effect::Reply { .. } | Effect::Arm(_) => {}
        }
    }
    ordered(effects)
}

fn ordered(mut effects: Vec<Effect>) -> Vec<Effect> {
    effects.sort_by_key(|effect| match effect {
        Effect::Send { to, .. } => Some(*to),
        _ => None,
    });
    effects
}
