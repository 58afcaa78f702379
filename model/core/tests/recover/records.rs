//! Records as a disk has them, and the replica that they lead to.

use katakv_core::*;

pub fn id(epoch: u64, index: u64) -> EntryId {
    EntryId::new(Epoch(epoch), Index(index))
}

pub fn hard(epoch: u64) -> HardState {
    HardState {
        epoch: Epoch(epoch),
        ..HardState::default()
    }
}

/// A record that appends barriers with these epochs and indexes after `after`.
pub fn tail(after: u64, ids: &[(u64, u64)]) -> Record {
    let barrier = |(epoch, index): &(u64, u64)| Entry {
        id: id(*epoch, *index),
        payload: Payload::Barrier,
    };
    let entries: Vec<Entry> = ids.iter().map(barrier).collect();
    Record {
        tail: Some(Tail {
            after: Index(after),
            entries: entries.into(),
        }),
        ..Record::default()
    }
}

/// The history in which each epoch ends at this index.
pub fn epoch_history(runs: &[(u64, u64)]) -> EpochHistory {
    let mut epoch_history = EpochHistory::default();
    for (epoch, last) in runs {
        while epoch_history.last().index < Index(*last) {
            epoch_history.append(id(*epoch, epoch_history.last().index.next().0));
        }
    }
    epoch_history
}

pub fn compacted(runs: &[(u64, u64)]) -> Record {
    Record {
        base: Some(Base::Compacted(epoch_history(runs))),
        ..Record::default()
    }
}

pub fn installed(runs: &[(u64, u64)]) -> Record {
    let state = StoreData {
        clock_ms: 7,
        ..StoreData::default()
    };
    let snapshot = Snapshot {
        epoch_history: epoch_history(runs),
        state: SnapshotData::Inline(state.into()),
    };
    Record {
        base: Some(Base::Installed(snapshot)),
        ..Record::default()
    }
}

/// Recovers the log e1:1 e1:2 in epoch 2, then `records`, with a store that has applied `applied`.
pub fn recovered(
    records: impl IntoIterator<Item = Record>,
    applied: EntryId,
) -> Result<Node<MemLog, MemStore>, RecoverError> {
    let first = Record {
        hard: Some(hard(1)),
        ..tail(0, &[(1, 1), (1, 2)])
    };
    let second = Record {
        hard: Some(hard(2)),
        ..Record::default()
    };
    let config = Config::new(NodeId(0), [NodeId(0), NodeId(1), NodeId(2)], Limits::default());
    let store = MemStore::new(applied, StoreData::default(), Vec::new());
    let records = [first, second].into_iter().chain(records);
    recover(config, records, MemLog::default(), store, &mut Vec::new())
}
