//! Converts between the JSON lines and the protocol's types. Features outside the suite have no JSON form,
//! and no scope of a stage uses them.

use crate::lines::{
    Entry, EntryId, Envelope, Event, Level, Limits, Message, Output, Put, Reply, Request, Timer,
};
use katakv_core::{
    self as protocol, AckLevel, Config, Effect, Epoch, Index, NodeId, Op, Payload, Refusal, RequestBody,
    RequestId,
};

impl From<protocol::EntryId> for EntryId {
    fn from(id: protocol::EntryId) -> EntryId {
        let epoch = id.epoch.0;
        let index = id.index.0;
        EntryId { epoch, index }
    }
}

impl From<EntryId> for protocol::EntryId {
    fn from(id: EntryId) -> protocol::EntryId {
        protocol::EntryId::new(Epoch(id.epoch), Index(id.index))
    }
}

impl From<protocol::Timer> for Timer {
    fn from(timer: protocol::Timer) -> Timer {
        match timer {
            protocol::Timer::Election => Timer::Election,
            protocol::Timer::Heartbeat => Timer::Heartbeat,
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

impl From<&Op> for Put {
    fn from(op: &Op) -> Put {
        let Op::Put { key, value } = op else {
            unreachable!("{op} is outside the suite")
        };
        let key = text(key);
        let value = text(value);
        Put { key, value }
    }
}

impl From<Put> for Op {
    fn from(put: Put) -> Op {
        let key = put.key.into();
        let value = put.value.into();
        Op::Put { key, value }
    }
}

impl From<&protocol::Entry> for Entry {
    fn from(entry: &protocol::Entry) -> Entry {
        let EntryId { epoch, index } = entry.id.into();
        let put = entry.payload.ops().first().map(Put::from);
        Entry { epoch, index, put }
    }
}

impl From<Entry> for protocol::Entry {
    fn from(Entry { epoch, index, put }: Entry) -> protocol::Entry {
        protocol::Entry {
            id: EntryId { epoch, index }.into(),
            payload: put.map_or(Payload::Barrier, |put| Payload::Op(put.into())),
        }
    }
}

impl From<&protocol::Message> for Message {
    fn from(message: &protocol::Message) -> Message {
        use protocol::Message::*;
        let epoch = message.epoch().0;
        match *message {
            Append {
                prev,
                commit,
                ref entries,
                ..
            } => Message::Append {
                epoch,
                prev: prev.into(),
                entries: entries.iter().map(Entry::from).collect(),
                commit: commit.0,
            },
            Appended { matched, .. } => Message::Appended {
                epoch,
                matched: matched.0,
            },
            Rejected { prev, hint, .. } => Message::Rejected {
                epoch,
                prev: prev.0,
                hint: hint.into(),
            },
            Confirm { .. } => Message::Confirm { epoch },
            Confirmed { .. } => Message::Confirmed { epoch },
            PreVote { last, .. } => Message::PreVote {
                epoch,
                last: last.into(),
            },
            PreVoted { .. } => Message::PreVoted { epoch },
            RequestVote { last, .. } => Message::RequestVote {
                epoch,
                last: last.into(),
            },
            Vote { .. } => Message::Vote { epoch },
            _ => unreachable!("{message} is outside the suite"),
        }
    }
}

impl From<Message> for protocol::Message {
    fn from(message: Message) -> protocol::Message {
        use protocol::Message::*;
        match message {
            Message::Append {
                epoch,
                prev,
                entries,
                commit,
            } => Append {
                epoch: Epoch(epoch),
                prev: prev.into(),
                entries: Vec::from_iter(entries.into_iter().map(protocol::Entry::from)).into(),
                commit: Index(commit),
                durable: Index::ZERO,
            },
            Message::Appended { epoch, matched } => Appended {
                epoch: Epoch(epoch),
                matched: Index(matched),
            },
            Message::Rejected { epoch, prev, hint } => Rejected {
                epoch: Epoch(epoch),
                prev: Index(prev),
                hint: hint.into(),
            },
            Message::Confirm { epoch } => Confirm {
                epoch: Epoch(epoch),
                round: 0,
            },
            Message::Confirmed { epoch } => Confirmed {
                epoch: Epoch(epoch),
                round: 0,
            },
            Message::PreVote { epoch, last } => PreVote {
                epoch: Epoch(epoch),
                last: last.into(),
            },
            Message::PreVoted { epoch } => PreVoted { epoch: Epoch(epoch) },
            Message::RequestVote { epoch, last } => RequestVote {
                epoch: Epoch(epoch),
                last: last.into(),
            },
            Message::Vote { epoch } => Vote { epoch: Epoch(epoch) },
            Message::VoteFor { epoch, last } => VoteFor {
                epoch: Epoch(epoch),
                last: last.into(),
            },
        }
    }
}

impl From<&protocol::Request> for Request {
    fn from(request: &protocol::Request) -> Request {
        let RequestBody::Write { op, level } = &request.body else {
            unreachable!("the clients of the scopes only write")
        };
        let id = request.id.0;
        let Put { key, value } = op.into();
        let level = match level {
            AckLevel::Leader => Level::Leader,
            AckLevel::Quorum => Level::Quorum,
            AckLevel::All => Level::All,
        };
        Request::Put {
            id,
            key,
            value,
            level,
        }
    }
}

impl From<Request> for protocol::Request {
    fn from(request: Request) -> protocol::Request {
        let (id, body) = match request {
            Request::Put {
                id,
                key,
                value,
                level,
            } => {
                let op = Put { key, value }.into();
                let level = match level {
                    Level::Leader => AckLevel::Leader,
                    Level::Quorum => AckLevel::Quorum,
                    Level::All => AckLevel::All,
                };
                (RequestId(id), RequestBody::Write { op, level })
            }
            Request::Get { id, key, seen } => {
                let key = key.into();
                let seen = seen.into();
                (RequestId(id), RequestBody::Read { key, seen })
            }
        };
        protocol::Request { id, body }
    }
}

impl Reply {
    pub fn of(id: u64, reply: &protocol::Reply) -> Reply {
        use protocol::Reply::*;
        match *reply {
            Written { at, copies, .. } => Reply::Written {
                id,
                at: at.into(),
                copies,
            },
            Unknown { at } => Reply::Unknown { id, at: at.into() },
            Value { ref value, at, .. } => Reply::Value {
                id,
                value: value.as_deref().map(text),
                at: at.into(),
            },
            Lost(range) => Reply::Lost {
                id,
                epoch: range.epoch.0,
                first: range.first.0,
                last: range.last.0,
            },
            Refused(Refusal::NotLeader { leader }) => Reply::NotLeader {
                id,
                leader: leader.map(|leader| leader.0),
            },
            Refused(Refusal::NotServing) => Reply::NotServing { id },
            Refused(Refusal::NotCaughtUp { .. }) => Reply::NotCaughtUp { id },
            Refused(Refusal::Busy) => Reply::Busy { id },
            _ => unreachable!("{reply:?} is outside the suite"),
        }
    }
}

impl Output {
    /// The output for `effect`. `None` for a record, which the suite does not compare.
    pub fn of(effect: &Effect) -> Option<Output> {
        match effect {
            Effect::Persist(_) => None,
            Effect::Send { to, message } => Some(Output::message(*to, message.into())),
            Effect::Reply { request, reply } => Some(Output::Reply(Reply::of(request.0, reply))),
            Effect::Arm(timer) => Some(Output::Timer {
                timer: (*timer).into(),
            }),
        }
    }

    pub fn message(NodeId(to): NodeId, message: Message) -> Output {
        Output::Message(Envelope { to, message })
    }
}

impl Event {
    /// The event for `input`. The count of a sync is left at 0, because it depends on the node's own records.
    pub fn of(input: &protocol::Input) -> Event {
        match input {
            protocol::Input::Receive { from, message } => Event::Message {
                from: from.0,
                message: message.into(),
            },
            protocol::Input::Timeout(timer) => Event::Timeout {
                timer: (*timer).into(),
            },
            protocol::Input::Synced(_) => Event::Synced { count: 0 },
            protocol::Input::Requests(requests) => Event::Requests {
                requests: requests.iter().map(Request::from).collect(),
            },
            _ => unreachable!("{input:?} is outside the suite"),
        }
    }

    /// The `start` event for a replica. Its records are left empty, for the runner to fill in the node's own.
    pub fn start(&Config { id, peers, limits }: &Config) -> Event {
        Event::Start {
            id: id.0,
            peers: peers.map(|peer| peer.0),
            limits: Limits {
                window: limits.window,
                append_entries_max: limits.append_entries_max,
                uncommitted_max: limits.uncommitted_max,
                leader_acks_max: limits.leader_acks_max,
                pre_vote: limits.pre_vote,
                quorum_heartbeats: limits.quorum_heartbeats,
            },
            records: Vec::new(),
        }
    }
}
