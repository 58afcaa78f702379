//! Helpers that relate keys to partitions. All keys of a transaction must be in one partition.

use katakv_core::{Bytes, Partition, Transaction};
use katakv_wire::wire::Error;
use std::collections::{BTreeMap, BTreeSet};

/// Returns an arbitrary key that belongs to `partition`.
pub fn any_key_in(partition: Partition) -> Bytes {
    let mut keys = (0_u32..).map(|number| Bytes::from(number.to_string()));
    let key = keys.find(|key| Partition::of_key(key) == partition);
    key.expect("every partition has slots, and every slot has keys")
}

/// Fails if the keys of a transaction are in several partitions, and says which key is where.
pub(super) fn check_one_partition(transaction: &Transaction) -> Result<(), Error> {
    let mut partitions = transaction.keys().map(|key| Partition::of_key(key));
    let first = partitions.next();
    if partitions.all(|partition| Some(partition) == first) {
        return Ok(());
    }
    let mut keys: BTreeMap<Partition, BTreeSet<&Bytes>> = BTreeMap::new();
    for key in transaction.keys() {
        keys.entry(Partition::of_key(key)).or_default().insert(key);
    }
    let places = keys.iter().map(|(partition, keys)| {
        let keys: Vec<String> = keys.iter().map(|key| format!("{key:?}")).collect();
        format!("{partition} has {}", keys.join(", "))
    });
    Err(Error::Invalid(format!(
        "all keys of a transaction must be in one partition, but {}. Keys with the same text in braces are \
         together, such as `job:17` and `claim:{{job:17}}`",
        places.collect::<Vec<_>>().join("; ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Op;

    #[test]
    fn every_partition_has_a_key() {
        for partition in Partition::all() {
            assert_eq!(Partition::of_key(&any_key_in(partition)), partition);
        }
    }

    #[test]
    fn the_error_names_the_keys_of_each_partition() {
        let delete = |key: &str| Op::Delete { key: key.into() };
        let transaction = |ops| Transaction {
            conditions: Vec::new(),
            ops,
        };
        let together = transaction(vec![delete("a"), delete("b{a}")]);
        assert_eq!(check_one_partition(&together), Ok(()));

        let apart = transaction(["a", "b", "c"].map(delete).into());
        let error = check_one_partition(&apart).unwrap_err().to_string();
        for key in ["a", "b", "c"] {
            let partition = Partition::of_key(key.as_bytes());
            assert!(error.contains(&format!("{partition} has \"{key}\"")), "{error}");
        }
    }
}
