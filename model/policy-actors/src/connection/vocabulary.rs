//! The messages of the model. Their `Debug` texts are the lines of a counterexample.

use katakv_core::session::Token;
use katakv_core::{AckLevel, Bytes, EntryId, LostRange, Reply, RequestBody};
use std::fmt::{self, Debug, Formatter};

/// The key that commands write.
pub(super) const KEY_A: &str = "{k}a";
/// Another key of the same partition, which commands only read.
pub(super) const KEY_B: &str = "{k}b";

/// The two users.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Who {
    /// Sends each command as `KATAKV WITH token command`, and merges the tokens that come back.
    Ann,
    /// Sends plain commands, which use the connection's session.
    Bob,
}

/// A Redis command.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Command {
    /// `GET` of this key.
    Get(&'static str),
    /// `SET`, acknowledged at this level.
    Set(AckLevel),
    /// `SET` of a key in another partition, which commits at once. `WAIT` then has a write to cover.
    SetElsewhere,
    /// `GETSET`, which stands for every command that reads before it writes.
    GetSet,
    /// `WATCH`.
    Watch,
    /// `MULTI`, `SET` and `EXEC`.
    Exec,
    /// `WAIT 1`. It takes no token.
    Wait,
    /// `RESET`, after which the application repeats its settings. It takes no token.
    Reset,
}

/// A command of a user.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Call {
    /// The user.
    pub who: Who,
    /// The command.
    pub command: Command,
    /// The call's position in the history, counted from 1. A write uses this number as its value.
    pub number: usize,
}

/// Calls that are sent together, with the connection's settings for them.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Pipeline {
    /// The calls, in order.
    pub calls: Vec<Call>,
    /// The acknowledgement level of the writes, which `KATAKV LEVEL` sets.
    pub level: AckLevel,
    /// Whether reads go to the leader (`KATAKV READS leader`). Otherwise they use the mode `session`.
    pub reads_at_leader: bool,
}

/// The answer to a call.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Answer {
    /// The position of the state that was read or of the entry that was written, and the value if the command returns one.
    Done(EntryId, Option<Bytes>),
    /// `EXEC` has found the watched key changed.
    Aborted,
    /// The number of followers that `WAIT` has counted.
    Followers(u8),
    /// The error `LOST`.
    Lost(LostRange),
    /// The command has succeeded, and has neither read nor written the partition.
    Ok,
}

/// A message between two actors.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Msg {
    /// A pipeline for the port, with the token that all of Ann's calls carry.
    Pipeline(Pipeline, Seen),
    /// A request from the port to the partition.
    Request(RequestBody),
    /// A reply from the partition to the port.
    Reply(Reply),
    /// The port's answers to the application, and the connection's own token. Each answer to Ann comes with
    /// her new token.
    Answers(Vec<(Answer, Option<Seen>)>, Seen),
}

/// A [`Token`] in a message, which Stateright must be able to sort.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Seen(EntryId, Option<EntryId>);

impl Seen {
    pub(super) fn of(token: Token) -> Seen {
        Seen(token.newest, token.in_doubt)
    }

    /// Converts this back to a [`Token`].
    pub fn token(self) -> Token {
        Token::new(self.0, self.1)
    }
}

impl Call {
    /// The key that the call names.
    pub fn key(&self) -> &'static str {
        match self.command {
            Command::Get(key) => key,
            _ => KEY_A,
        }
    }

    /// The value that the call writes, if it is a write.
    pub fn value(&self) -> Option<Bytes> {
        let is_write = matches!(self.command, Command::Set(_) | Command::GetSet | Command::Exec);
        is_write.then(|| self.number.to_string().into())
    }
}

impl Debug for Command {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Command::Get(key) => write!(f, "GET {}", key.trim_start_matches("{k}")),
            Command::Set(level) => write!(f, "SET a at {level}"),
            Command::SetElsewhere => write!(f, "SET in another partition"),
            Command::GetSet => write!(f, "GETSET a"),
            Command::Watch => write!(f, "WATCH a"),
            Command::Exec => write!(f, "EXEC"),
            Command::Wait => write!(f, "WAIT"),
            Command::Reset => write!(f, "RESET"),
        }
    }
}

impl Debug for Call {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {:?}", self.who, self.command)?;
        self.value().map_or(Ok(()), |value| write!(f, " (a={value})"))
    }
}

impl Debug for Pipeline {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let reads = if self.reads_at_leader {
            " with reads at the leader"
        } else {
            ""
        };
        write!(f, "{:?}{reads}", self.calls)
    }
}

impl Debug for Answer {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Done(at, Some(value)) => write!(f, "value {value} at {at}"),
            Answer::Done(at, None) => write!(f, "done at {at}"),
            Answer::Aborted => write!(f, "aborted"),
            Answer::Followers(count) => write!(f, "followers: {count}"),
            Answer::Lost(range) => write!(f, "LOST {range}"),
            Answer::Ok => write!(f, "ok"),
        }
    }
}

impl Debug for Msg {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Msg::Pipeline(pipeline, token) => write!(f, "{pipeline:?}, Ann's token {token:?}"),
            Msg::Request(request) => write!(f, "{request}"),
            Msg::Reply(reply) => write!(f, "{reply}"),
            Msg::Answers(answers, _) => write!(f, "{:?}", Vec::from_iter(answers.iter().map(|(it, _)| it))),
        }
    }
}

impl Debug for Seen {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&list(self.token().positions()))
    }
}

pub(super) fn list(items: impl IntoIterator<Item = impl ToString>) -> String {
    let texts = Vec::from_iter(items.into_iter().map(|item| item.to_string()));
    format!("[{}]", texts.join(", "))
}
