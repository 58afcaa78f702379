//! The library's entries, snapshots and messages as JSON. The library counts its nodes from 1.

use protobuf::ProtobufEnum;
use raft::prelude::{ConfState, Entry, EntryType, Message, MessageType, Snapshot};
use serde_json::{Value, json};

pub fn number(value: &Value) -> u64 {
    value.as_u64().expect("a number")
}

pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// With ids this small, an encoded membership change is valid text, too.
pub fn entries_to_json(entries: &[Entry]) -> Value {
    let to_json = |entry: &Entry| {
        let data = String::from_utf8_lossy(&entry.data);
        json!([entry.term, entry.index, data, entry.entry_type.value()])
    };
    entries.iter().map(to_json).collect()
}

pub fn entries_from_json(entries: &Value) -> Vec<Entry> {
    let from_json = |entry: &Value| Entry {
        term: number(&entry[0]),
        index: number(&entry[1]),
        data: entry[2].as_str().expect("a text").to_owned().into(),
        entry_type: EntryType::values()[number(&entry[3]) as usize],
        ..Entry::default()
    };
    items(entries).iter().map(from_json).collect()
}

pub fn snapshot_to_json(snapshot: &Snapshot) -> Value {
    if snapshot.is_empty() {
        return Value::Null;
    }
    let metadata = snapshot.get_metadata();
    let members = metadata.get_conf_state();
    json!({
        "term": metadata.term,
        "index": metadata.index,
        "voters": members.voters,
        "outgoing": members.voters_outgoing,
        "puts": String::from_utf8_lossy(&snapshot.data),
    })
}

pub fn snapshot_from_json(fields: &Value) -> Option<Snapshot> {
    let mut snapshot = Snapshot {
        data: fields["puts"].as_str()?.to_owned().into(),
        ..Snapshot::default()
    };
    let ids = |name: &str| Vec::from_iter(items(&fields[name]).iter().map(number));
    let metadata = snapshot.mut_metadata();
    metadata.term = number(&fields["term"]);
    metadata.index = number(&fields["index"]);
    metadata.set_conf_state(ConfState {
        voters: ids("voters"),
        voters_outgoing: ids("outgoing"),
        auto_leave: !ids("outgoing").is_empty(),
        ..ConfState::default()
    });
    Some(snapshot)
}

/// Fields that are empty are left out, which keeps the pictures short.
pub fn envelope(message: &Message) -> Value {
    let mut fields = json!({
        "type": format!("{:?}", message.msg_type),
        "term": message.term,
        "log_term": message.log_term,
        "index": message.index,
        "entries": entries_to_json(&message.entries),
        "commit": message.commit,
        "commit_term": message.commit_term,
        "reject": u64::from(message.reject),
        "reject_hint": message.reject_hint,
        "from": message.from,
        "context": String::from_utf8_lossy(&message.context),
        "snapshot": snapshot_to_json(message.get_snapshot()),
    });
    let object = fields.as_object_mut().expect("an object");
    object.retain(|_, value| !value.is_null() && *value != 0 && *value != "" && *value != json!([]));
    json!({"to": message.to - 1, "message": fields})
}

pub fn message(to: u64, fields: &Value) -> Message {
    let field = |name: &str| fields[name].as_u64().unwrap_or(0);
    let is_named = |kind: &&MessageType| fields["type"] == format!("{kind:?}");
    Message {
        from: field("from"),
        to,
        msg_type: *MessageType::values().iter().find(is_named).expect("a type"),
        term: field("term"),
        log_term: field("log_term"),
        index: field("index"),
        entries: entries_from_json(&fields["entries"]).into(),
        commit: field("commit"),
        commit_term: field("commit_term"),
        reject: field("reject") == 1,
        reject_hint: field("reject_hint"),
        context: fields["context"].as_str().unwrap_or("").to_owned().into(),
        snapshot: snapshot_from_json(&fields["snapshot"]).into(),
        ..Message::default()
    }
}
