//! Session reads of several keys of one partition. All values are read from one state, which the reply names.

use crate::limits::{READ_BYTES_MAX, READ_KEYS_MAX};
use crate::{Bytes, EntryId, Reply, Store, Versioned, bounded_list};
use serde::{Deserialize, Deserializer, Serialize};

/// The result for one existing key, in a read of several keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Found {
    /// The key's value.
    pub value: Bytes,
    /// The entry that last changed the key.
    pub version: EntryId,
    /// When the key expires, in milliseconds since the Unix epoch; `None` if it does not.
    pub expires_ms: Option<u64>,
}

impl Reply {
    /// The answer to a read of `keys` from `store`, which has applied the log up to `at`.
    pub(crate) fn values(store: &impl Store, keys: &[Bytes], at: EntryId) -> Reply {
        let mut found = Vec::with_capacity(keys.len());
        let mut bytes = 0;
        for key in keys {
            let stored = match store.try_get(key) {
                Ok(stored) => stored,
                Err(refusal) => return refusal.into(),
            };
            bytes += stored.as_ref().map_or(0, |stored| stored.value.len());
            if bytes > READ_BYTES_MAX {
                found.clear();
                break;
            }
            found.push(stored.map(|Versioned { value, version }| Found {
                value,
                version,
                expires_ms: store.deadlines().get(key),
            }));
        }
        Reply::Values { found, at }
    }
}

/// Decodes a list with one element for each key of a read.
pub(crate) fn one_per_key<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    bounded_list(from, READ_KEYS_MAX)
}
