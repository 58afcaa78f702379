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
pub(crate) struct Known {
    /// Its outline and version, unless it does not exist.
    found: Option<(Outline, EntryId)>,
    /// Its bytes, with the memory that they take from the budget for replies.
    kept: Option<(Bytes, Option<Arc<Share>>)>,
    /// The last state that is known to have had the key like this.
    pub(super) at: EntryId,
    /// The first such state: the key's version, or the state in which it was found absent.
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

/// A key that is absent.
impl Default for Known {
    fn default() -> Known {
        Known {
            found: None,
            kept: None,
            at: EntryId::ZERO,
            since: EntryId::ZERO,
            node: NodeId(0),
        }
    }
}

impl Known {
    pub(super) fn new(response: GetResponse, memory: Option<Share>) -> Known {
        let outline = response.value.as_ref().map(|bytes| Outline {
            length: bytes.len(),
            expires_ms: response.expires_ms,
        });
        Known {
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

    /// Also `None` if the bytes are not kept.
    pub(super) fn value(&self) -> Option<Value> {
        Some(Value {
            bytes: self.kept.as_ref()?.0.clone(),
            expires_ms: self.outline()?.expires_ms,
        })
    }

    /// Drops the bytes, and returns their memory. Says how many they were.
    pub(super) fn forget_bytes(&mut self) -> usize {
        self.kept.take().map_or(0, |(bytes, _)| bytes.len())
    }
}
