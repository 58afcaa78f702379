//! The actions of the model, and the sentence that describes each in a trace.

use crate::world::client::{CLIENT, SECOND_CLIENT};
use crate::world::history::Expects;
use crate::world::losses::{Loss, StoreAfterCrash};
use crate::world::network::Msg;
use crate::world::renaming::Renaming;
use katakv_core::{
    AckLevel, Elected, EntryId, Input, MembershipChange, NodeId, Refusal, Reply, StartFact, Timer,
};
use serde::{Deserialize, Serialize};
use std::fmt;

/// One atomic step of the cluster. It changes one replica, or the client and its router. `node` is the
/// replica at which it happens.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
// Most fields explain themselves. The others have a comment.
#[allow(missing_docs)]
pub enum Action {
    /// A message arrives.
    Deliver { from: NodeId, to: NodeId, msg: Msg },
    /// The armed timer fires.
    Timeout { node: NodeId, timer: Timer },
    /// The oldest unsynced record becomes durable.
    Sync { node: NodeId },
    /// A batch of `count` writes reaches the leader.
    Write {
        node: NodeId,
        level: AckLevel,
        count: u8,
    },
    /// A linearizable read reaches the leader.
    Read { node: NodeId },
    /// A replica crashes and restarts. The oldest `keep` of its `of` unsynced records survive.
    Crash {
        node: NodeId,
        keep: u8,
        of: u8,
        store: StoreAfterCrash,
    },
    /// A transaction that writes two keys reaches the leader. `expects` is the version that the first key
    /// must have.
    Transact {
        node: NodeId,
        level: AckLevel,
        expects: Option<EntryId>,
    },
    /// The client actor sends its next request to the replica `node`. If `node` is [`CLIENT`], it sends its
    /// token to the second client instead. If `node` is [`SECOND_CLIENT`], the second client sends a read,
    /// which is answered by the first replica that gets it.
    ClientRequest { node: NodeId },
    /// A leader is asked to transfer leadership.
    Transfer { node: NodeId, to: NodeId },
    /// A replica syncs its store, and may then drop the applied entries from its log.
    Compact { node: NodeId },
    /// A replica gets an input that must change nothing.
    NoOp { node: NodeId, input: Input },
    /// A replica crashes, and has lost synced records when it restarts.
    Lose { node: NodeId, loss: Loss },
    /// An idempotent write reaches a leader, for the first time or as a retry.
    Idempotent {
        node: NodeId,
        write: u8,
        level: AckLevel,
        expects: Expects,
        /// The client needs no results up to this number.
        done: u8,
    },
    /// A client's registration reaches a leader.
    Register { node: NodeId },
    /// The router hears the result of an election.
    NotifyRouter { result: Elected },
    /// The router forgets everything.
    ResetRouter,
    /// The clock of a replica advances by one. Each replica has its own clock.
    Tick { node: NodeId },
    /// A leader is given the time of its clock, and keys are due.
    Expire { node: NodeId },
    /// A leader finds that its disk hangs.
    StepDown { node: NodeId },
    /// A replica is asked for something by an operator, or by its own node.
    #[serde(rename = "Regroup")]
    Ask {
        node: NodeId,
        #[serde(rename = "wish")]
        input: ControlInput,
    },
}

/// What [`Action::Ask`] asks of a replica. Each variant is one [`Input`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlInput {
    /// [`Input::AskIfRemoved`].
    #[serde(rename = "AskIfDismissed")]
    AskIfRemoved(NodeId),
    /// [`Input::ChangeMembers`].
    #[serde(untagged)]
    ChangeMembers(MembershipChange),
    /// [`Input::Start`].
    #[serde(untagged)]
    Start(StartFact),
}

impl From<ControlInput> for Input {
    fn from(input: ControlInput) -> Input {
        match input {
            ControlInput::AskIfRemoved(member) => Input::AskIfRemoved(member),
            ControlInput::ChangeMembers(change) => Input::ChangeMembers(change),
            ControlInput::Start(fact) => Input::Start(fact),
        }
    }
}

impl fmt::Display for ControlInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ControlInput::AskIfRemoved(member) => write!(f, "ask {member} if it is dismissed"),
            ControlInput::ChangeMembers(change) => change.fmt(f),
            ControlInput::Start(fact) => fact.fmt(f),
        }
    }
}

impl Action {
    /// The replica that the action happens at, or [`CLIENT`]: the router and the second client are on the client's
    /// side of the network.
    pub fn node(&self) -> NodeId {
        match self {
            _ if self.is_at_second_client() => CLIENT,
            Action::Deliver { to, .. } => *to,
            Action::Timeout { node, .. }
            | Action::Sync { node }
            | Action::Write { node, .. }
            | Action::Read { node }
            | Action::Crash { node, .. }
            | Action::ClientRequest { node }
            | Action::Transfer { node, .. }
            | Action::Transact { node, .. }
            | Action::Idempotent { node, .. }
            | Action::Register { node }
            | Action::Compact { node }
            | Action::NoOp { node, .. }
            | Action::Tick { node }
            | Action::Expire { node }
            | Action::StepDown { node }
            | Action::Ask { node, .. }
            | Action::Lose { node, .. } => *node,
            Action::NotifyRouter { .. } | Action::ResetRouter => CLIENT,
        }
    }

    pub(crate) fn is_at_second_client(&self) -> bool {
        matches!(
            self,
            Action::Deliver {
                to: SECOND_CLIENT,
                ..
            } | Action::ClientRequest { node: SECOND_CLIENT }
        )
    }

    /// The same action with the replicas renamed.
    pub fn renamed(&self, renaming: Renaming) -> Action {
        let name = |id: &mut NodeId| *id = renaming.name(*id);
        let mut action = self.clone();
        match &mut action {
            Action::Deliver { from, to, msg } => {
                name(from);
                name(to);
                match msg {
                    Msg::Reply(_, Reply::Refused(Refusal::NotLeader { leader: Some(named) }))
                    | Msg::Reply(_, Reply::Refused(Refusal::TransferringLeadership { to: named })) => {
                        name(named)
                    }
                    _ => {}
                }
            }
            Action::Transfer { node, to } => {
                name(node);
                name(to);
            }
            Action::NotifyRouter { result } => name(&mut result.leader),
            Action::ResetRouter => {}
            Action::Timeout { node, .. }
            | Action::Sync { node }
            | Action::Write { node, .. }
            | Action::Read { node }
            | Action::Crash { node, .. }
            | Action::ClientRequest { node }
            | Action::Transact { node, .. }
            | Action::Idempotent { node, .. }
            | Action::Register { node }
            | Action::Compact { node }
            | Action::NoOp { node, .. }
            | Action::Tick { node }
            | Action::Expire { node }
            | Action::StepDown { node }
            | Action::Ask { node, .. }
            | Action::Lose { node, .. } => name(node),
        }
        action
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node();
        match self {
            Action::Deliver {
                from: SECOND_CLIENT,
                msg,
                ..
            } => write!(f, "the second client asks {node}: {msg}"),
            Action::Deliver {
                from,
                to: SECOND_CLIENT,
                msg,
            } => match *from {
                CLIENT => write!(f, "the second client gets {msg}"),
                _ => write!(f, "{from} answers the second client: {msg}"),
            },
            Action::Deliver {
                from: CLIENT, msg, ..
            } => write!(f, "the client → {node}: {msg}"),
            Action::Deliver {
                from,
                to: CLIENT,
                msg,
            } => write!(f, "{from} → the client: {msg}"),
            Action::Deliver { from, msg, .. } => write!(f, "{from} → {node}: {msg}"),
            Action::Timeout { timer, .. } => match timer {
                Timer::Election => write!(f, "{node} hears no leader"),
                Timer::Heartbeat => write!(f, "{node} sends heartbeats"),
            },
            Action::Sync { .. } => write!(f, "{node} syncs its oldest unsynced record"),
            Action::Write { level, count, .. } => {
                let times = match count {
                    1 => String::new(),
                    _ => format!(" {count} times"),
                };
                write!(
                    f,
                    "a client writes{times} at {node}, to be acknowledged at level {level}"
                )
            }
            Action::Read { .. } => write!(f, "a linearizable read arrives at {node}"),
            Action::Crash { keep, of, store, .. } => {
                match of {
                    0 => write!(f, "{node} crashes, with nothing unsynced")?,
                    _ => write!(f, "{node} crashes, keeping {keep} of {of} unsynced records")?,
                }
                match store {
                    StoreAfterCrash::Kept => write!(f, ", and restarts"),
                    StoreAfterCrash::Lost => write!(f, " and nothing of its store, and restarts"),
                }
            }
            Action::Transact { level, expects, .. } => {
                let expects = expects.map_or("absent".to_owned(), |version| version.to_string());
                write!(
                    f,
                    "a client changes two keys at {node} if the first is {expects}, "
                )?;
                write!(f, "to be acknowledged at level {level}")
            }
            Action::Idempotent {
                write,
                level,
                expects,
                done,
                ..
            } => {
                write!(f, "the client sends its write {} to {node}{expects}, ", write + 1)?;
                write!(f, "done to {done}, to be acknowledged at level {level}")
            }
            Action::Register { .. } => write!(f, "a client registers at {node}"),
            Action::ClientRequest { node: CLIENT } => {
                write!(f, "the client sends its token to the second client")
            }
            Action::ClientRequest { node: SECOND_CLIENT } => write!(f, "the second client sends a read"),
            Action::ClientRequest { .. } => write!(f, "the client asks {node}"),
            Action::NotifyRouter { result } => {
                let Elected { leader, epoch } = result;
                write!(
                    f,
                    "the router hears that {leader} was elected in epoch {}",
                    epoch.0
                )
            }
            Action::ResetRouter => write!(f, "the router forgets everything"),
            Action::Transfer { to, .. } => write!(f, "{node} is asked to transfer leadership to {to}"),
            Action::Ask { input, .. } => write!(f, "{node} is asked to {input}"),
            Action::StepDown { .. } => write!(f, "{node} is sick, and steps down"),
            Action::NoOp { input, .. } => match input {
                Input::Requests(requests) if let [first, ..] = &requests[..] => {
                    let request = Msg::Request(first.clone());
                    write!(f, "{node} gets a request that must change nothing: {request}")
                }
                Input::Timeout(timer) => write!(f, "{node} gets a late {timer:?} timeout"),
                Input::Compact { .. } => write!(f, "{node} may compact its log, with nothing to drop"),
                other => write!(f, "{node} gets {other:?}, which must change nothing"),
            },
            Action::Lose { loss, .. } => match loss {
                Loss::Disk => write!(f, "{node} loses its disk, and is rebuilt"),
                Loss::Record => write!(f, "{node} crashes, finds a synced record damaged, and is rebuilt"),
                &Loss::ALL_RECORDS => write!(f, "{node} loses its disk, and is started as a new replica"),
                Loss::Latest(1) => write!(f, "the disk of {node} goes back by one synced record"),
                Loss::Latest(records) => {
                    write!(f, "the disk of {node} goes back by {records} synced records")
                }
            },
            Action::Tick { .. } => write!(f, "the clock of {node} advances by one"),
            Action::Expire { .. } => write!(f, "{node} is given the time, and keys are due"),
            Action::Compact { .. } => write!(f, "{node}'s store is synced, and its log compacted"),
        }
    }
}

/// Prints the same sentence as `Display`, because Stateright's Explorer shows the `Debug` form too.
impl fmt::Debug for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Expects {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Expects::Anything => Ok(()),
            Expects::Absent => write!(f, " if the key is absent"),
            Expects::Version(version) => write!(f, " if the key is {version}"),
        }
    }
}
