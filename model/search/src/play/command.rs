//! The sandbox's commands, and their encoding in a URL: `put-quorum_kill-n0_wait_get-n1`.

use katakv_core::{AckLevel, NodeId};
use katakv_model_actors::world::nodes::NODES;
use katakv_model_process::text::joined;
use std::fmt;

/// The most commands in a game. The limit bounds the cost of a request, which replays all commands in its
/// URL.
const COMMANDS_MAX: usize = 1_000;

/// What a command does. `VERBS` has a sentence for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Verb {
    Put(AckLevel),
    Get,
    Kill,
    Restart,
    Isolate,
    Reconnect,
    Stall,
    Resume,
    Timeout,
    Settle,
    Wait,
    Fate,
    Await,
    // The verbs below are available only in some scopes.
    Drop,
    Read,
    Retry,
    Wipe,
    Compact,
    Tick,
    Expire,
    Transfer,
    Move,
    Request,
    ResetRouter,
}

/// Each verb, its keyword in a URL, and its description for the user. `@` stands for the node.
const VERBS: [(Verb, &str, &str); 26] = [
    (Verb::Put(AckLevel::Leader), "put-leader", "Put (leader) at @"),
    (Verb::Put(AckLevel::Quorum), "put-quorum", "Put (quorum) at @"),
    (Verb::Put(AckLevel::All), "put-all", "Put (all) at @"),
    (Verb::Get, "get", "Get at @"),
    (Verb::Kill, "kill", "Kill @"),
    (Verb::Restart, "restart", "Restart @"),
    (Verb::Isolate, "isolate", "Isolate @ from its peers"),
    (Verb::Reconnect, "reconnect", "Reconnect @"),
    (Verb::Stall, "stall", "Stall the disk of @"),
    (Verb::Resume, "resume", "Resume the disk of @"),
    (Verb::Timeout, "timeout", "Fire the timer of @"),
    (Verb::Settle, "settle", "Deliver the messages in flight"),
    (Verb::Wait, "wait", "Run until quiet"),
    (Verb::Fate, "fate", "Ask @ what became of the last write"),
    (Verb::Await, "await", "Ask @ whether a quorum has the last write"),
    (Verb::Drop, "drop", "Lose the messages in flight"),
    (Verb::Read, "read", "Read linearizably at @"),
    (Verb::Retry, "retry", "Retry the first write at @"),
    (Verb::Wipe, "wipe", "Lose synced data of @"),
    (Verb::Compact, "compact", "Compact the log of @"),
    (Verb::Tick, "tick", "Advance the clock of @"),
    (Verb::Expire, "expire", "Let @ expire the keys that are due"),
    (Verb::Transfer, "transfer", "Let @ hand over its leadership"),
    (Verb::Move, "move", "Let @ begin or undo a membership change"),
    (Verb::Request, "request", "Send the client's next request to @"),
    (Verb::ResetRouter, "reset-router", "Wipe the router's memory"),
];

impl Verb {
    /// The command that applies this verb to `node`.
    pub fn at(self, node: NodeId) -> Command {
        Command {
            node: Some(node),
            ..self.into()
        }
    }

    /// The verb's keyword in a URL.
    pub fn word(self) -> &'static str {
        self.row().1
    }

    /// Whether the verb acts on one node.
    pub fn has_node(self) -> bool {
        self.row().2.contains('@')
    }

    fn row(self) -> (Verb, &'static str, &'static str) {
        let row = VERBS.into_iter().find(|(verb, ..)| *verb == self);
        row.expect("every verb is listed")
    }
}

/// A high-level action. A command takes at most a few model steps itself. Then come its *follow-up steps*:
/// the deliveries and syncs that are due, and for `wait` the timeouts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Command {
    /// The action to take.
    pub verb: Verb,
    /// The node that the command acts on. `None` stands for the leader.
    pub node: Option<NodeId>,
    /// Pauses the cluster after this many follow-up steps, such as deliveries and syncs. `put-all.2` has
    /// limit 2.
    pub limit: Option<u16>,
}

impl From<Verb> for Command {
    fn from(verb: Verb) -> Command {
        Command {
            verb,
            node: None,
            limit: None,
        }
    }
}

impl Command {
    /// Sets the number of follow-up steps, such as deliveries and syncs, after which the cluster pauses.
    pub fn limited(self, limit: Option<u16>) -> Command {
        Command { limit, ..self }
    }

    /// The command as a sentence, without a full stop.
    pub fn title(self) -> String {
        let node = self.node.map_or("the leader".to_owned(), |node| node.to_string());
        self.verb.row().2.replace('@', &node)
    }

    /// Encodes `commands` as the text that [`Command::parse_all`] reads.
    pub fn join(commands: &[Command]) -> String {
        joined(commands, "_")
    }

    /// Reads commands that are joined by `_`.
    pub fn parse_all(text: &str) -> Result<Vec<Command>, String> {
        let words = text.split('_').filter(|word| !word.is_empty());
        if words.clone().nth(COMMANDS_MAX).is_some() {
            return Err(format!("a game has at most {COMMANDS_MAX} actions: start over"));
        }
        let unknown =
            |word| format!("“{word:.40}” is no action: write them as in put-quorum_kill-n0_wait_get-n1");
        words
            .map(|word| Command::parse(word).ok_or_else(|| unknown(word)))
            .collect()
    }

    fn parse(text: &str) -> Option<Command> {
        let (text, limit) = match text.split_once('.') {
            Some((text, limit)) => (text, Some(limit.parse().ok()?)),
            None => (text, None),
        };
        let (text, node) = match text.split_once("-n") {
            Some((text, id)) => (
                text,
                Some(NODES.into_iter().find(|node| id.parse() == Ok(node.0))?),
            ),
            None => (text, None),
        };
        let (verb, ..) = VERBS.into_iter().find(|(_, word, _)| *word == text)?;
        Some(Command { verb, node, limit })
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.verb.word())?;
        self.node.iter().try_for_each(|node| write!(f, "-{node}"))?;
        self.limit.iter().try_for_each(|limit| write!(f, ".{limit}"))
    }
}
