//! Commands with many keys, which may be in several partitions. Each partition gets its part of the command as
//! one transaction, or several if there are many keys. There is no moment at which all of them are executed.

use super::{Batches, Call};
use crate::answer::Answer;
use crate::connection::Connection;
use crate::failure::Failure;
use katakv_client::client::Partition;
use katakv_core::Bytes;
use katakv_core::limits::{TRANSACTION_BYTES_MAX, TRANSACTION_PARTS_MAX, transaction_bytes};
use std::collections::BTreeMap;

/// What the answers to the parts of a command are together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Combine {
    /// Their sum.
    Sum,
    /// `OK`.
    Ok,
    /// One list, in the order of the keys.
    List,
}

/// A part of a command.
#[derive(Debug, Default)]
struct Part {
    words: Vec<Bytes>,
    bytes: usize,
    /// The places of its keys in the whole command.
    places: Vec<usize>,
}

impl Connection {
    /// Executes a command with many keys: its parts in different partitions at the same time.
    pub(crate) async fn execute_split(&mut self, call: Call, combine: Combine) -> Result<Answer, Failure> {
        let Call { command, run, words } = call;
        let (mut batches, mut places) = (Batches::default(), Vec::new());
        for (partition, part) in parts(&words, command.keys.step.into()) {
            let words = part.words;
            batches.push(partition, places.len(), Call { command, run, words });
            places.push(part.places);
        }
        let answers = self.execute_batches(batches).await;
        let mut count = 0;
        let mut list = BTreeMap::new();
        for (answer, places) in answers.into_iter().zip(places) {
            match answer {
                Answer::Integer(number) => count += number,
                Answer::List(items) => list.extend(places.into_iter().zip(items)),
                Answer::Failed(failure) => return Err(failure),
                _ => {}
            }
        }
        Ok(match combine {
            Combine::Sum => Answer::Integer(count),
            Combine::Ok => Answer::OK,
            Combine::List => Answer::List(list.into_values().collect()),
        })
    }
}

/// The parts of a command, by partition. Each key comes with the `step - 1` words after it.
fn parts(words: &[Bytes], step: usize) -> Vec<(Partition, Part)> {
    let Some((name, arguments)) = words.split_first() else {
        return Vec::new();
    };
    let mut full = Vec::new();
    let mut open: BTreeMap<Partition, Part> = BTreeMap::new();
    for (place, group) in arguments.chunks(step).enumerate() {
        let bytes = transaction_bytes(1, group);
        let partition = Partition::of_key(&group[0]);
        let part = open.entry(partition).or_default();
        let is_full =
            part.places.len() == TRANSACTION_PARTS_MAX || part.bytes + bytes > TRANSACTION_BYTES_MAX;
        if is_full && !part.places.is_empty() {
            full.push((partition, std::mem::take(part)));
        }
        if part.words.is_empty() {
            part.words.push(name.clone());
        }
        part.words.extend_from_slice(group);
        part.bytes += bytes;
        part.places.push(place);
    }
    full.extend(open);
    full
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_fits_into_a_transaction_of_one_partition() {
        let large: Bytes = vec![0; TRANSACTION_BYTES_MAX / 3].into();
        let pairs = (0..2_000).flat_map(|number| {
            let value = if number < 20 { large.clone() } else { "1".into() };
            [format!("key:{number}").into(), value]
        });
        let words: Vec<Bytes> = std::iter::once("MSET".into()).chain(pairs).collect();
        let (mut places, all) = (Vec::new(), parts(&words, 2));
        assert!(
            all.len() < 2 * 2_000 / TRANSACTION_PARTS_MAX,
            "they are as large as possible"
        );
        for (partition, part) in all {
            let keys: Vec<&Bytes> = part.words[1..].iter().step_by(2).collect();
            assert_eq!((&*part.words[0], keys.len()), (&b"MSET"[..], part.places.len()));
            assert!(keys.iter().all(|key| Partition::of_key(key) == partition));
            assert!(keys.len() <= TRANSACTION_PARTS_MAX && part.bytes <= TRANSACTION_BYTES_MAX);
            let whole = part.places.iter().map(|place| &words[1 + 2 * place]);
            assert!(whole.eq(keys));
            places.extend(part.places);
        }
        places.sort_unstable();
        assert!(places.into_iter().eq(0..2_000));
    }
}
