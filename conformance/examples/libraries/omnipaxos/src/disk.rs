//! The library's own `MemoryStorage`, shared with the adapter so that it can be saved in a record.

use crate::{Put, Values};
use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{StopSign, Storage, StorageOp, StorageResult};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::Deserialize;
use serde_json::{Value, json};
use std::{cell::RefCell, rc::Rc};

#[derive(Clone, Default)]
pub struct Disk(Rc<RefCell<MemoryStorage<Put>>>);

impl Disk {
    pub fn save(&self) -> StorageResult<Value> {
        Ok(json!({
            "promise": self.get_promise()?.unwrap_or_default(),
            "accepted": self.get_accepted_round()?.unwrap_or_default(),
            "decided": self.get_decided_idx()?,
            "compacted": self.get_compacted_idx()?,
            "snapshot": self.get_snapshot()?,
            "stop_sign": self.get_stopsign()?,
            "log": self.get_suffix(self.get_compacted_idx()?)?,
        }))
    }

    pub fn load(&mut self, record: &Value) -> StorageResult<()> {
        let compacted = usize::deserialize(&record["compacted"])?;
        self.trim(compacted)?;
        self.set_compacted_idx(compacted)?;
        self.set_promise(Ballot::deserialize(&record["promise"])?)?;
        self.set_accepted_round(Ballot::deserialize(&record["accepted"])?)?;
        self.set_decided_idx(usize::deserialize(&record["decided"])?)?;
        self.set_snapshot(Option::deserialize(&record["snapshot"])?)?;
        self.set_stopsign(Option::deserialize(&record["stop_sign"])?)?;
        self.append_entries(Vec::deserialize(&record["log"])?)
    }
}

macro_rules! forward {
    ($($method:ident($receiver:ty $(, $name:ident: $type:ty)*) -> $result:ty;)*) => {$(
        fn $method(self: $receiver $(, $name: $type)*) -> StorageResult<$result> {
            self.0.borrow_mut().$method($($name),*)
        }
    )*};
}

impl Storage<Put> for Disk {
    forward! {
        write_atomically(&mut Self, operations: Vec<StorageOp<Put>>) -> ();
        append_entry(&mut Self, entry: Put) -> ();
        append_entries(&mut Self, entries: Vec<Put>) -> ();
        append_on_prefix(&mut Self, from: usize, entries: Vec<Put>) -> ();
        set_promise(&mut Self, ballot: Ballot) -> ();
        set_accepted_round(&mut Self, ballot: Ballot) -> ();
        set_decided_idx(&mut Self, index: usize) -> ();
        set_compacted_idx(&mut Self, index: usize) -> ();
        set_snapshot(&mut Self, snapshot: Option<Values>) -> ();
        set_stopsign(&mut Self, sign: Option<StopSign>) -> ();
        trim(&mut Self, index: usize) -> ();
        get_promise(&Self) -> Option<Ballot>;
        get_accepted_round(&Self) -> Option<Ballot>;
        get_decided_idx(&Self) -> usize;
        get_compacted_idx(&Self) -> usize;
        get_snapshot(&Self) -> Option<Values>;
        get_stopsign(&Self) -> Option<StopSign>;
        get_log_len(&Self) -> usize;
        get_entries(&Self, from: usize, to: usize) -> Vec<Put>;
        get_suffix(&Self, from: usize) -> Vec<Put>;
    }
}
