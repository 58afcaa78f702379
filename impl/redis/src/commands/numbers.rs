//! Commands on numbers.

use super::{Command, Run, float};
use crate::answer::Answer;
use crate::commands::keyspace::{Stop, View};
use crate::failure::Failure;
use katakv_core::{Bytes, decimal};

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "INCR",
        syntax: "key",
        summary: "adds one to a number, which is 0 if the key does not exist; returns the sum",
        arity: 2,
        run: Run::Keys(|view, words| view.increment(&words[1], 1)),
        ..Command::WRITES
    },
    Command {
        name: "DECR",
        syntax: "key",
        summary: "subtracts one",
        arity: 2,
        run: Run::Keys(|view, words| view.increment(&words[1], -1)),
        ..Command::WRITES
    },
    Command {
        name: "INCRBY",
        syntax: "key number",
        summary: "adds a number",
        arity: 3,
        run: Run::Keys(|view, words| view.increment(&words[1], parse_amount(&words[2])?)),
        ..Command::WRITES
    },
    Command {
        name: "DECRBY",
        syntax: "key number",
        summary: "subtracts a number",
        arity: 3,
        run: Run::Keys(subtract),
        ..Command::WRITES
    },
    Command {
        name: "INCRBYFLOAT",
        syntax: "key number",
        summary: "adds a number that may have decimal places; returns the sum",
        arity: 3,
        run: Run::Keys(add_float),
        ..Command::WRITES
    },
];

fn parse_amount(word: &Bytes) -> Result<i64, Failure> {
    decimal(word).ok_or_else(Failure::not_an_integer)
}

fn subtract(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let by = parse_amount(&words[2])?.checked_neg();
    let by = by.ok_or_else(|| Failure::error("decrement would overflow"))?;
    view.increment(&words[1], by)
}

fn add_float(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let before = view
        .get(&words[1])?
        .map_or_else(|| "0".into(), |value| value.bytes);
    let sum = Bytes::from(float::sum(&before, &words[2])?);
    view.replace(&words[1], sum.clone())?;
    Ok(Answer::Bytes(sum))
}
