//! The deadlines of a partition's keys, fetched in bulk. The page of a scan has none, but a snapshot lists them together.

use super::record::Record;
use katakv_client::client::{Client, Error};
use katakv_core::{Bytes, Index, Partition, Versioned};
use katakv_storage::store::{deadline_item_key, decode_deadline_item};

pub(super) struct Deadlines {
    prefix: Bytes,
    /// The keys that have deadlines, with those deadlines, sorted by key.
    listed: Vec<(Bytes, u64)>,
    /// The list is right for the keys that have not changed after this entry.
    as_of: Index,
}

impl Deadlines {
    /// Fetches the deadlines of the keys in `partition` that begin with `prefix`.
    pub(super) async fn fetch(
        client: &Client,
        partition: Partition,
        prefix: &str,
    ) -> Result<Deadlines, Error> {
        let mut deadlines = Deadlines {
            prefix: prefix.into(),
            listed: Vec::new(),
            as_of: Index(u64::MAX),
        };
        loop {
            let count = deadlines.listed.len();
            let after = deadlines.listed.last().map_or(&deadlines.prefix, |(key, _)| key);
            let (items, at) = client.snapshot_page(partition, deadline_item_key(after)).await?;
            deadlines.as_of = deadlines.as_of.min(at.index);
            let found = items
                .iter()
                .map_while(|(key, row)| decode_deadline_item(key, row));
            deadlines
                .listed
                .extend(found.take_while(|(key, _)| key.starts_with(prefix.as_bytes())));
            let added = deadlines.listed.len() - count;
            if added == 0 || added < items.iter().len() {
                return Ok(deadlines);
            }
        }
    }

    /// The record of a key that a scan has found, in a state no older than the list. `None` if the list may be wrong for it.
    pub(super) fn record(&self, key: &Bytes, found: &Versioned) -> Option<Record> {
        // A changed deadline also changes the key's version. The list lacks a key that equals the prefix,
        // because it begins after that key.
        if found.version.index > self.as_of || *key == self.prefix {
            return None;
        }
        let position = self.listed.binary_search_by(|(listed, _)| listed.cmp(key));
        Some(Record {
            key: key.clone(),
            value: found.value.clone(),
            expires_ms: position.ok().map(|position| self.listed[position].1),
        })
    }
}
