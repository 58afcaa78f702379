//! Commands on numbers.

use super::{Command, Run};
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
        run: Run::Keys(|view, words| view.increment(&words[1], amount(&words[2])?)),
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
        summary: "adds a number that may have decimal places; returns the sum. About 15 digits are exact",
        arity: 3,
        run: Run::Keys(add_float),
        ..Command::WRITES
    },
];

fn amount(word: &Bytes) -> Result<i64, Failure> {
    decimal(word).ok_or_else(Failure::not_an_integer)
}

fn subtract(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let by = amount(&words[2])?.checked_neg();
    let by = by.ok_or_else(|| Failure::error("decrement would overflow"))?;
    view.increment(&words[1], by)
}

fn add_float(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let before = match view.get(&words[1])? {
        Some(value) => float(&value.bytes)?,
        None => 0.0,
    };
    let by = float(&words[2])?;
    let sum = before + by;
    if !sum.is_finite() {
        return Err(Failure::error("increment would produce NaN or Infinity").into());
    }
    // Binary numbers are not exact. But the sum has no more decimal places than its parts: 0.1 and 0.2 are 0.3.
    let places = decimal_places(before).max(decimal_places(by));
    let sum = format!("{sum:.places$}").parse().unwrap_or(sum);
    let sum = Bytes::from(sum.to_string());
    view.replace(&words[1], sum.clone())?;
    Ok(Answer::Bytes(sum))
}

fn float(word: &Bytes) -> Result<f64, Failure> {
    let number = String::from_utf8_lossy(word).parse::<f64>().ok();
    let number = number.filter(|number| !number.is_nan());
    number.ok_or_else(|| Failure::error("value is not a valid float"))
}

fn decimal_places(number: f64) -> usize {
    let text = number.to_string();
    text.split_once('.').map_or(0, |(_, places)| places.len())
}
