//! What was read of a key. A node always sends the value, but only a command that looks at its bytes keeps
//! them.

use katakv_client::client::GetResponse;
use katakv_core::{Bytes, EntryId, NodeId};
use katakv_listener::capacity::budget::Share;
use std::sync::Arc;

/// How much a command needs of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Detail {
    Outline,
    Value,
}

/// A value, and when it expires, in milliseconds since the Unix epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Value {
    pub(crate) bytes: Bytes,
    pub(crate) expires_ms: Option<u64>,
}

/// What is known of a key, without the bytes of its value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outline {
    pub(crate) length: usize,
    pub(crate) expires_ms: Option<u64>,
}

#[derive(Clone, Debug)]
pub(crate) struct KnownKey {
    /// The key's outline and version, or `None` if the key does not exist.
    found: Option<(Outline, EntryId)>,
    /// The bytes of the value, with their share of the memory budget for replies.
    kept: Option<(Bytes, Option<Arc<Share>>)>,
    /// The last state in which the key is known to have been like this.
    pub(super) at: EntryId,
    /// The first state in which the key is known to have been like this: its version, or the state in which
    /// it was found absent.
    pub(super) since: EntryId,
    /// The replica that has answered.
    pub(super) node: NodeId,
}

impl Value {
    pub(super) fn outline(&self) -> Outline {
        Outline {
            length: self.bytes.len(),
            expires_ms: self.expires_ms,
        }
    }
}

/// The default is an absent key.
impl Default for KnownKey {
    fn default() -> KnownKey {
        KnownKey {
            found: None,
            kept: None,
            at: EntryId::ZERO,
            since: EntryId::ZERO,
            node: NodeId(0),
        }
    }
}

impl KnownKey {
    pub(super) fn new(response: GetResponse, memory: Option<Share>) -> KnownKey {
        let outline = response.value.as_ref().map(|bytes| Outline {
            length: bytes.len(),
            expires_ms: response.expires_ms,
        });
        KnownKey {
            found: outline.zip(response.version),
            kept: response.value.map(|bytes| (bytes, memory.map(Arc::new))),
            at: response.at,
            since: response.version.unwrap_or(response.at),
            node: response.node,
        }
    }

    pub(super) fn has(&self, detail: Detail) -> bool {
        detail == Detail::Outline || self.found.is_none() || self.kept.is_some()
    }

    pub(super) fn version(&self) -> Option<EntryId> {
        self.found.map(|(_, version)| version)
    }

    pub(super) fn outline(&self) -> Option<Outline> {
        self.found.map(|(outline, _)| outline)
    }

    /// Returns the value, or `None` if the key does not exist or its bytes were not kept.
    pub(super) fn value(&self) -> Option<Value> {
        Some(Value {
            bytes: self.kept.as_ref()?.0.clone(),
            expires_ms: self.outline()?.expires_ms,
        })
    }

    /// Drops the bytes of the value, and releases their memory. Returns how many bytes they were.
    pub(super) fn forget_bytes(&mut self) -> usize {
        self.kept.take().map_or(0, |(bytes, _)| bytes.len())
    }
}
