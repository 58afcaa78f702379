//! Messages that no replica has sent.

use super::events::{Event, limits};
use super::requests::{any_id, any_number, any_requests};
use super::rng::Rng;
use crate::cluster::Cluster;
use katakv_core::*;

/// No message that `validate` accepts leads to a failed assertion, then or later.
#[test]
fn garbage_that_is_validated_does_no_harm() {
    let (mut validated, mut refused) = (0, 0);
    for seed in 1..=100 {
        let mut rng = Rng::new(seed);
        let mut cluster = Cluster::new(limits(&mut rng));
        for _ in 0..150 {
            Event::any(&mut rng, &cluster).happen(&mut cluster);
            let at = rng.member();
            let mut node = cluster.replica(at).node.clone();
            for _ in 0..12 {
                let from = NodeId(rng.below(4) as u8);
                let message = any_message(&mut rng, node.epoch());
                if node.validate(from, &message).is_ok() {
                    validated += 1;
                    step(
                        &Correct,
                        &mut node,
                        Input::Receive { from, message },
                        &mut Vec::new(),
                    );
                    step(&Correct, &mut node, any_local(&mut rng), &mut Vec::new());
                } else {
                    refused += 1;
                }
            }
            let in_flight = node.records_in_flight();
            step(&Correct, &mut node, Input::Synced(in_flight), &mut Vec::new());
        }
    }
    assert!(
        validated > 10_000 && refused > 10_000,
        "{validated} validated, {refused} refused"
    );
}

fn any_message(rng: &mut Rng, near: Epoch) -> Message {
    let epoch = match rng.below(5) {
        0 => Epoch(any_number(rng)),
        _ => Epoch(near.0.saturating_add(rng.below(2))),
    };
    match rng.below(13) {
        11 => Message::Restarted { epoch },
        12 => Message::Promised {
            epoch,
            claim: PeerClaim {
                epoch: Epoch(epoch.0.saturating_sub(rng.below(2))),
                voted: rng.below(2) == 0,
                durable: any_id(rng),
            },
            last: any_id(rng),
        },
        8 => Message::LearnerAppended {
            epoch,
            rebuild_id: rng.below(3),
            reached: Index(any_number(rng)),
        },
        9 => Message::LearnerRejected {
            epoch,
            rebuild_id: rng.below(3),
            prev: Index(any_number(rng)),
            hint: any_id(rng),
        },
        10 => Message::TimeoutNow { epoch },
        7 => Message::Snapshot {
            epoch,
            snapshot: any_snapshot(rng),
        },
        0 => Message::RequestVote {
            epoch,
            last: any_id(rng),
        },
        1 => Message::Vote { epoch },
        2 => Message::Appended {
            epoch,
            matched: Index(any_number(rng)),
        },
        3 => Message::Rejected {
            epoch,
            prev: Index(any_number(rng)),
            hint: any_id(rng),
        },
        4 => Message::PreVote {
            epoch,
            last: any_id(rng),
        },
        5 => Message::PreVoted { epoch },
        _ => {
            let prev = any_id(rng);
            Message::Append {
                epoch,
                prev,
                commit: Index(any_number(rng)),
                entries: any_entries(rng, prev).into(),
                durable: Index(any_number(rng)),
            }
        }
    }
}

/// Mostly entries that could follow `prev`.
fn any_entries(rng: &mut Rng, prev: EntryId) -> Vec<Entry> {
    let mut last = prev;
    (0..rng.below(4))
        .map(|_| {
            let index = match rng.below(20) {
                0 => Index(any_number(rng)),
                _ => Index(last.index.0.saturating_add(1)),
            };
            last = EntryId::new(Epoch(last.epoch.0.saturating_add(rng.below(2))), index);
            Entry {
                id: last,
                payload: Payload::Barrier,
            }
        })
        .collect()
}

fn any_snapshot(rng: &mut Rng) -> Snapshot {
    let mut epoch_history = EpochHistory::default();
    for _ in 0..rng.below(8) {
        let last = epoch_history.last();
        let epoch = Epoch(last.epoch.0.max(1) + rng.below(2));
        epoch_history.append(EntryId::new(epoch, last.index.next()));
    }
    Snapshot {
        epoch_history,
        state: SnapshotData::Inline(Box::default()),
    }
}

fn any_local(rng: &mut Rng) -> Input {
    match rng.below(5) {
        4 => Input::Compact {
            to: Index(any_number(rng)),
        },
        0 => Input::Timeout(Timer::Election),
        1 => Input::Timeout(Timer::Heartbeat),
        2 => Input::Resume,
        _ => Input::Requests(any_requests(rng)),
    }
}
