//! A cluster recovers from every walk.

use super::events::{Event, limits};
use super::rng::Rng;
use crate::cluster::{Cluster, Envelope, MEMBERS};
use katakv_core::*;

/// After any walk, once messages arrive and disks sync again, the cluster elects a leader that serves, and
/// the others catch up with it.
#[test]
fn every_walk_can_be_healed() {
    for seed in 1..=150 {
        let mut rng = Rng::new(seed);
        let mut cluster = Cluster::new(limits(&mut rng));
        for _ in 0..400 {
            Event::any(&mut rng, &cluster).happen(&mut cluster);
        }
        let leader = heal(&mut cluster, &mut rng);
        let node = &cluster.replica(leader).node;
        for id in MEMBERS {
            let other = &cluster.replica(id).node;
            let last = node.log().last().index;
            assert_eq!(
                (other.log().last(), other.log().epoch_history(last)),
                (node.log().last(), node.log().epoch_history(last)),
                "seed {seed}: {id} has the log of {leader}"
            );
            assert_eq!(
                (other.applied(), other.store().intact.data()),
                (node.applied(), node.store().intact.data()),
                "seed {seed}: {id} has applied it all"
            );
        }
        assert_eq!(node.applied(), node.log().last(), "seed {seed}");
    }
}

/// Delivers and syncs everything, and fires the election timers of replicas without a leader. Returns the
/// leader that serves.
fn heal(cluster: &mut Cluster, rng: &mut Rng) -> NodeId {
    for _ in 0..40 {
        settle(cluster);
        let leader = MEMBERS
            .into_iter()
            .filter(|id| cluster.replica(*id).node.leader() == Some(*id))
            .max_by_key(|id| cluster.replica(*id).node.epoch());
        let serving = leader.filter(|id| cluster.replica(*id).node.serving());
        for id in MEMBERS {
            cluster.step(id, Input::Timeout(Timer::Heartbeat));
        }
        settle(cluster);
        let follows = |id: &NodeId| {
            let node = &cluster.replica(*id).node;
            node.leader() == leader && !node.checks_rollback()
        };
        if let Some(leader) = serving
            && MEMBERS.iter().all(follows)
        {
            // One more heartbeat, so that all replicas learn the commit index.
            cluster.step(leader, Input::Timeout(Timer::Heartbeat));
            settle(cluster);
            // With this heartbeat, the leader may have completed a leadership transfer.
            if cluster.replica(leader).node.leader() == Some(leader) {
                return leader;
            }
            continue;
        }
        let lonely: Vec<NodeId> = MEMBERS.into_iter().filter(|id| !follows(id)).collect();
        let lonely = if lonely.is_empty() {
            MEMBERS.to_vec()
        } else {
            lonely
        };
        let at = lonely[rng.below(lonely.len() as u64) as usize];
        cluster.step(at, Input::Timeout(Timer::Election));
    }
    panic!("no leader serves after forty rounds")
}

fn settle(cluster: &mut Cluster) {
    for _ in 0..200 {
        for id in MEMBERS {
            let in_flight = cluster.replica(id).node.records_in_flight();
            cluster.step(id, Input::Synced(in_flight));
        }
        let envelopes = std::mem::take(&mut cluster.network);
        if envelopes.is_empty() {
            return;
        }
        for Envelope { from, to, message } in envelopes {
            assert_eq!(cluster.replica(to).node.validate(from, &message), Ok(()));
            cluster.step(to, Input::Receive { from, message });
        }
    }
    panic!("the replicas never stop sending messages")
}
