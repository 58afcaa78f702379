//! What a replica comes back with, and must not.

use super::*;
use katakv_core::{ClientUpdate, Effect, PeerClaim, SnapshotData, Versioned};
use std::assert_matches;

/// n0 had the vote of n1 in e3, and has started with four entries, of which two were applied. Since then it has
/// applied the other two, and two further ones are on their way to its disk.
fn running() -> Group {
    let disk = voted(3, &[1, 1, 3, 3], 2);
    let mut group = started([&disk, &disk, &disk]);
    append(&mut group, 1, 3, "e3:4", "e3:5");
    append(&mut group, 1, 3, "e3:5", "e3:6");
    group
}

fn voted(epoch: u64, log: &[u64], applied: u64) -> Disk {
    let mut disk = Disk::new(epoch, log, applied);
    disk.hard.vote = Some(NodeId(1));
    disk
}

/// n0 gets an entry from the leader of this epoch, and appends it.
fn append(group: &mut Group, from: u8, epoch: u64, prev: &str, new: &str) {
    let message = Message::Append {
        epoch: Epoch(epoch),
        prev: id(prev),
        commit: Index(4),
        entries: vec![entry(id(new))].into(),
        durable: Index::ZERO,
    };
    let from = NodeId(from);
    take(group, Input::Receive { from, message });
}

/// n0 takes an input, and appends its record.
fn take(group: &mut Group, input: Input) {
    group.replay_input(NodeId(0), None, input).unwrap();
    let replica = group.replica(NodeId(0)).unwrap();
    let records = replica.effects.iter().filter_map(|effect| match effect {
        Effect::Persist(record) => Some(Checksum::of(record, &mut Vec::new())),
        _ => None,
    });
    for record in records.collect::<Vec<_>>() {
        replica.match_append(record).unwrap();
    }
}

/// The process of n0 ends, and the next one finds this.
fn restart(group: &mut Group, found: &RecordedNode, gap: bool) -> Result<Restart, String> {
    group.process_ended(NodeId(0), false);
    group.restart(found, gap).map_err(|error| error.to_string())
}

/// Each is what n0 finds when it restarts, and why that is wrong.
fn assert_rejected<const N: usize>(gap: bool, cases: [(Disk, &str); N]) {
    for (disk, why) in cases {
        let found = restart(&mut running(), &disk.recorded(0), gap);
        let error = found.expect_err(why);
        assert!(error.contains(why), "{why}: {error}");
    }
}

#[test]
fn a_crash_takes_the_last_unsynced_records_and_what_the_store_had_not_flushed() {
    for (log, applied, records_lost, store_lost) in [
        (&[1, 1, 3, 3][..], 4, true, false),
        (&[1, 1, 3, 3, 3], 4, true, false),
        (&[1, 1, 3, 3, 3, 3], 4, false, false),
        (&[1, 1, 3, 3, 3, 3], 3, false, true),
        (&[1, 1, 3, 3], 2, true, true),
    ] {
        let found = restart(&mut running(), &voted(3, log, applied).recorded(0), false);
        let expected = Restart::WithDisk {
            records_lost,
            store_lost,
        };
        assert_eq!(found, Ok(expected), "{log:?}, applied {applied}");
    }
    // The next crash may take more of the store than this one.
    let mut group = running();
    for applied in [4, 3, 2] {
        let found = restart(&mut group, &voted(3, &[1, 1, 3, 3], applied).recorded(0), false);
        assert!(found.is_ok(), "applied {applied}: {found:?}");
    }
}

#[test]
fn a_replica_comes_back_without_something_that_it_had_synced() {
    assert_rejected(
        false,
        [
            (voted(3, &[1, 1, 3], 3), "and a log up to e3:3"),
            (voted(2, &[1, 1], 2), "and a log up to e1:2"),
            (voted(4, &[1, 1, 3, 3], 4), "and a log up to e3:4"),
            (Disk::new(3, &[1, 1, 3, 3], 4), "and a log up to e3:4"),
            (Disk::new(0, &[], 0), "and a log up to e0:0"),
            // The store never was at these entries: it started after the first, and has not applied the second.
            (
                voted(3, &[1, 1, 3, 3], 1),
                "a store as of e1:1, which it never had",
            ),
            (
                voted(3, &[1, 1, 3, 3, 3], 5),
                "a store as of e3:5, which it never had",
            ),
        ],
    );
}

/// Nobody knows what it did last. But its epoch, its vote and what it had applied are still there.
#[test]
fn a_replica_comes_back_from_a_gap_with_less_than_it_had() {
    assert_rejected(
        true,
        [
            (voted(2, &[1, 1], 2), "e2, after e3 was synced"),
            (Disk::new(3, &[1, 1, 3, 3, 3, 3, 3], 4), "the vote None in e3"),
            (
                voted(3, &[1, 1, 3], 3),
                "a log without e3:4, which it had applied",
            ),
            (
                voted(4, &[1, 1, 3, 4], 3),
                "a log without e3:4, which it had applied",
            ),
        ],
    );
    for disk in [
        voted(3, &[1, 1, 3, 3, 3, 3, 3], 5),
        voted(4, &[1, 1, 3, 3, 4], 4),
        Disk::new(4, &[1, 1, 3, 3], 4),
    ] {
        let found = restart(&mut running(), &disk.recorded(0), true);
        assert_matches!(found, Ok(Restart::WithDisk { .. }));
    }
}

/// Only a leader of a later epoch can have removed it.
#[test]
fn a_replica_comes_back_from_a_gap_without_an_entry_of_its_epoch() {
    let before = Disk::new(3, &[1, 1, 3, 3], 2);
    for (found, expected) in [
        (Disk::new(3, &[1, 1, 3, 3, 3], 2), true),
        (Disk::new(3, &[1, 1, 3], 2), false),
        (Disk::new(4, &[1, 1, 3], 2), true),
    ] {
        let mut group = started([&before; REPLICAS]);
        let restarted = restart(&mut group, &found.recorded(0), true);
        assert_eq!(restarted.is_ok(), expected, "{:?}: {restarted:?}", found.log);
    }
}

/// As long as it is silent, nothing else shows it.
#[test]
fn a_replica_does_not_come_back_with_its_node() {
    let mut group = running();
    group.process_ended(NodeId(0), false);
    let error = group.check_effects_executed(NodeId(0)).unwrap_err().to_string();
    assert!(error.contains("has not restarted"), "{error}");
}

/// It finds out that it lacks something, and becomes a learner. Until then, it may have had what others count on.
#[test]
fn an_earlier_copy_of_a_disk_is_accepted_if_that_is_expected() {
    let [earlier, whole] = [voted(3, &[1, 1, 3], 2), voted(3, &[1, 1, 3, 3], 4)];
    for (may_be_restored, expected) in [(true, true), (false, false)] {
        let mut group = running();
        group.process_ended(NodeId(0), may_be_restored);
        let found = group.restart(&earlier.recorded(0), false);
        assert_eq!(found.is_ok(), expected, "{found:?}");
    }
    let mut group = started([&whole, &whole, &Disk::new(3, &[1, 1], 2)]);
    let at = id("e3:4");
    assert_eq!(group.replicas.copies(at), 2);
    group.process_ended(NodeId(0), true);
    group.restart(&earlier.recorded(0), false).unwrap();
    assert_eq!(group.replicas.copies(at), 2);
}

/// Both peers say that it has kept its promises. From then on, it counts as what its disk holds.
#[test]
fn an_earlier_copy_of_a_disk_is_excused_until_the_peers_have_answered() {
    let mut disk = voted(3, &[1, 1, 3], 2);
    disk.limits.recall_attempts = 1;
    let mut group = started([&disk, &disk, &disk]);
    group.process_ended(NodeId(0), true);
    group.restart(&disk.recorded(0), false).unwrap();
    for (peer, is_excused) in [(1, true), (2, false)] {
        let message = Message::Promised {
            epoch: Epoch(3),
            claim: PeerClaim::default(),
            last: id("e3:3"),
        };
        let from = NodeId(peer);
        take(&mut group, Input::Receive { from, message });
        assert_eq!(group.replicas.restored[NodeId(0)], is_excused);
    }
}

/// Whatever it promises is on its disk before it leaves.
#[test]
fn a_replica_has_sent_only_promises_that_its_disk_has() {
    let disk = voted(3, &[1, 1, 3], 2);
    let mut own = disk.clone();
    own.hard.vote = Some(NodeId(0));
    let learner = disk.clone().with(Membership::Learner { rebuild_id: 7 });
    let [voter, candidate, learner] =
        [disk.clone(), own, learner].map(|first| started([&first, &disk, &disk]));
    let may_have_sent = |group: &Group, message: &Message| group.may_have_sent(NodeId(0), NodeId(1), message);
    let (epoch, round, last) = (Epoch(3), 1, id("e1:2"));
    let appended = |matched| Message::Appended {
        epoch,
        matched: Index(matched),
    };
    for (message, by_voter, by_candidate) in [
        (Message::Vote { epoch }, true, false),
        (Message::Vote { epoch: Epoch(2) }, true, true),
        (Message::Vote { epoch: Epoch(4) }, false, false),
        (appended(3), true, true),
        (appended(4), false, false),
        (Message::RequestVote { epoch, last }, false, true),
        (Message::Confirm { epoch, round }, false, true),
        (Message::TimeoutNow { epoch }, false, true),
        (
            Message::PreVote {
                epoch: Epoch(4),
                last,
            },
            true,
            true,
        ),
    ] {
        assert_eq!(may_have_sent(&voter, &message), by_voter, "{message}");
        assert_eq!(may_have_sent(&candidate, &message), by_candidate, "{message}");
        assert!(
            may_have_sent(&learner, &message),
            "a lost disk had more: {message}"
        );
    }
    let mut restored = voter;
    restored.process_ended(NodeId(0), true);
    restored.restart(&disk.recorded(0), false).unwrap();
    assert!(may_have_sent(&restored, &appended(4)), "the disk had more before");
    restored.mark_incomplete(NodeId(0), NodeId(1), true);
    assert!(restored.replicas.incomplete[NodeId(0)]);
}

/// A first vote in the gap is no other vote.
#[test]
fn a_replica_may_vote_in_a_gap() {
    let disk = Disk::new(3, &[1, 1, 3], 3);
    let mut group = started([&disk, &disk, &disk]);
    let found = restart(&mut group, &voted(3, &[1, 1, 3], 3).recorded(0), true);
    assert!(found.is_ok(), "{found:?}");
}

#[test]
fn a_disk_is_empty_only_after_a_rebuild() {
    let learner = Membership::Learner { rebuild_id: 7 };
    let empty = Disk::new(0, &[], 0).with(learner).recorded(0);
    let used = Disk::new(3, &[1, 1], 0).with(learner).recorded(0);
    let mut group = running();
    assert_eq!(restart(&mut group, &empty, false), Ok(Restart::Rebuilt(7)));
    // The same rebuild again is no other one.
    let again = restart(&mut group, &empty, false);
    assert_matches!(again, Ok(Restart::WithDisk { .. }));

    let error = restart(&mut running(), &used, false).unwrap_err();
    assert!(error.contains("rebuild 7, which is not empty"), "{error}");
    assert_eq!(restart(&mut running(), &used, true), Ok(Restart::Rebuilt(7)));
}

/// Its promotion may have been committed in the gap. Without a gap, it was not.
#[test]
fn a_learner_restarts_as_a_voter_after_a_gap() {
    let voter = Disk::new(3, &[1, 1], 2);
    let learner = voter.clone().with(Membership::Learner { rebuild_id: 7 });
    let promoted = voter
        .clone()
        .with(Membership::Rebuilt { rebuild_id: 7 })
        .recorded(0);
    let start = || started([&learner, &voter, &voter]);
    assert!(restart(&mut start(), &promoted, false).is_err());
    let mut group = start();
    restart(&mut group, &promoted, true).unwrap();
    append(&mut group, 1, 3, "e1:2", "e3:3");
    take(&mut group, Input::Synced(1));
}

/// The copy is from before its rebuild. It finds that out only when it asks its peers.
#[test]
fn a_learner_restarts_as_a_voter_with_an_earlier_copy_of_its_disk() {
    let voter = Disk::new(3, &[1, 1], 2);
    let learner = voter.clone().with(Membership::Learner { rebuild_id: 7 });
    let mut group = started([&learner, &voter, &voter]);
    group.process_ended(NodeId(0), true);
    group.restart(&voter.recorded(0), false).unwrap();
    append(&mut group, 1, 3, "e1:2", "e3:3");
    take(&mut group, Input::Synced(1));
}

/// Its log is as it was, but the process would have to remember more than its disk has.
#[test]
fn a_replica_comes_back_and_still_follows_its_leader() {
    let mut group = running();
    let node = &group.replicas.get(NodeId(0)).unwrap().node;
    let store = MemStore::new(node.applied(), StoreData::default(), Vec::new());
    let found = node.to_mem(store, SnapshotData::clone);
    let error = restart(&mut group, &found, false).unwrap_err();
    assert!(
        error.contains("another state than its records lead to"),
        "{error}"
    );
}

/// A leader of e4 has truncated two entries. Their operations must be in quarantine.
#[test]
fn a_replica_comes_back_without_its_quarantine() {
    let truncated = ["e3:5", "e3:6"].map(id);
    for (quarantine, expected) in [(&truncated[..], true), (&truncated[..1], false), (&[], false)] {
        let mut group = running();
        append(&mut group, 2, 4, "e3:4", "e4:5");
        let disk = Disk {
            quarantine: quarantine.to_vec(),
            ..Disk::new(4, &[1, 1, 3, 3, 4], 4)
        };
        let found = restart(&mut group, &disk.recorded(0), false);
        assert_eq!(found.is_ok(), expected, "{quarantine:?}: {found:?}");
    }
}

/// After a compaction, only the store has it.
#[test]
fn a_store_comes_back_with_another_quarantine() {
    let truncated = ["e3:5", "e3:6", "e3:7"].map(id);
    for (quarantine, expected) in [
        (&truncated[..2], true),
        (&truncated[..1], false),
        (&truncated[..], false),
    ] {
        let mut group = running();
        append(&mut group, 2, 4, "e3:4", "e4:5");
        take(&mut group, Input::Compact { to: Index(3) });
        let disk = Disk {
            compacted: 3,
            ..Disk::new(4, &[1, 1, 3, 3, 4], 4)
        };
        let content = group
            .replicas
            .get(NodeId(0))
            .unwrap()
            .node
            .store()
            .now()
            .contents();
        let quarantine = quarantine.iter().copied().map(entry).collect();
        let store = MemStore::new(id("e3:4"), content.clone(), quarantine);
        let found = disk.recorded(0).to_mem(store, SnapshotData::clone);
        let found = restart(&mut group, &found, false);
        assert_eq!(found.is_ok(), expected, "{found:?}");
    }
}

/// The log has dropped what is in the store, so nothing else could restore it.
#[test]
fn a_store_comes_back_with_other_content() {
    let disk = Disk {
        compacted: 2,
        ..Disk::new(1, &[1, 1], 2)
    };
    let (client, version) = (id("e1:1"), id("e1:2"));
    let mut forged = [const { None }; 5].map(|_: Option<()>| StoreData::default());
    let value = "forged".into();
    forged[1].data.insert("k".into(), Versioned { value, version });
    forged[2]
        .clients
        .apply(client, &ClientUpdate::Registered { forgets: None });
    forged[3].clock_ms = 7;
    forged[4].deadlines.set(&"k".into(), Some(7));
    for (data, is_same) in forged.into_iter().zip([true, false, false, false, false]) {
        let mut group = started([&disk, &disk, &disk]);
        let store = MemStore::new(version, data, Vec::new());
        let found = disk.recorded(0).to_mem(store, SnapshotData::clone);
        let found = restart(&mut group, &found, false);
        assert_eq!(found.is_ok(), is_same, "{found:?}");
    }
}

#[test]
fn a_removed_replica_comes_back_without_its_data() {
    let disk = voted(3, &[1, 1, 3, 3], 4);
    let (from, members) = (NodeId(1), Members::new([1, 2, 3].map(NodeId)));
    let message = Message::Dismissed {
        epoch: Epoch(3),
        at: id("e3:4"),
        members,
    };
    let (removal, mut effects) = (Input::Receive { from, message }, Vec::new());
    let mut node = disk.recorded(0);
    step(&Correct, &mut node, removal.clone(), &mut effects);
    let records = effects.into_iter().filter_map(|effect| match effect {
        Effect::Persist(record) => Some(record),
        _ => None,
    });
    let (log, store) = (MemLog::default(), MemStore::default());
    let emptied = katakv_core::recover(*node.config(), records, log, store, &mut Vec::new()).unwrap();

    for is_synced in [false, true] {
        let mut group = started([&disk; REPLICAS]);
        take(&mut group, removal.clone());
        if is_synced {
            take(&mut group, Input::Synced(1));
            assert_eq!(group.replica(NodeId(0)).unwrap().node.applied(), EntryId::ZERO);
        }
        let found = restart(&mut group, &emptied, false);
        assert_matches!(found, Ok(Restart::WithDisk { .. }));
    }
    // Only a gap can hide the removal.
    let unrecorded = |gap| restart(&mut started([&disk; REPLICAS]), &emptied, gap);
    assert_eq!(unrecorded(true), Ok(Restart::FirstRecorded));
    assert!(unrecorded(false).is_err());
}

#[test]
fn bootstrap_members_must_agree_on_the_group_but_a_learner_need_not() {
    for (membership, is_accepted) in [
        (Membership::Original, false),
        (Membership::Learner { rebuild_id: 7 }, true),
    ] {
        let mut group = started([&voted(3, &[1, 1], 2); REPLICAS]);
        let hard = Some(Disk::new(3, &[], 0).with(membership).hard);
        let config = Config::new(NodeId(3), [0, 1, 3].map(NodeId), Limits::default());
        let (records, log) = (
            [Record {
                hard,
                ..Record::default()
            }],
            MemLog::default(),
        );
        let other = katakv_core::recover(config, records, log, MemStore::default(), &mut Vec::new()).unwrap();
        assert_eq!(
            group.restart(&other, false).is_ok(),
            is_accepted,
            "{membership:?}"
        );
    }
}
