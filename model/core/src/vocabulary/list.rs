//! Bounded decoding of untrusted lists. An element of two bytes may take a hundred in memory, so decoding
//! stops as soon as a list has too many elements.

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::fmt;
use std::marker::PhantomData;

/// The maximum number of elements for which memory is allocated before they are decoded.
const PREALLOCATED_MAX: usize = 64;

/// Reads a list of at most `count_max` elements.
///
/// # Errors
/// There are more, or one of them is malformed.
pub fn bounded_list<'de, T, D>(deserializer: D, count_max: usize) -> Result<Vec<T>, D::Error>
where
    T: Deserialize<'de>,
    D: Deserializer<'de>,
{
    let element = PhantomData;
    deserializer.deserialize_seq(ListVisitor { count_max, element })
}

struct ListVisitor<T> {
    count_max: usize,
    element: PhantomData<T>,
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for ListVisitor<T> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a list of at most {} elements", self.count_max)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Vec<T>, A::Error> {
        // The length comes from outside, and may be false.
        let expected = elements.size_hint().unwrap_or_default();
        let mut list = Vec::with_capacity(expected.min(PREALLOCATED_MAX));
        while let Some(element) = elements.next_element()? {
            if list.len() == self.count_max {
                return Err(A::Error::custom("the list is too long"));
            }
            list.push(element);
        }
        Ok(list)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_that_is_too_long_is_an_error() {
        let read = |count_max| {
            let mut text = serde_json::Deserializer::from_str("[1, 2, 3]");
            bounded_list::<u8, _>(&mut text, count_max).ok()
        };
        assert_eq!((read(3), read(2)), (Some(vec![1, 2, 3]), None));
    }
}
