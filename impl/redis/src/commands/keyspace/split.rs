//! Commands with many keys, which may be in several partitions. Each partition gets its part of the command
//! as one transaction, or several if there are many keys. The parts are not executed atomically together, so
//! `MSET` is split only with the setting `split_transactions`.

use super::batches::CallSource;
use super::{Batches, Call, one_partition};
use crate::answer::Answer;
use crate::commands::scripts::Allowance;
use crate::commands::state::Connection;
use crate::commands::user::User;
use crate::commands::{Access, Run};
use crate::failure::Failure;
use katakv_client::client::{Error, Partition};
use katakv_core::Bytes;
use katakv_core::limits::{
    InvalidRequest, KEY_BYTES_MAX, TRANSACTION_BYTES_MAX, TRANSACTION_PARTS_MAX, VALUE_BYTES_MAX,
    transaction_bytes,
};
use std::collections::BTreeMap;

/// How the answers to the parts of a split command are combined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Combine {
    /// The answer is the sum of the parts' answers. Such a command may be executed key by key.
    Sum,
    /// The answer is `OK`. Such a command is atomic.
    Ok,
    /// The answer is one list, in the order of the keys. Such a command reads all keys as of one moment.
    List,
}

/// A part of a command.
#[derive(Debug, Default)]
struct Part {
    words: Vec<Bytes>,
    bytes: usize,
    /// The positions of this part's keys in the whole command.
    places: Vec<usize>,
}

impl Connection {
    /// Executes a command with many keys. Its parts in different partitions run concurrently.
    pub(crate) async fn execute_split(&mut self, call: Call, combine: Combine) -> Result<Answer, Failure> {
        check_lengths(&call)?;
        if combine == Combine::List {
            return self.read_at_one_moment(&call).await;
        }
        let parts = split_by_partition(&call.words, call.command.keys.step.into());
        if combine == Combine::Ok && parts.len() > 1 && !self.gateway.settings.split_transactions {
            one_partition(call.keys()).map_err(Failure::with_split_advice)?;
            return Err(Failure::error(
                "refused: the command changes more than one transaction may. Split it",
            )
            .with_split_advice());
        }
        let mut batches = Batches::default();
        for (place, (partition, part)) in parts.iter().enumerate() {
            batches.push(*partition, place, part.to_call(&call));
        }
        let answers = self.execute_batches(batches, CallSource::Command).await;
        let places = parts.into_iter().map(|(_, part)| part.places);
        let answers = answers.into_iter().zip(places).collect();
        combine.merge_answers(call.command.access, answers)
    }

    /// Executes a transaction whose keys are in several partitions. Each partition executes its commands, or
    /// its parts of them, as one transaction. If that transaction fails, its commands get the error.
    pub(crate) async fn execute_by_partition(
        &mut self,
        user: &User,
        calls: &[Call],
    ) -> Result<Vec<Answer>, Failure> {
        // A partition's calls, each with the position of the original call, and the positions of its keys in
        // that call.
        type PartitionCalls = (Vec<Call>, Vec<(usize, Vec<usize>)>);
        let mut partitions: BTreeMap<Option<Partition>, PartitionCalls> = BTreeMap::new();
        for (whole, call) in calls.iter().enumerate() {
            let mut add = |partition, call, places| {
                let (calls, all_places) = partitions.entry(partition).or_default();
                calls.push(call);
                all_places.push((whole, places));
            };
            match call.command.run {
                Run::EachKey(..) => {
                    check_lengths(call)?;
                    for (partition, part) in split_by_partition(&call.words, call.command.keys.step.into()) {
                        add(Some(partition), part.to_call(call), part.places);
                    }
                }
                _ if call.command.is_script() && call.partition().is_none() => {
                    return Err(Failure::several_partitions());
                }
                _ => add(one_partition(call.keys())?, call.clone(), Vec::new()),
            }
        }
        let mut pieces = vec![Vec::new(); calls.len()];
        let has_script = |(calls, _): &&PartitionCalls| calls.iter().any(|call| call.command.is_script());
        let allowance = Allowance::per_part(partitions.values().filter(has_script).count());
        let execute = |mut fork: Connection, (calls, places): PartitionCalls| {
            let user = user.clone();
            async move {
                let answers = fork.execute_atomically(&user, calls, Vec::new(), allowance).await;
                ((answers, places), fork)
            }
        };
        for (answers, places) in self.run_in_forks(partitions.into_values(), execute).await {
            let answers = match answers {
                Answer::List(answers) => answers,
                failed => vec![failed; places.len()],
            };
            for (answer, (whole, places)) in answers.into_iter().zip(places) {
                pieces[whole].push((answer, places));
            }
        }
        let whole = |(call, mut pieces): (&Call, Vec<(Answer, Vec<usize>)>)| match call.command.run {
            Run::EachKey(_, combine) => combine.merge_answers(call.command.access, pieces).into(),
            _ => pieces.pop().map_or(Answer::Null, |(answer, _)| answer),
        };
        Ok(calls.iter().zip(pieces).map(whole).collect())
    }
}

impl Part {
    fn to_call(&self, whole: &Call) -> Call {
        let words = self.words.clone();
        Call::new(whole.command, whole.run, words, &whole.user)
    }
}

impl Combine {
    /// Combines the answers to a command's parts, each with the positions of its keys, into the command's
    /// answer.
    fn merge_answers(self, access: Access, answers: Vec<(Answer, Vec<usize>)>) -> Result<Answer, Failure> {
        let mut count = 0;
        let mut list = BTreeMap::new();
        let mut failures = Vec::new();
        let parts = answers.len();
        for (answer, places) in answers {
            match answer {
                Answer::Integer(number) => count += number,
                Answer::List(items) => list.extend(places.into_iter().zip(items)),
                Answer::Failed(failure) => failures.push(failure),
                _ => {}
            }
        }
        let is_partly_written = access == Access::Writes && failures.len() < parts;
        if let Some(mut failure) = Failure::combine(failures) {
            // Unlike a refusal, errors such as `LOST` and `CLUSTERDOWN` claim that nothing was done, so
            // correct that.
            if is_partly_written && !failure.is_refused() {
                failure.text +=
                    ". This error is about some keys only: the command was executed for the other keys";
            }
            return Err(failure);
        }
        Ok(match self {
            Combine::Sum => Answer::Integer(count),
            Combine::Ok => Answer::OK,
            Combine::List => Answer::List(list.into_values().collect()),
        })
    }
}

/// Refuses a command before it is split, if a key or a value is too long. Otherwise its other parts would be
/// executed.
fn check_lengths(call: &Call) -> Result<(), Failure> {
    let refusal = |group: &[Bytes]| match group {
        [key, ..] if key.len() > KEY_BYTES_MAX => Some(InvalidRequest::Key(key.len())),
        [_, value] if value.len() > VALUE_BYTES_MAX => Some(InvalidRequest::Value(value.len())),
        _ => None,
    };
    let first = call.words[1..]
        .chunks(call.command.keys.step.into())
        .find_map(refusal);
    first.map_or(Ok(()), |refusal| Err(Error::from(refusal).into()))
}

/// Splits a command into parts by partition. Each key comes with the `step - 1` words after it.
fn split_by_partition(words: &[Bytes], step: usize) -> Vec<(Partition, Part)> {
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
        let pairs = (0..20_000).flat_map(|number| {
            let value = if number < 40 { large.clone() } else { "1".into() };
            [format!("key:{number}").into(), value]
        });
        let words: Vec<Bytes> = std::iter::once("MSET".into()).chain(pairs).collect();
        let (mut places, all) = (Vec::new(), split_by_partition(&words, 2));
        assert!(
            all.len() < 2 * 20_000 / TRANSACTION_PARTS_MAX,
            "they are as large as possible"
        );
        for (partition, part) in all {
            let keys: Vec<&Bytes> = part.words[1..].iter().step_by(2).collect();
            assert_eq!((&*part.words[0], keys.len()), (&b"MSET"[..], part.places.len()));
            assert!(keys.iter().all(|key| Partition::of_key(key) == partition));
            let bytes: usize = part.words[1..].iter().map(|word| word.len()).sum();
            assert!(keys.len() <= TRANSACTION_PARTS_MAX && bytes <= TRANSACTION_BYTES_MAX);
            let whole = part.places.iter().map(|place| &words[1 + 2 * place]);
            assert!(whole.eq(keys));
            places.extend(part.places);
        }
        places.sort_unstable();
        assert!(places.into_iter().eq(0..20_000));
    }

    #[test]
    fn the_answers_of_the_parts_are_put_together_unless_one_has_failed() {
        let list = |numbers: &[i64]| Answer::List(numbers.iter().copied().map(Answer::Integer).collect());
        let failed = Answer::Failed(Failure::syntax());
        for (combine, one, other, whole) in [
            (
                Combine::Sum,
                Answer::Integer(2),
                Answer::Integer(1),
                Answer::Integer(3),
            ),
            (Combine::List, list(&[7, 9]), list(&[8]), list(&[7, 8, 9])),
            (Combine::Ok, Answer::OK, failed.clone(), failed),
        ] {
            assert_eq!(
                Answer::from(combine.merge_answers(Access::Reads, vec![(one, vec![0, 2]), (other, vec![1])])),
                whole
            );
        }
    }
}
