//! What the clients asked, when, and what they were answered.
//!
//! An operation is recorded when it begins, so one whose client was stopped is in the history, too. Its text is
//! one line, such as
//! `#12 c3 s5 1.200s-1.204s: put ka0=c3.7 at quorum -> e1:9 on 2, says n1`.

mod redis;
mod web;

pub use redis::{KeyAccess, RedisCommand, RedisOperation};
pub use web::{WebAction, WebAnswer, WebRequest};

use katakv_client::client::{
    AckLevel, Bytes, Cursor, EntryId, Error, Fate, GetResponse, LostRange, NodeId, Partition, ScanResponse,
    Session, Transaction, WriteResponse,
};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// One request of a client.
#[derive(Clone, Debug)]
pub struct Operation {
    /// The operation's index in the history.
    pub number: usize,
    pub client: u32,
    pub session: u32,
    pub began: Moment,
    /// When the answer came. `None` if the client did not wait for it.
    pub ended: Option<Moment>,
    pub request: Request,
    /// The answer. `None` if the client did not wait for it.
    pub answer: Option<Result<Answer, Error>>,
}

/// A point in simulated time. `order` distinguishes moments that have the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    pub order: u64,
    /// The time since the run began.
    pub time: Duration,
}

#[derive(Clone, Debug)]
pub enum Request {
    Write {
        transaction: Transaction,
        level: AckLevel,
    },
    Get {
        key: Bytes,
        read: Read,
    },
    Scan {
        prefix: Bytes,
        cursor: Option<Cursor>,
        keys_max: u32,
    },
    AwaitLevel {
        partition: Partition,
        at: EntryId,
        level: AckLevel,
    },
    Fate {
        partition: Partition,
        at: EntryId,
    },
    /// What `node` has in quarantine.
    Quarantine {
        node: NodeId,
        partition: Partition,
    },
    Confirm,
    /// Reads a key of a partition whose leader the client can know. If the client does know it, the read
    /// takes no longer than `within`.
    AskLeader {
        partition: Partition,
        within: Duration,
    },
    /// Adds to the session what another one has seen.
    Merge {
        other: u32,
        token: String,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Read {
    Session,
    Linearizable,
    Stale,
}

#[derive(Clone, Debug)]
pub enum Answer {
    Written(WriteResponse),
    Value(GetResponse),
    Page(ScanResponse),
    Fate(Fate),
    /// The lost operations, by their entries.
    Quarantine(Vec<EntryId>),
    /// The lost writes of the session.
    Confirmed(Vec<(Partition, LostRange)>),
    Merged,
}

/// The history of a run, shared by its clients. It also has the sessions that no client uses at the moment: any
/// client may continue one.
#[derive(Clone, Default)]
pub struct History(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    now: Duration,
    is_closed: bool,
    moments: u64,
    operations: Vec<Operation>,
    redis: Vec<RedisOperation>,
    web: Vec<WebRequest>,
    sessions: u32,
    /// The number and the token of each session that no client uses.
    unused: Vec<(u32, String)>,
}

impl History {
    /// Sets the current time, counted from the beginning of the run.
    pub fn set_time(&self, now: Duration) {
        self.state().now = now;
    }

    /// Tells the clients to end early.
    pub fn close(&self) {
        self.state().is_closed = true;
    }

    pub(super) fn is_closed(&self) -> bool {
        self.state().is_closed
    }

    /// Returns all operations that have begun so far.
    pub fn operations(&self) -> Vec<Operation> {
        self.state().operations.clone()
    }

    /// The operations of all kinds of clients as text, each with the time at which it began.
    pub(super) fn timeline_lines(&self) -> Vec<(Duration, String)> {
        let state = self.state();
        let rust = state.operations.iter().map(|it| (it.began.time, it.to_string()));
        let redis = state.redis.iter().map(|it| (it.began.time, it.to_string()));
        let web = state.web.iter().map(|it| (it.began.time, it.to_string()));
        rust.chain(redis).chain(web).collect()
    }

    /// Records a request, awaits its `answer`, and records that too. Gives up after `timeout`, and then
    /// returns `None`.
    pub(super) async fn record(
        &self,
        (client, session): (u32, u32),
        request: Request,
        timeout: Duration,
        answer: impl Future<Output = Result<Answer, Error>>,
    ) -> Option<Result<Answer, Error>> {
        let number = {
            let mut state = self.state();
            let number = state.operations.len();
            let began = state.next_moment();
            state.operations.push(Operation {
                number,
                client,
                session,
                began,
                ended: None,
                request,
                answer: None,
            });
            number
        };
        let answer = tokio::time::timeout(timeout, answer).await.ok()?;
        let mut state = self.state();
        let ended = state.next_moment();
        let operation = &mut state.operations[number];
        operation.ended = Some(ended);
        operation.answer = Some(answer.clone());
        Some(answer)
    }

    /// The number of a new session.
    pub(super) fn new_session(&self) -> u32 {
        let mut state = self.state();
        state.sessions += 1;
        state.sessions
    }

    /// Leaves a session to the caller that takes it next.
    pub(super) fn leave_session(&self, number: u32, session: &Session) {
        self.state().unused.push((number, session.to_string()));
    }

    /// Takes a session that no client uses. `choose` gets the count of such sessions, and returns an index.
    pub(super) fn take_session(&self, choose: impl FnOnce(usize) -> usize) -> Option<(u32, Session)> {
        let mut state = self.state();
        let place = (!state.unused.is_empty()).then(|| choose(state.unused.len()))?;
        let (number, token) = state.unused.remove(place);
        Some((number, token.parse().expect("a printed token can be parsed")))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn next_moment(&mut self) -> Moment {
        self.moments += 1;
        Moment {
            order: self.moments,
            time: self.now,
        }
    }
}

impl Operation {
    /// Whether the operation is a write that may have been executed, although its client does not know that.
    pub(super) fn has_unknown_outcome(&self) -> bool {
        matches!(self.request, Request::Write { .. })
            && matches!(self.answer, None | Some(Err(Error::OutcomeUnknown { .. })))
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Operation {
            number,
            client,
            session,
            began,
            ..
        } = self;
        write!(f, "#{number} c{client} s{session} {began}-")?;
        match &self.ended {
            Some(ended) => write!(f, "{ended}: {} -> ", self.request)?,
            None => write!(f, ": {} -> ", self.request)?,
        }
        match &self.answer {
            Some(Ok(answer)) => write!(f, "{answer}"),
            Some(Err(error)) => write!(f, "{error}"),
            None => f.write_str("did not wait for the answer"),
        }
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:06}s", self.time.as_secs(), self.time.subsec_micros())
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Write { transaction, level } => write!(f, "{transaction} at {level}"),
            Request::Get { key, read } => write!(f, "{read:?} get {key}"),
            Request::Scan {
                prefix,
                cursor,
                keys_max,
            } => {
                write!(f, "scan {prefix}*, at most {keys_max}")?;
                cursor
                    .as_ref()
                    .map_or(Ok(()), |cursor| write!(f, ", from {cursor}"))
            }
            Request::AwaitLevel { partition, at, level } => write!(f, "await {level} of {at} in {partition}"),
            Request::Fate { partition, at } => write!(f, "fate of {at} in {partition}"),
            Request::Quarantine { node, partition } => write!(f, "quarantine of {node} for {partition}"),
            Request::Confirm => f.write_str("confirm"),
            Request::AskLeader { partition, within } => {
                write!(f, "ask the leader of {partition}, within {within:?}")
            }
            Request::Merge { other, token } => write!(f, "merge s{other}, {token}"),
        }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Written(written) => {
                write!(f, "{} on {}, says {}", written.at, written.copies, written.node)?;
                written.value.map_or(Ok(()), |value| write!(f, ", makes {value}"))
            }
            Answer::Value(got) => {
                match (&got.value, got.version) {
                    (Some(value), Some(version)) => write!(f, "{value} of {version}")?,
                    _ => f.write_str("absent")?,
                }
                write!(f, ", as of {}, says {}", got.at, got.node)
            }
            Answer::Page(page) => {
                for (key, found) in &page.items {
                    write!(f, "{key}={} of {}, ", found.value, found.version)?;
                }
                write!(f, "{} as of {}, says {}", page.partition, page.at, page.node)?;
                page.next
                    .as_ref()
                    .map_or(Ok(()), |next| write!(f, ", next {next}"))
            }
            Answer::Fate(fate) => write!(f, "{fate}"),
            Answer::Quarantine(entries) => write!(f, "{} operations", entries.len()),
            Answer::Confirmed(lost) if lost.is_empty() => f.write_str("all committed"),
            Answer::Confirmed(lost) => {
                f.write_str("LOST")?;
                lost.iter()
                    .try_for_each(|(partition, range)| write!(f, " {range} of {partition}"))
            }
            Answer::Merged => f.write_str("merged"),
        }
    }
}
