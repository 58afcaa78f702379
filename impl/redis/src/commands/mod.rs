//! Every command, with what `COMMAND` and `specs/running/redis.md` say about it. To add one, add it to the list of its
//! file.

mod cluster;
mod connection;
mod expiry;
mod float;
pub(crate) mod info;
mod keys;
pub(crate) mod keyspace;
pub(crate) mod listing;
mod numbers;
mod pattern;
pub(crate) mod queue;
mod replication;
mod scans;
pub(crate) mod scripts;
mod server;
pub(crate) mod sessions;
pub(crate) mod state;
mod strings;
mod timeouts;
pub(crate) mod topology;
mod transactions;
pub(crate) mod user;

use super::answer::Answer;
use super::failure::Failure;
use katakv_core::{Bytes, decimal};
use keyspace::{Combine, Stop, View};
use state::Connection;
use std::pin::Pin;
use user::User;

/// The function of a command on keys. The first word is the command's name.
pub(super) type OnKeys = fn(&mut View<'_>, &[Bytes]) -> Result<Answer, Stop>;
/// The function of a command that concerns only its connection.
pub(super) type OnConnection = fn(&mut Connection, &[Bytes]) -> Result<Answer, Failure>;
/// The function of a command that sends its own requests to the cluster.
pub(super) type OnCluster = for<'a> fn(&'a mut Connection, &'a User, &'a [Bytes]) -> AnswerFuture<'a>;
/// The future answer of an [`OnCluster`] command.
pub(super) type AnswerFuture<'a> = Pin<Box<dyn Future<Output = Result<Answer, Failure>> + Send + 'a>>;

/// How a command is executed.
#[derive(Clone, Copy, Debug)]
pub(super) enum Run {
    /// The command runs as one transaction, alone or with others. It need not have keys.
    Keys(OnKeys),
    /// As `Keys`, but on its own the command may have keys in several partitions. Each partition then
    /// executes its part.
    EachKey(OnKeys, Combine),
    Connection(OnConnection),
    Cluster(OnCluster),
}

/// What a client needs to send a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    /// Nothing, not even an access token.
    Anybody,
    /// An access token, if the cluster has any.
    Clients,
    /// The role `read`.
    Reads,
    /// The role `write`.
    Writes,
}

/// Which words of a command are keys, as Redis describes it. A negative position counts from the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Keys {
    pub(super) first: i8,
    pub(super) last: i8,
    pub(super) step: u8,
}

impl Keys {
    const NONE: Keys = Keys {
        first: 0,
        last: 0,
        step: 0,
    };
    const ONE: Keys = Keys {
        first: 1,
        last: 1,
        step: 1,
    };
    const ALL: Keys = Keys {
        first: 1,
        last: -1,
        step: 1,
    };
    const PAIRS: Keys = Keys {
        first: 1,
        last: -1,
        step: 2,
    };

    /// The keys of a script: the word before them says how many there are.
    const COUNTED: Keys = Keys {
        first: 3,
        last: 2,
        step: 1,
    };

    /// The keys among the words of a command.
    pub(super) fn select_from(self, words: &[Bytes]) -> impl Iterator<Item = &Bytes> {
        let end = match self.last {
            _ if self == Keys::COUNTED => {
                let count = decimal(&words[2]).and_then(|count| usize::try_from(count).ok());
                3 + count.filter(|count| *count <= words.len() - 3).unwrap_or(0)
            }
            last @ 0.. => last as usize + 1,
            last => words.len() + 1 - usize::from(last.unsigned_abs()),
        };
        let first = if self.step == 0 { end } else { self.first as usize };
        words[..end]
            .iter()
            .skip(first)
            .step_by(usize::from(self.step).max(1))
    }
}

/// The description of a command, and the function that executes it.
#[derive(Debug)]
pub(super) struct Command {
    pub(super) name: &'static str,
    /// The syntax of the arguments that follow the name.
    pub(super) syntax: &'static str,
    pub(super) summary: &'static str,
    /// How many words the command has, including its name. A negative number is a minimum.
    pub(super) arity: i8,
    pub(super) keys: Keys,
    pub(super) access: Access,
    /// Whether the command is executed at once after `MULTI`, instead of joining the transaction.
    pub(super) is_never_queued: bool,
    pub(super) run: Run,
}

impl Command {
    /// What most commands have in common.
    const BASE: Command = Command {
        name: "",
        syntax: "",
        summary: "",
        arity: 1,
        keys: Keys::NONE,
        access: Access::Clients,
        is_never_queued: false,
        run: Run::Connection(|_, _| Ok(Answer::OK)),
    };

    /// The common settings of the commands that read a key.
    const READS: Command = Command {
        keys: Keys::ONE,
        access: Access::Reads,
        ..Command::BASE
    };

    /// The common settings of the commands that change a key.
    const WRITES: Command = Command {
        keys: Keys::ONE,
        access: Access::Writes,
        ..Command::BASE
    };

    pub(super) fn is_script(&self) -> bool {
        self.keys == Keys::COUNTED
    }

    fn accepts(&self, words: usize) -> bool {
        let least = usize::from(self.arity.unsigned_abs());
        let is_enough = if self.arity < 0 {
            words >= least
        } else {
            words == least
        };
        // In a command that takes pairs, each key must have its value.
        let is_complete = self.keys.step < 2 || (words - 1).is_multiple_of(self.keys.step.into());
        is_enough && is_complete
    }
}

/// The commands, by what they are about.
pub(super) const GROUPS: [(&str, &[Command]); 12] = [
    ("Values", strings::COMMANDS),
    ("Numbers", numbers::COMMANDS),
    ("Times to live", expiry::COMMANDS),
    ("Keys", keys::COMMANDS),
    ("All keys", scans::COMMANDS),
    ("Transactions", transactions::COMMANDS),
    ("Scripts", scripts::COMMANDS),
    ("Copies", replication::COMMANDS),
    ("Sessions", sessions::COMMANDS),
    ("The connection", connection::COMMANDS),
    ("The server", server::COMMANDS),
    ("Redis Cluster", cluster::COMMANDS),
];

pub(super) fn all() -> impl Iterator<Item = &'static Command> {
    GROUPS.iter().flat_map(|(_, commands)| *commands)
}

/// Looks up the command that `words` name. Fails if there is none, or if the number of words is wrong.
pub(super) fn find(words: &[Bytes]) -> Result<&'static Command, Failure> {
    let name = words.first().map_or(&[][..], |name| name);
    let command = all().find(|command| name.eq_ignore_ascii_case(command.name.as_bytes()));
    let Some(command) = command else {
        let arguments = words[1..]
            .iter()
            .take(3)
            .map(|word| format!("'{}' ", printable_word(word)));
        return Err(Failure::error(format_args!(
            "unknown command '{}', with args beginning with: {}(this store has only strings: no lists, sets, hashes, \
             streams or channels. COMMAND LIST shows its commands)",
            printable_word(name),
            arguments.collect::<String>()
        )));
    };
    match command.accepts(words.len()) {
        true => Ok(command),
        false => Err(wrong_argument_count(command.name)),
    }
}

fn wrong_argument_count(command: &str) -> Failure {
    let name = command.to_ascii_lowercase();
    Failure::error(format_args!("wrong number of arguments for '{name}' command"))
}

/// The error for an unknown subcommand.
fn unknown_subcommand(words: &[Bytes]) -> Failure {
    Failure::error(format_args!(
        "unknown subcommand or wrong number of arguments for '{}'",
        printable_word(&words[1])
    ))
}

/// Checks the number of a database. There is only one.
fn check_database(number: &Bytes) -> Result<(), Failure> {
    match decimal(number).ok_or_else(Failure::not_an_integer)? {
        0 => Ok(()),
        _ => Err(Failure::error(
            "DB index is out of range: this store has only database 0",
        )),
    }
}

/// Shortens and escapes a client's word for an error message.
fn printable_word(word: &[u8]) -> String {
    word[..word.len().min(64)].escape_ascii().to_string()
}

/// A word in capitals, to be compared with options and subcommands.
fn uppercase(word: &[u8]) -> String {
    String::from_utf8_lossy(word).to_ascii_uppercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The commands as `specs/running/redis.md` has them.
    fn documented() -> String {
        let shown = |command: &Command| {
            let line = format!("{} {}", command.name, command.syntax);
            format!("`{}`", line.trim_end().replace('|', "\\|"))
        };
        let rows = GROUPS.map(|(group, commands)| {
            let commands = Vec::from_iter(commands.iter().map(shown));
            format!("| {group} | {} |\n", commands.join(", "))
        });
        rows.concat()
    }

    #[test]
    fn the_specification_has_every_command() {
        let specification = include_str!("../../../../specs/running/redis.md");
        let commands = documented();
        assert!(
            specification.contains(commands.trim_end()),
            "specs/running/redis.md must have this:\n\n{commands}"
        );
    }

    #[test]
    fn each_command_is_found_by_its_name_and_has_the_right_number_of_words() {
        for command in all() {
            let least = usize::from(command.arity.unsigned_abs());
            let mut words = vec![Bytes::from(command.name.to_ascii_lowercase()); least];
            assert_eq!(find(&words).unwrap().name, command.name);
            words.pop();
            assert!(words.is_empty() || find(&words).is_err(), "{}", command.name);
        }
        let words = ["MSET", "a", "1", "b"].map(Bytes::from);
        assert_eq!(
            find(&words).unwrap_err().text,
            "ERR wrong number of arguments for 'mset' command"
        );
        let words = ["LPUSH", "a"].map(Bytes::from);
        let expected = "ERR unknown command 'LPUSH', with args beginning with: 'a' ";
        assert!(find(&words).unwrap_err().text.starts_with(expected));
    }
}
