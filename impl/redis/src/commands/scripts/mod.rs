//! Scripts in Lua. A script is a function of what it sees of the keys, as every command is: see `keyspace`.
//! So it may run several times, and what it changes is one conditional transaction.
//!
//! A script that runs again draws the same random numbers, but sees a later `TIME`. A key that is not in
//! `KEYS` must be in the same partition, and may cost another run. If 32 rounds of reads find no single state
//! for a read-only script, a log entry confirms its reads. With the role `read`, the script goes on reading
//! instead, and fails with `TRYAGAIN` at the request timeout.
//!
//! Lua runs in a child process, so a script or a bug of Lua can crash only that process. The folder `lua/` of
//! the crate has its program.
//!
//! - `interpreter.rs` runs a script there and executes its commands, within `bounds.rs`; `shebang.rs` reads
//!   `#!lua`
//! - `process.rs` starts and ends the child; `threads.rs` waits for it, as long as `timer.rs` allows
//! - `channel.rs`: the protocol between the two processes; `values.rs`: commands and answers in that
//!   protocol; `numbers.rs`: how Redis writes a number
//! - `cache.rs`: the scripts that this process knows

mod bounds;
mod cache;
mod channel;
mod interpreter;
mod numbers;
mod process;
mod shebang;
mod threads;
mod timer;
mod values;

pub(crate) use bounds::Allowance;
pub(crate) use cache::Scripts;
pub(crate) use threads::Threads;

use super::{Access, AnswerFuture, Command, Keys, Run, unknown_subcommand, uppercase};
use crate::answer::Answer;
use crate::commands::keyspace::{Detail, Stop, View};
use crate::commands::state::Connection;
use crate::commands::user::User;
use crate::failure::{Code, Failure};
use katakv_client::client::Error;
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

const EVAL_RO: Command = Command {
    name: "EVAL_RO",
    summary: "executes a script that may only read. The role `read` is enough",
    access: Access::Reads,
    ..EVAL
};

pub(super) const COMMANDS: &[Command] = &[
    EVAL,
    Command {
        name: "EVALSHA",
        syntax: "sha1 numkeys [key ...] [argument ...]",
        summary: "the same for a script that this server knows; otherwise the error is `NOSCRIPT`",
        ..EVAL
    },
    EVAL_RO,
    Command {
        name: "EVALSHA_RO",
        syntax: "sha1 numkeys [key ...] [argument ...]",
        summary: "the same for a script that this server knows",
        ..EVAL_RO
    },
    Command {
        name: "SCRIPT",
        syntax: "LOAD script | EXISTS sha1 [sha1 ...] | FLUSH [ASYNC | SYNC]",
        summary: "makes a script known to this server, asks for scripts, or forgets them",
        arity: -2,
        run: Run::Cluster(script_subcommand),
        ..Command::BASE
    },
];

fn has_name(command: &Command, name: &[u8]) -> bool {
    name.eq_ignore_ascii_case(command.name.as_bytes())
}

impl Connection {
    /// Fails if this is a command on scripts, and the configuration switches them off.
    pub(crate) fn check_scripts_allowed(&self, command: &Command) -> Result<(), Failure> {
        if !self.gateway.settings.scripts && COMMANDS.iter().any(|own| own.name == command.name) {
            return Err(Failure::error(
                "scripts are switched off. `redis.scripts = true` in the server's configuration allows them",
            ));
        }
        Ok(())
    }

    /// Rewrites a call of a cached script into `EVAL` or `EVAL_RO` with the script's source. Adds a new
    /// script to the cache, if the client may write.
    pub(crate) async fn resolve_script(&mut self, words: &mut [Bytes]) -> Result<(), Failure> {
        if has_name(&EVAL, &words[0]) || has_name(&EVAL_RO, &words[0]) {
            let may_keep = match self.is_writer {
                Some(is_writer) => is_writer,
                None if self.gateway.scripts.has(&words[1]) => false,
                None => match self.check_writer().await {
                    Err(Error::PermissionDenied { .. }) => false,
                    checked => checked.map(|()| true)?,
                },
            };
            if may_keep {
                self.gateway.scripts.insert(&words[1]);
            }
        } else if let Some(source) = self.gateway.scripts.get(&words[1]) {
            let only_reads = uppercase(&words[0]).ends_with("_RO");
            (words[0], words[1]) = (if only_reads { EVAL_RO.name } else { EVAL.name }.into(), source);
        } else {
            return Ok(());
        }
        if shebang::read(&words[1]).is_ok_and(|(may_write, _)| may_write == Some(false)) {
            words[0] = EVAL_RO.name.into();
        }
        Ok(())
    }
}

/// Executes `EVAL` and its variants. [`Connection::resolve_script`] must have rewritten `words` before.
fn evaluate(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let count = decimal(&words[2]).ok_or_else(Failure::not_an_integer)?;
    let count = usize::try_from(count).map_err(|_| Failure::error("Number of keys can't be negative"))?;
    let too_many = || Failure::error("Number of keys can't be greater than number of args");
    let (keys, arguments) = words[3..].split_at_checked(count).ok_or_else(too_many)?;
    let may_write = has_name(&EVAL, &words[0]);
    if !may_write && !has_name(&EVAL_RO, &words[0]) {
        return Err(Failure::new(Code::NoScript, "No matching script. Please use EVAL.").into());
    }
    let (writes, source) = shebang::read(&words[1])?;
    if writes == Some(true) && !may_write {
        return Err(Failure::error("Can not execute a script with write flag using *_ro command.").into());
    }
    // Read all declared keys first. Otherwise the script would start again for each of them.
    view.require_keys(keys, Detail::Value)?;
    interpreter::run(view, source, [keys, arguments], may_write)
}

fn script_subcommand<'a>(
    connection: &'a mut Connection,
    _: &'a User,
    words: &'a [Bytes],
) -> AnswerFuture<'a> {
    Box::pin(async move {
        let gateway = connection.gateway.clone();
        let scripts = &gateway.scripts;
        match (uppercase(&words[1]).as_str(), &words[2..]) {
            ("LOAD", [source]) => {
                let compiled = source.clone();
                let check = move || interpreter::check(shebang::read(&compiled)?.1);
                gateway
                    .script_threads
                    .run(connection.access_token, connection.client.timeout(), check)
                    .await??;
                if !scripts.has(source) {
                    connection.check_writer().await?;
                }
                Ok(Answer::text(scripts.insert(source)))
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
                    .any(|option| !["ASYNC", "SYNC"].contains(&uppercase(option).as_str()))
                {
                    return Err(Failure::syntax());
                }
                connection.check_writer().await?;
                scripts.clear();
                Ok(Answer::OK)
            }
            _ => Err(unknown_subcommand(words)),
        }
    })
}

#[cfg(test)]
mod tests;
