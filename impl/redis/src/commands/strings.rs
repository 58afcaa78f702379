//! Commands on values.

use super::{Command, Keys, Run, expiry, uppercase};
use crate::answer::Answer;
use crate::commands::keyspace::{Combine, Detail, Stop, Value, View};
use crate::failure::Failure;
use katakv_core::limits::VALUE_BYTES_MAX;
use katakv_core::{Bytes, decimal};

const GETRANGE: Command = Command {
    name: "GETRANGE",
    syntax: "key first last",
    summary: "a part of a value. Negative places count from its end",
    arity: 4,
    run: Run::Keys(get_range),
    ..Command::READS
};

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "GET",
        syntax: "key",
        summary: "the value of a key",
        arity: 2,
        run: Run::Keys(get),
        ..Command::READS
    },
    Command {
        name: "SET",
        syntax: "key value [NX | XX | IFEQ value | IFNE value] [GET] [EX seconds | PX milliseconds | EXAT time | PXAT time | KEEPTTL]",
        summary: "sets a key, if it does not exist (NX), does (XX), has this value (IFEQ) or has not (IFNE); GET returns the old value",
        arity: -3,
        run: Run::Keys(set),
        ..Command::WRITES
    },
    Command {
        name: "SETNX",
        syntax: "key value",
        summary: "sets a key that does not exist; returns whether it did",
        arity: 3,
        run: Run::Keys(set_all_if_absent),
        ..Command::WRITES
    },
    Command {
        name: "SETEX",
        syntax: "key seconds value",
        summary: "sets a key with a time to live",
        arity: 4,
        run: Run::Keys(|view, words| set_with_expiry(view, words, "EX")),
        ..Command::WRITES
    },
    Command {
        name: "PSETEX",
        syntax: "key milliseconds value",
        summary: "the same in milliseconds",
        arity: 4,
        run: Run::Keys(|view, words| set_with_expiry(view, words, "PX")),
        ..Command::WRITES
    },
    Command {
        name: "GETSET",
        syntax: "key value",
        summary: "sets a key, and returns its old value",
        arity: 3,
        run: Run::Keys(get_and_set),
        ..Command::WRITES
    },
    Command {
        name: "GETDEL",
        syntax: "key",
        summary: "removes a key, and returns its value",
        arity: 2,
        run: Run::Keys(get_and_delete),
        ..Command::WRITES
    },
    Command {
        name: "GETEX",
        syntax: "key [EX seconds | PX milliseconds | EXAT time | PXAT time | PERSIST]",
        summary: "the value of a key, which gets another time to live",
        arity: -2,
        run: Run::Keys(get_and_expire),
        ..Command::WRITES
    },
    Command {
        name: "MGET",
        syntax: "key [key ...]",
        summary: "the values of keys, all as of one moment",
        arity: -2,
        keys: Keys::ALL,
        run: Run::EachKey(get_all, Combine::List),
        ..Command::READS
    },
    Command {
        name: "MSET",
        syntax: "key value [key value ...]",
        summary: "sets keys of one partition, all at one moment",
        arity: -3,
        keys: Keys::PAIRS,
        run: Run::EachKey(set_all, Combine::Ok),
        ..Command::WRITES
    },
    Command {
        name: "MSETNX",
        syntax: "key value [key value ...]",
        summary: "sets keys of one partition, if none of them exists; returns whether it did",
        arity: -3,
        keys: Keys::PAIRS,
        run: Run::Keys(set_all_if_absent),
        ..Command::WRITES
    },
    Command {
        name: "APPEND",
        syntax: "key value",
        summary: "adds to the end of a value; returns its length",
        arity: 3,
        run: Run::Keys(|view, words| view.extend(&words[1], &words[2])),
        ..Command::WRITES
    },
    Command {
        name: "STRLEN",
        syntax: "key",
        summary: "the length of a value",
        arity: 2,
        run: Run::Keys(length),
        ..Command::READS
    },
    GETRANGE,
    Command {
        name: "SUBSTR",
        summary: "the same",
        ..GETRANGE
    },
    Command {
        name: "SETRANGE",
        syntax: "key offset bytes",
        summary: "overwrites a part of a value, which grows with zeros if it has to; returns its length",
        arity: 4,
        run: Run::Keys(set_range),
        ..Command::WRITES
    },
];

fn get(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    Ok(view.get(&words[1])?.map(|value| value.bytes).into())
}

fn get_all(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    view.require_keys(&words[1..], Detail::Value)?;
    let mut value = |key| Ok(view.get(key)?.map(|value| value.bytes).into());
    words[1..]
        .iter()
        .map(&mut value)
        .collect::<Result<_, Stop>>()
        .map(Answer::List)
}

fn length(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let value = view.outline(&words[1])?;
    Ok(Answer::Integer(value.map_or(0, |value| value.length as i64)))
}

/// What SET does to the time to live.
enum Expiry {
    /// The deadline, and the unit in which the command has given it.
    At(u64, String),
    Keep,
}

fn set(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let key = &words[1];
    let value = &words[2];
    let mut compared = None;
    let mut wanted = None;
    let mut returns_old = false;
    let mut expiry = None;
    let mut options = words[3..].iter();
    while let Some(option) = options.next() {
        match uppercase(option).as_str() {
            "NX" if wanted != Some(true) && compared.is_none() => wanted = Some(false),
            "XX" if wanted != Some(false) && compared.is_none() => wanted = Some(true),
            test @ ("IFEQ" | "IFNE") if wanted.is_none() && compared.is_none() => {
                compared = Some((test == "IFEQ", options.next().ok_or_else(Failure::syntax)?));
            }
            "GET" => returns_old = true,
            "KEEPTTL" if !matches!(expiry, Some(Expiry::At(..))) => expiry = Some(Expiry::Keep),
            unit @ ("EX" | "PX" | "EXAT" | "PXAT") if expiry.is_none() => {
                let amount = options.next().ok_or_else(Failure::syntax)?;
                let at = expiry::deadline(unit, amount, view.now_ms, "set")?;
                expiry = Some(Expiry::At(at, unit.to_owned()));
            }
            _ => return Err(Failure::syntax().into()),
        }
    }
    let old = match returns_old {
        true => view.get(key)?.map(|value| value.bytes),
        false => None,
    };
    let may_set = match (wanted, compared) {
        (None, None) => true,
        (_, Some((is_equal, other))) => view.get(key)?.is_some_and(|found| found.bytes == *other) == is_equal,
        (Some(false), _) => view.are_absent(&words[1..2])?,
        (Some(true), _) => view.outline(key)?.is_some(),
    };
    if may_set {
        let bytes = value.clone();
        match expiry {
            None => view.put(
                key,
                Value {
                    bytes,
                    expires_ms: None,
                },
            ),
            Some(Expiry::At(at, unit)) => view.put_expiring(
                key,
                Value {
                    bytes,
                    expires_ms: Some(at),
                },
                &unit,
            ),
            Some(Expiry::Keep) => view.replace(key, bytes)?,
        }
    }
    Ok(match returns_old {
        true => old.into(),
        false if may_set => Answer::OK,
        false => Answer::Null,
    })
}

fn set_with_expiry(view: &mut View<'_>, words: &[Bytes], unit: &str) -> Result<Answer, Stop> {
    let name = uppercase(&words[0]).to_lowercase();
    let expires_ms = Some(expiry::deadline(unit, &words[2], view.now_ms, &name)?);
    let bytes = words[3].clone();
    view.put_expiring(&words[1], Value { bytes, expires_ms }, unit);
    Ok(Answer::OK)
}

fn set_all(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    for [key, value] in words[1..].as_chunks().0 {
        let bytes = value.clone();
        let expires_ms = None;
        view.put(key, Value { bytes, expires_ms });
    }
    Ok(Answer::OK)
}

fn set_all_if_absent(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let may_set = view.are_absent(&Vec::from_iter(words[1..].iter().step_by(2).cloned()))?;
    if may_set {
        set_all(view, words)?;
    }
    Ok(Answer::flag(may_set))
}

fn get_and_set(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let old = view.get(&words[1])?.map(|value| value.bytes);
    set_all(view, words)?;
    Ok(old.into())
}

fn get_and_delete(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let value = view.get(&words[1])?;
    if value.is_some() {
        view.delete(&words[1]);
    }
    Ok(value.map(|value| value.bytes).into())
}

fn get_and_expire(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let option = words.get(2).map(|option| uppercase(option)).unwrap_or_default();
    match (option.as_str(), words.len()) {
        (_, 2) => return get(view, words),
        ("PERSIST", 3) | ("EX" | "PX" | "EXAT" | "PXAT", 4) => {}
        _ => return Err(Failure::syntax().into()),
    }
    let Some(value) = view.get(&words[1])? else {
        return Ok(Answer::Null);
    };
    // As in Redis, a wrong time is an error only if the key exists.
    let deadline = |amount| expiry::deadline(&option, amount, view.now_ms, "getex");
    let expires_ms = words.get(3).map(deadline).transpose()?;
    let bytes = value.bytes.clone();
    if value.expires_ms != expires_ms {
        view.put_expiring(&words[1], Value { expires_ms, ..value }, &option);
    }
    Ok(Answer::Bytes(bytes))
}

fn get_range(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let place = |word| decimal(word).ok_or_else(Failure::not_an_integer);
    let first = place(&words[2])?;
    let last = place(&words[3])?;
    let value = view.get(&words[1])?.map(|value| value.bytes).unwrap_or_default();
    let length = value.len() as i64;
    let from_start = |place: i64| {
        if place < 0 {
            length.saturating_add(place)
        } else {
            place
        }
    };
    let start = from_start(first).clamp(0, length) as usize;
    // As in Redis, an index before the beginning means the first byte, unless the range is reversed.
    let last = if first < 0 && last < first {
        -1
    } else {
        from_start(last).max(0)
    };
    let end = last.saturating_add(1).clamp(0, length) as usize;
    Ok(Answer::Part(value, start..end.max(start)))
}

fn set_range(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let offset = decimal(&words[2]).ok_or_else(Failure::not_an_integer)?;
    let part = &words[3];
    let offset = usize::try_from(offset).map_err(|_| Failure::error("offset is out of range"))?;
    let before = view.get(&words[1])?.map(|value| value.bytes).unwrap_or_default();
    if part.is_empty() {
        return Ok(Answer::Integer(before.len() as i64));
    }
    let end = offset.saturating_add(part.len());
    if end > VALUE_BYTES_MAX {
        return Err(Failure::error("string exceeds maximum allowed size").into());
    }
    let mut bytes = before.to_vec();
    bytes.resize(before.len().max(end), 0);
    bytes[offset..end].copy_from_slice(part);
    let length = bytes.len() as i64;
    view.replace(&words[1], bytes.into())?;
    Ok(Answer::Integer(length))
}
