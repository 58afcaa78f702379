//! The real clients of a replay. Each has one session, and does one operation or pipeline at a time.

use super::Machines;
use super::redis::RedisSession;
use super::rust::RustSession;
use crate::cluster::Cluster;
use crate::cluster::process::{address, redis_address};
use katakv_client::client::{Client, ClientOptions, ReadPreference};
use katakv_core::{AckLevel, Bytes, Op, Partition, RequestBody};
use katakv_model_actors::MEMBERS;
use parking_lot::Mutex;
use std::fmt;
use std::sync::Arc;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;

/// The sessions are of these kinds, in turn.
const KINDS: [&str; 4] = [
    "a Rust client behind the router",
    "a Redis connection",
    "a Rust client without a router",
    "a Redis connection",
];

/// How many sessions exist. A session connects only when it is first used, and most endings use few.
pub(super) const SESSIONS: usize = 48;

/// How many sessions send requests of the trace. That includes only one Redis connection, because the Redis
/// port would merge the writes of two into one entry.
pub(super) const TRACE_SESSIONS: usize = 3;

/// An operation of a session. `form` chooses among equivalent commands, such as `SET` and `MSET`. Form 0
/// sends the model's request.
#[derive(Clone, Debug)]
pub(super) enum Operation {
    Put {
        key: Bytes,
        value: Bytes,
        level: AckLevel,
        form: u8,
    },
    Get {
        key: Bytes,
        is_linearizable: bool,
        form: u8,
    },
    /// Waits until a quorum has the put just before it.
    Wait,
    /// Continues the session from the text of its token.
    Resume,
    /// Merges an empty token into the session, which must forget nothing. A Rust client confirms its writes first.
    Merge,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Answer {
    Done,
    Value(Option<Bytes>),
    Lost(Partition),
    /// The write may have been executed.
    Unknown(String),
    /// Nothing was changed.
    Failed(String),
}

/// An operation that has ended.
#[derive(Clone, Debug)]
pub(super) struct FinishedOperation {
    pub session: usize,
    pub operation: Operation,
    pub answer: Answer,
    /// How many operations of all sessions had ended when this one began.
    pub began: usize,
}

struct Progress {
    history: Vec<FinishedOperation>,
    /// For each session, how many of its operations have not ended.
    open: [usize; SESSIONS],
}

pub(super) struct Sessions {
    queues: Vec<UnboundedSender<Vec<Operation>>>,
    progress: Arc<Mutex<Progress>>,
}

enum Connection {
    Rust(Box<RustSession>),
    Redis(RedisSession),
}

impl Sessions {
    /// Starts the application. `seed` decides which replicas the clients without a router prefer.
    pub fn start(cluster: &mut Cluster<'_>, seed: u32) -> Sessions {
        let machines = Machines::of(cluster);
        let router = &cluster.hosts[machines.router].machine;
        let [router, redis] = [address(router), redis_address(router)];
        let nodes = cluster.nodes.clone();
        let options = ClientOptions::default();
        let (queues, receivers): (Vec<_>, Vec<_>) = (0..SESSIONS).map(|_| unbounded_channel()).unzip();
        let progress = Arc::new(Mutex::new(Progress {
            history: Vec::new(),
            open: [0; SESSIONS],
        }));
        let shared = Arc::clone(&progress);
        let application = async move {
            let tasks = receivers.into_iter().enumerate().map(|(session, queue)| {
                let prefer = ReadPreference::Node(MEMBERS[(seed as usize + session) % MEMBERS.len()]);
                let rust = |client| Connection::Rust(Box::new(RustSession::new(client)));
                let connection = match session % KINDS.len() {
                    0 => rust(Client::with_router(router.into(), options)),
                    2 => rust(Client::with_nodes(
                        nodes.clone(),
                        ClientOptions { prefer, ..options },
                    )),
                    _ => Connection::Redis(RedisSession::new(redis)),
                };
                connection.run(session, queue, Arc::clone(&shared))
            });
            JoinSet::from_iter(tasks).join_all().await;
            Ok(())
        };
        cluster.hosts[machines.application].start(Box::pin(application), None);
        Sessions { queues, progress }
    }

    /// Queues a pipeline. A Rust client sends its operations one by one.
    pub fn begin(&self, session: usize, pipeline: Vec<Operation>) {
        self.progress.lock().open[session] += pipeline.len();
        // If the application has panicked, the cluster reports that.
        let _ = self.queues[session].send(pipeline);
    }

    pub fn is_idle(&self, session: usize) -> bool {
        self.progress.lock().open[session] == 0
    }

    pub fn first_busy(&self) -> Option<usize> {
        (0..SESSIONS).find(|session| !self.is_idle(*session))
    }

    /// All operations, in the order in which they have ended.
    pub fn history(&self) -> Vec<FinishedOperation> {
        self.progress.lock().history.clone()
    }

    pub fn describe_history(&self, session: usize) -> String {
        describe(&self.history(), session)
    }
}

/// Lists the operations of one session, one per line.
pub(super) fn describe(history: &[FinishedOperation], session: usize) -> String {
    let own = history.iter().filter(|it| it.session == session);
    let lines: String = own.map(|it| format!("\n  {it}")).collect();
    format!(
        "The operations of session {session}, {}:{}",
        KINDS[session % KINDS.len()],
        if lines.is_empty() { " none" } else { &lines }
    )
}

impl Connection {
    async fn run(
        mut self,
        session: usize,
        mut queue: UnboundedReceiver<Vec<Operation>>,
        progress: Arc<Mutex<Progress>>,
    ) {
        while let Some(pipeline) = queue.recv().await {
            let began = progress.lock().history.len();
            let answers = self.execute(&pipeline).await;
            let mut progress = progress.lock();
            progress.open[session] -= pipeline.len();
            for (operation, answer) in pipeline.into_iter().zip(answers) {
                progress.history.push(FinishedOperation {
                    session,
                    operation,
                    answer,
                    began,
                });
            }
        }
    }

    async fn execute(&mut self, pipeline: &[Operation]) -> Vec<Answer> {
        let broken = |error| vec![Answer::Failed(format!("the connection fails: {error}")); pipeline.len()];
        match self {
            Connection::Redis(session) => session.execute(pipeline).await.unwrap_or_else(broken),
            Connection::Rust(session) => session.execute(pipeline).await,
        }
    }
}

impl Operation {
    /// The operation that sends `request`, if a session has one.
    pub fn of(request: &RequestBody) -> Option<Operation> {
        match request.clone() {
            RequestBody::Write {
                op: Op::Put { key, value },
                level,
            } => Some(Operation::Put {
                key,
                value,
                level,
                form: 0,
            }),
            RequestBody::Read { key, .. } | RequestBody::LinearizableRead { key } => Some(Operation::Get {
                key,
                is_linearizable: request.needs_leader(),
                form: 0,
            }),
            _ => None,
        }
    }
}

/// A value without its padding.
pub(super) fn unpadded_value(value: Option<&Bytes>) -> String {
    value.map_or("nothing".to_owned(), |value| {
        String::from_utf8_lossy(value).trim_end().to_owned()
    })
}

impl fmt::Display for FinishedOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.operation {
            Operation::Put {
                key, value, level, ..
            } => write!(f, "put {key}={} at level {level}", unpadded_value(Some(value)))?,
            Operation::Get {
                key,
                is_linearizable: true,
                ..
            } => write!(f, "get {key}, linearizable")?,
            Operation::Get { key, .. } => write!(f, "get {key}")?,
            Operation::Wait => write!(f, "wait for a quorum")?,
            Operation::Merge => write!(f, "merge an empty token")?,
            Operation::Resume => write!(f, "resume from the token")?,
        }
        match &self.answer {
            Answer::Done => write!(f, " → OK"),
            Answer::Value(value) => write!(f, " → {}", unpadded_value(value.as_ref())),
            Answer::Lost(partition) => write!(f, " → LOST in {partition}"),
            Answer::Unknown(error) | Answer::Failed(error) => write!(f, " → {error}"),
        }
    }
}
