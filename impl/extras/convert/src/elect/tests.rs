//! Replicas that differ. With the samples, no test sees which one is taken.

use super::*;
use katakv_core::{Base, EpochHistory, HardState, Index, Op, Payload, Record, Tail};
use katakv_storage::wal::Identity;

/// The first byte of an item that has a value.
const VALUE: u8 = 0;

/// Each entry has the given epoch, and sets the key that is named like it. The first `installed` came as the snapshot 7.
fn record(epochs: &[u64], installed: usize) -> Record {
    let ids = Vec::from_iter(
        (1..)
            .zip(epochs)
            .map(|(index, epoch)| EntryId::new(Epoch(*epoch), Index(index))),
    );
    let mut epoch_history = EpochHistory::default();
    ids[..installed].iter().for_each(|id| epoch_history.append(*id));
    let entry = |id: &EntryId| {
        let (key, value) = (id.to_string().into(), "v".into());
        Entry {
            id: *id,
            payload: Payload::Op(Op::Put { key, value }),
        }
    };
    let (after, entries) = (
        Index(installed as u64),
        Vec::from_iter(ids[installed..].iter().map(entry)).into(),
    );
    let (epoch, state) = (Epoch(epochs[epochs.len() - 1] + 1), SnapshotData::Stored(7));
    Record {
        hard: Some(HardState {
            epoch,
            ..HardState::default()
        }),
        tail: Some(Tail { after, entries }),
        base: (installed > 0).then_some(Base::Installed(Snapshot { epoch_history, state })),
    }
}

#[test]
fn the_log_that_an_election_would_choose_is_taken_whole_and_the_rest_is_reported() {
    // Each store has the snapshot, and has not switched to it.
    let in_snapshot = [&[0, 1], &7_u64.to_be_bytes()[..], &[VALUE], b"earlier"].concat();
    let rows = [(in_snapshot, vec![0; 17])];
    let (longest, latest) = (|| record(&[1, 1, 1], 0), || record(&[1, 2], 0));
    for (records, winner, keys, lost) in [
        ([longest(), latest()], 1, "e1:1 e2:2", "e1:2 e1:3"),
        ([latest(), longest()], 0, "e1:1 e2:2", "e1:2 e1:3"),
        ([latest(), record(&[1, 2, 2], 2)], 1, "e2:3 earlier", ""),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let node =
            |(id, record)| OldNode::example(NodeId(id), &dir.path().join(id.to_string()), record, &rows);
        let mut nodes = Vec::from_iter((0..).zip(records).map(node));
        let (stores, mut partitions) = Stores::open(&dir.path().join("new"), Identity([0; 16])).unwrap();
        let store = (&stores, partitions.swap_remove(0));
        let elected = replay(Partition(0), &mut nodes, &Placement::THREE_NODES, store).unwrap();
        assert_eq!((elected.node, elected.epoch), (NodeId(winner), Epoch(3)));
        let items = items(stores.snapshot(Partition(0))).map(|item| item.unwrap().0);
        let found =
            items.filter_map(|item| Some(String::from_utf8_lossy(item.strip_prefix(&[VALUE])?).into_owned()));
        assert_eq!(Vec::from_iter(found).join(" "), keys);
        let ids = elected.lost.iter().map(|entry| entry.id.to_string());
        assert_eq!(Vec::from_iter(ids).join(" "), lost);
    }
}
