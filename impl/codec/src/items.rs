//! The items of a snapshot: the rows of a store, each with its key. Only stores know the format of a row. All
//! other code passes the items on unchanged.

use katakv_core::Bytes;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;

/// The most items that a decoded list may have. A node sends fewer in one page.
const ITEMS_MAX: usize = 1 << 15;

/// A list of snapshot items. They share one buffer, because a snapshot has millions. The list is encoded as
/// pairs of byte strings.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Items {
    bytes: Vec<u8>,
    /// For each item, three offsets into `bytes`: the start of its key, the start of its row, and its end.
    places: Vec<[usize; 3]>,
}

impl Items {
    /// Adds an item after the others.
    pub fn push(&mut self, key: &[u8], row: &[u8]) {
        let begin = self.bytes.len();
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(row);
        self.places.push([begin, begin + key.len(), self.bytes.len()]);
    }

    /// The key and the row of each item.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&[u8], &[u8])> + ExactSizeIterator {
        let item = |&[key, row, end]: &[usize; 3]| (&self.bytes[key..row], &self.bytes[row..end]);
        self.places.iter().map(item)
    }

    /// The key of the last item.
    pub fn last_key(&self) -> Option<&[u8]> {
        self.iter().next_back().map(|(key, _)| key)
    }

    /// The size of all keys and rows.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// The memory that the items and their offsets take.
    pub fn memory_bytes(&self) -> usize {
        self.bytes.len() + size_of_val(&self.places[..])
    }
}

impl FromIterator<(Bytes, Bytes)> for Items {
    fn from_iter<I: IntoIterator<Item = (Bytes, Bytes)>>(pairs: I) -> Items {
        let mut items = Items::default();
        pairs.into_iter().for_each(|(key, row)| items.push(&key, &row));
        items
    }
}

impl fmt::Debug for Items {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let readable = |(key, row)| (Bytes::from(key), Bytes::from(row));
        f.debug_list().entries(self.iter().map(readable)).finish()
    }
}

/// A borrowed byte string that has the same encoding as [`Bytes`].
struct Borrowed<'a>(&'a [u8]);

impl Serialize for Borrowed<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0)
    }
}

impl Serialize for Items {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter().map(|(key, row)| (Borrowed(key), Borrowed(row))))
    }
}

impl<'de> Deserialize<'de> for Items {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Items, D::Error> {
        deserializer.deserialize_seq(ItemsVisitor)
    }
}

struct ItemsVisitor;

impl<'de> Visitor<'de> for ItemsVisitor {
    type Value = Items;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a list of at most {ITEMS_MAX} pairs of bytes")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut pairs: A) -> Result<Items, A::Error> {
        let mut items = Items::default();
        while let Some((key, row)) = pairs.next_element()? {
            if items.places.len() == ITEMS_MAX {
                return Err(A::Error::custom("the list is too long"));
            }
            items.push(key, row);
        }
        Ok(items)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{decode, encode};

    #[test]
    fn they_are_encoded_as_a_list_of_pairs() {
        let pairs: Vec<(Bytes, Bytes)> = vec![("key".into(), "".into()), ("".into(), "row".into())];
        let items = Items::from_iter(pairs.clone());
        assert_eq!(encode(&items), encode(&pairs));
        assert_eq!(decode::<Items>(&encode(&pairs)).unwrap(), items);
        assert_eq!((items.bytes(), items.last_key()), (6, Some(&[][..])));
    }

    /// An empty one takes two bytes on the way, and much more in memory.
    #[test]
    fn very_many_are_not_read_to_their_end() {
        let is_read = |count: usize| {
            let items = Items::from_iter(vec![Default::default(); count]);
            decode::<Items>(&encode(&items)).is_ok()
        };
        assert!(is_read(ITEMS_MAX) && !is_read(ITEMS_MAX + 1));
    }
}
