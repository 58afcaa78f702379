//! Scans: the keys of a partition with a common prefix, page by page.
//!
//! A page is read like a single key, by the same rule for sessions. All of it is from one state, which the
//! answer names. The replica keeps nothing between two pages, so the next page is from a newer state if
//! entries were applied since. The session's token records the position of each page, so no later page comes
//! from an older state.

use crate::limits::SCAN_BYTES_MAX;
use crate::{Bytes, Versioned};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The request for one page of a scan: which keys it includes, and how large it may be.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Scan {
    /// The common prefix.
    pub prefix: Bytes,
    /// The last key of the page before. Keys are in the order of their bytes.
    pub after: Option<Bytes>,
    /// The maximum number of keys in the page.
    pub keys_max: u32,
    /// The maximum size of the page's keys and values, in bytes. A page still has at least one key, if there
    /// is one.
    pub bytes_max: u32,
}

impl Scan {
    /// The `bytes_max` of a scan that asks for stale data. A node of 0.9.0 treats it as an ordinary limit.
    pub const STALE_BYTES_MAX: u32 = SCAN_BYTES_MAX.strict_sub(1);

    /// Whether the scan includes `key`.
    pub fn takes(&self, key: &[u8]) -> bool {
        key.starts_with(&self.prefix) && self.after.as_ref().is_none_or(|after| *key > **after)
    }
}

/// A page of a scan.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ScanPage {
    /// Keys in order, with their values and versions.
    pub items: Vec<(Bytes, Versioned)>,
    /// Whether the state that was read has further keys for this scan.
    pub more: bool,
}

impl ScanPage {
    /// Builds the page of `scan`. `found` yields the keys that the scan includes, in order, and is read only
    /// as far as needed.
    pub fn of(scan: &Scan, found: impl IntoIterator<Item = (Bytes, Versioned)>) -> ScanPage {
        let mut page = ScanPage::default();
        let mut bytes = 0;
        for (key, found) in found {
            bytes += key.len() + found.value.len();
            let fits = page.items.len() < scan.keys_max as usize && bytes <= scan.bytes_max as usize;
            if !fits && !page.items.is_empty() {
                page.more = true;
                break;
            }
            page.items.push((key, found));
        }
        page
    }

    /// How many bytes of keys and values the page has.
    pub fn bytes(&self) -> usize {
        self.items
            .iter()
            .map(|(key, found)| key.len() + found.value.len())
            .sum()
    }

    /// The key after which the next page begins.
    pub fn end(&self) -> Option<&Bytes> {
        self.items.last().map(|(key, _)| key)
    }
}

/// `scan k* after k1, at most 2 keys`.
impl fmt::Display for Scan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "scan {}*", self.prefix)?;
        if let Some(after) = &self.after {
            write!(f, " after {after}")?;
        }
        write!(f, ", at most {} keys", self.keys_max)
    }
}

/// `a=1, b=2, and more`.
impl fmt::Display for ScanPage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys = self
            .items
            .iter()
            .map(|(key, found)| format!("{key}={}", found.value));
        let more = self.more.then(|| "and more".to_owned());
        let parts: Vec<String> = keys.chain(more).collect();
        f.write_str(if parts.is_empty() { "no keys" } else { "" })?;
        f.write_str(&parts.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EntryId, Epoch, Index};

    /// The page of the keys a, b and c, with values of two bytes.
    fn page(keys_max: u32, bytes_max: u32) -> (Vec<String>, bool) {
        let scan = Scan {
            prefix: "".into(),
            after: None,
            keys_max,
            bytes_max,
        };
        let version = EntryId::new(Epoch(1), Index(1));
        let found = ["a", "b", "c"].map(|key| {
            let value = "12".into();
            (key.into(), Versioned { value, version })
        });
        let page = ScanPage::of(&scan, found);
        let keys: Vec<String> = page.items.iter().map(|(key, _)| key.to_string()).collect();
        assert_eq!(page.bytes(), 3 * keys.len());
        assert_eq!(page.end().map(Bytes::to_string).as_ref(), keys.last());
        (keys, page.more)
    }

    #[test]
    fn a_page_ends_at_either_bound_and_has_at_least_one_key() {
        for (keys_max, bytes_max, keys, more) in [
            (2, 100, &["a", "b"][..], true),
            (9, 6, &["a", "b"], true),
            (3, 9, &["a", "b", "c"], false),
            (9, 1, &["a"], true),
            (0, 0, &["a"], true),
        ] {
            let keys = keys.iter().map(|key| key.to_string()).collect();
            assert_eq!(
                page(keys_max, bytes_max),
                (keys, more),
                "{keys_max} keys, {bytes_max} bytes"
            );
        }
    }
}
