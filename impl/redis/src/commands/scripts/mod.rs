//! Scripts in Lua. A script is a function of what it sees of the keys, as every command is: see `keyspace`. So it may
//! run several times, and what it changes is one conditional transaction.
//!
//! - `interpreter.rs` runs a script, `sandbox.lua` says what it may use, and `bounds.rs` how much
//! - `values.rs`: answers as values of Lua, and back
//! - `cache.rs`: the scripts that this process knows

mod bounds;
mod cache;
mod interpreter;
mod values;

pub(crate) use cache::Scripts;

use super::{AnswerFuture, Command, Keys, Run, capitals, unknown_subcommand};
use crate::answer::Answer;
use crate::commands::keyspace::{Stop, View};
use crate::commands::state::Connection;
use crate::failure::Failure;
use katakv_core::{Bytes, decimal};

const EVAL: Command = Command {
    name: "EVAL",
    syntax: "script numkeys [key ...] [argument ...]",
    summary: "executes a script in Lua, once and at one moment. Its keys are in one partition",
    arity: -3,
    keys: Keys::COUNTED,
    run: Run::Keys(evaluate),
    ..Command::WRITES
};

pub(super) const COMMANDS: &[Command] = &[
    EVAL,
    Command {
        name: "EVALSHA",
        syntax: "sha1 numkeys [key ...] [argument ...]",
        summary: "the same for a script that this server knows; otherwise the error is `NOSCRIPT`",
        ..EVAL
    },
    Command {
        name: "SCRIPT",
        syntax: "LOAD script | EXISTS sha1 [sha1 ...] | FLUSH [ASYNC | SYNC]",
        summary: "makes a script known to this server, asks for scripts, or forgets them",
        arity: -2,
        run: Run::Cluster(manage),
        ..Command::BASE
    },
];

/// [`Scripts::resolve`] has made an `EVAL` of each `EVALSHA` whose script is known.
fn evaluate(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let count = decimal(&words[2]).ok_or_else(Failure::not_an_integer)?;
    let count = usize::try_from(count).map_err(|_| Failure::error("Number of keys can't be negative"))?;
    let too_many = || Failure::error("Number of keys can't be greater than number of args");
    let (keys, arguments) = words[3..].split_at_checked(count).ok_or_else(too_many)?;
    if capitals(&words[0]) != EVAL.name {
        return Err(Failure::new("NOSCRIPT", "No matching script. Please use EVAL.").into());
    }
    // Otherwise it would begin again for each of them.
    view.need(keys)?;
    interpreter::run(view, &words[1], keys, arguments)
}

fn manage<'a>(connection: &'a mut Connection, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        let scripts = &connection.gateway.scripts;
        match (capitals(&words[1]).as_str(), &words[2..]) {
            ("LOAD", [source]) => {
                let compiled = source.clone();
                scripts.apart(move || interpreter::check(&compiled)).await??;
                Ok(Answer::text(scripts.keep(source)))
            }
            ("EXISTS", names @ [_, ..]) => Ok(Answer::List(
                names
                    .iter()
                    .map(|name| Answer::flag(scripts.get(name).is_some()))
                    .collect(),
            )),
            ("FLUSH", options) if options.len() <= 1 => {
                if options
                    .iter()
                    .any(|option| !["ASYNC", "SYNC"].contains(&capitals(option).as_str()))
                {
                    return Err(Failure::syntax());
                }
                scripts.clear();
                Ok(Answer::OK)
            }
            _ => Err(unknown_subcommand(words)),
        }
    })
}

#[cfg(test)]
mod tests;
