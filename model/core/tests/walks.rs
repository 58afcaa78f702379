//! Random walks of a cluster, with seeds. They test what must hold for every step.

mod cluster;
mod walks {
    pub mod events;
    mod garbage;
    mod healing;
    pub mod requests;
    pub mod rng;
    mod twins;
}

use cluster::{Cluster, Envelope, MEMBERS};
use katakv_core::*;
use walks::events::{Event, limits};
use walks::rng::Rng;

/// The assertions of `step` and of the cluster are the test. The walks must elect leaders and commit entries.
#[test]
fn no_walk_breaks_an_assertion() {
    let (mut epochs, mut commits) = (0, 0);
    for seed in 1..=150 {
        let mut rng = Rng::new(seed);
        let mut cluster = Cluster::new(limits(&mut rng));
        for _ in 0..1500 {
            Event::any(&mut rng, &cluster).happen(&mut cluster);
        }
        epochs += cluster.replica(MEMBERS[0]).node.epoch().0;
        commits += cluster.replica(MEMBERS[0]).node.commit().0;
    }
    assert!(
        epochs > 150 && commits > 1500,
        "{epochs} epochs, {commits} commits"
    );
}

/// The cluster asserts that the same entries lead to the same data, and that a retried write is applied once.
#[test]
fn replicas_agree_although_their_stores_halt() {
    let (mut halted_leaders, mut halted_followers) = (0, 0);
    for seed in 1..=150 {
        let mut rng = Rng::new(seed);
        let mut cluster = Cluster::new(limits(&mut rng));
        for _ in 0..1500 {
            Event::any(&mut rng, &cluster).happen(&mut cluster);
            let node = &cluster.replica(rng.member()).node;
            if rng.below(100) == 0 {
                node.store().damage();
            }
            match node.leader() == Some(node.id()) {
                true => halted_leaders += u32::from(node.store().has_halted()),
                false => halted_followers += u32::from(node.store().has_halted()),
            }
        }
    }
    assert!(
        halted_leaders > 100 && halted_followers > 100,
        "{halted_leaders} steps with a halted leader, {halted_followers} with a halted follower"
    );
}

/// A checkpoint leads to the same state as all records before it, whatever a purge has left of them.
#[test]
fn a_checkpoint_replaces_all_records_before_it() {
    let (mut checkpoints, mut compacted) = (0, 0);
    for seed in 1..=100 {
        let mut rng = Rng::new(seed);
        let mut cluster = Cluster::new(limits(&mut rng));
        for _ in 0..600 {
            Event::any(&mut rng, &cluster).happen(&mut cluster);
            let replica = cluster.replica(rng.member());
            let Some(checkpoint) = replica.node.checkpoint(rng.below(200) as usize) else {
                continue;
            };
            let records: Vec<Record> = replica.synced.iter().chain(&replica.in_flight).cloned().collect();
            let fold = |mut recovery: Recovery<MemLog>, left: usize, checkpoint: &[Record]| {
                for record in &records[records.len() - left..] {
                    recovery.push(record.clone())?;
                }
                for record in checkpoint {
                    recovery.push_checkpoint(record.clone())?;
                }
                let (config, store) = (*replica.node.config(), replica.node.store().intact.clone());
                recovery.finish(config, store, &mut Vec::new())
            };
            let new = || Recovery::new(MemLog::default(), true);
            let purged = || Recovery::after_purge(MemLog::default(), true);
            // A crash has cut off the end of an earlier checkpoint, and the purge has left its beginning.
            let mut after_cut_off = purged();
            for record in &checkpoint[..rng.below(checkpoint.len() as u64) as usize] {
                after_cut_off.push_checkpoint(record.clone()).unwrap();
            }
            let all = records.len();
            let left = rng.below(all as u64 + 1) as usize;
            let expected = fold(new(), all, &[]);
            assert!(expected.is_ok(), "seed {seed}");
            assert_eq!(fold(new(), all, &checkpoint), expected, "seed {seed}");
            assert_eq!(
                fold(purged(), left, &checkpoint),
                expected,
                "seed {seed}, {left} left"
            );
            assert_eq!(
                fold(after_cut_off, left, &checkpoint),
                expected,
                "seed {seed}, {left} left"
            );
            assert_eq!(
                fold(purged(), left, &checkpoint[1..]),
                Err(RecoverError::NoCheckpoint)
            );
            checkpoints += 1;
            compacted += u64::from(replica.node.log().compacted() > EntryId::ZERO);
        }
    }
    assert!(
        checkpoints > 10_000 && compacted > 1_000,
        "{checkpoints} checkpoints, {compacted} of compacted logs"
    );
}

/// Results of elections arrive late, repeatedly and in any order. A directory never goes back to an earlier
/// one, unless it has forgotten everything. No epoch has two results.
#[test]
fn published_results_never_go_back() {
    let (mut news, mut late) = (0, 0);
    for seed in 1..=100 {
        let mut rng = Rng::new(seed);
        let mut cluster = Cluster::new(limits(&mut rng));
        let mut published: Vec<Elected> = Vec::new();
        let mut directory = Directory::default();
        for _ in 0..2_000 {
            Event::any(&mut rng, &cluster).happen(&mut cluster);
            for id in MEMBERS {
                let Some(result) = cluster.replica(id).node.elected() else {
                    continue;
                };
                let same = published.iter().find(|other| other.epoch == result.epoch);
                match same {
                    Some(other) => assert_eq!(*other, result, "seed {seed}: one result an epoch"),
                    None => published.push(result),
                }
            }
            if rng.below(200) == 0 {
                directory = Directory::default();
            }
            if published.is_empty() || rng.below(4) > 0 {
                continue;
            }
            let heard = published[rng.below(published.len() as u64) as usize];
            let before = directory.elected();
            let is_news = directory.hear(heard);
            let after = directory.elected();
            assert!(
                after >= before && after.is_some_and(|after| after.epoch >= heard.epoch),
                "seed {seed}"
            );
            news += u64::from(is_news);
            late += u64::from(before.is_some_and(|before| before.epoch > heard.epoch));
        }
    }
    assert!(news > 100 && late > 1_000, "{news} were news, {late} came late");
}

/// Traces are made of nodes, records and messages in JSON.
#[test]
fn states_and_messages_survive_json() {
    let mut rng = Rng::new(7);
    let mut cluster = Cluster::new(Limits::default());
    for _ in 0..3000 {
        let event = Event::any(&mut rng, &cluster);
        event.happen(&mut cluster);
        if let Event::Deliver(Envelope { message, .. }) = &event {
            assert_eq!(&through_json(message), message);
        }
        if let Event::Input(at, input) = &event {
            assert_eq!(&through_json(input), input);
            let node = &cluster.replica(*at).node;
            assert_eq!(&through_json(node), node);
            assert_eq!(
                &through_json(&cluster.replica(*at).synced),
                &cluster.replica(*at).synced
            );
        }
    }
}

fn through_json<T: serde::Serialize + serde::de::DeserializeOwned>(value: &T) -> T {
    let text = serde_json::to_string(value).expect("it can be written as JSON");
    serde_json::from_str(&text).expect("and read again")
}
