//! Commands on keys, whatever their values are.

use super::{Command, Keys, Run, check_database, unknown_subcommand, uppercase};
use crate::answer::Answer;
use crate::commands::keyspace::{Combine, Detail, Stop, View};
use crate::failure::Failure;
use katakv_core::{Bytes, decimal};

const DELETE: Command = Command {
    name: "DEL",
    syntax: "key [key ...]",
    summary: "removes keys, those of each partition together; returns how many there were",
    arity: -2,
    keys: Keys::ALL,
    run: Run::EachKey(delete, Combine::Sum),
    ..Command::WRITES
};

const EXISTS: Command = Command {
    name: "EXISTS",
    syntax: "key [key ...]",
    summary: "how many of these keys exist",
    arity: -2,
    keys: Keys::ALL,
    run: Run::EachKey(count_existing, Combine::Sum),
    ..Command::READS
};

/// The common settings of the commands that put a value under another name.
const RENAME: Command = Command {
    arity: 3,
    keys: Keys {
        first: 1,
        last: 2,
        step: 1,
    },
    ..Command::WRITES
};

pub(super) const COMMANDS: &[Command] = &[
    DELETE,
    Command {
        name: "UNLINK",
        summary: "the same",
        ..DELETE
    },
    Command {
        name: "DELEX",
        syntax: "key [IFEQ value | IFNE value]",
        summary: "removes a key if it has this value (IFEQ) or another one (IFNE); returns whether it did",
        arity: -2,
        run: Run::Keys(delete_if),
        ..Command::WRITES
    },
    EXISTS,
    Command {
        name: "TOUCH",
        summary: "the same",
        ..EXISTS
    },
    Command {
        name: "TYPE",
        syntax: "key",
        summary: "`string`, or `none` if the key does not exist",
        arity: 2,
        run: Run::Keys(show_type),
        ..Command::READS
    },
    Command {
        name: "MEMORY",
        syntax: "USAGE key [SAMPLES count]",
        summary: "the bytes of a key and its value, before compression and replication",
        arity: -3,
        keys: Keys {
            first: 2,
            last: 2,
            step: 1,
        },
        run: Run::Keys(show_size),
        ..Command::READS
    },
    Command {
        name: "RENAME",
        syntax: "key name",
        summary: "gives a key another name, in the same partition",
        run: Run::Keys(rename),
        ..RENAME
    },
    Command {
        name: "RENAMENX",
        syntax: "key name",
        summary: "the same, if no key has this name; returns whether it did",
        run: Run::Keys(rename_if_absent),
        ..RENAME
    },
    Command {
        name: "COPY",
        syntax: "key name [REPLACE]",
        summary: "gives another key the same value and time to live, if it does not exist or with REPLACE; \
                  returns whether it did",
        arity: -3,
        run: Run::Keys(copy),
        ..RENAME
    },
];

fn delete_if(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let compared = match &words[2..] {
        [] => None,
        [test, other] if ["IFEQ", "IFNE"].contains(&uppercase(test).as_str()) => {
            Some((uppercase(test) == "IFEQ", other))
        }
        _ => return Err(Failure::syntax().into()),
    };
    let found = view.get(&words[1])?;
    let may_delete = found
        .is_some_and(|found| compared.is_none_or(|(is_equal, other)| (found.bytes == *other) == is_equal));
    if may_delete {
        view.delete(&words[1]);
    }
    Ok(Answer::flag(may_delete))
}

fn delete(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    view.require_keys(&words[1..], Detail::Outline)?;
    let mut count = 0;
    for key in &words[1..] {
        if view.outline(key)?.is_some() {
            view.delete(key);
            count += 1;
        }
    }
    Ok(Answer::Integer(count))
}

fn count_existing(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    view.require_keys(&words[1..], Detail::Outline)?;
    let mut count = 0;
    for key in &words[1..] {
        count += i64::from(view.outline(key)?.is_some());
    }
    Ok(Answer::Integer(count))
}

fn show_type(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let exists = view.outline(&words[1])?.is_some();
    Ok(Answer::Status(if exists { "string" } else { "none" }))
}

fn show_size(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    if uppercase(&words[1]) != "USAGE" {
        return Err(unknown_subcommand(words).into());
    }
    match &words[3..] {
        [] => {}
        [option, count]
            if uppercase(option) == "SAMPLES" && decimal(count).ok_or_else(Failure::not_an_integer)? >= 0 => {
        }
        _ => return Err(Failure::syntax().into()),
    }
    let bytes = view
        .outline(&words[2])?
        .map(|value| words[2].len() + value.length);
    Ok(bytes.map_or(Answer::Null, |bytes| Answer::Integer(bytes as i64)))
}

fn rename(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let value = view.get(&words[1])?;
    let value = value.ok_or_else(|| Failure::error("no such key"))?;
    view.delete(&words[1]);
    view.put(&words[2], value);
    Ok(Answer::OK)
}

fn rename_if_absent(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    view.require_keys(&words[1..], Detail::Value)?;
    let is_absent = view.get(&words[2])?.is_none();
    if is_absent || view.get(&words[1])?.is_none() {
        rename(view, words)?;
    }
    Ok(Answer::flag(is_absent))
}

fn copy(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let mut may_replace = false;
    let mut options = &words[3..];
    while let [option, rest @ ..] = options {
        options = match (uppercase(option).as_str(), rest) {
            ("REPLACE", rest) => {
                may_replace = true;
                rest
            }
            ("DB", [database, rest @ ..]) => {
                check_database(database)?;
                rest
            }
            _ => return Err(Failure::syntax().into()),
        };
    }
    if words[1] == words[2] {
        return Err(Failure::error("source and destination objects are the same").into());
    }
    let Some(value) = view.get(&words[1])? else {
        return Ok(Answer::flag(false));
    };
    let may_copy = may_replace || view.are_absent(&words[2..3])?;
    if may_copy {
        view.put(&words[2], value);
    }
    Ok(Answer::flag(may_copy))
}
