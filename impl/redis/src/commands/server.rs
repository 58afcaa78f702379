//! Commands that describe the server, which clients send before they rely on it.

use super::pattern::matches;
use super::scans::check_pattern;
use super::{Access, Command, GROUPS, Keys, Run, all, find, unknown_subcommand, uppercase};
use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::failure::Failure;
use katakv_core::Bytes;
use katakv_platform as platform;

/// The version of Redis whose commands these are. Clients look at it to see what they may send.
pub(super) const REDIS_VERSION: &str = "7.4.0";

/// The settings that `CONFIG GET` shows, because `redis-benchmark` and other tools look for them.
const SETTINGS: [(&str, &str); 5] = [
    ("appendfsync", "always"),
    ("appendonly", "yes"),
    ("databases", "1"),
    ("maxmemory", "0"),
    ("save", ""),
];

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "TIME",
        summary: "the time of this server: seconds since the Unix epoch, and microseconds",
        run: Run::Connection(|connection, _| {
            let now = match connection.gateway.clock.error_ms() {
                0 => platform::unix_time(),
                _ => std::time::Duration::from_millis(connection.gateway.now_ms()),
            };
            let parts = [now.as_secs().to_string(), now.subsec_micros().to_string()];
            Ok(Answer::List(parts.map(Answer::text).into()))
        }),
        ..Command::BASE
    },
    Command {
        name: "INFO",
        syntax: "[section ...]",
        summary: "this process: its versions, clients, memory and commands; and the keys. `katakv status` shows the cluster",
        arity: -1,
        run: Run::Cluster(super::info::run),
        ..Command::BASE
    },
    Command {
        name: "COMMAND",
        syntax: "[COUNT | LIST | INFO [name ...] | DOCS [name ...] | GETKEYS command [argument ...]]",
        summary: "the commands. GETKEYS: which arguments of a command are keys",
        arity: -1,
        run: Run::Connection(command_subcommand),
        ..Command::BASE
    },
    Command {
        name: "CONFIG",
        syntax: "GET pattern [pattern ...]",
        summary: "settings that tools look for. `katakv config` explains the real ones",
        arity: -3,
        run: Run::Connection(config_subcommand),
        ..Command::BASE
    },
];

fn command_subcommand(_: &mut Connection, words: &[Bytes]) -> Result<Answer, Failure> {
    let subcommand = words.get(1).map(|word| uppercase(word)).unwrap_or_default();
    match (subcommand.as_str(), words.get(2..).unwrap_or_default()) {
        ("" | "INFO", []) => Ok(Answer::List(all().map(command_info).collect())),
        // Limit the number of names, because repeating one name could produce a large answer.
        ("INFO", names) if names.len() <= all().count() => {
            let described = |name: &Bytes| {
                let name = uppercase(name);
                let command = all().find(|command| command.name == name);
                command.map_or(Answer::Null, command_info)
            };
            Ok(Answer::List(names.iter().map(described).collect()))
        }
        ("LIST", []) => {
            let names = all().map(|command| Answer::text(command.name.to_ascii_lowercase()));
            Ok(Answer::List(names.collect()))
        }
        ("GETKEYS", call @ [_, ..]) => {
            let call = super::sessions::split_token(call).map_or(call, |(_, inner)| inner);
            let keys = find(call)?.keys.select_from(call).cloned();
            let keys: Vec<Answer> = keys.map(Answer::Bytes).collect();
            match keys.is_empty() {
                true => Err(Failure::error("The command has no key arguments")),
                false => Ok(Answer::List(keys)),
            }
        }
        ("COUNT", []) => Ok(Answer::Integer(all().count() as i64)),
        ("DOCS", names) => {
            let names: Vec<String> = names.iter().map(|name| uppercase(name)).collect();
            let is_wanted =
                |command: &Command| names.is_empty() || names.iter().any(|name| name == command.name);
            let documented = GROUPS.iter().flat_map(|(group, commands)| {
                let wanted = commands.iter().filter(|command| is_wanted(command));
                wanted.map(|command| documentation(group, command))
            });
            Ok(Answer::Map(documented.collect()))
        }
        _ => Err(unknown_subcommand(words)),
    }
}

/// Describes a command for `COMMAND INFO`: which words are keys, and whether it writes.
fn command_info(command: &Command) -> Answer {
    let number = |number: i8| Answer::Integer(number.into());
    let flag = match command.access {
        Access::Reads => "readonly",
        Access::Writes => "write",
        Access::Clients => "loading",
        Access::Anybody => "no_auth",
    };
    // Four lists stay empty: the ACL categories, the tips, the key specifications and the subcommands.
    let others = std::iter::repeat_n(Answer::List(Vec::new()), 4);
    // Clients have to ask `GETKEYS` for the keys of a script, and of `KATAKV WITH`.
    let (keys, flags) = match command.is_script() || command.name == "KATAKV" {
        true => (Keys::NONE, vec![flag, "movablekeys"]),
        false => (command.keys, vec![flag]),
    };
    let known = [
        Answer::text(command.name.to_ascii_lowercase()),
        number(command.arity),
        Answer::List(flags.into_iter().map(Answer::Status).collect()),
        number(keys.first),
        number(keys.last),
        Answer::Integer(keys.step.into()),
    ];
    Answer::List(known.into_iter().chain(others).collect())
}

fn documentation(group: &str, command: &Command) -> (Answer, Answer) {
    // The whole syntax is one argument: `redis-cli` shows it as it is.
    let argument = [("name", command.syntax), ("type", "string")];
    let arguments = match command.syntax {
        "" => Vec::new(),
        _ => vec![Answer::map(
            argument.map(|(name, value)| (name, Answer::text(value))),
        )],
    };
    let map = Answer::map([
        ("summary", Answer::text(command.summary)),
        ("since", Answer::text("0.1.0")),
        ("group", Answer::text(group)),
        ("arguments", Answer::List(arguments)),
    ]);
    (Answer::text(command.name.to_ascii_lowercase()), map)
}

fn config_subcommand(_: &mut Connection, words: &[Bytes]) -> Result<Answer, Failure> {
    if uppercase(&words[1]) != "GET" {
        return Err(unknown_subcommand(words));
    }
    // Limit the total length of the patterns: each is compared with each setting, and no other client is
    // served meanwhile.
    let patterns: Vec<u8> = words[2..]
        .iter()
        .flat_map(|pattern| pattern.iter().copied())
        .collect();
    check_pattern(&patterns.into())?;
    let is_wanted = |name: &str| {
        let mut patterns = words[2..].iter().map(|pattern| pattern.to_ascii_lowercase());
        patterns.any(|pattern| matches(&pattern, name.as_bytes()))
    };
    let found = SETTINGS.into_iter().filter(|(name, _)| is_wanted(name));
    Ok(Answer::map(
        found.map(|(name, value)| (name, Answer::text(value))),
    ))
}
