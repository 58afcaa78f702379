//! What a mutant can break, and the edits that several of them make.

use katakv_core::{
    AckLevel, ClientRecord, ClientTable, Effect, Entry, EntryId, Index, Input, Leadership, MemStore, Message,
    Outcome, Record, Reply, Role, SnapshotData, Store, StoreData, WriteResult,
};
pub(crate) use katakv_model_actors::{MemNode, Mutation};

/// An input that changes nothing. A mutant suppresses an input by replacing it with this one.
pub(super) const NOTHING: Input = Input::Resume;

/// The records among the effects.
pub(super) fn records(effects: &mut [Effect]) -> impl Iterator<Item = &mut Record> {
    effects.iter_mut().filter_map(|effect| match effect {
        Effect::Persist(record) => Some(record),
        _ => None,
    })
}

/// The messages among the effects.
pub(super) fn messages(effects: &mut [Effect]) -> impl Iterator<Item = &mut Message> {
    effects.iter_mut().filter_map(|effect| match effect {
        Effect::Send { message, .. } => Some(message),
        _ => None,
    })
}

/// The data of the snapshots that are sent.
pub(super) fn snapshots(effects: &mut [Effect]) -> impl Iterator<Item = &mut StoreData> {
    messages(effects).filter_map(|message| match message {
        Message::Snapshot { snapshot, .. } => match &mut snapshot.state {
            SnapshotData::Inline(data) => Some(&mut **data),
            SnapshotData::Stored(_) => None,
        },
        _ => None,
    })
}

/// Acknowledges the writes that wait for `level`, if their entries are `ready`.
pub(super) fn acknowledge(
    node: &MemNode,
    effects: &mut Vec<Effect>,
    level: AckLevel,
    ready: impl Fn(&Leadership, Index) -> bool,
) {
    let Role::Leader(leadership) = node.role() else {
        return;
    };
    for write in &leadership.pending {
        if write.level == level && ready(leadership, write.index) {
            effects.push(Effect::Reply {
                request: write.request,
                reply: Reply::Written {
                    at: EntryId::new(node.epoch(), write.index),
                    copies: 1,
                    outcome: Outcome::Done,
                },
            });
        }
    }
}

/// A copy of `store` whose data `edit` has changed.
pub(super) fn with_data(store: &MemStore, edit: impl FnOnce(&mut StoreData)) -> MemStore {
    let mut data = store.contents().clone();
    edit(&mut data);
    MemStore::new(store.applied(), data, store.in_quarantine().to_vec())
}

/// A copy of `store` with another quarantine.
pub(super) fn with_quarantine(store: &MemStore, quarantine: Vec<Entry>) -> MemStore {
    MemStore::new(store.applied(), store.contents().clone(), quarantine)
}

/// A copy of `store` whose client table lacks the results that `is_forgotten` selects.
pub(super) fn without_results(
    store: &MemStore,
    is_forgotten: fn(&ClientRecord, u64, &WriteResult) -> bool,
) -> MemStore {
    with_data(store, |data| {
        let clients = data.clients.iter().map(|(id, client)| {
            let mut kept = client.clone();
            kept.executed
                .retain(|seq, result| !is_forgotten(client, *seq, result));
            (*id, kept)
        });
        data.clients = ClientTable::new(clients.collect());
    })
}
